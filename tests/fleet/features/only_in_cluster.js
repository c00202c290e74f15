// only_in_cluster.js: the features that no backup has. They are used after the backup, which is in the directory "vault".
'use strict';
const { execute, signalAll } = require('../../../bench/calls/host');
const { assert, range, sleep, until } = require('../../clients/check');
const serveS3 = require('../../clients/s3');
const { INSTANCE, database, key } = require('./client');
const { ORDERS, documents, orderIds } = require('./datastore');

const STALL_MS = 6000; // It outlasts a lease.

const operations = async client => (await client.json('operations', 'list')).operations;

// A transaction holds the entity's lock until the returned function is called.
async function block(client, databaseId, lockedKey) {
  await client.rest('PATCH', `/v1/${database(databaseId)}?updateMask=concurrencyMode`, { concurrencyMode: 'PESSIMISTIC' });
  const read = readOptions => client.datastore('lookup', databaseId, { keys: [lockedKey], readOptions });
  const { transaction } = await read({ newTransaction: {} }), unblock = () => clearInterval(timer);
  const timer = setInterval(() => read({ transaction }).catch(unblock), 500).unref();
  return unblock;
}

const ONLY_IN_CLUSTER = [{
  name: 'past states in history files',
  use: client => documents.verifyAllTimes(client),
  verify: client => documents.verifyAllTimes(client),
}, {
  name: 'entities in an added shard',
  async use(client) {
    const added = (await client.strata('shards')).match(/^shard-/gm).length;
    await client.strata('shards', 'add', '1');
    await until('it has three voters', async () => new RegExp(`^shard-${added} .*\\(voter.*\\(voter`, 'm').test(await client.strata('shards')));
    await client.strata('entity-groups', 'move', 'Document/150', '-', `${added}`, '--database', 'earlier');
    await client.strata('put', 'Note/1', '{}', '--database', 'earlier');
  },
  async verify(client) {
    await client.strata('put', 'Note/2', '{}', '--database', 'earlier');
    assert.strictEqual(await client.count('earlier', 'Note'), 2);
  },
}, {
  name: 'the settings of automatic scaling, and of the replacement of lost txservers',
  async use(client) {
    await client.strata('shards', 'limit', '17');
    await client.strata('setting', 'set', 'replace-after', '30m');
  },
  async verify(client) {
    assert.match(await client.strata('scaling'), /^scaling is on/);
    assert.match(await client.strata('names'), /settings\/shards .* 0 17\b/);
    assert.match(await client.strata('setting', 'list'), /replace-after +30m/);
  },
}, {
  name: 'the kept copies of deleted tables',
  async use(client) {
    for (const value of ['first', 'second']) {
      await client.createTable('gone', { row: value });
      await client.rest('DELETE', `/v2/${INSTANCE}/tables/gone`);
    }
    await client.createTable('gone', { row: 'discarded' });
    await client.strata('table', 'discard', 'gone', '--yes');
  },
  async verify(client) {
    assert.strictEqual((await client.strata('table', 'deleted')).match(/tables\/gone /g).length, 2);
    for (const value of ['second', 'first']) {
      await client.strata('table', 'undelete', 'gone', '--as', `${value}_copy`);
      assert.deepStrictEqual(await client.sql(`SELECT CAST(f['q'] AS STRING) AS value FROM ${value}_copy`), [{ value }]);
    }
  },
}, {
  name: 'a table backup that has outlived its table',
  async use(client) {
    await client.createTable('ledger', { row: 'kept' });
    await client.strata('table-backup', 'create', 'ledger', 'monday');
    await client.strata('table', 'discard', 'ledger', '--yes');
  },
  async verify(client) {
    await client.strata('table-backup', 'restore', 'monday', '--instance', 'main');
    assert.deepStrictEqual(await client.sql("SELECT CAST(f['q'] AS STRING) AS value FROM ledger"), [{ value: 'kept' }]);
  },
}, {
  name: 'a deleted project, which only its backup brings back',
  inProject: (client, ...args) => client.strata(...args, '--project', 'closed'),
  async use(client) {
    this.token = client.cluster.token('closed');
    await this.inProject(client, 'put', 'Note/1', '{"text": "of the closed project"}');
    for (const table of ['live', 'dead']) await client.strata('table', 'create', `projects/closed/instances/main/tables/${table}`, '--families', 'f');
    await this.inProject(client, 'table', 'delete', 'dead', '--yes');
    await client.strata('backup', 'create', 'closing', '--database', 'closed/(default)');
    await client.strata('project', 'delete', 'closed', '--yes');
  },
  async verify(client) {
    const asOwner = Object.assign(Object.create(client), { token: this.token });
    await assert.rejects(asOwner.rest('GET', '/v1/projects/closed/databases'), { status: 'UNAUTHENTICATED' });
    for (const list of [['table', 'list'], ['table', 'deleted']]) assert.doesNotMatch(await client.strata(...list), /closed/);
    await assert.rejects(this.inProject(client, 'get', 'Note/1'), /there is no Note/);
    await client.strata('backup', 'restore', 'closing');
    assert.match(await this.inProject(client, 'get', 'Note/1'), /of the closed project/);
  },
}, {
  name: 'a stall of the clustermasters, which restarts no tabletserver',
  async use({ cluster }) {
    const running = kind => cluster.processes().filter(task => task.kind === kind);
    const masters = running('clustermaster'), before = running('tabletserver');
    assert(masters.length && before.length);
    signalAll(masters, 'SIGSTOP');
    await sleep(STALL_MS);
    signalAll(masters, 'SIGCONT');
    await until('the cluster is healthy', async () => (await cluster.ask(1, 'status')).ok);
    assert.deepStrictEqual(running('tabletserver'), before);
  },
  verify(client) {
    return this.use(client);
  },
}, {
  name: 'a support bundle, which has no stored value',
  async bundle(client, file) {
    await client.strata('support-bundle', file);
    const read = async pattern => (await execute('tar', ['-xOf', file, '--wildcards', pattern], { cwd: client.cluster.dir, maxBuffer: Infinity })).stdout;
    assert.match(await read('*/tasks.json'), /txserver/);
    assert.strictEqual(/of the closed project|PRIVATE KEY/.exec(await read('*'))?.[0], undefined);
  },
  use(client) {
    return this.bundle(client, 'before.tar.gz');
  },
  verify(client) {
    return this.bundle(client, 'after.tar.gz');
  },
}, {
  name: 'the setting for queries without their index',
  use: client => client.strata('setting', 'set', 'unindexed-queries', 'true'),
  async verify(client) {
    assert.deepStrictEqual(await orderIds(client, 'SELECT * FROM Sale ORDER BY customer DESC, total LIMIT 2'), [10, 20]);
  },
}, {
  name: 'a cancelled restore, with its record and its audit records',
  restore: ['backup', 'restore', 'vault', '--database', database('orders'), '--as', database('half')],
  async use(client) {
    const ended = client.strata(...this.restore, '--rate', '1').catch(error => error);
    this.id = (await until(async () => (await operations(client)).find(({ id, done }) => id.startsWith('restore-') && done))).id;
    await client.strata('operations', 'cancel', this.id);
    assert.match((await ended).message, /was cancelled/);
    await until('the writes are audited', () => this.isAudited(client));
  },
  async isAudited(client) {
    return (await client.strata('audit', '--resource', database('half'))).includes(`operation=${this.id}`);
  },
  async verify(client) {
    assert(await this.isAudited(client));
    assert.match(await client.strata('operations', 'show', this.id), /state +cancelled[^]*--resume/);
    const put = () => client.strata('put', 'Sale/new', '{}', '--database', 'half');
    await assert.rejects(put(), /restore/);
    await client.strata(...this.restore, '--resume');
    await put();
    assert.strictEqual(await client.count('half', 'Sale'), ORDERS + 1);
  },
}, {
  name: 'a table whose restore is unfinished',
  table: `${INSTANCE}/tables/half`,
  restore(client, ...flags) {
    return client.strata('backup', 'restore', 'vault', '--table', `${INSTANCE}/tables/shapes`, '--as', this.table, ...flags);
  },
  async state(client) {
    return Object.values((await client.rest('GET', `/v2/${this.table}?view=FULL`)).clusterStates)[0].replicationState;
  },
  async use(client) {
    const ended = this.restore(client, '--rate', '1').catch(error => error);
    await until('the table exists', () => this.state(client).catch(error => assert.strictEqual(error.status, 'NOT_FOUND')));
    await client.strata('operations', 'cancel', (await operations(client)).find(({ id, state }) => id.startsWith('restore-') && state === 'RUNNING').id);
    assert.match((await ended).message, /was cancelled/);
  },
  async verify(client) {
    assert.strictEqual(await this.state(client), 'INITIALIZING');
    await assert.rejects(client.strata('table', 'export', 'half', 'half.avro'), /restore/);
    await this.restore(client, '--resume');
    assert.strictEqual(await this.state(client), 'READY');
    assert.deepStrictEqual(await client.sql('SELECT * FROM half'), await client.sql('SELECT * FROM shapes'));
  },
}, {
  name: "a running export with an array's meaning",
  properties: { vector: { meaning: 31, arrayValue: { values: [{ doubleValue: 0.5 }] } } },
  async use(client) {
    const host = `${client.cluster.network}.254`, s3 = await serveS3('bucket', 'secret', { busy: false, host });
    Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret', AWS_ENDPOINT_URL: `http://${host}:${s3.port}` });
    await client.strata('export-bucket', 's3://bucket/exports');
    await client.datastore('commit', 'vectors', { mode: 'NON_TRANSACTIONAL', mutations: [{ upsert: { key: key('vectors', 'Point', 'p'), properties: this.properties } }] });
    let waits = false;
    const held = new Promise(resolve => { this.release = resolve; });
    s3.beforePut = name => (waits ||= name.endsWith('output-0')) && name.includes('night') && held;
    this.operation = await client.rest('POST', `/v1/${database('vectors')}:exportDocuments`, { outputUriPrefix: 'gs://b/night' });
    await until('the export waits for the bucket', () => waits);
  },
  async verify(client) {
    this.release();
    await client.watch(this.operation);
    await client.strata('database', 'create', 'imported');
    await client.watch(await client.rest('POST', `/v1/${database('imported')}:importDocuments`, { inputUriPrefix: 'gs://b/night' }));
    const { found } = await client.datastore('lookup', 'imported', { keys: [key('imported', 'Point', 'p')] });
    assert.deepStrictEqual(found[0].entity.properties, this.properties);
  },
}, {
  name: 'a bulk delete that a transaction blocks halfway',
  async use(client) {
    await client.strata('import', client.file('names.csv', `__key__\n${range(ORDERS).map(i => `n${i}\n`).join('')}`), '--kind', 'Old', '--database', 'blocked');
    this.unblock = await block(client, 'blocked', key('blocked', 'Old', 'n99'));
    this.id = (await client.rest('POST', `/v1/${database('blocked')}:bulkDeleteDocuments`, { collectionIds: ['Old'] })).name.split('/').at(-1);
    await client.strata('put', 'Old/young', '{}', '--database', 'blocked');
    await until('it has deleted some', async () => await client.count('blocked', 'Old') < ORDERS);
  },
  async verify(client) {
    this.unblock();
    // It succeeds only if the transaction had lost its lock before the recovery.
    await client.strata('operations', 'watch', this.id).then(
      async () => assert.strictEqual(await client.count('blocked', 'Old'), 1),
      async () => assert.match(await client.strata('operations', 'show', this.id), /state +failed[^]*has recovered the cluster/));
    await client.strata('get', 'Old/young', '--database', 'blocked');
  },
}, {
  name: 'an import that a transaction blocks',
  begin: client => client.rest('POST', `/v1/${database('filling')}:importDocuments`, { inputUriPrefix: 'gs://b/sales' }),
  async use(client) {
    await client.watch(await client.rest('POST', `/v1/${database('orders')}:exportDocuments`, { outputUriPrefix: 'gs://b/sales', collectionIds: ['Sale'] }));
    await client.strata('database', 'create', 'filling');
    this.unblock = await block(client, 'filling', { path: [{ kind: 'Sale', id: ORDERS }] });
    this.operation = await this.begin(client);
    await until('it waits', async () => /import-\S+ is waiting for transactions/.test(await client.strata('operations')));
  },
  async verify(client) {
    this.unblock();
    await client.watch(this.operation).catch(async error => {
      assert.match(error.message, /state +failed[^]*has recovered the cluster/);
      await client.watch(await this.begin(client));
    });
    assert.strictEqual(await client.count('filling', 'Sale'), ORDERS);
  },
}];

module.exports = { ONLY_IN_CLUSTER };
