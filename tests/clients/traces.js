// A trace has a span of every process that the client waited for, and its longest path is the client's time. Slow and failed requests are kept
// without being asked for, and reach a collector.
const crypto = require('crypto');
const http2 = require('http2');
const { promisify } = require('util');
const grpc = require('@grpc/grpc-js');
const loader = require('@grpc/proto-loader');
const { assert, check, script, sleep, strata, until } = require('./check');

const protos = loader.loadSync(
  ['google/datastore/v1/datastore.proto', 'google/bigtable/v2/bigtable.proto', 'google/bigtable/admin/v2/bigtable_table_admin.proto',
    'opentelemetry/proto/collector/trace/v1/trace_service.proto'], { includeDirs: [`${__dirname}/../../proto`], longs: String });
const { Commit, Lookup } = protos['google.datastore.v1.Datastore'];
const json = async (...args) => JSON.parse(await strata(...args, '--json'));

// One call over bare HTTP/2, so that `ns` is not the time of a client library.
const sessions = {};
function call(method, request, headers) {
  const host = method.path.includes('bigtable') ? process.env.BIGTABLE_EMULATOR_HOST : process.env.DATASTORE_EMULATOR_HOST;
  if (!sessions[host] || sessions[host].destroyed || sessions[host].closed) sessions[host] = http2.connect(`http://${host}`).on('error', () => {});
  const body = Buffer.concat([Buffer.alloc(5), method.requestSerialize(request)]);
  body.writeUInt32BE(body.length - 5, 1);
  return new Promise((resolve, reject) => {
    const stream = sessions[host].request({ ':method': 'POST', ':path': method.path, 'content-type': 'application/grpc', te: 'trailers', ...headers });
    const begin = performance.now();
    const end = got => got['grpc-status'] && resolve({ code: +got['grpc-status'], id: got['x-strata-trace'], ns: (performance.now() - begin) * 1e6 });
    stream.on('response', end).on('trailers', end).on('error', reject).resume().end(body);
  });
}
const traceparent = id => `00-${id}-0123456789abcdef-01`;
const pathNs = trace => trace.path.reduce((sum, part) => sum + part.ns, 0);
async function sampled(method, request) {
  const id = crypto.randomBytes(16).toString('hex'), answer = await call(method, request, { traceparent: traceparent(id) });
  assert.deepStrictEqual([answer.code, answer.id], [0, id]);
  return answer;
}
async function traced(method, request) {
  const { id, ns } = await sampled(method, request), trace = await json('trace', id);
  return { ...trace, id, share: pathNs(trace) / ns };
}

const keys = (from, count) => Array.from({ length: count }, (_, i) => ({ path: [{ kind: 'Thing', id: from + i + 1 }] }));
const lookup = (from, count) => ({ projectId: 'shop', keys: keys(from, count) });
const commit = (from, count) => ({
  projectId: 'shop', mode: 'NON_TRANSACTIONAL',
  mutations: keys(from, count).map(key => ({ upsert: { key, properties: { text: { stringValue: crypto.randomBytes(20).toString('hex') } } } })),
});
const processes = (trace, job) => new Set(trace.spans.map(span => span.process).filter(name => name.startsWith(job))).size;

// The client's own millisecond is in no trace, and its share depends on the computer. So this only reports the share, and the check of the slow
// request demands one.
async function matches(method, request, complete) {
  const shares = [];
  for (let i = 0; i < 9; i++) {
    const trace = await traced(method, request(i)), text = await strata('trace', trace.id);
    assert(complete(trace) && trace.cpuNs > 0 && trace.share <= 1, text);
    if (i === 8) console.log(text);
    shares.push(Math.round(100 * trace.share));
  }
  shares.sort((a, b) => a - b);
  return `the path is ${shares[4]} % of the client's time at the median, ${shares[8]} % at best`;
}

script(async () => {
  const replicated = trace => processes(trace, 'queryserver') === 1 && processes(trace, 'txserver') >= 2;
  const fromDisk = trace => ['queryserver', 'txserver', 'tabletserver', 'blockserver'].every(job => processes(trace, job));
  for (let from = 0; from < 40000; from += 500) await call(Commit, commit(from, 500));

  await check('a commit has the leader and a follower', () => matches(Commit, i => commit(i, 1), replicated));
  await check('a commit of 500 entities has the same spans', () => matches(Commit, () => commit(0, 500), replicated));
  await check('commits that share messages and log entries each have all spans', async () => {
    const answers = await Promise.all(Array.from({ length: 24 }, (_, i) => sampled(Commit, commit(i, 1))));
    for (const { id } of answers) assert(replicated(await json('trace', id))); // 24 commands at once would starve each other
  });
  await check("a write of Bigtable's has two blockservers at least", async () => {
    const parent = 'projects/shop/instances/one';
    await call(protos['google.bigtable.admin.v2.BigtableTableAdmin'].CreateTable, { parent, tableId: 't', table: { columnFamilies: { f: {} } } });
    const trace = await traced(protos['google.bigtable.v2.Bigtable'].MutateRow,
      { tableName: `${parent}/tables/t`, rowKey: Buffer.from('r'), mutations: [{ setCell: { familyName: 'f', value: Buffer.from('v') } }] });
    assert(processes(trace, 'blockserver') >= 2, await strata('trace', trace.id));
    assert((await json('slow', '--job', 'blockserver', '--method', 'BlockServer/Append', '--limit', '200')).spans.some(span => span.trace === trace.id));
  });
  await check('REST is traced too', async () => {
    const id = 'ab'.repeat(16);
    await fetch(`http://${process.env.DATASTORE_EMULATOR_HOST}/v1/projects/shop:commit`,
      { method: 'POST', headers: { traceparent: traceparent(id), 'content-type': 'application/json' }, body: JSON.stringify(commit(0, 1)) });
    assert(replicated(await json('trace', id)));
  });

  const collected = [], collector = new grpc.Server();
  collector.addService(protos['opentelemetry.proto.collector.trace.v1.TraceService'], {
    Export: ({ request }, done) => done(null, { count: collected.push(...request.resourceSpans) }),
  });
  const port = await promisify(collector.bindAsync).call(collector, '127.0.0.1:0', grpc.ServerCredentials.createInsecure());
  const shows = line => until(line, async () => (await strata('page', 'queryserver/0', 'configz')).includes(line));
  await check('settings are checked, and outlast a restart', async () => {
    await assert.rejects(strata('setting', 'set', 'trace-sample', '-1'));
    await assert.rejects(strata('setting', 'set', 'nonsense', '1'), /no task has a setting/);
    await strata('setting', 'set', 'trace-sample', '0');
    await strata('setting', 'set', 'trace-collector', `127.0.0.1:${port}`);
    await strata('down');
    await strata('up');
    await shows('trace-sample: 0');
  });
  await call(Lookup, lookup(39000, 1)); // the first may need several tries, and a try that was given up returns no spans
  await check('an uncached lookup goes down to a disk', () => matches(Lookup, i => lookup(1000 + 2000 * i, 1), fromDisk));
  await check('an uncached lookup of 500 keys has the same spans', () => matches(Lookup, i => lookup(36000 - 2000 * i, 500), fromDisk));

  await check('a failed request is kept', async () => {
    const { code, id } = await call(Lookup, { projectId: 'shop', keys: [{ path: [] }] });
    assert.strictEqual(code, grpc.status.INVALID_ARGUMENT);
    assert.match(await strata('slow', '--failed'), new RegExp(`${id} .* Datastore/Lookup: INVALID_ARGUMENT`));
    await assert.rejects(strata('trace', 'cd'.repeat(16)), /no process keeps/);
  });
  await check('a trace that a silent process may keep is not said to be gone', async () => {
    await strata('kill', 'compactor/0', '-STOP');
    await assert.rejects(strata('trace', 'cd'.repeat(16)), /compactor\/0 did not answer/).finally(() => strata('kill', 'compactor/0', '-CONT'));
  });
  await check('a slow request is kept, names its cause, and reaches the collector as a tree', async () => {
    const signal = name => Promise.all([0, 1, 2].map(task => strata('kill', `tabletserver/${task}`, name)));
    await signal('-STOP');
    const answer = call(Lookup, lookup(90000, 1));
    await sleep(1000);
    await signal('-CONT');
    const { id, ns } = await answer, share = pathNs(await json('trace', id)) / ns;
    assert(share >= 0.9 && share <= 1, `the path is ${share} of the client's time`);
    assert.match(await strata('slow'), new RegExp(`${id} .* Datastore/Lookup .*tabletserver/`));
    const spans = () => collected.flatMap(each => each.scopeSpans[0].spans).filter(span => span.traceId.toString('hex') === id);
    await until('the collector gets it', () => spans().some(span => span.name === 'Datastore/Lookup'));
    const ids = new Set(spans().map(span => span.spanId.toString('hex')));
    assert(ids.size >= 4 && ids.size === spans().length);
    assert.deepStrictEqual(spans().filter(span => !ids.has(span.parentSpanId?.toString('hex'))).map(span => span.name), ['Datastore/Lookup']);
    console.log(await strata('trace', id));
  });
  await check('a setting that is deleted has its default again', async () => {
    await strata('setting', 'delete', 'trace-sample');
    await shows('trace-sample: 1000');
  });
});
