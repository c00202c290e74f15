// cell.js: the ways to the cell under attack: its command, its keys, and calls that no client library tidies up.
const { execFileSync } = require('child_process');
const crypto = require('crypto');
const fs = require('fs');
const https = require('https');
const path = require('path');
const grpc = require('@grpc/grpc-js');
const loader = require('@grpc/proto-loader');
const { until } = require('../check');

const host = process.env.DOORS_HOST, dir = process.env.STRATA_DIR, ca = fs.readFileSync(`${dir}/credentials/cell.pem`);
const ports = { datastore: 443, bigtable: 8086, pages: 7339 };
const run = (program, args, env) => execFileSync(program, args, { encoding: 'utf8', stdio: 'pipe', maxBuffer: 1 << 26, env: { ...process.env, ...env } });
const strata = (...args) => run(process.env.STRATA, args);

const part = value => Buffer.from(JSON.stringify(value)).toString('base64url');
// A token as Google's libraries sign it, but for what the second argument changes.
function tokenOf(key, { header, claims, sign = text => crypto.sign('sha256', Buffer.from(text), key.private_key) } = {}) {
  const now = Math.floor(Date.now() / 1000);
  const text = `${part({ alg: 'RS256', kid: key.private_key_id, ...header })}.${part({ iss: key.client_email, iat: now, exp: now + 3600, ...claims })}`;
  return `${text}.${sign(text).toString('base64url')}`;
}

function keyMake(project, role, name, ...flags) {
  strata('credentials', 'create', '--project', project, '--role', role, name, ...flags);
  const key = JSON.parse(fs.readFileSync(`${name}.json`));
  return { ...key, file: `${name}.json`, token: tokenOf(key) };
}

// One HTTPS request on a connection of its own.
const http = (url, { token, body, headers, ...options } = {}) => new Promise((resolve, reject) => {
  headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }), ...headers };
  https.request({ host, path: url, ca, headers, method: body === undefined ? 'GET' : 'POST', agent: false, ...options }, async reply => {
    resolve({ code: reply.statusCode, text: Buffer.concat(await reply.toArray()).toString() });
  }).on('error', reject).end(body);
});

const services = loader.loadSync(
  ['google/datastore/v1/datastore.proto', 'google/datastore/admin/v1/datastore_admin.proto', 'google/bigtable/v2/bigtable.proto',
    'google/bigtable/admin/v2/bigtable_table_admin.proto', 'google/bigtable/admin/v2/bigtable_instance_admin.proto'],
  { includeDirs: [path.join(__dirname, '../../../proto')] });
// One gRPC call at a door, by the method's short name. The answer of a stream is an array.
function door(port) {
  const client = new grpc.Client(`${host}:${port}`, grpc.credentials.createSsl(ca), { 'grpc.ssl_target_name_override': 'strata.internal' });
  const methods = Object.assign({}, ...Object.values({ ...services, 'google.iam.v1.IAMPolicy': {} }).filter(service => !service.format));
  return ({ token }, name, request, pairs = {}) => new Promise((resolve, reject) => {
    const method = methods[name], metadata = new grpc.Metadata();
    for (const [key, value] of Object.entries({ ...(token && { authorization: `Bearer ${token}` }), ...pairs })) metadata.set(key, value);
    if (method.responseStream) return resolve(client.makeServerStreamRequest(method.path, method.requestSerialize, method.responseDeserialize, request, metadata).toArray());
    return client.makeUnaryRequest(method.path, method.requestSerialize, method.responseDeserialize, request, metadata,
      (error, reply) => error ? reject(error) : resolve(reply));
  });
}

// A change stream of a whole table, with ten heartbeats a second.
function changeStream({ token }, tableName) {
  const client = new grpc.Client(`${host}:${ports.bigtable}`, grpc.credentials.createSsl(ca), { 'grpc.ssl_target_name_override': 'strata.internal' });
  const method = services['google.bigtable.v2.Bigtable'].ReadChangeStream, metadata = new grpc.Metadata();
  metadata.set('authorization', `Bearer ${token}`);
  const request = { tableName, partition: { rowRange: { startKeyClosed: '', endKeyOpen: '' } }, heartbeatDuration: { nanos: 1e8 } };
  return client.makeServerStreamRequest(method.path, method.requestSerialize, method.responseDeserialize, request, metadata);
}

const key = { path: [{ kind: 'T', name: 'a' }] };
const lookup = projectId => ({ projectId, keys: [key] });
const commit = (projectId, databaseId) => ({ projectId, databaseId, mode: 'NON_TRANSACTIONAL', mutations: [{ upsert: { key } }] });
const restLookup = ({ token }, project, options) => http(`/v1/projects/${project}:lookup`, { token, body: JSON.stringify({ keys: [key] }), ...options });
const table = (project, tableId, more) => ({ parent: `projects/${project}/instances/main`, tableId, table: { columnFamilies: { f: {} } }, ...more });

module.exports = {
  host, dir, ca, ports, services, run, strata, until, tokenOf, keyMake, http, lookup, commit, restLookup, table, changeStream, ...grpc.status,
  datastore: door(ports.datastore), bigtable: door(ports.bigtable),
  shop: keyMake('shop', 'admin', 'shop'), rival: keyMake('rival', 'admin', 'rival'), all: keyMake('*', 'admin', 'all'),
};
