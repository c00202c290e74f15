// Every URL that Google's protos give an admin method must reach that method with all fields of its request, and an operation must
// show each Any in proto3's JSON form. Otherwise gcloud and Terraform fail, which call these methods only by REST.
//   node routes.js REST_PROBE
//
// Google's packages for Bigtable and Datastore do not carry FirestoreAdmin, so ../compatibility/ and tests/layer/queryapi check its URLs.
// Bigtable's schema bundles, ListOperations, CancelOperation and DeleteOperation have their routes, but Strata lacks the methods.
// ../bigtable/compatibility.js checks that they get UNIMPLEMENTED.
const { execFileSync } = require('child_process');
const fs = require('fs');
const path = require('path');
const { all, one, protosUnder, compile, filesOf } = require('../../../tools/descriptors');
const { assert, check, script } = require('../check');

const OURS = path.join(__dirname, '../../../proto'), MODULES = path.join(__dirname, '../node_modules');
// `packages` are the directories of our .proto files whose messages the API's operations may hold.
const APIS = [
  {
    name: 'bigtable', carrier: '@google-cloud/bigtable-api', client: 'v2/bigtable_table_admin_client.js',
    services: ['google/bigtable/admin/v2/bigtable_instance_admin.proto', 'google/bigtable/admin/v2/bigtable_table_admin.proto'],
    packages: ['google/bigtable/admin'], operation: '/v2/operations/projects/p/instances/i/operations/1',
  },
  {
    name: 'datastore', carrier: '@google-cloud/datastore-api', client: 'v1/datastore_admin_client.js',
    services: ['google/datastore/admin/v1/datastore_admin.proto', 'google/datastore/v1/datastore.proto'],
    packages: ['google/datastore/admin', 'google/firestore/admin'], operation: '/v1/projects/p/operations/1',
  },
];
const VERBS = ['get', 'post', 'put', 'patch', 'delete'];
// A value in JSON for each type that is no object of fields. The text has what a query must escape.
const SAMPLES = {
  TYPE_STRING: 'a&b=c +%/é', TYPE_BYTES: '+/8=', TYPE_BOOL: true, TYPE_INT32: 7, TYPE_INT64: '7', TYPE_DOUBLE: 1.5,
  '.google.protobuf.Timestamp': '2024-02-29T12:00:00.500Z', '.google.protobuf.Duration': '1.500s', '.google.protobuf.FieldMask': 'oneField,other',
  '.google.protobuf.Int32Value': 7, '.google.protobuf.Int64Value': '7', '.google.protobuf.DoubleValue': 1.5, '.google.protobuf.Any': {},
};
const SAMPLE_DEPTH = 3;

// ---- what the protos say ----

// The messages and enums of the files, by their full names with a dot in front.
function typesOf(files) {
  const types = new Map();
  const add = (scope, block) => {
    for (const inner of ['message_type', 'nested_type', 'enum_type'].flatMap(key => all(block, key))) {
      types.set(`${scope}.${one(inner, 'name')}`, inner);
      add(`${scope}.${one(inner, 'name')}`, inner);
    }
  };
  for (const file of files) add(`.${one(file, 'package')}`, file);
  return types;
}

// Google's methods of the API, each with its rules of google.api.http.
function methodsOf(api) {
  const includes = [api.carrier, 'google-gax'].map(name => path.join(MODULES, name, 'build/protos'));
  const files = filesOf(compile(includes, api.services, ['--include_imports']), includes, ['google/api/annotations.proto']);
  const methods = files.flatMap(file => all(file, 'service').flatMap(service => all(service, 'method').map(method => {
    const rule = one(one(method, 'options') ?? [], '[google.api.http]');
    return {
      file: one(file, 'name'), service: `${one(file, 'package')}.${one(service, 'name')}`, name: one(method, 'name'),
      input: one(method, 'input_type'), rules: rule ? [rule, ...all(rule, 'additional_bindings')] : [],
    };
  })));
  // Each API has its own URLs for operations. They are in no .proto file, but Google's client has them.
  const client = fs.readFileSync(path.join(MODULES, api.carrier, 'build/src', api.client), 'utf8');
  const operations = [...client.matchAll(/selector: 'google\.longrunning\.Operations\.(\w+)',\s+(\w+): '(.*)'/g)].map(([, name, verb, url]) =>
    ({ ...methods.find(method => method.service === 'google.longrunning.Operations' && method.name === name), rules: [[[verb, url]]] }));
  assert.strictEqual(operations.length, 4, `${api.client} has the URLs of operations in another form`);
  return { types: typesOf(files), methods: [...methods.filter(method => api.services.includes(method.file)), ...operations] };
}

// ---- a request as a client sends it ----

// A message in JSON with every field set, but only the first one of a oneof.
function sample(types, name, depth) {
  const message = {}, oneofs = new Set();
  for (const field of depth > 0 ? all(types.get(name), 'field') : []) {
    const oneof = one(field, 'oneof_index'), value = oneofs.has(oneof) ? undefined : sampleOfField(types, field, depth);
    if (value === undefined) continue;
    if (oneof !== undefined) oneofs.add(oneof);
    message[one(field, 'json_name')] = value;
  }
  return message;
}

// Undefined: the field is an enum that has only its default.
function sampleOfField(types, field, depth) {
  const name = one(field, 'type_name') ?? one(field, 'type'), type = types.get(name);
  assert(type || name in SAMPLES, `SAMPLES lacks ${name}`);
  if (type && one(one(type, 'options') ?? [], 'map_entry')) return { key: sampleOfField(types, all(type, 'field')[1], depth) };
  const value = SAMPLES[name] ?? (one(field, 'type') === 'TYPE_ENUM' ? one(all(type, 'value')[1] ?? [], 'name') : sample(types, name, depth - 1));
  return value !== undefined && one(field, 'label') === 'LABEL_REPEATED' ? [value, value] : value;
}

const camelCase = name => name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());
const parameters = (value, name) => (typeof value !== 'object' ? [[name, value]]
  : Object.entries(value).flatMap(([key, inner]) => parameters(inner, Array.isArray(value) ? name : name ? `${name}.${key}` : key)));

// Spreads a request over the path, the body and the query, as google/api/http.proto prescribes. `request` gets the path's values.
function transcode(rule, request) {
  const verb = VERBS.find(key => one(rule, key)), body = one(rule, 'body'), rest = structuredClone(request);
  let segments = 0;
  const url = one(rule, verb).replace(/\{([\w.]+)(?:=(.*?))?\}/g, (_, field, pattern = '*') => {
    const value = pattern.replace(/\*\*?/g, stars => (stars === '*' ? `id-${++segments}` : 'two/segments'));
    const keys = camelCase(field).split('.'), last = keys.pop(), holder = message => keys.reduce((outer, key) => outer[key], message);
    holder(request)[last] = value;
    delete holder(rest)[last];
    return value;
  });
  if (body === '*') return { verb, url, body: rest };
  const { [camelCase(body ?? '')]: field, ...others } = rest;
  return { verb, url, body: field, query: new URLSearchParams(parameters(others)) };
}

// ---- the checks ----

function probe(api, requests) {
  const lines = requests.map(({ verb, url, query = '', body, answer = {} }) =>
    `${[api.name, verb.toUpperCase(), url, query, JSON.stringify(body), JSON.stringify(answer)].join('\t')}\n`);
  const results = execFileSync(process.argv[2], { input: lines.join(''), encoding: 'utf8', maxBuffer: 1 << 26 }).trim().split('\n');
  assert.strictEqual(results.length, requests.length);
  return results.map(line => JSON.parse(line));
}

async function routes(api) {
  const { types, methods } = methodsOf(api);
  const calls = methods.flatMap(method => {
    assert(method.rules.length > 0, `${method.name} has no URL`);
    return method.rules.map(rule => {
      const request = sample(types, method.input, SAMPLE_DEPTH);
      return { method, request, ...transcode(rule, request) };
    });
  });
  for (const [i, result] of probe(api, calls).entries()) {
    const { method, request, verb, url } = calls[i];
    await check(`${verb.toUpperCase()} ${url} is ${method.name}`, () => {
      assert.strictEqual(result.code, 200, result.body.error?.message);
      assert.deepStrictEqual([result.method, result.request], [`/${method.service}/${method.name}`, request]);
    });
  }
}

// An Any of an unknown type keeps its bytes in "value", so even an empty message shows whether its type was found.
function operations(api) {
  const files = filesOf(compile([OURS], [...api.packages, 'google/rpc'].flatMap(directory => protosUnder(OURS, directory))));
  const messages = [...typesOf(files)].filter(([, type]) => !one(type, 'value')).map(([name]) => name.slice(1));
  const names = [...messages, 'google.protobuf.Empty'];
  const holding = any => [{ metadata: any, response: any }, { error: { details: [any] } }];
  const anyOf = name => ({ '@type': `type.googleapis.com/${name}` });
  const shown = probe(api, names.flatMap(name => holding({ ...anyOf(name), value: '' })).map(answer => ({ verb: 'get', url: api.operation, answer })));
  assert.deepStrictEqual(shown.map(result => result.body), names.flatMap(name => holding(anyOf(name))));
  return `${names.length} types`;
}

script(async () => {
  for (const api of APIS) {
    await routes(api);
    await check(`${api.name}: an operation shows every type of the API in its metadata, its response and its error`, () => operations(api));
  }
});
