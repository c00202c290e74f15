// A burst is no overload: 1,000 calls at the same time from one client all succeed, again and again, without the client
// repeating any. One line tells what failed, by code. BURSTS=1000,5000 and ROUNDS=3 ask for more.
const { Bigtable, v2 } = require('@google-cloud/bigtable');
const { v1 } = require('@google-cloud/datastore');
const { grpc } = require('google-gax');
const { assert, check, script } = require('./check');

const bursts = (process.env.BURSTS || '1000').split(',').map(Number);
const rounds = Number(process.env.ROUNDS || 2);
const once = { retry: { retryCodes: [], backoffSettings: {} }, timeout: 60000 }; // no repeats by the client

function connect(Client, variable) {
  const [servicePath, port] = process.env[variable].split(':');
  return new Client({ servicePath, port: Number(port), sslCreds: grpc.credentials.createInsecure(), projectId: 'burst' });
}

// Starts all at once; the time until the last has ended, and how many ended with each code.
async function burst(count, call) {
  const begin = Date.now(), codes = {};
  await Promise.all(Array.from({ length: count }, (_, i) => call(i).catch(error => {
    codes[error.code] = codes[error.code] || { count: 0, text: error.message };
    codes[error.code].count++;
  })));
  assert.deepStrictEqual(codes, {});
  return `${Date.now() - begin} ms`;
}

async function main() {
  const instance = new Bigtable({ projectId: 'burst', metricsEnabled: false }).instance('burst-test');
  const [exists] = await instance.exists().catch(() => [false]);
  if (!exists) {
    const [, operation] = await instance.create({ clusters: [{ id: 'burst-local-c1', location: 'zone-a', nodes: 1 }], displayName: 'Local' });
    if (operation && operation.promise) await operation.promise();
  }
  const table = instance.table(`burst-${Date.now() % 1e9}`);
  await table.create({ families: ['cf'] });
  const tables = connect(v2.BigtableClient, 'BIGTABLE_EMULATOR_HOST'), entities = connect(v1.DatastoreClient, 'DATASTORE_EMULATOR_HOST');
  const tableName = `projects/burst/instances/burst-test/tables/${table.id}`, value = Buffer.alloc(1000, 'v');
  const key = i => ({ partitionId: { projectId: 'burst' }, path: [{ kind: 'Burst', name: `b${i}` }] });

  for (let round = 1; round <= rounds; round++)
    for (const count of bursts) {
      const name = what => `round ${round}: ${count} ${what} at once`;
      await check(name('MutateRow'), () => burst(count, i => tables.mutateRow({
        tableName, rowKey: Buffer.from(`r${i}`), mutations: [{ setCell: { familyName: 'cf', columnQualifier: Buffer.from('q'), timestampMicros: 1000, value } }],
      }, once)));
      await check(name('ReadRows'), () => burst(count, i => new Promise((resolve, reject) => {
        const stream = tables.readRows({ tableName, rows: { rowKeys: [Buffer.from(`r${i}`)] } }, { timeout: 60000 });
        stream.on('data', () => {}).on('end', resolve).on('error', reject);
      })));
      await check(name('Commit'), () => burst(count, i => entities.commit({
        projectId: 'burst', mode: 'NON_TRANSACTIONAL', mutations: [{ upsert: { key: key(i), properties: { n: { integerValue: i } } } }],
      }, once)));
      await check(name('Lookup'), () => burst(count, i => entities.lookup({ projectId: 'burst', keys: [key(i)] }, once)));
    }
}

script(main);
