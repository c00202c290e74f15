// sides.js: clusters on loopback as the sides of `strata copy`, and calls to them that no client library changes.
const { execFile, execFileSync, spawnSync } = require('child_process');
const crypto = require('crypto');
const fs = require('fs');
const path = require('path');
const { promisify } = require('util');
const grpc = require('@grpc/grpc-js');
const loader = require('@grpc/proto-loader');
const { assert, range } = require('../check');

const given = path.resolve(process.argv[2]), program = fs.statSync(given).isDirectory() ? `${given}/bin/strata` : given;
const clusters = [];
process.on('exit', () => { // It runs before emulator.js removes the directory.
  for (const cluster of clusters) execFileSync(program, ['down', '--kill', '--dir', cluster], { stdio: 'ignore' });
});
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));
const { dir, start } = require('../emulator/emulator');

const services = loader.loadSync(
  ['google/datastore/v1/datastore.proto', 'google/firestore/admin/v1/firestore_admin.proto', 'google/bigtable/v2/bigtable.proto',
    'google/bigtable/admin/v2/bigtable_table_admin.proto', 'google/bigtable/admin/v2/bigtable_instance_admin.proto'],
  { includeDirs: [path.join(__dirname, '../../../proto')], longs: String, enums: String });
const methods = Object.assign({}, ...['google.datastore.v1.Datastore', 'google.firestore.admin.v1.FirestoreAdmin', 'google.bigtable.v2.Bigtable',
  'google.bigtable.admin.v2.BigtableInstanceAdmin', 'google.bigtable.admin.v2.BigtableTableAdmin'].map(name => services[name]));

function tokenOf(key) {
  const now = Math.floor(Date.now() / 1000), part = value => Buffer.from(JSON.stringify(value)).toString('base64url');
  const text = `${part({ alg: 'RS256', kid: key.private_key_id })}.${part({ iss: key.client_email, iat: now, exp: now + 3600 })}`;
  return `${text}.${crypto.sign('sha256', Buffer.from(text), key.private_key).toString('base64url')}`;
}

// `call` gives a method's reply, or all replies of a stream. `as('from', 'bigtable')` gives the flags that name the side.
function side(addresses, { ca, key } = {}) {
  const credentials = ca ? grpc.credentials.createSsl(fs.readFileSync(ca)) : grpc.credentials.createInsecure(), clients = {};
  const options = { 'grpc.enable_http_proxy': 0, 'grpc.max_receive_message_length': -1, ...(ca && { 'grpc.ssl_target_name_override': 'strata.internal' }) };
  const metadata = new grpc.Metadata();
  if (key) metadata.set('authorization', `Bearer ${tokenOf(JSON.parse(fs.readFileSync(key)))}`);
  function call(name, request) {
    const method = methods[name], address = addresses[method.path.includes('bigtable') ? 'bigtable' : 'datastore'];
    const client = clients[address] ??= new grpc.Client(address, credentials, options);
    const args = [method.path, method.requestSerialize, method.responseDeserialize, request, metadata];
    return method.responseStream ? client.makeServerStreamRequest(...args).toArray() : promisify(client.makeUnaryRequest).apply(client, args);
  }
  const as = (role, api) => [`--${role}`, addresses[api], ...(ca ? [`--${role}-ca`, ca, `--${role}-key`, key] : [])];
  return { ...addresses, ca, key, call, as };
}

// A secured cluster has an admin key for all projects.
async function cluster(name, { secured = false } = {}) {
  const home = `${dir}/${name}`, strata = async (...args) => (await promisify(execFile)(program, [...args, '--dir', home])).stdout;
  clusters.push(home);
  await strata(...(secured ? ['cluster', 'init', '--advertise', '127.0.0.1'] : ['up', '--machines', '1']), '--datastore-port', '0', '--bigtable-port', '0')
    .catch(error => {
      console.log(error.stderr);
      spawnSync('grep', ['-rh', '--include=*.log', '"level":"error"', home], { stdio: 'inherit' });
      throw error;
    });
  if (secured) await strata('credentials', 'create', '--project', '*', '--role', 'admin', name);
  const { fronts } = JSON.parse(fs.readFileSync(`${home}/cell.json`));
  const addresses = { datastore: `127.0.0.1:${fronts.datastore}`, bigtable: `127.0.0.1:${fronts.bigtable}` };
  return { ...side(addresses, secured ? { ca: `${home}/credentials/cell.pem`, key: `${dir}/${name}.json` } : {}), strata, home };
}

// `begin` starts the command. `run` waits for the exit code that it is given, and returns the output.
function copier(api, from, to, project) {
  const begin = (...flags) => start([program, 'copy', api, ...from.as('from', api), ...to.as('to', api), '--project', project,
    ...(api === 'bigtable' ? ['--instance', 'main'] : []), ...flags]);
  async function run(code, ...flags) {
    const command = begin(...flags);
    assert.strictEqual(await command.ended, code, command.log);
    return command.log;
  }
  return { begin, run };
}

// Kills a copy when it has saved its progress `saves` times, which a low --rate lets it do long before its end.
async function killAfterSaves(command, saves) {
  const watcher = fs.watch(dir, (event, name) => {
    if (event === 'rename' && name.endsWith('.state') && --saves === 0) command.child.kill('SIGKILL');
  });
  const outcome = await command.ended;
  watcher.close();
  assert.strictEqual(outcome, 'SIGKILL', command.log);
  return command.log;
}

// Calls `write` again and again, until the function that this returns is called.
function writer(write) {
  let stopped = false, count = 0;
  const loop = (async () => { while (!stopped) await write(count++); })();
  return async () => { stopped = true; await loop; return count; };
}

const differences = log => log.split('\n').filter(line => /^(differs|only in the \w+|not ready in the target): /.test(line)).sort();

// ---- Datastore ----
const keyOf = (kind, id, namespaceId) => ({ partitionId: { namespaceId }, path: [{ kind, [typeof id === 'string' ? 'name' : 'id']: id }] });
const timeOf = ms => ({ timestampValue: { seconds: Math.floor(ms / 1000), nanos: ms % 1000 * 1e6 } });
const upsert = (key, properties) => ({ upsert: { key, properties } });
const commit = (at, projectId, mutations, databaseId) => at.call('Commit', { projectId, databaseId, mode: 'NON_TRANSACTIONAL', mutations });

// ---- Bigtable ----
const instanceOf = project => `projects/${project}/instances/main`;
const tableOf = (project, id) => `${instanceOf(project)}/tables/${id}`;
const setCell = (familyName, qualifier, value, timestampMicros = -1) =>
  ({ setCell: { familyName, columnQualifier: Buffer.from(qualifier), value: Buffer.from(value), timestampMicros } });
async function mutate(at, tableName, rows) {
  const replies = await at.call('MutateRows', { tableName, entries: rows.map(([key, ...mutations]) => ({ rowKey: Buffer.from(key), mutations })) });
  for (const { status } of replies.flatMap(reply => reply.entries)) assert(!status?.code, status?.message);
}

// Writes the state file of an older release. `fields` are those after the identity: short strings, and numbers below 128.
function stateWrite(format, from, to, project, fields) {
  const crc32c = bytes => ~bytes.reduce((crc, byte) => range(8).reduce(c => c >>> 1 ^ (c & 1 ? 0x82f63b78 : 0), crc ^ byte), -1) >>> 0;
  const encode = field => Buffer.from(typeof field === 'number' ? [field] : [field.length, ...Buffer.from(field)]);
  const identity = [from.bigtable, to.bigtable, project, 'main', '*', ''].join('\n'), checksum = Buffer.alloc(4);
  const body = Buffer.concat([Buffer.from(`strata copy ${format}\n`), ...[identity, ...fields].map(encode)]);
  checksum.writeUInt32LE(crc32c(body));
  fs.writeFileSync(`strata-copy-bigtable-${crc32c(Buffer.from(identity)).toString(16).padStart(8, '0')}.state`, Buffer.concat([body, checksum]));
}

module.exports = {
  cluster, commit, copier, differences, dir, instanceOf, keyOf, killAfterSaves, methods, mutate, program, setCell, side, start, stateWrite, tableOf, timeOf,
  upsert, writer,
};
