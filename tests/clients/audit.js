// The audit log says who changed what and from where, and holds no secret or value. It survives the loss of a machine and a restart, and a cluster
// that cannot store a record goes on and says so.   node audit.js STRATA LOSE_ROW
const { execFileSync, spawn } = require('child_process');
const crypto = require('crypto');
const { once } = require('events');
const fs = require('fs');
const https = require('https');
const os = require('os');
const grpc = require('@grpc/grpc-js');
const loader = require('@grpc/proto-loader');
const { assert, check, parallel, range, refuses, script, strata, until } = require('./check');

const dir = fs.mkdtempSync(`${os.tmpdir()}/strata-audit-`), host = `127.79.${crypto.randomInt(250)}.${crypto.randomInt(1, 250)}`, CLIENT = '127.79.255.1';
const MARKER = 'planted-value', PORTS = ['--datastore-port', '0', '--bigtable-port', '0'];
Object.assign(process.env, { STRATA: process.argv[2], XDG_CONFIG_HOME: `${dir}/config` });

const cluster = () => JSON.parse(fs.readFileSync(`${process.env.STRATA_DIR}/cell.json`));
const records = async (...flags) => (await strata('audit', '--json', ...flags)).split('\n').filter(Boolean).map(line => JSON.parse(line));
const fits = wanted => record => Object.entries(wanted).every(([name, value]) => (value instanceof RegExp ? value.test(record[name]) : record[name] === value));
// A change's record is stored before its reply. A refusal's is stored soon after.
async function recorded(wanted) {
  const all = await records();
  assert.strictEqual(all.filter(fits(wanted)).length, 1, `${Object.values(wanted)} among ${JSON.stringify(all.slice(-5))}`);
}
const refused = wanted => until(`a refusal ${Object.values(wanted)}`, async () => (await records()).some(fits({ kind: 'REFUSED', ...wanted })));

const commit = name => ({ projectId: 'shop', mode: 'NON_TRANSACTIONAL',
  mutations: [{ upsert: { key: { path: [{ kind: 'Task', name }] }, properties: { text: { stringValue: MARKER } } } }] });
const consoleCall = (url, method, body, secret) => fetch(new URL(`/api/${method}`, url),
  { method: 'POST', body: JSON.stringify(body), headers: { 'content-type': 'application/json', authorization: `Bearer ${secret}` } });

async function keyMake(role) {
  const key = JSON.parse(await strata('credentials', 'create', '-', '--project', 'shop', '--role', role)), now = Math.floor(Date.now() / 1000);
  const text = [{ alg: 'RS256', kid: key.private_key_id }, { iss: key.client_email, iat: now, exp: now + 3600 }]
    .map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return { ...key, token: `${text}.${crypto.sign('sha256', Buffer.from(text), key.private_key).toString('base64url')}` };
}

async function secured() {
  process.env.STRATA_DIR = `${dir}/secured`;
  await strata('cluster', 'init', '--advertise', host, '--name', 'prod', ...PORTS);
  const ca = fs.readFileSync(`${process.env.STRATA_DIR}/credentials/cell.pem`), { fronts } = cluster();
  const rest = (path, token, body = {}, port = fronts.datastore) => new Promise((resolve, reject) => {
    const headers = { 'content-type': 'application/json', authorization: `Bearer ${token}` };
    https.request({ host, port, path, ca, headers, method: 'POST', localAddress: CLIENT }, reply => resolve(reply.resume().statusCode))
      .on('error', reject).end(JSON.stringify(body));
  });
  const tables = loader.loadSync('google/bigtable/admin/v2/bigtable_table_admin.proto', { includeDirs: [`${__dirname}/../../proto`] })['google.bigtable.admin.v2.BigtableTableAdmin'];
  const channel = new grpc.Client(`${host}:${fronts.bigtable}`, grpc.credentials.createSsl(ca), { 'grpc.ssl_target_name_override': 'strata.internal' });
  const tableCall = (name, token, request) => new Promise((resolve, reject) => {
    const { path, requestSerialize, responseDeserialize } = tables[name];
    channel.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, grpc.Metadata.fromHttp2Headers({ authorization: `Bearer ${token}` }),
      error => (error ? reject(error) : resolve()));
  });
  const join = (await strata('admin', 'token', 'anna')).match(/context join \S+ \S+/)[0].split(' '), anna = (...args) => strata(...args, '--context', 'prod');
  const admin = await keyMake('admin'), reader = await keyMake('reader'), parent = 'projects/shop/instances/main';

  await check("an administrator's changes have her name and address", async () => {
    await strata(...join);
    await recorded({ action: 'Names.Set', who: 'admin:admin', resource: /^\/prod\/joins\//, details: /anna/ });
    await recorded({ action: 'Roster.Join', resource: 'admin:anna', outcome: 'OK' });
    await recorded({ resource: `/prod/keys/${reader.private_key_id}`, details: `account=${reader.client_email} role=reader` });
    await anna('machine', 'cordon', 'm1');
    await recorded({ kind: 'CLUSTER', who: 'admin:anna', from: /^127\..*:\d+$/, via: 'command', action: 'Cell.SetMachine', resource: 'm1', sender: 'machine:m1' });
    await anna('machine', 'uncordon', 'm1');
    await anna('database', 'create', 'orders', '--project', 'shop');
    await recorded({ who: 'admin:anna', action: 'FirestoreAdmin.CreateDatabase', resource: 'projects/shop', details: 'database_id=orders' });
  });
  await check('commands that change a database through the transaction layer are recorded', async () => {
    const orders = 'projects/shop/databases/orders';
    await anna('put', 'Order/1', '{}', '--project', 'shop', '--database', 'orders');
    await anna('backup', 'create', `${dir}/backups`);
    for (const [name, ...rest] of [['backup restore', '--database', orders, '--replace', '--yes', `${dir}/backups`], ['backup history', '--database', orders, 'on'],
      ['backup clone', '--database', orders, '--at', '0s', '--as', `${orders}2`], ['check', '--repair']]) {
      await strata(...name.split(' '), '--context', 'prod', ...rest);
      await recorded({ who: 'admin:anna', action: 'Audit.Announce', resource: `strata ${name}`, details: `arguments=--context prod ${rest.join(' ')}` });
    }
    await anna('backup', 'history', '--database', orders);
    await recorded({ resource: 'strata backup history' });
    await recorded({ who: 'admin:anna', action: 'TxLayer.Commit', resource: `${orders}2`, outcome: 'OK', server: /^txserver/ });
  });
  await check("a program with an administrator's certificate is recorded, though it announces nothing", async () => {
    const after = (await records()).at(-1).sequence, master = (await strata('masters')).split('\n')[1].split(' ')[0];
    const env = { STRATA_CREDENTIALS: `${process.env.STRATA_DIR}/admin`, CELL: 'prod' };
    execFileSync(process.argv[3], [master, 'shop/orders2', 'E'], { env });
    assert.deepStrictEqual((await records('--after', after)).map(({ who, via, action, resource }) => [who, via, action, resource]),
      [['admin:admin', undefined, 'TxLayer.Commit', 'projects/shop/databases/orders2']]);
    await recorded({ details: 'operation=lose-row' });
  });
  await check("a client's admin calls are recorded once, by gRPC and REST, and its reads and writes are not", async () => {
    await until(async () => await rest('/v1/projects/shop:lookup', reader.token) !== 401);
    const after = (await records()).at(-1).sequence, who = `client:${admin.client_email}`;
    assert.strictEqual(await rest('/v1/projects/shop:commit', admin.token, commit('data')), 200);
    await tableCall('ListTables', admin.token, { parent });
    await tableCall('CreateTable', admin.token, { parent, tableId: 'users', table: { columnFamilies: { f: {} } } });
    assert.strictEqual(await rest(`/v2/${parent}/tables/users:dropRowRange`, admin.token, { rowKeyPrefix: btoa(MARKER) }, fronts.bigtable), 200);
    await assert.rejects(tableCall('DeleteTable', admin.token, { name: `${parent}/tables/\x1b[2J\n\u202e` }));
    assert.deepStrictEqual((await records('--after', after)).map(({ action }) => action),
      ['CreateTable', 'DropRowRange', 'DeleteTable'].map(name => `BigtableTableAdmin.${name}`));
    await recorded({ kind: 'PROJECT', who, keyId: admin.private_key_id, resource: parent, details: 'table_id=users column_families=f', outcome: 'OK' });
    await recorded({ who, from: new RegExp(`^${CLIENT}:`), resource: `${parent}/tables/users` });
    assert.match(await strata('audit', '--who', 'client:', '--resource', '\x1b'), /DeleteTable +(?!OK)\w+ .*tables\/\\x1b\[2J\\x0a\\xe2\\x80\\xae\n$/);
  });
  await check("the console's edits have the administrator's name, and a wrong secret is recorded", async () => {
    const server = spawn(process.env.STRATA, ['console', '--context', 'prod'], { stdio: ['ignore', 'pipe', 'inherit'] });
    try {
      const url = new URL(String(await once(server.stdout, 'data')).match(/http\S+/)[0]);
      for (const name of ['one', 'two']) {
        assert.strictEqual((await consoleCall(url, 'google.datastore.v1.Datastore/Commit', commit(name), url.hash.slice(8))).status, 200);
        await recorded({ who: 'admin:anna', via: 'console', resource: 'projects/shop', details: new RegExp(`upsert kind=Task name=${name}$`) });
      }
      for (let i = 0; i < 3; i++) assert.strictEqual((await consoleCall(url, 'strata.chassis.v1.Audit/List', {}, MARKER)).status, 401);
    } finally {
      server.kill('SIGINT');
    }
    await once(server, 'exit');
    await recorded({ kind: 'REFUSED', details: /console's secret/, suppressed: '2', sender: 'admin:anna' });
  });
  await check('a read-only administrator reads the log, and his attempts are in it', async () => {
    process.env.XDG_CONFIG_HOME = `${dir}/bob`;
    await strata(...(await strata('admin', 'token', 'bob', '--read-only')).match(/context join \S+ \S+/)[0].split(' '));
    await assert.rejects(strata('machine', 'cordon', 'm1', '--context', 'prod'));
    await refused({ who: 'viewer:bob', action: 'Cell.SetMachine', outcome: 'PERMISSION_DENIED' });
    assert.deepStrictEqual(await records('--context', 'prod', '--who', 'anna'), await records('--who', 'anna'));
  });
  await check('refused logins are recorded', async () => {
    await refuses(grpc.status.PERMISSION_DENIED, /role admin/, () => tableCall('DeleteTable', reader.token, { name: `${parent}/tables/users` }));
    await refused({ who: `client:${reader.client_email}`, resource: `${parent}/tables/users` });
    await strata('credentials', 'delete', reader.private_key_id);
    await until(() => tableCall('ListTables', reader.token, { parent }).then(() => false, error => error.code === grpc.status.UNAUTHENTICATED));
    await refused({ who: 'anonymous', details: /key may be deleted/ });
    process.env.XDG_CONFIG_HOME = `${dir}/eve`;
    await assert.rejects(strata(...join));
    await refused({ action: 'Roster.Join', outcome: 'UNAUTHENTICATED' });
    process.env.XDG_CONFIG_HOME = `${dir}/config`;
    await strata('admin', 'delete', 'anna');
    await until(() => anna('job', 'list').then(() => false, () => true));
    await refused({ who: 'admin:anna', details: /not on the roster/ });
  });
  await check('a flood of bad tokens makes one record and a count', async () => {
    await parallel(range(200), 8, async i => assert.strictEqual(await rest('/v1/projects/shop:lookup', `${MARKER}${i}`), 401));
    await strata('kill', 'queryserver/0'); // which ends its minute
    await refused({ from: CLIENT, details: /not a JWT/, suppressed: /^\d/ });
    const flood = (await records()).filter(fits({ details: /not a JWT/ }));
    assert.strictEqual(flood.reduce((calls, record) => calls + +(record.suppressed ?? 1), 0), 200);
    assert(flood.length <= 4, 'it may have taken two minutes');
  });
  await check("the log holds no secret, no value and none of the machines' own calls", async () => {
    const all = await strata('audit', '--json');
    for (const secret of [MARKER, btoa(MARKER), admin.token.slice(-40), join.at(-1).slice(-20), 'PRIVATE KEY']) assert(!all.includes(secret), secret);
    assert.deepStrictEqual((await records('--who', 'machine:')).filter(({ via, action }) => !via && action !== 'Roster.Enroll'), []);
  });
  channel.close();
}

async function local() {
  process.env.STRATA_DIR = `${dir}/local`;
  await strata('up', ...PORTS);
  const { host: address, fronts } = cluster(), post = path => fetch(`http://${address}:${fronts.datastore}${path}`, { method: 'POST', body: '{}' });

  await check("the console job records its edits with the browser's address", async () => {
    assert.strictEqual((await consoleCall(`http://${address}:${fronts.console}`, 'google.datastore.v1.Datastore/Commit', commit('three'))).status, 200);
    await recorded({ action: 'Datastore.Commit', who: 'anonymous', via: 'console', from: /^127\..*:\d+$/, server: 'console/0' });
  });
  await check('an edit that loses a conflict and a refused setting are not recorded as changes', async () => {
    const stale = commit('three');
    stale.mutations[0].baseVersion = '1';
    assert.strictEqual((await consoleCall(`http://${address}:${fronts.console}`, 'google.datastore.v1.Datastore/Commit', stale)).status, 200);
    await recorded({ outcome: 'ABORTED', details: /conflicts=all skipped upsert kind=Task name=three$/ });
    await assert.rejects(strata('page', 'txserver/0', 'configz', 'log-level=loud'));
    await recorded({ action: 'Pages.Post', details: 'log-level', outcome: 'INVALID_ARGUMENT' });
  });
  await check('without clustermasters a change goes on, and its record follows', async () => {
    const signal = name => Promise.all(['m1', 'm2', 'm3'].map(machine => strata('kill', `master:${machine}`, name)));
    const page = `http://${(await strata('status')).match(/^queryserver\/0 .* \S+:\d+ +(\S+:\d+) +\S+:\d+/m)[1]}`;
    const get = async path => (await fetch(`${page}${path}`)).text();
    await signal('-STOP');
    try {
      assert.strictEqual((await post('/v1/projects/shop/databases/gone:bulkDeleteDocuments')).status, 400);
      await until(async () => /the audit log makes no progress/.test(await get('/healthz')));
      assert.match(await get('/metrics'), /^strata_audit_records_waiting 1$/m);
    } finally {
      await signal('-CONT');
    }
    await until(async () => (await records().catch(() => [])).some(fits({ action: /BulkDelete/ })));
    await recorded({ action: /BulkDelete/ });
  });
  await check("records survive the loss of any clustermaster's disk, and a restart", async () => {
    await strata('quota', 'set', 'shop', '--writes-per-second', '77');
    await recorded({ resource: /quotas\/shop/, details: 'value=77' });
    const before = await records(), leader = (await strata('masters')).match(/ (m\d) +leader/)[1];
    await strata('down', '--kill');
    fs.rmSync(`${process.env.STRATA_DIR}/machines/${leader}/master`, { recursive: true });
    await strata('up');
    assert.deepStrictEqual((await records()).slice(0, before.length), before);
  });
  await check('--since takes a time or an age', async () => {
    assert.deepStrictEqual(await records('--since', '2999-01-01T00:00:00Z'), []);
    assert.deepStrictEqual(await records('--since', '24h'), await records());
    await refuses(2, /not a time/, () => strata('audit', '--since', 'yesterday'));
  });
}

script(async () => {
  for (const story of [secured, local]) await story().finally(() => strata('down', '--kill'));
  fs.rmSync(dir, { recursive: true });
});
