// An export and a copy of many small namespaces must lose nothing, and their calls must span namespaces. A server without Strata's extension of
// RunQuery must give the same result, also if it takes over in the middle of a copy.
const fs = require('fs');
const { promisify } = require('util');
const grpc = require('@grpc/grpc-js');
const { assert, check, range } = require('../check');
const { standIn } = require('./google');
const { commit, copier, differences, dir, keyOf, methods, timeOf, upsert } = require('./sides');

const TENANTS = 250, LARGE = 1000, ALL = 2 * TENANTS + LARGE + 1;
const tenant = i => `t${String(i).padStart(5, '0')}`, same = bytes => bytes;

// Passes calls on to a local cluster, and counts them. From query number `oldFrom` on, it drops the fields that Google does not declare.
// It refuses commit number `refused`.
async function relay(behind) {
  const server = new grpc.Server(), client = new grpc.Client(behind.datastore, grpc.credentials.createInsecure(), { 'grpc.enable_http_proxy': 0 });
  const side = { calls: {} };
  for (const [name, method] of Object.entries(methods)) server.register(method.path, ({ request }, done) => {
    const number = side.calls[name] = (side.calls[name] ?? 0) + 1, old = name === 'RunQuery' && number >= side.oldFrom;
    if (name === 'Commit' && number === side.refused) done({ code: grpc.status.PERMISSION_DENIED });
    else client.makeUnaryRequest(method.path, same, same, old ? method.requestSerialize(method.requestDeserialize(request)) : request, done);
  }, same, same, 'unary');
  const port = await promisify(server.bindAsync).call(server, '127.0.0.1:0', grpc.ServerCredentials.createInsecure());
  return Object.assign(side, { as: role => [`--${role}`, `127.0.0.1:${port}`] });
}

async function exported(at, project, ...flags) {
  await at.strata('export', `${dir}/tenants.jsonl`, '--project', project, ...flags);
  return fs.readFileSync(`${dir}/tenants.jsonl`, 'utf8').split('\n').slice(0, -1);
}

module.exports = async (secured, local) => {
  const target = await relay(local), copy = copier('datastore', secured, target, 'tenants');
  const equal = async () => assert.deepStrictEqual(await exported(local, 'tenants'), await exported(secured, 'tenants'));
  await commit(secured, 'tenants', [upsert(keyOf('Account', 1), {}), ...range(LARGE).map(i => upsert(keyOf('Task', i + 2, tenant(120)), {})),
    ...range(TENANTS).flatMap(i => ['Account', 'Task'].map(kind => upsert(keyOf(kind, 1, tenant(i)), { ends: timeOf(kind === 'Task' ? 1e12 : 4e12) })))]);
  await secured.call('UpdateField', { field: { name: 'projects/tenants/databases/(default)/collectionGroups/Account/fields/ends', ttlConfig: {} },
    updateMask: { paths: ['ttl_config'] } });

  await check('an export has each chosen entity once, also of more than 10,000 namespaces', async () => {
    for (const [count, ...flags] of [[ALL], [TENANTS + 1, '--kinds', 'Account'], [2, '--namespace', tenant(7)], [LARGE + 1, '--namespace', tenant(120), '--kinds', 'Task']])
      assert.strictEqual((await exported(secured, 'tenants', ...flags)).length, count);
    await commit(local, 'crowd', range(10001).map(i => upsert(keyOf('Account', 1, tenant(i)), {})));
    assert.deepStrictEqual((await exported(local, 'crowd')).map(line => JSON.parse(line).key.partitionId.namespaceId), range(10001).map(tenant));
  });
  await check('a copy of many namespaces resumes, and makes fewer calls than there are namespaces', async () => {
    target.refused = 3;
    await copy.run(1, '--parallel', '1');
    assert.match(await copy.run(0), /resuming from/);
    await equal();
    assert(target.calls.RunQuery + target.calls.Commit < TENANTS / 2, JSON.stringify(target.calls));
    assert.match(await copy.run(0, '--verify'), new RegExp(`equal: ${ALL} `));
  });
  await check('old servers and Google show the same differences, which only a new copy removes', async () => {
    await commit(local, 'tenants', [{ delete: keyOf('Task', 1, tenant(119)) }, upsert(keyOf('Extra', 1, tenant(120)), {}),
      upsert(keyOf('Task', 1, tenant(121)), {}), upsert(keyOf('Task', 1, 'z'), {})]);
    const planted = ['differs: Task/1 in the namespace t00121', 'only in the source: Task/1 in the namespace t00119',
      'only in the target: Extra/1 in the namespace t00120', 'only in the target: Task/1 in the namespace z'];
    assert.deepStrictEqual(differences(await copy.run(1, '--verify', '--kinds', 'Task,Extra')), planted);
    Object.assign(target, { calls: {}, oldFrom: 8, refused: 0 });
    const google = await standIn(secured, { meddle(name, { query, partitionId }, reply) {
      if (query && !query.kind && partitionId.namespaceId === tenant(3)) reply.batch.entityResults?.push({ entity: { key: keyOf('__BlobInfo__', 1, tenant(3)) } });
    } });
    const log = await copier('datastore', google, target, 'tenants').run(1, '--verify');
    assert.deepStrictEqual(differences(log), planted);
    assert.match(log, /not compared: the reserved kind __BlobInfo__/);
    target.oldFrom = Infinity;
    assert.match(await copy.run(1, '--catch-up', '--changed', 'updated'), /the small namespaces changed in the target/);
    assert.match(await copy.run(0, '--overwrite'), /2 entities written, 2 deleted/);
    await commit(secured, 'tenants', [{ delete: keyOf('Task', 1, tenant(119)) }, upsert(keyOf('Task', 1, 'z'), {})]);
    assert.match(await copy.run(0, '--catch-up', '--changed', 'updated'), /1 entity written, 1 deleted/);
    await equal();
  });
  await check('many small kinds of one namespace share their calls too', async () => {
    await commit(secured, 'kinds', [...range(TENANTS).map(i => upsert(keyOf(tenant(i), 1, 'm'), {})), ...['a', 'z'].map(space => upsert(keyOf('Other', 1, space), {}))]);
    target.calls = {};
    assert.match(await copier('datastore', secured, target, 'kinds').run(0, '--namespace', 'm'), new RegExp(` ${TENANTS} entities written`));
    assert(target.calls.RunQuery + target.calls.Commit < 10, JSON.stringify(target.calls));
  });
  await check('a kind that only one side would show is named, and is no difference', async () => {
    for (const side of [secured, local]) await commit(side, 'kinds', [upsert(keyOf('__Stat_ours', 1, 'm'), {})]);
    target.oldFrom = 0;
    assert.match(await copier('datastore', secured, target, 'kinds').run(0, '--namespace', 'm', '--verify'), /not compared: .*__Stat_ours/);
  });
};
