// Many reads of values of 1 MB begin at once, for each kind of read of both APIs. Each must bring its values, or fail with a code that
// asks for a retry, and small reads go on meanwhile. Then the same calls come from a client that takes no answers.
//   read_burst.js CALLS [PATTERN]: a burst has so many calls. Only the kinds whose names match the pattern run.
const { randomBytes } = require('crypto');
const http = require('http');
const http2 = require('http2');
const { setTimeout: pause } = require('timers/promises');
const { v2 } = require('@google-cloud/bigtable');
const { v1 } = require('@google-cloud/datastore');
const { grpc } = require('google-gax');
const { assert, check, script } = require('./check');

const calls = Number(process.argv[2]), pattern = new RegExp(process.argv[3] ?? '');
const VALUES = 48, VALUE_BYTES = 1e6, STALL_MS = 1500, RETRYABLE = ['RESOURCE_EXHAUSTED', 'UNAVAILABLE'];
const projectId = 'burst', parent = `projects/${projectId}/instances/burst`, tableName = `${parent}/tables/rows`;
const times = (count, make) => Array.from({ length: count }, (_, i) => make(i));
const key = (kind, i) => ({ path: [{ kind, id: i + 1 }] }), rowKey = i => Buffer.from(`row${100 + i}`);
const gql = queryString => ({ projectId, gqlQuery: { queryString, allowLiterals: true } });
const call = (stub, method, request) => new Promise((resolve, reject) =>
  stub[method](request, { deadline: Date.now() + 120000 }, (error, reply) => (error ? reject(error) : resolve(reply))));

function connect(Client, variable) {
  const [servicePath, port] = process.env[variable].split(':');
  return new Client({ servicePath, port: Number(port), sslCreds: grpc.credentials.createInsecure(), projectId }).initialize();
}

// A sender begins calls, and decodes no answers, so that the client is not what limits a burst. `send` returns the code and the size
// of the answer. If the sender `stalls`, it takes no answers.
function overGrpc(variable, method, stalls) {
  const sessions = times(6, () => http2.connect(`http://${process.env[variable]}`, { maxSessionMemory: 8192 }).on('error', () => {}));
  const send = (request, i) => new Promise(resolve => {
    const message = method.requestSerialize(request), prefix = Buffer.alloc(5), answer = { code: 'UNAVAILABLE', bytes: 0 };
    const note = headers => { answer.code = grpc.status[headers['grpc-status']] ?? answer.code; };
    const stream = sessions[i % sessions.length].request({ ':method': 'POST', ':path': method.path, 'content-type': 'application/grpc', te: 'trailers' });
    stream.on('response', note).on('trailers', note).on('error', () => {}).on('close', () => resolve(answer));
    if (!stalls) stream.on('data', part => { answer.bytes += part.length; });
    prefix.writeUInt32BE(message.length, 1);
    stream.end(Buffer.concat([prefix, message]));
  });
  return { send, close: () => sessions.forEach(session => session.destroy()) };
}

function overRest(method, stalls) {
  const agent = new http.Agent(), codes = { 200: 'OK', 429: 'RESOURCE_EXHAUSTED', 503: 'UNAVAILABLE' };
  const url = `http://${process.env.DATASTORE_EMULATOR_HOST}/v1/projects/${projectId}:${method}`;
  const send = request => new Promise(resolve => http.request(url, { method: 'POST', agent, headers: { 'accept-encoding': 'gzip' } }, reply => {
    const answer = { code: codes[reply.statusCode] ?? reply.statusCode, bytes: 0 };
    reply.on('error', () => { answer.code = 'UNAVAILABLE'; }).on('close', () => resolve(answer));
    if (!stalls) reply.on('data', part => { answer.bytes += part.length; });
  }).on('error', () => resolve({ code: 'UNAVAILABLE' })).end(JSON.stringify(request)));
  return { send, close: () => agent.destroy() };
}

async function burst({ open, request, bytes = VALUE_BYTES, share = 1 }, readSmall) {
  const sender = open(false), outcomes = {}, count = Math.ceil(calls * share);
  const [answers] = await Promise.all([Promise.all(times(count, i => sender.send(request(i % (VALUES - 3)), i))), pause(200).then(readSmall)]);
  sender.close();
  for (const answer of answers) {
    assert(answer.code === 'OK' ? answer.bytes >= bytes : RETRYABLE.includes(answer.code), JSON.stringify(answer));
    outcomes[answer.code] = (outcomes[answer.code] ?? 0) + 1;
  }
  assert(outcomes.OK, JSON.stringify(outcomes));

  const stalled = open(true);
  times(count, i => stalled.send(request(i % (VALUES - 3)), i));
  await pause(STALL_MS);
  await readSmall();
  stalled.close();
  return JSON.stringify(outcomes);
}

async function main() {
  const datastore = await connect(v1.DatastoreClient, 'DATASTORE_EMULATOR_HOST'), bigtable = await connect(v2.BigtableClient, 'BIGTABLE_EMULATOR_HOST');
  const admin = await connect(v2.BigtableTableAdminClient, 'BIGTABLE_EMULATOR_HOST');
  const commit = mutations => call(datastore, 'commit', { projectId, mode: 'NON_TRANSACTIONAL', mutations });
  const put = (table, row, value) => call(bigtable, 'mutateRow', { tableName: table, rowKey: row, mutations: [{ setCell: { familyName: 'cf', timestampMicros: -1, value } }] });
  const table = { columnFamilies: { cf: {} } }, changeStreamConfig = { retentionPeriod: { seconds: 86400 } };
  await call(admin, 'createTable', { parent, tableId: 'rows', table: { ...table, changeStreamConfig } });
  await call(admin, 'createTable', { parent, tableId: 'small', table });
  await commit([{ upsert: { key: key('Small', 0) } }]);
  await put(`${parent}/tables/small`, rowKey(0), Buffer.from('small'));
  const now = () => ({ seconds: Math.floor(Date.now() / 1000), nanos: Date.now() % 1000 * 1e6 }), changes = { startTime: now() };
  for (let i = 0; i < VALUES; i++) {
    const blobValue = randomBytes(VALUE_BYTES), properties = { n: { integerValue: i }, m: { integerValue: 1 }, v: { blobValue, excludeFromIndexes: true } };
    await Promise.all([commit([{ upsert: { key: key('Large', i), properties } }]), put(tableName, rowKey(i), blobValue)]);
    if (i === 3) changes.endTime = now();
  }

  const readSmall = async () => {
    assert.strictEqual((await call(datastore, 'lookup', { projectId, keys: [key('Small', 0)] })).found.length, 1);
    assert.strictEqual((await bigtable.readRows({ tableName: `${parent}/tables/small` }).toArray()).length, 1);
  };
  const ofDatastore = method => stalls => overGrpc('DATASTORE_EMULATOR_HOST', datastore[method], stalls);
  const ofBigtable = method => stalls => overGrpc('BIGTABLE_EMULATOR_HOST', bigtable[method], stalls);
  const query = i => gql(`SELECT * FROM Large WHERE __key__ > KEY(Large, ${i + 1})`);
  const kinds = {
    'queries': { open: ofDatastore('runQuery'), request: query },
    'queries by REST': { open: stalls => overRest('runQuery', stalls), request: query, share: 1 / 2 },
    'lookups': { open: ofDatastore('lookup'), request: i => ({ projectId, keys: times(3, k => key('Large', i + k)) }) },
    'sums without an index': { open: ofDatastore('runAggregationQuery'), request: i => gql(`SELECT SUM(m) FROM Large WHERE n >= ${i} AND n < ${i + 2}`), bytes: 10 },
    'single rows': { open: ofBigtable('readRows'), request: i => ({ tableName, rows: { rowKeys: [rowKey(i)] } }) },
    'scans': { open: ofBigtable('readRows'), request: i => ({ tableName, rows: { rowRanges: [{ startKeyClosed: rowKey(i) }] }, rowsLimit: 3 }), bytes: 3 * VALUE_BYTES },
    'SQL': { open: ofBigtable('executeQuery'), request: i => ({ instanceName: parent, query: `SELECT * FROM \`rows\` WHERE _key >= '${rowKey(i)}' LIMIT 2`, protoFormat: {} }) },
    'change streams': { open: ofBigtable('readChangeStream'), request: () => ({ tableName, partition: { rowRange: {} }, ...changes }) },
  };
  for (const [name, kind] of Object.entries(kinds))
    if (pattern.test(name)) await check(name, () => burst(kind, readSmall));
  await check('one commit deletes all entities', async () => {
    await commit(times(VALUES, i => ({ delete: key('Large', i) })));
    assert.deepStrictEqual((await call(datastore, 'runQuery', gql('SELECT __key__ FROM Large ORDER BY n'))).batch.entityResults, []);
  });
}

script(main);
