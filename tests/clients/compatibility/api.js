// api.js: calls the services that the repository's .proto files describe, with short forms for what is sent. Nothing tidies a request up
// between a row of the table and the server.
const assert = require('assert');
const path = require('path');
const grpc = require('@grpc/grpc-js');
const loader = require('@grpc/proto-loader');

const PROJECT = 'compat';
const packages = ['google.datastore.v1', 'google.datastore.admin.v1', 'google.firestore.admin.v1', 'google.longrunning'];
const definition = loader.loadSync(
  ['google/datastore/v1/datastore.proto', 'google/datastore/admin/v1/datastore_admin.proto', 'google/firestore/admin/v1/firestore_admin.proto',
    'google/firestore/admin/v1/operation.proto', 'google/longrunning/operations.proto'],
  { includeDirs: [path.join(__dirname, '../../../proto')], keepCase: true, longs: String, enums: String });
const entries = Object.entries(definition).map(([name, value]) => ({ value, in: packages.find(p => name.startsWith(p + '.') && !name.slice(p.length + 1).includes('.')), name }))
  .filter(entry => entry.in);
const isMessage = value => /DescriptorProto/.test(value.format || '') && Array.isArray(value.type.field);

// Both admin APIs have an Index, and so on. Those of Firestore are called FirestoreIndex here.
const FIRESTORE = 'google.firestore.admin.v1';
const shared = name => definition[`${FIRESTORE}.${name}`] && definition[`google.datastore.admin.v1.${name}`];
function rename(type) {
  if (shared(type.name)) type.name = `Firestore${type.name}`;
  for (const field of type.field) if (shared(field.typeName)) field.typeName = `Firestore${field.typeName}`;
  (type.nestedType || []).forEach(rename);
}
for (const { value } of entries.filter(entry => entry.in === FIRESTORE)) {
  if (isMessage(value)) rename(value.type);
  else if (!value.format) Object.values(value).forEach(method => [method.requestType.type, method.responseType.type].forEach(rename));
}

// Every field as "Message.field" or "Message.Nested.field", every method as "Service.Method".
function everything() {
  const names = [];
  const add = (type, name) => {
    type.field.forEach(field => names.push(`${name}.${field.name}`));
    (type.nestedType || []).filter(nested => !(nested.options && nested.options.mapEntry)).forEach(nested => add(nested, `${name}.${nested.name}`));
  };
  for (const entry of entries) {
    const short = entry.name.slice(entry.in.length + 1);
    if (isMessage(entry.value)) add(entry.value.type, entry.value.type.name);
    else if (!entry.value.format) Object.keys(entry.value).forEach(method => names.push(`${short}.${method}`));
  }
  return names;
}

// ---- what was sent and what came: so that no row only claims to be about a field ----
const used = new Set();
const messages = new Map(entries.filter(entry => isMessage(entry.value)).map(entry => [entry.value.type.name, entry.value.type]));
// `scopes`: the message and those around its type, innermost first, as [type, name].
function note(object, scopes) {
  const [type, name] = scopes[0];
  for (const field of type.field) {
    const value = object[field.name];
    if (value === undefined || value === null) continue;
    used.add(`${name}.${field.name}`);
    if (field.type !== 'TYPE_MESSAGE') continue;
    const nested = ([scope]) => (scope.nestedType || []).find(inner => inner.name === field.typeName);
    const [outer, last] = field.typeName.split('.'); // such as Database.EncryptionConfig
    const foreign = last && messages.has(outer) && messages.get(outer).nestedType.find(inner => inner.name === last);
    if (foreign) [].concat(value).forEach(part => note(part, [[foreign, field.typeName], [messages.get(outer), outer]]));
    const owner = scopes.find(nested), inner = owner ? nested(owner) : messages.get(field.typeName);
    if (!inner) continue; // of another package
    const parts = !(inner.options && inner.options.mapEntry) ? [].concat(value) : Object.values(value).map(one => ({ value: one }));
    parts.forEach(part => note(part, [[inner, owner ? `${owner[1]}.${inner.name}` : inner.name], ...(owner ? scopes.slice(scopes.indexOf(owner)) : [])]));
  }
}
const noteMessage = (type, object) => note(object, [[type, type.name]]);
// The message in a google.protobuf.Any.
function unpack(any) {
  const message = definition[any.type_url.split('/')[1]], object = message.deserialize(any.value || Buffer.alloc(0));
  noteMessage(message.type, object);
  return object;
}

const address = process.env.DATASTORE_EMULATOR_HOST.replace(/^https?:\/\//, '');
const services = entries.filter(entry => !entry.value.format);
const clients = services.map(entry => new (grpc.makeGenericClientConstructor(entry.value, entry.name))(
  address, grpc.credentials.createInsecure(), { 'grpc.max_send_message_length': -1, 'grpc.max_receive_message_length': -1 }));

// `name`: a method, or "Service.Method" where two services have it. `noted` gets the request and the reply.
function call(name, request = {}, ms = 60000, noted = noteMessage) {
  const method = name.split('.').pop(), whole = { project_id: PROJECT, ...request };
  const at = services.findIndex(service => service.value[method] && `${service.name}.${method}`.endsWith(`.${name}`));
  const client = clients[at], { requestType, responseType } = services[at].value[method];
  noted(requestType.type, whole);
  return new Promise((resolve, reject) =>
    client[method](whole, { deadline: Date.now() + ms }, (error, reply) => {
      if (error) return reject(error);
      noted(responseType.type, reply);
      resolve(reply);
    }));
}

// The call must fail with this code; the result is its text.
async function refused(code, text, method, request, ms) {
  let reply;
  try {
    reply = await call(method, request, ms);
  } catch (error) {
    assert.strictEqual(grpc.status[error.code], code, error.message);
    assert(error.details.includes(text), `${error.details}\n     has no "${text}"`);
    return error.details;
  }
  throw new Error(`was accepted: ${JSON.stringify(reply).slice(0, 300)}`);
}

// Values
const int = n => ({ integer_value: n });
const dbl = n => ({ double_value: n });
const str = s => ({ string_value: s });
const nul = { null_value: 'NULL_VALUE' };
const list = (...values) => ({ array_value: { values } });
const ent = properties => ({ entity_value: { properties } });
const unindexed = value => ({ ...value, exclude_from_indexes: true });

// key('K', 'name'), key('Parent', 5, 'K', 'name'), key('K'): an incomplete one
function key(...parts) {
  const path = [];
  for (let i = 0; i < parts.length; i += 2)
    path.push({ kind: parts[i], ...(typeof parts[i + 1] === 'number' ? { id: parts[i + 1] } : parts[i + 1] === undefined ? {} : { name: parts[i + 1] }) });
  return { path };
}
const commit = (mutations, more = { mode: 'NON_TRANSACTIONAL' }) => call('Commit', { mutations: [].concat(mutations), ...more });
const upsert = (where, properties = {}) => ({ upsert: { key: where, properties } });
const put = (where, properties, more) => commit({ ...upsert(where, properties), ...more });
const lookup = (keys, more) => call('Lookup', { keys: [].concat(keys), ...more });
// The entity's properties, or undefined.
const get = async (where, more) => ((await lookup(where, more)).found || []).map(result => result.entity.properties || {})[0];
const begin = async transaction_options => (await call('BeginTransaction', { transaction_options })).transaction;

// Queries
const kind = name => [{ name }];
const prop = name => ({ property: { name } });
const where = (name, op, value) => ({ property_filter: { ...prop(name), op, value } });
const and = (...filters) => ({ composite_filter: { op: 'AND', filters } });
const or = (...filters) => ({ composite_filter: { op: 'OR', filters } });
const run = (query, more) => call('RunQuery', { query, ...more });
const results = reply => (reply.batch.entity_results || []);
const nameOf = result => { const last = result.entity.key.path.slice(-1)[0]; return last.name || last.id; };
// The names of the results' keys: "a b c".
const names = async (query, more) => results(await run(query, more)).map(nameOf).join(' ');
const aggregate = async (nested_query, aggregations, more) =>
  (await call('RunAggregationQuery', { aggregation_query: { nested_query, aggregations: [].concat(aggregations) }, ...more })).batch.aggregation_results[0].aggregate_properties;

async function makeIndex(of, properties, ancestor = 'NONE') {
  const made = await call('CreateIndex', { index: { kind: of, ancestor, properties: properties.map(name => ({ name, direction: 'ASCENDING' })) } });
  const { done, error: failure } = await call('WaitOperation', { name: made.name });
  assert(done && !failure, failure && failure.message);
}

// ---- the table ----
const table = { sections: [], limits: [], errors: [] };
const section = (title, words) => table.sections.push({ title, words, rows: [] });
// fields: "Message.field …"; a name without a dot is that field of every request. differs: what the public service does instead.
const row = (fields, words, check, differs) => table.sections[table.sections.length - 1].rows.push({ fields: fields.split(/\s+/), words, check, differs });
// `beyond` must be refused, and `within` accepted.
const limit = (what, value, beyond, within, differs) => table.limits.push({ what, value, beyond, within, differs });
const error = (code, when, check) => table.errors.push({ code, when, check });

module.exports = {
  PROJECT, aggregate, and, assert, begin, call, commit, dbl, ent, error, everything, get, int, key, kind, limit, list, lookup, makeIndex, nameOf, names, nul, or,
  prop, put, refused, results, row, run, section, str, table, unindexed, unpack, upsert, used, where,
};
