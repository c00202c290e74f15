// tokens.js: only a good token of the right project and role gets in, by gRPC at both doors and by REST.
const crypto = require('crypto');
const { once } = require('events');
const http2 = require('http2');
const { Bigtable } = require('@google-cloud/bigtable');
const { Datastore } = require('@google-cloud/datastore');
const { assert, check, refuses } = require('../check');
const { byAddress } = require('../tls');
const c = require('./cell');

const { shop, rival } = c, tables = { parent: 'projects/shop/instances/main' };
const exchange = assertion => c.http('/token', { body: `grant_type=urn:ietf:params:oauth:grant-type:jwt-bearer&assertion=${assertion}` });
const restTable = (token, headers) => c.http(`/v2/${tables.parent}/tables/t:getIamPolicy`, { token, headers, body: '{}', port: c.ports.bigtable });
const restStats = token => c.http(`/v2/${tables.parent}/tables/t?view=STATS_VIEW`, { token, port: c.ports.bigtable });

async function refusedEverywhere(token, code, text) {
  await refuses(code, text, () => c.datastore({ token }, 'Lookup', c.lookup('shop')));
  await refuses(code, text, () => c.bigtable({ token }, 'ListTables', tables));
  assert.strictEqual((await c.restLookup({ token }, 'shop')).code, code === c.UNAUTHENTICATED ? 401 : 403);
  assert.strictEqual((await restTable(token)).code, code === c.UNAUTHENTICATED ? 401 : 403);
  assert.strictEqual((await restStats(token)).code, code === c.UNAUTHENTICATED ? 401 : 403);
  if (code === c.UNAUTHENTICATED) assert.strictEqual((await exchange(token)).code, 400);
}

const atBothDoors = async (key, status) =>
  (await Promise.allSettled([c.datastore(key, 'Lookup', c.lookup('shop')), c.bigtable(key, 'ListTables', tables)])).every(call => call.status === status);

module.exports = async () => {
  const reader = c.keyMake('shop', 'reader', 'reader');
  await c.until(() => atBothDoors(reader, 'fulfilled'));

  await check("Google's Datastore client works with a key file, at port 443", async () => {
    const datastore = new Datastore({ apiEndpoint: c.host, keyFilename: shop.file, ...byAddress(c.host) }), key = datastore.key(['Door', 'a']);
    await datastore.save({ key, data: { n: 1 } });
    assert.strictEqual((await datastore.get(key))[0].n, 1);
  });
  await check("an administrator's commands need no key", () => {
    assert.match(c.strata('gql', 'SELECT * FROM Door', '--project', 'shop'), /Door/);
    c.strata('index', 'list', '--project', 'shop');
  });
  await check("Google's Bigtable client works with a key file", async () => {
    const bigtable = new Bigtable({ apiEndpoint: `${c.host}:${c.ports.bigtable}`, keyFilename: shop.file, projectId: 'shop', sslCreds: undefined, metricsEnabled: false, ...byAddress(c.host) });
    const [table] = await bigtable.instance('main').createTable('t', { families: ['f'] });
    await table.insert({ key: 'a', data: { f: { n: 'one' } } });
    assert.strictEqual((await table.getRows())[0][0].data.f.n[0].value, 'one');
    const [statement] = await table.instance.prepareStatement("SELECT CAST(f['n'] AS STRING) FROM t");
    assert.strictEqual((await table.instance.executeQuery(statement))[0][0].get(0), 'one');
  });
  await check("the token from a key file's token_uri works", async () => {
    assert.strictEqual(shop.token_uri, `https://${c.host}:443/token`);
    await c.datastore({ token: JSON.parse((await exchange(shop.token)).text).access_token }, 'Lookup', c.lookup('shop'));
  });
  await check("a token like PHP's works: it has no kid, and lasts 3,660 s", async () => {
    const now = Math.floor(Date.now() / 1000);
    const token = c.tokenOf(shop, { header: { kid: undefined }, claims: { iat: now - 60, exp: now + 3600 } });
    await c.datastore({ token }, 'Lookup', c.lookup('shop'));
  });

  const publicKey = crypto.createPublicKey(shop.private_key), past = Math.floor(Date.now() / 1000) - 7200;
  const hs256 = form => c.tokenOf(shop, { header: { alg: 'HS256' }, sign: text => crypto.createHmac('sha256', publicKey.export(form)).update(text).digest() });
  for (const [what, token, text] of [
    ['no token', '', /no token/],
    ['a token with alg none', c.tokenOf(shop, { header: { alg: 'none' }, sign: () => Buffer.alloc(0) }), /RS256/],
    ['HS256 with the public key in PEM', hs256({ type: 'spki', format: 'pem' }), /RS256/],
    ['HS256 with the public key in DER', hs256({ type: 'pkcs1', format: 'der' }), /RS256/],
    ['a token signed by another key', c.tokenOf({ ...shop, private_key: rival.private_key }), /signature/],
    ["a token in another account's name", c.tokenOf(rival, { claims: { iss: shop.client_email } }), /issuer/],
    ['the same without a kid', c.tokenOf(rival, { header: { kid: undefined }, claims: { iss: shop.client_email } }), /issuer/],
    ['an expired token', c.tokenOf(shop, { claims: { iat: past, exp: past + 3600 } }), /expired/],
  ]) await check(`${what} is refused`, () => refusedEverywhere(token, c.UNAUTHENTICATED, text));
  await check('a token of another project is refused', () => refusedEverywhere(rival.token, c.PERMISSION_DENIED, /may not use project shop/));

  await check('a reader cannot write', async () => {
    const name = `${tables.parent}/tables/t`;
    for (const [door, method, request] of [
      [c.datastore, 'Commit', c.commit('shop')], [c.datastore, 'ImportEntities', { projectId: 'shop' }], [c.bigtable, 'MutateRow', { tableName: name }],
      [c.bigtable, 'ReadModifyWriteRow', { tableName: name }], [c.bigtable, 'CheckAndMutateRow', { tableName: name }], [c.bigtable, 'DeleteTable', { name }],
    ]) await refuses(c.PERMISSION_DENIED, /is a reader/, () => door(reader, method, request));
    await c.datastore(reader, 'Commit', { ...c.commit('shop'), mutations: [] }); // so ends a read-only transaction
    assert.strictEqual((await c.http('/v1/projects/shop:commit', { token: reader.token, body: JSON.stringify(c.commit('shop')) })).code, 403);
  });
  await check("only an admin changes a materialized view, only its project reads it, and no client reaches its tables", async () => {
    const name = `${tables.parent}/materializedViews/v`, materializedView = { name, query: "SELECT f['n'] AS v, COUNT(*) AS n FROM t GROUP BY v" };
    const changes = [['CreateMaterializedView', { ...tables, materializedViewId: 'v', materializedView }],
      ['UpdateMaterializedView', { materializedView, updateMask: { paths: ['deletion_protection'] } }], ['DeleteMaterializedView', { name }]];
    const reads = [['GetMaterializedView', { name }], ['ListMaterializedViews', tables], ...['ReadRows', 'SampleRowKeys'].map(method => [method, { materializedViewName: name }])];
    const operation = await c.bigtable(shop, ...changes[0]), poll = ['GetOperation', { name: operation.name }];
    await c.until(async () => (await c.bigtable(reader, ...poll)).done);
    for (const call of reads) await c.bigtable(reader, ...call);
    for (const call of changes) await refuses(c.PERMISSION_DENIED, /needs the role admin/, () => c.bigtable(reader, ...call));
    for (const call of [...reads, ...changes, poll]) await refuses(c.PERMISSION_DENIED, /may not use project shop/, () => c.bigtable(rival, ...call));
    for (const method of ['ReadRows', 'MutateRow'])
      await refuses(c.INVALID_ARGUMENT, /name/, () => c.bigtable(shop, method, { tableName: name, rowKey: Buffer.from('a'), mutations: [{ deleteFromRow: {} }] }));
    for (const call of changes.slice(1)) await c.bigtable(shop, ...call);
    const records = c.strata('audit', '--json', '--who', shop.client_email).trim().split('\n').map(line => JSON.parse(line)).filter(({ action }) => /Materialized/.test(action));
    assert.deepStrictEqual(records.map(({ resource, details }) => [resource, details ?? '']),
      [[tables.parent, `materialized_view_id=v name=${name}`], [name, 'paths=deletion_protection'], [name, '']]);
  });
  await check('a deleted key is refused, with a token that was good before', async () => {
    c.strata('credentials', 'delete', reader.private_key_id);
    await c.until(() => atBothDoors(reader, 'rejected'));
    await refusedEverywhere(reader.token, c.UNAUTHENTICATED, /deleted/);
  });
  await check('a change stream ends when its credentials are deleted or expire, and no other does', async () => {
    await c.bigtable(shop, 'CreateTable', c.table('shop', 'changes', { table: { columnFamilies: { f: {} }, changeStreamConfig: { retentionPeriod: { seconds: 86400 } } } }));
    const deleted = c.keyMake('shop', 'reader', 'deleted'), expiring = c.keyMake('shop', 'reader', 'expiring', '--expires', '15s');
    await c.until(() => atBothDoors(expiring, 'fulfilled'));
    const streams = [deleted, expiring, shop].map(key => c.changeStream(key, `${tables.parent}/tables/changes`));
    await Promise.all(streams.map(stream => once(stream, 'data')));
    const ends = streams.map(stream => once(stream, 'error'));
    c.strata('credentials', 'delete', deleted.private_key_id);
    for (const [error] of await Promise.all(ends.slice(0, 2))) assert.match(error.message, /^16 UNAUTHENTICATED: the credentials of this call were deleted or have expired/);
    await once(streams[2], 'data');
    streams[2].cancel();
    await c.bigtable(shop, 'UpdateTable', { table: { name: `${tables.parent}/tables/changes` }, updateMask: { paths: ['change_stream_config'] } });
    await c.bigtable(shop, 'DeleteTable', { name: `${tables.parent}/tables/changes` });
  });
  await check('only an admin of all projects may empty all databases', async () => {
    for (const [token, code] of [['', 401], [rival.token, 403], [c.all.token, 200]])
      assert.strictEqual((await c.http('/reset', { token, body: '' })).code, code);
  });
  await check('a web page is refused, even with a token', async () => {
    for (const origin of ['https://evil.example', 'null'])
      assert.strictEqual((await c.restLookup(shop, 'shop', { headers: { origin, 'content-type': 'text/plain' } })).code, 403);
    assert.deepStrictEqual([(await restTable(shop.token)).code, (await restTable(shop.token, { origin: 'https://evil.example' })).code], [200, 403]);
  });
  await check('a token of the project gets the statistics of a table', async () => assert.strictEqual((await restStats(shop.token)).code, 200));
  await check('oversized headers are refused', async () => {
    const headers = { filler: 'x'.repeat(100000) };
    for (const port of [c.ports.datastore, c.ports.pages]) assert.strictEqual((await c.restLookup(shop, 'shop', { headers, port })).code, 431);
    const session = http2.connect(`https://${c.host}`, { ca: c.ca, maxSendHeaderBlockLength: 1 << 20 }).on('error', () => {});
    const lookup = more => once(session.request({
      ':method': 'POST', ':path': '/google.datastore.v1.Datastore/Lookup', 'content-type': 'application/grpc', te: 'trailers', ...more }).end(), 'response');
    const [answer] = await lookup({ one: 'x'.repeat(50000), two: 'x'.repeat(50000) });
    assert.strictEqual(Number(answer['grpc-status']), c.INVALID_ARGUMENT);
    await assert.rejects(lookup(headers), /Session closed with error code 9/); // libnghttp2 decodes no value over 64 KiB
    session.destroy();
    await refusedEverywhere('x'.repeat(10000), c.UNAUTHENTICATED, /too long/);
  });
};
