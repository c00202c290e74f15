// Calls each method of proto/strata, and Google's at the inner doors, as callers that must not get in. The methods come from the
// .proto files, so a new one is attacked too.
//   node inner.js cell STRATA DIR                      with the folders of attacks.sh
//   node inner.js zones STRATA DIR MACHINE ADMIN       with credentials of another zone
//   node inner.js viewer STRATA DIR VIEWER             with those of a read-only administrator, in the cluster of read_only.js
const { execFile, execFileSync } = require('child_process');
const crypto = require('crypto');
const fs = require('fs');
const net = require('net');
const path = require('path');
const { promisify } = require('util');
const grpc = require('@grpc/grpc-js');
const loader = require('@grpc/proto-loader');
const { assert, check, finish, until } = require('../clients/check');
const endless = require('../clients/endless');

const [mode, program, dir, ...guests] = process.argv.slice(2);
const strata = (...args) => execFileSync(program, ['--dir', dir, ...args], { encoding: 'utf8' });
const root = path.join(__dirname, '../../proto');
const files = fs.readdirSync(`${root}/strata`).filter(layer => layer !== 'console') // its methods are served by HTTP alone
  .flatMap(layer => fs.readdirSync(`${root}/strata/${layer}/v1`).map(file => `strata/${layer}/v1/${file}`));
if (mode === 'viewer') files.push('google/datastore/admin/v1/datastore_admin.proto', 'google/firestore/admin/v1/firestore_admin.proto',
  'google/bigtable/admin/v2/bigtable_table_admin.proto', 'google/bigtable/admin/v2/bigtable_instance_admin.proto');
const loaded = loader.loadSync([...files, 'google/datastore/v1/datastore.proto', 'google/bigtable/v2/bigtable.proto'], { includeDirs: [root, '/usr/include'] });
const nameOf = method => method.path.split('.').pop(); // "Cell/SubmitJob"
const methods = Object.values(loaded).filter(entry => !entry.format).flatMap(Object.values);
const named = name => methods.find(method => nameOf(method) === name);

// `folder`: the caller's credentials; null: it has none.
function connect(address, folder) {
  const own = folder ? ['own.key', 'own.pem'].map(file => fs.readFileSync(`${folder}/${file}`)) : [];
  return new grpc.Client(address, grpc.credentials.createSsl(fs.readFileSync(`${dir}/credentials/cell.pem`), ...own),
    { 'grpc.ssl_target_name_override': 'strata.internal', 'grpc.use_local_subchannel_pool': 1 });
}

// Without a request it sends bytes that do not decode. So a caller that gets in has INVALID_ARGUMENT, and does no harm.
const call = (client, method, request, replied = () => {}) => new Promise(done => {
  let reply;
  const stream = client.makeBidiStreamRequest(method.path, bytes => bytes, method.responseDeserialize, { deadline: Date.now() + 60000 });
  stream.on('data', message => replied(reply = message)).on('error', () => {});
  stream.on('status', status => setImmediate(() => done({ code: grpc.status[status.code], text: status.details, reply })));
  stream.end(request ? method.requestSerialize(request) : Buffer.from([0xff]));
});

async function expect(code, client, name, request) {
  const got = await call(client, named(name), request);
  assert.strictEqual(got.code, code, `${name} ${JSON.stringify(request)}: ${got.code}: ${got.text}`);
  return got.reply;
}

// A process of each kind, with the methods that it serves.
async function serversFind(leader) {
  const admin = connect(leader, `${dir}/admin`), servers = { clustermaster: { address: leader } };
  servers.clusteragent = { address: (await expect('OK', admin, 'Cell/ListMachines', {})).machines[0].agent };
  for (const task of (await expect('OK', admin, 'Cell/ListTasks', {})).tasks)
    if (task.healthy) servers[task.job] ??= { address: task.endpoint, front: task.front };
  for (const server of Object.values(servers)) {
    const client = connect(server.address, `${dir}/admin`);
    server.methods = [];
    for (const method of methods) {
      const { code, text } = await call(client, method);
      assert.match(code, /UNIMPLEMENTED|INVALID_ARGUMENT/, `the administrator calls ${method.path}: ${text}`);
      if (code !== 'UNIMPLEMENTED') server.methods.push(method);
    }
  }
  return servers;
}

// Each call gets `code`, but for those that match `open` ("txserver TxLayer/Get"), which get in.
async function sweep(servers, folder, code, open = /^$/) {
  let count = 0;
  for (const [kind, server] of Object.entries(servers)) {
    const client = connect(server.address, folder);
    for (const method of server.methods) {
      const what = `${kind} ${nameOf(method)}`, got = await call(client, method);
      assert.strictEqual(got.code, open.test(what) ? 'INVALID_ARGUMENT' : code, `${what}: ${got.code}: ${got.text}`);
      count += got.code === code;
    }
    client.close();
  }
  return `${count} refused`;
}

const anyOf = (...patterns) => new RegExp(`(${patterns.join('|')})$`);
const JOIN = 'Roster/Join', RENEW = 'Roster/Renew';
const CARRY = 'Carrier/Carry';
const carried = (client, name) => expect('OK', client, CARRY, { path: named(name).path }).then(reply => grpc.status[reply.code ?? 0]);
const FOR_MACHINES = anyOf(JOIN, RENEW, CARRY, 'Roster/(Refresh|ListMasters)', 'History/Sum', ' (Names|BlockMaster|BlockServer|Compactor|Tabletserver|Tabletmaster|Views|TxLayer|Placement|AdHoc|Indexes|Ledger|Meter|Datastore|Bigtable)/.*',
  'Cell/(Report|WatchAssignments|ListMachines|ListTasks|Why)', 'Process/(ListTroubles|GetVersion)', 'Endpoint/GetLoad', 'Versions/ListVersions', 'Consensus/GetGroup',
  'Statistics/Estimate(Table|Tablets)', 'Audit/(Append|Announce)', '(blockmaster|txserver) Consensus/(Deliver|Join)');

const FOR_VIEWERS = anyOf(JOIN, RENEW, CARRY, 'Roster/(Refresh|ListMasters|GetRotation)', 'History/Sum', 'Names/(List|Watch|GetTime)', 'Cell/(ListJobs|ListTasks|ListMachines|Why)',
  'Audit/List', 'Process/(ListTroubles|ListEvents|GetHeat|GetVersion)', 'Pages/Get', 'Metrics/FindPage', 'Endpoint/GetLoad', 'Tracer/FindTraces', 'QueryStats/GetQueryStats', 'Agent/ReadLog', 'Versions/ListVersions', 'Consensus/GetGroup',
  'BlockMaster/(GetLayout|Stat|List|GetSpace|GetStatus)', 'BlockServer/GetReplicas', 'Tabletmaster/List(Tablets|DeletedTables)', 'Tabletserver/Report', 'Views/ListViewStates',
  'Statistics/Estimate(Table|Tablets)', 'Placement/ListShards', 'Recovery/InspectShard', 'TxLayer/(Locate|ListDatabases|Survey)', 'Indexes/List.*', 'Ledger/Read', 'Bigtable/PingAndWarm',
  'Admin/(Get|List)(Instance|Cluster|AppProfile|Table|AuthorizedView|LogicalView|MaterializedView|Database|Index|Field)e?s?', 'TableAdmin/(Get|List)Backups?',
  'Admin/(GetIamPolicy|TestIamPermissions|ListHotTablets|GenerateConsistencyToken|CheckConsistency)', 'Operations/(Get|List|Wait)Operations?');

async function strangers(servers, leader) {
  await check('every method of ours is served somewhere', () => assert.deepStrictEqual(methods.filter(method =>
    method.path.startsWith('/strata.') && !Object.values(servers).some(server => server.methods.includes(method))).map(nameOf), []));
  await check('the front doors know none of them', async () => {
    const fronts = Object.values(servers).filter(server => server.front);
    assert.strictEqual(fronts.length, 2);
    for (const client of fronts.map(server => connect(server.front, `${dir}/admin`)))
      for (const method of methods.filter(each => each.path.startsWith('/strata.'))) await expect('UNIMPLEMENTED', client, nameOf(method));
  });
  await check('without TLS', () => expect('UNAVAILABLE', new grpc.Client(leader, grpc.credentials.createInsecure()), JOIN));
  await check('without a certificate', () => sweep(servers, null, 'UNAUTHENTICATED', anyOf(JOIN, RENEW)));
  await check('with an expired one', () => sweep(servers, 'expired', 'UNAVAILABLE'));
  await check('with one of another authority of the same name', () => sweep(servers, 'foreign', 'UNAVAILABLE'));
  await check("with one made by the stolen key of the cell's authority", () => sweep(servers, 'minted', 'UNAUTHENTICATED', anyOf(JOIN, RENEW)));
  await check('with an invitation that has run out, or a malformed address', async () => {
    const invite = (secret, seconds) => expect('OK', connect(leader, `${dir}/admin`), 'Names/Set', {
      path: `/prod/joins/${crypto.createHash('sha256').update(secret).digest('hex')}`, value: Buffer.from(`${Math.floor(Date.now() / 1000) + seconds}`) });
    const request = execFileSync('openssl', ['req', '-new', '-key', 'minted/own.key', '-subj', '/CN=x']), stranger = connect(leader, null);
    await invite('old', -1);
    await invite('new', 600);
    await expect('UNAUTHENTICATED', stranger, JOIN, { secret: 'old', name: 'm9', host: '10.0.0.9', request, level: 99 });
    for (const host of ['1.2', '10.0.0.9,db.example', '10.0.0.9 7340 5', 'a\nb', 'a\0b', 'a'.repeat(300)])
      await expect('INVALID_ARGUMENT', stranger, JOIN, { secret: 'new', name: 'm9', host, request, level: 99 });
  });
  await check("a renewal without a certificate needs a machine's own key", async () => {
    const stranger = connect(leader, null), roster = fs.readFileSync(`${dir}/credentials/roster`, 'utf8');
    const keyOf = holder => new RegExp(`/${holder} (\\w+)`).exec(roster)[1];
    const requestOf = folder => execFileSync('openssl', ['req', '-new', '-key', `${folder}/own.key`, '-subj', '/CN=x']);
    const m4 = { name: 'm4', key: keyOf('machine/m4'), request: requestOf('h4/credentials') };
    assert.match(new crypto.X509Certificate((await expect('OK', stranger, RENEW, m4)).certificate).subjectAltName, /^URI:spiffe:\/\/prod\/machine\/m4,/);
    const admin = { name: 'admin', key: keyOf('admin/admin'), request: requestOf(`${dir}/admin`) };
    for (const wrong of [{ request: requestOf('minted') }, { name: 'm2' }, { name: 'm2', key: keyOf('machine/m2') }, admin])
      await expect('UNAUTHENTICATED', stranger, RENEW, { ...m4, ...wrong });
    for (const wrong of [{ name: '../admin/admin' }, { key: '' }, { request: Buffer.from('none') }])
      await expect('INVALID_ARGUMENT', stranger, RENEW, { ...m4, ...wrong });
  });
  await check('a thousand idle connections and thousands of silent calls leave the clustermaster its places', async () => {
    const [host, port] = leader.split(':'), clients = Array.from({ length: 8 }, () => connect(leader, null)), CALLS = 4400;
    const idle = Array.from({ length: 1000 }, () => net.connect(port, host).on('error', () => {}));
    let open = CALLS;
    const calls = Array.from({ length: CALLS }, (_, i) =>
      clients[i % clients.length].makeClientStreamRequest(named(JOIN).path, bytes => bytes, bytes => bytes, () => open--));
    for (const begin = Date.now(); open > 100; await new Promise(done => setTimeout(done, 100)))
      assert(Date.now() - begin < 50000, `${open} calls of a stranger are open`);
    strata('job', 'list');
    calls.forEach(each => each.cancel());
    idle.forEach(socket => socket.destroy());
  });
  await check('a message that never ends is refused early, by a clustermaster and by the pages of an agent', async () => {
    const pages = leader.replace(/\d+$/, port => port - 1);
    for (const [address, method] of [[leader, named(JOIN).path], [pages, '/grpc.health.v1.Health/Check']])
      for (const sent of await Promise.all([1, 2, 3, 4].map(() => endless(address, method, { rejectUnauthorized: false }))))
        assert(sent < 50, `${address} took ${sent} MiB`);
  });
}

async function machines(servers, leader) {
  const m4 = connect(leader, 'h4/credentials');
  await check("with a machine's certificate", () => sweep(servers, 'h4/credentials', 'PERMISSION_DENIED', FOR_MACHINES));
  await check('a carried call has the rights of its caller', async () => {
    assert.strictEqual(await carried(m4, 'Cell/SubmitJob'), 'PERMISSION_DENIED');
    assert.strictEqual(await carried(m4, 'Process/GetVersion'), 'OK');
  });
  await check('a machine speaks for itself alone, and gives itself no rights', async () => {
    for (const name of ['m2', 'm4', 'm9'])
      await expect('PERMISSION_DENIED', m4, 'Cell/Report', { machine: { name, address: '10.0.0.9', capacity: {} }, level: 99 });
    await expect('PERMISSION_DENIED', m4, 'Cell/WatchAssignments', { machine: 'm2' });
    for (const node of ['joins/a', 'keys/a', 'settings/clustermasters', 'trust/prod/admin/admin'])
      for (const verb of ['Set', 'Delete', 'Acquire', 'Break']) await expect('PERMISSION_DENIED', m4, `Names/${verb}`, { path: `/prod/${node}` });
    assert(!(await expect('OK', m4, 'Roster/Refresh', {})).authorityKey);
  });
  await check('a forgotten machine loses its open calls, and is refused everywhere', async () => {
    const others = Object.values(servers).map(server => connect(server.address, 'h4/credentials'));
    let forgetting; // After the lock-out, the command waits for the shards, which may take longer than the call's deadline.
    const watch = await call(m4, named('Names/Watch'), { prefix: '/prod/nothing' }, () => {
      forgetting ??= promisify(execFile)(program, ['--dir', dir, 'machine', 'forget', 'm4', '--yes']);
    });
    await forgetting;
    assert(forgetting && watch.code === 'UNAVAILABLE', watch.text);
    const begin = Date.now();
    for (const client of others)
      while (!/not on the roster/.test((await call(client, named('Process/ListTroubles'))).text)) assert(Date.now() - begin < 60000);
    return `${Date.now() - begin} ms after the command, ${await sweep(servers, 'h4/credentials', 'UNAVAILABLE', anyOf(JOIN, RENEW))}`;
  });
}

async function zones(servers, leader) {
  const shared = [JOIN, RENEW, CARRY, 'Roster/ListMasters', 'Process/GetVersion', 'Names/(List|Watch|GetTime)', 'TxLayer/.*', 'Placement/.*', 'txserver Consensus/(Deliver|Join|GetGroup)'];
  await check("another zone's machine", () => sweep(servers, guests[0], 'PERMISSION_DENIED', anyOf(...shared)));
  await check('its administrator', () => sweep(servers, guests[1], 'PERMISSION_DENIED', anyOf(...shared, 'txserver Consensus/.*')));
  await check('a carrier gives them no more', async () =>
    assert.strictEqual(await carried(connect(leader, guests[0]), 'Process/ListTroubles'), 'PERMISSION_DENIED'));
  await check('they see only the names that they need', async () => {
    for (const prefix of ['', '/', '/south', '/south/settings', '/south/joins'])
      await expect('PERMISSION_DENIED', connect(leader, guests[0]), 'Names/List', { prefix });
  });
}

async function viewers(servers, leader) {
  const viewer = connect(leader, guests[0]), admin = connect(leader, `${dir}/admin`), SECRET = /PLANTED|PRIVATE KEY|STRATA-BACKUP-KEY/;
  await check('a read-only administrator', () => sweep(servers, guests[0], 'PERMISSION_DENIED', FOR_VIEWERS));
  await check('a carrier gives it no more', async () => {
    assert.strictEqual(await carried(viewer, 'Cell/SubmitJob'), 'PERMISSION_DENIED');
    assert.strictEqual(await carried(viewer, 'Process/GetVersion'), 'OK');
  });
  await check('no reply shows it a secret', async () => {
    for (const [path, value] of [['secrets/new', 'PLANTED'], ['secrets/exports', '\x0a\x01u\x2a\x07PLANTED'], ['prometheus', `http://me:PLANTED@${leader}`]])
      await expect('OK', admin, 'Names/Set', { path: `/prod/settings/${path}`, value: Buffer.from(value), expectedVersion: -1 });
    const first = (client, name, request) => new Promise((done, fail) => {
      const { path, requestSerialize } = named(name), stream = client.makeServerStreamRequest(path, requestSerialize, bytes => bytes, request);
      stream.on('error', fail).on('data', bytes => { done(bytes.toString('latin1')); stream.cancel(); });
    });
    const list = { path: named('Names/List').path, message: named('Names/List').requestSerialize({ prefix: '/' }) };
    for (const [name, request] of [['Names/List', { prefix: '/' }], ['Names/Watch', { prefix: '/prod' }], ['Cell/ListJobs', {}], [CARRY, list]]) {
      assert.match(await first(admin, name, request), SECRET, name);
      assert.doesNotMatch(await first(viewer, name, request), SECRET, name);
    }
    await expect('OK', admin, 'Names/Delete', { path: '/prod/settings/prometheus', expectedVersion: -1 });
    assert.doesNotMatch(await first(viewer, 'Roster/Refresh', {}), SECRET);
    for (const server of Object.values(servers))
      for (const path of ['/configz', '/tracez', '/fibersz', '/metrics'])
        assert.doesNotMatch(await first(connect(server.address, guests[0]), 'Pages/Get', { path }), SECRET, path);
  });
  await check('it sees the key of a row that a materialized view leaves out, but not the value in its error', async () => {
    const [asAdmin, asViewer] = [`${dir}/admin`, guests[0]].map(folder => connect(servers.tabletserver.address, folder)), parent = 'projects/shop/instances/main';
    const failure = async client => (await expect('OK', client, 'Views/ListViewStates', {})).views[0].failures?.[0];
    await expect('OK', asAdmin, 'BigtableTableAdmin/CreateTable', { parent, tableId: 'texts', table: { columnFamilies: { f: {} } } });
    await expect('OK', asAdmin, 'Bigtable/MutateRow',
      { tableName: `${parent}/tables/texts`, rowKey: Buffer.from('row'), mutations: [{ setCell: { familyName: 'f', value: Buffer.from('PLANTED') } }] });
    await expect('OK', asAdmin, 'BigtableInstanceAdmin/CreateMaterializedView', { parent, materializedViewId: 'numbers',
      materializedView: { query: "SELECT CAST(CAST(f[''] AS STRING) AS INT64) AS i, COUNT(*) AS n FROM texts GROUP BY i" } });
    assert.match((await until(() => failure(asAdmin))).error, SECRET);
    const { key, error } = await failure(asViewer);
    assert.strictEqual(`${key}`, 'row');
    assert.doesNotMatch(error, SECRET);
  });
  const [asAdmin, asViewer] = [`${dir}/admin`, guests[0]].map(folder => job => connect(servers[job].address, folder));
  const replyOf = async (client, name, request) => named(name).responseSerialize(await expect('OK', client, name, request)).toString('latin1');
  const showsOnlyAdmins = async (job, name, request) => {
    await until(`${name} has the value`, async () => SECRET.test(await replyOf(asAdmin(job), name, request)));
    assert.doesNotMatch(await replyOf(asViewer(job), name, request), SECRET, name);
  };
  await check('the contended keys name an index, but not its value', async () => {
    const datastore = (name, request) => call(asAdmin('queryserver'), named(`Datastore/${name}`), { projectId: 'shop', databaseId: 'seats', ...request });
    const seat = (id, owner) => [{ upsert: { key: { path: [{ kind: 'Seat', id }] }, properties: { owner: { stringValue: owner }, row: { integerValue: 1 } } } }];
    fs.writeFileSync('seats.yaml', 'indexes: [{kind: Seat, properties: [{name: owner}, {name: row}]}]');
    strata('database', 'create', 'seats', '--project', 'shop', '--concurrency', 'optimistic');
    strata('index', 'load', 'seats.yaml', '--project', 'shop', '--database', 'seats');
    for (const [i, order] of ['', 'ORDER BY row'].entries()) {
      const gqlQuery = { queryString: `SELECT * FROM Seat WHERE owner = 'PLANTED' ${order}`, allowLiterals: true };
      const { transaction } = (await datastore('RunQuery', { readOptions: { newTransaction: {} }, gqlQuery })).reply;
      assert.strictEqual((await datastore('Commit', { mode: 'NON_TRANSACTIONAL', mutations: seat(i + 1, 'PLANTED') })).code, 'OK');
      assert.strictEqual((await datastore('Commit', { mode: 'TRANSACTIONAL', transaction, mutations: seat(9, 'other') })).code, 'ABORTED');
    }
    const hot = execFileSync(program, ['--context', 'prod', 'hot'], { encoding: 'utf8' });
    for (const key of [/^index of Seat\.owner /m, /^composite index \d+ /m]) assert.match(hot, key);
    assert.doesNotMatch(await replyOf(asViewer('txserver'), 'Process/GetHeat', { seconds: 900, limit: 1000 }), SECRET);
  });
  await check("it sees no key that is made of values: those of materialized views, and of Datastore's tablets", async () => {
    const parent = 'projects/shop/instances/main', view = `${parent}/materializedViews/words`, data = 'projects/strata/instances/strata/tables/txdata';
    for (const [materializedViewId, sum] of [['words', 'COUNT(*)'], ['failing', 'DIV(1, COUNT(*) - 1)']])
      await expect('OK', asAdmin('tabletserver'), 'BigtableInstanceAdmin/CreateMaterializedView', { parent, materializedViewId,
        materializedView: { query: `SELECT f[''] AS word, ${sum} AS n FROM texts GROUP BY word` } });
    await until('a group has failed', async () =>
      (await expect('OK', asAdmin('tabletserver'), 'Views/ListViewStates', {})).views.some(({ failures }) => failures?.[0].group));
    await showsOnlyAdmins('tabletserver', 'Views/ListViewStates', {});
    await showsOnlyAdmins('tabletserver', 'Process/GetHeat', { seconds: 900, limit: 1000 });
    for (const table of [view, data]) {
      await expect('OK', asAdmin('tabletmaster'), 'Tabletmaster/SplitTablet', { table, row: Buffer.from('PLANTED\0\x01') });
      await showsOnlyAdmins('tabletmaster', 'Tabletmaster/ListTablets', { table });
    }
    await showsOnlyAdmins('tabletserver', 'Tabletserver/Report', {});
    const range = loaded['strata.tablet.v1.DamagedRange'].serialize({ table: data, start: Buffer.from('PLANTED'), cause: 'a test' }), path = '/prod/tablet/damage/0000000000000001';
    await expect('OK', admin, 'Names/Set', { path, value: range, expectedVersion: -1 });
    await showsOnlyAdmins('clustermaster', 'Names/List', { prefix: '/prod/tablet' });
    await expect('OK', admin, 'Names/Delete', { path, expectedVersion: -1 });
  });
  await check('a renewed certificate has the same role', async () => {
    const request = execFileSync('openssl', ['req', '-new', '-key', `${guests[0]}/own.key`, '-subj', '/CN=admin', '-addext', 'subjectAltName=URI:spiffe://prod/admin/admin']);
    const { certificate } = await expect('OK', viewer, 'Roster/Refresh', { request });
    assert.match(new crypto.X509Certificate(certificate).subjectAltName, /^URI:spiffe:\/\/prod\/viewer\/bob$/);
  });
}

(async () => {
  // On a busy computer, the strangers' flood may cost a clustermaster its lead.
  const leader = () => /(\S+:\d+) +\S+ +leader/.exec(strata('masters'))[1];
  for (const part of { cell: [strangers, machines], zones: [zones], viewer: [viewers] }[mode]) await part(await serversFind(leader()), leader());
  finish();
})();
