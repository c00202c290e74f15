// A secured cluster refuses a protection that it cannot give. A local one stores it, as 1.5.0 did everywhere, so that Terraform can use production's
// files. A restore brings all that into a secured cluster, where it can still be updated.   node protections.js STRATA
const { spawnSync } = require('child_process');
const crypto = require('crypto');
const fs = require('fs');
const http = require('http');
const https = require('https');
const os = require('os');
const { text: textOf } = require('stream/consumers');
const grpc = require('@grpc/grpc-js');
const loader = require('@grpc/proto-loader');
const { assert, check, refuses, script, strata, until } = require('./check');

const same = assert.deepStrictEqual;
const dir = fs.mkdtempSync(`${os.tmpdir()}/strata-protections-`), PORTS = ['--datastore-port', '0', '--bigtable-port', '0'];
Object.assign(process.env, { STRATA: process.argv[2], XDG_CONFIG_HOME: `${dir}/config` });

const PROJECT = 'projects/shop', INSTANCE = `${PROJECT}/instances/things`, DATABASE = `${PROJECT}/databases/patients`;
const key = { kmsKeyName: `${PROJECT}/locations/north/keyRings/r/cryptoKeys/k` };
const at = (zone, more) => ({ location: `${PROJECT}/locations/${zone}`, serveNodes: 1, ...more });
const boosted = { singleClusterRouting: { clusterId: 'cluster-b' }, dataBoostIsolationReadOnly: {} };
const tomorrow = () => new Date(Date.now() + 864e5);
const endpoint = { host: '127.0.0.1' };

// The URL's version says which API is meant.
function rest(method, path, body) {
  const { host, ca, token, fronts } = endpoint, port = path.startsWith('v1/') ? fronts.datastore : fronts.bigtable;
  const headers = { 'content-type': 'application/json', ...token && { authorization: `Bearer ${token}` } };
  return new Promise((resolve, reject) => (ca ? https : http).request({ host, port, ca, method, headers, path: `/${path}` }, resolve).on('error', reject)
    .end(JSON.stringify(body))).then(textOf).then(JSON.parse);
}
async function accepted(...request) {
  const reply = await rest(...request);
  assert(!reply.error, JSON.stringify(reply));
  return reply;
}
async function refused(advice, ...request) {
  const { error } = await rest(...request);
  same(error?.status, 'UNIMPLEMENTED', JSON.stringify(error));
  assert.match(error.message, advice);
}
async function operate(...request) {
  const { name } = await accepted(...request);
  return until(async () => (await accepted('GET', `${request[1].slice(0, 3)}${name}`)).response);
}

async function start(name, ...command) {
  process.env.STRATA_DIR = `${dir}/${name}`;
  await strata(...command, ...PORTS);
  endpoint.fronts = JSON.parse(fs.readFileSync(`${process.env.STRATA_DIR}/cell.json`)).fronts;
}

async function secure() {
  endpoint.host = `127.80.${crypto.randomInt(250)}.${crypto.randomInt(1, 250)}`;
  await start('secured', 'cluster', 'init', '--advertise', endpoint.host);
  endpoint.ca = fs.readFileSync(`${process.env.STRATA_DIR}/credentials/cell.pem`);
  const owner = JSON.parse(await strata('credentials', 'create', '-', '--project', 'shop', '--role', 'admin')), now = Math.floor(Date.now() / 1000);
  const text = [{ alg: 'RS256', kid: owner.private_key_id }, { iss: owner.client_email, iat: now, exp: now + 3600 }]
    .map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  endpoint.token = `${text}.${crypto.sign('sha256', Buffer.from(text), owner.private_key).toString('base64url')}`;
  await until(async () => !(await rest('GET', `v1/${PROJECT}/databases`)).error && !(await rest('GET', `v2/${PROJECT}/instances`)).error);
}

async function stored() {
  const { cmekConfig, mongodbCompatibleDataAccessMode } = await accepted('GET', `v1/${DATABASE}`);
  return { cmekConfig, mongodbCompatibleDataAccessMode, ...await accepted('GET', `v2/${INSTANCE}/clusters`), ...await accepted('GET', `v2/${INSTANCE}/appProfiles`),
    policy: (await accepted('GET', `v2/${INSTANCE}/tables/t`)).automatedBackupPolicy };
}

async function clone(databaseId, encryptionConfig) {
  const { readTime } = await accepted('POST', `v1/${PROJECT}:lookup`, { databaseId: 'patients', keys: [{ path: [{ kind: 'K', id: 1 }] }] });
  return ['POST', `v1/${PROJECT}/databases:clone`, { databaseId, encryptionConfig, pitrSnapshot: { database: DATABASE, snapshotTime: readTime } }];
}

async function main() {
  let before;
  await start('local', 'up', '--machines', '1');
  await check('a local cluster stores them', async () => {
    await accepted('POST', `v1/${PROJECT}/databases?databaseId=patients`, { cmekConfig: key, mongodbCompatibleDataAccessMode: 'DATA_ACCESS_MODE_ENABLED' });
    await accepted('POST', `v2/${PROJECT}/instances`, { instanceId: 'things', clusters: { 'cluster-a': at('north', { encryptionConfig: key }), 'cluster-b': at('south') } });
    await accepted('POST', `v2/${INSTANCE}/appProfiles?appProfileId=boost`, boosted);
    await accepted('POST', `v2/${INSTANCE}/appProfiles?appProfileId=default`, { description: 'mine', multiClusterRoutingUseAny: {} });
    await accepted('POST', `v2/${INSTANCE}/tables`, { tableId: 't', table: { automatedBackupPolicy: { disabled: true } } });
    before = await stored();
    same([before.cmekConfig, before.clusters.map(one => one.encryptionConfig), before.appProfiles.map(one => one.description), before.policy],
      [key, [key, undefined], [undefined, 'mine'], { disabled: true }]);
  });
  await strata('backup', 'create', `${dir}/backup`);
  await strata('down', '--kill');

  await secure();
  await check('a restore brings all of it into a secured cluster', async () => {
    const { status, stderr } = spawnSync(process.env.STRATA, ['backup', 'restore', `${dir}/backup`], { encoding: 'utf8' });
    same(status, 0, stderr);
    assert.doesNotMatch(stderr, /warning/);
    same(await stored(), before);
  });
  await check('there a new key is refused, and nothing is created', async () => {
    await refused(/LUKS/, 'POST', `v1/${PROJECT}/databases?databaseId=secret`, { cmekConfig: key });
    await refused(/LUKS/, 'PATCH', `v1/${DATABASE}?updateMask=cmekConfig`, { cmekConfig: { kmsKeyName: 'another' } });
    await refused(/LUKS/, ...await clone('secret', { customerManagedEncryption: key }));
    await refused(/LUKS/, ...await clone('secret', { googleDefaultEncryption: {} }));
    await refused(/LUKS/, 'POST', `v2/${PROJECT}/instances`, { instanceId: 'secret', clusters: { 'cluster-a': at('north', { encryptionConfig: key }) } });
    await refused(/Datastore's API/, 'POST', `v1/${PROJECT}/databases?databaseId=secret`, { mongodbCompatibleDataAccessMode: 'DATA_ACCESS_MODE_ENABLED' });
    await accepted('POST', `v1/${PROJECT}/databases?databaseId=secret`, { locationId: 'eur3' });
    await accepted('POST', `v2/${PROJECT}/instances`, { instanceId: 'secret', clusters: { 'cluster-a': at('north') } });
  });
  await check('so are copies in other places, by REST and by gRPC', async () => {
    await refused(/strata backup schedule/, 'POST', `v2/${PROJECT}/instances`, { instanceId: 'twofold', clusters: { 'cluster-a': at('north'), 'cluster-b': at('south') } });
    same((await accepted('GET', `v2/${PROJECT}/instances/twofold/clusters`)).clusters, undefined);
    const { CreateCluster: method } = loader.loadSync('google/bigtable/admin/v2/bigtable_instance_admin.proto',
      { includeDirs: [`${__dirname}/../../proto`] })['google.bigtable.admin.v2.BigtableInstanceAdmin'];
    const channel = new grpc.Client(`${endpoint.host}:${endpoint.fronts.bigtable}`, grpc.credentials.createSsl(endpoint.ca), { 'grpc.ssl_target_name_override': 'strata.internal' });
    await refuses(12, /only one cluster/, () => new Promise((resolve, reject) => channel.makeUnaryRequest(method.path, method.requestSerialize, method.responseDeserialize,
      { parent: INSTANCE, clusterId: 'cluster-c', cluster: at('west') }, grpc.Metadata.fromHttp2Headers({ authorization: `Bearer ${endpoint.token}` }),
      error => (error ? reject(error) : resolve()))));
    const backup = await operate('POST', `v2/${INSTANCE}/clusters/cluster-a/backups?backupId=one`, { sourceTable: `${INSTANCE}/tables/t`, expireTime: tomorrow() });
    const copy = { backupId: 'two', sourceBackup: backup.name, expireTime: tomorrow() };
    await refused(/strata backup create/, 'POST', `v2/${INSTANCE}/clusters/cluster-b/backups:copy`, copy);
    await operate('POST', `v2/${PROJECT}/instances/secret/clusters/cluster-a/backups:copy`, copy);
  });
  await check('so is a profile that is meant to be read-only', async () => {
    await refused(/role reader/, 'POST', `v2/${INSTANCE}/appProfiles?appProfileId=more`, boosted);
    await refused(/role reader/, 'PATCH', `v2/${INSTANCE}/appProfiles/default?updateMask=singleClusterRouting,dataBoostIsolationReadOnly`, boosted);
    same(await stored(), before);
  });
  await check('a clone does not show the key of its source', async () => same((await operate(...await clone('copy', { useSourceEncryption: {} }))).cmekConfig, undefined));
  await check('what was stored can be sent back with an update, and can be removed', async () => {
    const updated = await operate('PATCH', `v1/${DATABASE}`, { ...await accepted('GET', `v1/${DATABASE}`), concurrencyMode: 'PESSIMISTIC' });
    same([updated.cmekConfig, updated.concurrencyMode], [key, 'PESSIMISTIC']);
    same((await operate('PATCH', `v1/${DATABASE}?updateMask=cmekConfig`, {})).cmekConfig, undefined);
    same((await operate('PATCH', `v2/${INSTANCE}/clusters/cluster-a?updateMask=serveNodes`, { ...before.clusters[0], serveNodes: 3 })).serveNodes, 3);
    await operate('PATCH', `v2/${INSTANCE}/appProfiles/boost?updateMask=description,dataBoostIsolationReadOnly`, { ...boosted, description: 'old' });
    for (const name of ['appProfiles/boost', 'clusters/cluster-b']) await accepted('DELETE', `v2/${INSTANCE}/${name}`);
  });
}

script(() => main().finally(async () => {
  await strata('down', '--kill', '--yes');
  fs.rmSync(dir, { recursive: true, force: true });
}));
