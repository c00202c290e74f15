// Clients of both APIs write and read more at once than a small container holds. Each call must succeed, or fail with a code that
// asks for a retry. Afterwards every acknowledged write is there, and the largest requests pass.
//   overload.js CALLERS ROUNDS [KIB]: so many callers of each API make so many rounds, with eight values of that size in a call.
const { randomBytes } = require('crypto');
const http2 = require('http2');
const { setTimeout: pause } = require('timers/promises');
const { v2 } = require('@google-cloud/bigtable');
const { v1 } = require('@google-cloud/datastore');
const { grpc } = require('google-gax');
const { assert, check, script } = require('./check');

const [callers, rounds, kib = 500] = process.argv.slice(2).map(Number);
const projectId = 'overload', parent = `projects/${projectId}/instances/overload`, tableName = `${parent}/tables/rows`;
const RETRYABLE = ['RESOURCE_EXHAUSTED', 'UNAVAILABLE', 'ABORTED', 'DEADLINE_EXCEEDED'];
const noise = randomBytes(10e6), outcomes = {}, texts = {};
const valuesOf = (count, size) => Array.from({ length: count }, (_, i) => noise.subarray(i * size, (i + 1) * size));
const timeout = () => ({ deadline: Date.now() + 240000 });
const call = (stub, method, request) => new Promise((resolve, reject) =>
  stub[method](request, timeout(), (error, reply) => (error ? reject(error) : resolve(reply))));

// Node itself ends calls once a connection has 10 MB to send, and that would spare the servers.
const { connect: plainConnect } = http2;
http2.connect = (target, options) => plainConnect(target, { ...options, maxSessionMemory: 8192 });

// The bare stub repeats no call.
function connect(Client, variable) {
  const [servicePath, port] = process.env[variable].split(':');
  return new Client({ servicePath, port: Number(port), sslCreds: grpc.credentials.createInsecure(), projectId }).initialize();
}

async function bigtable() {
  const admin = await connect(v2.BigtableTableAdminClient, 'BIGTABLE_EMULATOR_HOST');
  const stub = await connect(v2.BigtableClient, 'BIGTABLE_EMULATOR_HOST');
  await call(admin, 'createTable', { parent, tableId: 'rows', table: { columnFamilies: { cf: {} } } });
  const cell = (value, i) => ({ setCell: { familyName: 'cf', columnQualifier: Buffer.from([i]), timestampMicros: 1000, value } });
  return {
    name: 'Bigtable',
    write: (name, values) => call(stub, 'mutateRow', { tableName, rowKey: Buffer.from(name), mutations: values.map(cell) }),
    async read(name) {
      const replies = await stub.readRows({ tableName, rows: { rowKeys: [Buffer.from(name)] } }, timeout()).toArray();
      return replies.flatMap(reply => reply.chunks).reduce((bytes, chunk) => bytes + chunk.value.length, 0);
    },
  };
}

async function datastore() {
  const stub = await connect(v1.DatastoreClient, 'DATASTORE_EMULATOR_HOST');
  const key = (name, i) => ({ path: [{ kind: 'Large', name: `${name}-${i}` }] });
  return {
    name: 'Datastore',
    write: (name, values) => call(stub, 'commit', {
      projectId, mode: 'NON_TRANSACTIONAL',
      mutations: values.map((blobValue, i) => ({ upsert: { key: key(name, i), properties: { v: { blobValue, excludeFromIndexes: true } } } })),
    }),
    async read(name, values) {
      let bytes = 0;
      for (let keys = values.map((_, i) => key(name, i)); keys.length;) {
        const reply = await call(stub, 'lookup', { projectId, keys });
        for (const { entity } of reply.found) bytes += entity.properties.v.blobValue.length;
        keys = reply.deferred;
      }
      return bytes;
    },
  };
}

// Whether the call has succeeded.
async function attempt(what, run) {
  const error = await run().then(() => null, failure => failure), code = error ? grpc.status[error.code] : 'OK';
  if (error && !RETRYABLE.includes(code)) throw error;
  outcomes[`${what} ${code}`] = (outcomes[`${what} ${code}`] || 0) + 1;
  if (error) {
    texts[error.message.replace(/\d+/g, 'N').slice(0, 45)] = error.message;
    await pause(500);
  }
  return !error;
}

async function retried(run) {
  for (let tries = 0; !await attempt('afterwards', run); tries++) assert(tries < 60, 'the calls keep failing');
}

const verify = async (api, name, values) => assert.strictEqual(await api.read(name, values), values.length * values[0].length);

async function main() {
  const apis = [await bigtable(), await datastore()].map(api => ({ ...api, written: ['first'] })), values = valuesOf(8, kib << 10);
  const all = step => Promise.all(apis.flatMap(api => Array.from({ length: callers }, async (_, caller) => {
    for (let round = 0; round < rounds; round++) await step(api, round * callers + caller);
  }))).then(() => {});

  for (const api of apis) await retried(() => api.write('first', values));
  await check('too many writes', () => all(async (api, n) => {
    if (await attempt(`${api.name} write`, () => api.write(`r${n}`, values))) api.written.push(`r${n}`);
  }));
  await check('too many reads', () => all((api, n) =>
    attempt(`${api.name} read`, () => verify(api, api.written[n % api.written.length], values))));
  for (const api of apis)
    await check(`${api.name} has all writes, and takes 10 MB at once`, async () => {
      for (const name of api.written) await retried(() => verify(api, name, values));
      await retried(() => api.write('largest', valuesOf(10, 1e6)));
      await retried(() => verify(api, 'largest', valuesOf(10, 1e6)));
    });
  console.log(outcomes, Object.values(texts).slice(0, 10));
}

script(main);
