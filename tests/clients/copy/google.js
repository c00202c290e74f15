// google.js: a stand-in on loopback for Google's services, as their documents describe them. It passes calls on to a cluster, and adds what
// Strata lacks: separate hosts for data, administration and tokens, users' credentials, permissions, app profiles, quotas, limits and faults.
// Nothing here was compared with the services themselves.
const { execFileSync } = require('child_process');
const { once } = require('events');
const fs = require('fs');
const http2 = require('http2');
const https = require('https');
const { status: CODE } = require('@grpc/grpc-js');
const { dir, methods } = require('./sides');

const CA = `${dir}/google.pem`, PRIVATE = `${dir}/google.key`, USER_FILE = `${dir}/user.json`;
const USER = { type: 'authorized_user', client_id: 'id', client_secret: 'a&b=c', refresh_token: '1//x+y', quota_project_id: 'payer' };
execFileSync('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=stand-in',
  '-addext', 'subjectAltName=IP:127.0.0.1,DNS:*.stand-in.test', '-keyout', PRIVATE, '-out', CA], { stdio: 'ignore' });
fs.writeFileSync(USER_FILE, JSON.stringify(USER));
const TLS = { cert: fs.readFileSync(CA), key: fs.readFileSync(PRIVATE) };

const refusal = (code, details) => Object.assign(new Error(details), { code, details });
function demand(holds, code, details) {
  if (!holds) throw refusal(code, details);
}
async function listen(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${server.address().port}`;
}

// ---- credentials ----

// With faults, every other request for a token fails, and tokens expire early. They expire by calls, so that no test depends on time.
async function tokenServe(google, request, response) {
  const form = Object.fromEntries(new URLSearchParams(`${Buffer.concat(await request.toArray())}`));
  const answer = (code, body) => response.writeHead(code, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  if (google.faults && google.tokenRequests++ % 2 === 0) {
    google.met.add('no token');
    return answer(503, {});
  }
  if (google.revoked || form.grant_type !== 'refresh_token' || ['client_id', 'client_secret', 'refresh_token'].some(name => form[name] !== USER[name]))
    return answer(400, { error: 'invalid_grant', error_description: 'The token was revoked.' });
  const token = `token-${google.tokens.size}`;
  google.tokens.set(`Bearer ${token}`, google.faults ? Math.min(2 ** (google.tokens.size + 1), 1000) : Infinity);
  return answer(200, { access_token: token, expires_in: 3599, token_type: 'Bearer' });
}

// Permissions come before any look at the request (AIP-211).
function admit(google, name, request, headers) {
  const left = google.tokens.get(headers.authorization), routing = new URLSearchParams(headers['x-goog-request-params']);
  if (left === 0) google.met.add('expired token');
  demand(left > 0, CODE.UNAUTHENTICATED, 'The token is not valid.');
  google.tokens.set(headers.authorization, left - 1);
  demand(headers['x-goog-user-project'] === USER.quota_project_id, CODE.PERMISSION_DENIED, 'A user needs a quota project.');
  demand(!google.denied?.test(name), CODE.PERMISSION_DENIED, `No permission for ${name}.`);
  const resource = request.projectId ?? request.tableName ?? request.parent ?? request.name ?? (request.database ?? request.field ?? request.logicalView).name;
  if (![...routing.values()].includes(resource) || routing.get('app_profile_id') !== (request.appProfileId ?? null))
    google.broken.push(`${name} has the routing header ${routing}`);
}

// ---- quotas and limits ----

// Google would refuse the project's own programs too, so a copy that relies on the refusal is wrong. Each command has its own connection.
function quotaCount(google, name, session) {
  const [kind, most] = /^(Get|List)/.test(name) ? ['reads', 9] : ['writes', 2], now = performance.now();
  session[kind] = [...(session[kind] ?? []).filter(time => time > now - 1000), now];
  if (session[kind].length > most) google.broken.push(`${session[kind].length} admin ${kind} in a second`);
}

// Each indexed value has two built-in index entries, and each of those repeats the property's name.
function indexBytes({ upsert }) {
  const count = value => (value.excludeFromIndexes ? 0 : value.arrayValue?.values?.length ?? 1);
  return Object.entries(upsert?.properties ?? {}).reduce((sum, [name, value]) => sum + 2 * count(value) * (name.length + 48), 0);
}

function limitsCheck(name, request, bytes) {
  const within = (count, most, what) => demand(count <= most, CODE.INVALID_ARGUMENT, `${what} is too big.`);
  if (name === 'Commit') within((request.mutations ?? []).reduce((sum, mutation) => sum + indexBytes(mutation), bytes), 10 << 20, 'The transaction');
  if (name === 'Lookup') within(request.keys.length, 1000, 'The list of keys');
  if (name === 'MutateRows') within((request.entries ?? []).reduce((sum, entry) => sum + entry.mutations.length, 0), 100000, 'The list of mutations');
  if (name === 'ReadRows') within(bytes, 512 << 10, 'The request');
  if (name === 'ListTables') demand([undefined, 'NAME_ONLY', 'REPLICATION_VIEW'].includes(request.view), CODE.INVALID_ARGUMENT, 'The view is not supported.');
}

// The instance is replicated. Its default app profile has multi-cluster routing, and the profile `single` has single-cluster routing.
function profileCheck(name, request) {
  const profile = name === 'GetAppProfile' ? request.name.split('/').pop() : request.appProfileId ?? 'default';
  demand(['default', 'single'].includes(profile), CODE.NOT_FOUND, `There is no app profile ${profile}.`);
  demand(!/ChangeStream/.test(name) || profile === 'single', CODE.FAILED_PRECONDITION, 'Multi-cluster routing is not allowed.');
}

// ---- methods that answer otherwise than Strata's; `pass` asks the cluster ----

const NAME_ASCENDING = { fieldPath: '__name__', order: 'ASCENDING' };
const OWN = {
  GetAppProfile: (google, { name }) => ({ name }),
  ListTables: (google, request, pass) => pass({ ...request, pageSize: 4 }),
  async ListIndexes(google, request, pass) {
    const { indexes = [] } = await pass(request);
    for (const { fields } of indexes) if (fields.at(-1).fieldPath !== '__name__') fields.push(NAME_ASCENDING);
    return { indexes: [...indexes, ...google.indexes] };
  },
  CreateIndex(google, request, pass) {
    demand(request.index?.fields.length > 1, CODE.INVALID_ARGUMENT, 'This index is not necessary.');
    return pass(request);
  },
  async RunQuery(google, request, pass) {
    const { batch } = await pass(request), kind = request.query.kind?.[0].name ?? '', results = batch.entityResults ?? [];
    if (kind === '__kind__' && results.length) results.push(...google.kinds.map(name => ({ entity: { key: { path: [{ kind, name }] } } })));
    if (!google.faults || results.length < 10 || kind.startsWith('__')) return { batch };
    results.length -= 3; // A batch may end before its limit.
    return { batch: { ...batch, moreResults: 'NOT_FINISHED', endCursor: results.at(-1).cursor } };
  },
  async Lookup(google, request, pass) {
    const deferred = google.faults ? request.keys.splice(Math.ceil(request.keys.length / 2)) : [], reply = await pass(request);
    return { ...reply, deferred: [...deferred, ...reply.deferred ?? []] };
  },
  async ReadRows(google, request, pass) { // Small messages let a stream break inside a row.
    const chunks = (await pass(request)).flatMap(reply => reply.chunks ?? []), replies = [];
    while (chunks.length) replies.push({ chunks: chunks.splice(0, 25) });
    return replies;
  },
  ReadChangeStream(google, request, pass) {
    demand(!(request.startTime?.seconds < google.streamsBeginS), CODE.INVALID_ARGUMENT, 'The start time is before the change stream.');
    const now = { seconds: Math.floor(Date.now() / 1000) };
    return pass(request.endTime ? request : { ...request, startTime: now, endTime: now }); // `pass` waits for the stream's end.
  },
  async MutateRows(google, request, pass) { // With faults, some entries are not written, and others are written but fail.
    if (!google.faults || !request.entries) return pass(request);
    const codes = request.entries.map(() => ({ 3: CODE.UNAVAILABLE, 7: CODE.DEADLINE_EXCEEDED })[google.entries++ % 40] ?? CODE.OK);
    const entries = request.entries.filter((entry, i) => codes[i] !== CODE.UNAVAILABLE);
    const failed = (entries.length ? await pass({ ...request, entries }) : []).flatMap(reply => reply.entries).find(entry => entry.status?.code);
    if (failed) throw refusal(failed.status.code, failed.status.message);
    if (codes.some(Boolean)) google.met.add('failed entry');
    return codes.map((code, index) => ({ entries: [{ index, status: { code } }] })).reverse();
  },
};

// ---- the ends of a call ----

function finish(stream, code, details = '') {
  stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': code, 'grpc-message': encodeURIComponent(details) })).end();
}
// Each strikes after the cluster has run the call, and after half of a stream's replies.
const FAULTS = Object.entries({
  RST_STREAM: stream => stream.destroy(new Error('reset')),
  ...Object.fromEntries(['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'ABORTED', 'RESOURCE_EXHAUSTED', 'INTERNAL', 'CANCELLED']
    .map(name => [name, stream => finish(stream, CODE[name], 'a fault')])),
  GOAWAY: stream => stream.session.destroy(new Error('gone'), http2.constants.NGHTTP2_INTERNAL_ERROR),
  'no status': stream => stream.end(),
});
const ALL_FAULTS = [...FAULTS.map(([name]) => name), 'no token', 'expired token', 'failed entry'];

async function callServe(google, behind, isAdminHost, stream, headers) {
  const name = headers[':path'].split('/').pop(), method = methods[name], { session } = stream, parts = [];
  await new Promise(resolve => { stream.on('error', () => {}).on('data', part => parts.push(part)).on('end', resolve); });
  let replies = [], end = () => finish(stream, CODE.OK);
  try {
    const bytes = Buffer.concat(parts).subarray(5), request = method.requestDeserialize(bytes), pass = passed => behind.call(name, passed);
    demand(method.path.includes('.admin.') === isAdminHost, CODE.UNIMPLEMENTED, 'This host does not have the service.');
    if (isAdminHost) quotaCount(google, name, session);
    admit(google, name, request, headers);
    limitsCheck(name, request, bytes.length);
    profileCheck(name, request);
    const reply = await (OWN[name] ? OWN[name](google, request, pass) : pass(request));
    await google.meddle?.(name, request, reply);
    replies = [reply].flat();
  } catch (error) {
    if (typeof error.code !== 'number' && !stream.destroyed) google.broken.push(error.stack);
    end = () => finish(stream, error.code ?? CODE.DATA_LOSS, error.details);
  }
  if (stream.destroyed) return;
  const [fault, strike] = google.faults && google.calls++ % 4 === 0 ? FAULTS[google.struck++ % FAULTS.length] : [];
  stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: fault !== 'no status' });
  if (fault) google.met.add(fault);
  const frames = replies.slice(0, fault ? replies.length >> 1 : undefined).flatMap(reply => {
    const message = method.responseSerialize(reply), head = Buffer.alloc(5);
    head.writeUInt32BE(message.length, 1);
    return [head, message];
  });
  stream.write(Buffer.concat(frames), () => stream.destroyed || (strike ?? end)(stream));
}

// A test may set these at any time:
//   faults          true: every fourth call fails, in all ways by turns
//   denied          a pattern of the methods that the user may not call
//   revoked         true: the refresh token is no longer good
//   indexes, kinds  what Google lists beside the cluster's own
//   streamsBeginS   the oldest time in change streams
//   meddle(name, request, reply) sees each call after the cluster has run it. It may change the reply, or throw a refusal.
// `met` has the faults that have struck, and `broken` the rules that a client has broken without being refused.
async function standIn(behind, settings) {
  const google = { indexes: [], kinds: [], met: new Set(), broken: [], tokens: new Map(), tokenRequests: 0, calls: 0, struck: 0, entries: 0, ...settings };
  const host = isAdmin => listen(http2.createSecureServer({ ...TLS, maxSessionMemory: 500 }).on('sessionError', () => {})
    .on('stream', (stream, headers) => callServe(google, behind, isAdmin, stream, headers)));
  const [data, admin, token] = await Promise.all([host(false), host(true), listen(https.createServer(TLS, (...args) => tokenServe(google, ...args)))]);
  // All three endpoints are always named, so that no command falls back to one of Google's.
  google.flags = { '': data, '-admin': admin, '-token-url': `https://${token}/token`, '-ca': CA, '-key': USER_FILE };
  google.as = role => Object.entries(google.flags).flatMap(([flag, value]) => [`--${role}${flag}`, value]);
  return google;
}

module.exports = { ALL_FAULTS, CODE, refusal, standIn };
