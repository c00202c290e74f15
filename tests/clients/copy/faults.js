// A lost reply must not change the result of a copy, and a server that is not Strata must get the metadata that Google documents. A proxy
// stands between the command and a cluster, and sees every call.
const { promisify } = require('util');
const grpc = require('@grpc/grpc-js');
const { assert, check, range } = require('../check');
const { commit, copier, instanceOf, keyOf, methods, mutate, side, tableOf, upsert } = require('./sides');

// `meddle(name, request, replies, metadata)` sees each call after the cluster has run it. It may change the replies, or throw.
async function proxy(behind, meddle) {
  const server = new grpc.Server();
  for (const [name, method] of Object.entries(methods)) {
    const forward = async call => {
      const replies = await behind.call(name, call.request);
      meddle(name, call.request, replies, call.metadata.getMap());
      return replies;
    };
    const stream = call => forward(call).then(replies => { replies.forEach(reply => call.write(reply)); call.end(); }, error => call.emit('error', error));
    const unary = (call, done) => forward(call).then(reply => done(null, reply), done);
    server.addService({ [name]: method }, { [name]: method.responseStream ? stream : unary });
  }
  const address = `127.0.0.1:${await promisify(server.bindAsync).call(server, '127.0.0.1:0', grpc.ServerCredentials.createInsecure())}`;
  return side({ datastore: address, bigtable: address });
}

// Loses the reply of every other call that reads or writes data.
function lossy(calls = {}) {
  return name => {
    calls[name] = (calls[name] ?? 0) + 1;
    if (/^(Commit|MutateRows|ReadRows|ReadChangeStream)$/.test(name) && calls[name] % 2 === 0) throw Object.assign(new Error('lost'), { code: grpc.status.UNAVAILABLE });
  };
}

module.exports = async (from, to) => {
  const sums = tableOf('faults', 'sums'), int64Type = { encoding: { bigEndianBytes: {} } };
  const add = { addToCell: { familyName: 'sum', columnQualifier: { rawValue: Buffer.from('n') }, timestamp: { rawTimestampMicros: 0 }, input: { intValue: 1 } } };
  await from.call('CreateTable', { parent: instanceOf('faults'), tableId: 'sums', table: { changeStreamConfig: { retentionPeriod: { seconds: 86400 } },
    columnFamilies: { sum: { valueType: { aggregateType: { inputType: { int64Type }, sum: {} } } } } } });
  await mutate(from, sums, range(120).map(i => [`row${i}`, add]));
  await commit(from, 'faults', range(120).map(i => upsert(keyOf('Task', i + 1), {})));

  await check('lost replies are retried, and no sum grows by it', async () => {
    for (const api of ['datastore', 'bigtable']) {
      await copier(api, await proxy(from, lossy()), await proxy(to, lossy()), 'faults').run(0, '--catch-up');
      assert.match(await copier(api, from, to, 'faults').run(0, '--verify'), /equal: 120/);
    }
  });
  await check('the source is only read, in pages within --rate, and each call names its resource', async () => {
    const seen = new Set(), source = await proxy(from, (name, request, replies, metadata) => {
      seen.add(`${name} ${decodeURIComponent(metadata['x-goog-request-params'])}`);
      if (name === 'ReadRows') assert(request.rowsLimit <= 41);
    });
    for (const api of ['datastore', 'bigtable']) await copier(api, source, to, 'faults').run(0, '--overwrite', '--catch-up', '--rate', '400');
    for (const call of seen) assert.match(call, /^(Get|List|Lookup|RunQuery|Read|Sample|Generate)\w* (project_id=|(name|parent|table_name)=projects\/)faults/);
    assert(seen.has(`ReadChangeStream table_name=${sums}`));
  });
  await check('a source that returns keys out of order stops the copy before anything is deleted', async () => {
    const source = await proxy(from, (name, request, reply) => name === 'RunQuery' && reply.batch.entityResults?.reverse());
    assert.match(await copier('datastore', source, to, 'faults').run(1, '--overwrite'), /keys out of order/);
    await copier('datastore', from, to, 'faults').run(0, '--verify');
  });
  await check('a copy resumes where it failed', async () => {
    let pages = 0, firstAfter;
    const source = await proxy(from, (name, { query }) => {
      if (name !== 'RunQuery' || query.kind[0].name !== 'Task' || query.order[0].property.name !== '__key__') return;
      if (++pages === 2) throw Object.assign(new Error('revoked'), { code: grpc.status.PERMISSION_DENIED });
      if (pages === 3) firstAfter = query.filter?.compositeFilter.filters[0].propertyFilter.value.keyValue.path[0].id;
    });
    await commit(from, 'resumes', range(120).map(i => upsert(keyOf('Task', i + 1), {})));
    const copy = copier('datastore', source, to, 'resumes');
    assert.match(await copy.run(1), /Task: the source: .*revoked/);
    assert.match(await copy.run(0), /70 entities written/);
    assert.strictEqual(firstAfter, '50');
  });
};
