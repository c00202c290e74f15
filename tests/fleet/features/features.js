// features.js: for each feature, `use` leaves something in a cluster, and `verify` finds it after a restore or a recovery.
'use strict';
const { isDeepStrictEqual } = require('util');
const { assert, parallel, range, until } = require('../../clients/check');
const serveS3 = require('../../clients/s3');
const { INSTANCE, PROJECT } = require('./client');

const ORDERS = 200, TRANSFERS = 60;
const database = id => `projects/${PROJECT}/databases/${id}`;
const key = (databaseId, kind, name) => ({ partitionId: { projectId: PROJECT, databaseId }, path: [{ kind, name }] });
const operations = async client => (await client.json('operations', 'list')).operations;

async function orderIds(client, queryString) {
  const { batch } = await client.datastore('runQuery', 'orders', { gqlQuery: { queryString, allowLiterals: true } });
  return batch.entityResults.map(({ entity }) => Number(entity.key.path[0].id));
}

async function transfer(client) {
  const keys = ['alice', 'zoe'].map(name => key('bank', 'Account', name));
  const { found, transaction } = await client.datastore('lookup', 'bank', { keys, readOptions: { newTransaction: {} } });
  for (const { entity } of found) {
    const { money } = entity.properties;
    money.integerValue = Number(money.integerValue) + (entity.key.path[0].name === 'alice' ? -1 : 1);
  }
  return client.datastore('commit', 'bank', { transaction, mode: 'TRANSACTIONAL', mutations: found.map(({ entity }) => ({ update: entity })) });
}

const IN_BACKUPS = [{
  name: 'logical views with sketches, time zones and subqueries',
  async use(client) {
    await client.createTable('visits', { a: 'anna', b: 'ben', c: 'anna' });
    const views = {
      visitors: "SELECT * REPLACE (UPPER(who) AS who) FROM (SELECT CAST(f['q'] AS STRING) AS who FROM visits)",
      sketch: 'SELECT HLL_COUNT.INIT(who) AS people, MAX(who) AS who FROM visitors',
    };
    for (const [id, query] of Object.entries(views)) await client.rest('POST', `/v2/${INSTANCE}/logicalViews?logicalViewId=${id}`, { query });
  },
  async verify(client) {
    const hour = "EXTRACT(HOUR FROM TIMESTAMP_FROM_UNIX_SECONDS(0) AT TIME ZONE 'Asia/Tokyo')";
    assert.deepStrictEqual(await client.sql(`SELECT HLL_COUNT.EXTRACT(people) AS n, who, ${hour} AS h FROM sketch`), [{ n: 2, who: 'BEN', h: 9 }]);
  },
}, {
  name: 'materialized views of both kinds, and a logical view of one',
  async use(client) {
    await client.createTable('pets', { a: 'cat', b: 'dog', c: 'cat' });
    const create = (kind, id, query) => client.rest('POST', `/v2/${INSTANCE}/${kind}Views?${kind}ViewId=${id}`, { query });
    await create('materialized', 'herds', "SELECT f['q'] AS species, COUNT(*) AS n FROM pets GROUP BY species");
    await create('materialized', 'by_species', "SELECT f['q'] AS species, _key AS pet FROM pets ORDER BY species, pet");
    await create('logical', 'cats', "SELECT n FROM herds WHERE species = 'cat'");
    await this.catsAre(client, 'a', 'c');
  },
  catsAre(client, ...pets) {
    const read = query => client.sql(query).catch(error => assert.match(error.message, /fill/));
    const queries = ['SELECT n FROM cats', "SELECT CAST(pet AS STRING) AS pet FROM by_species WHERE species = 'cat'"];
    return until(`the cats are ${pets}`, async () => isDeepStrictEqual(await Promise.all(queries.map(read)), [[{ n: pets.length }], pets.map(pet => ({ pet }))]));
  },
  async verify(client) {
    await this.catsAre(client, 'a', 'c');
    await client.write('pets', { a: 'dog' });
    await this.catsAre(client, 'c');
  },
}, {
  name: 'imports of the files of R and pandas',
  async use(client) {
    const lines = range(ORDERS).map(i => `${i + 1},"c${i % 10}",${i ? i : 'NA'}\n`);
    await client.strata('import', client.file('r.csv', `"__key__","customer","total"\n${lines.join('')}`), '--kind', 'Sale', '--database', 'orders');
    await client.strata('import', client.file('pandas.json', '{"n":{"0":1,"1":2,"2":3},"s":{"0":"a","1":"b","2":"c"}}'), '--kind', 'Frame', '--database', 'orders');
  },
  async verify(client) {
    const counts = ['Sale', 'Sale WHERE total IS NULL', 'Frame WHERE n > 1'].map(from => client.count('orders', from));
    assert.deepStrictEqual(await Promise.all(counts), [ORDERS, 1, 2]);
  },
}, {
  name: 'an index that the query statistics suggest',
  query: "SELECT * FROM Sale WHERE customer = 'c3' ORDER BY total DESC, __key__ LIMIT 2",
  async use(client) {
    await assert.rejects(orderIds(client, this.query), { status: 'FAILED_PRECONDITION' });
    assert.match(await client.strata('gql', this.query, '--without-index', '--database', 'orders'), /194[^]*184/);
    const yaml = await client.strata('queries', '--index-yaml', '--database', 'orders');
    await client.strata('index', 'load', client.file('index.yaml', yaml), '--database', 'orders');
  },
  async verify(client) {
    assert.deepStrictEqual(await orderIds(client, this.query), [194, 184]);
    assert.match(await client.strata('gql', this.query, '--explain', '--database', 'orders'), /customer.*total DESC/);
    assert.match(await client.strata('queries'), /FROM Sale WHERE customer = \?/);
  },
}, {
  name: 'keys inside entity values',
  async use(client) {
    const link = (name, i) => ({ upsert: { key: { path: [{ kind: 'Link', id: i + 1 }] }, properties: { target: { entityValue: { key: key('orders', 'File', name) } } } } });
    await client.datastore('commit', 'orders', { mode: 'NON_TRANSACTIONAL', mutations: ['a', 'b', 'a'].map(link) });
    await this.verify(client);
  },
  async verify(client) {
    assert.deepStrictEqual(await orderIds(client, "SELECT * FROM Link WHERE target.__key__ = KEY(File, 'a')"), [1, 3]);
  },
}, {
  name: 'a deleted index that waits for its drop',
  index: (client, ...args) => client.strata('index', ...args, '--database', 'orders'),
  load(client) {
    return this.index(client, 'load', client.file('grid.yaml', 'indexes:\n- kind: Grid\n  properties:\n  - name: x\n  - name: y\n'));
  },
  async use(client) {
    const put = size => client.strata('put', 'Grid/1', JSON.stringify({ x: range(size), y: range(size) }), '--database', 'orders');
    await put(70);
    await this.load(client);
    await this.index(client, 'delete', (await this.index(client, 'list')).match(/(\d+) +Grid/)[1]);
    await until('the index is gone', async () => !(await this.index(client, 'list')).includes('Grid'));
    await put(2);
  },
  async verify(client) {
    await this.load(client);
    assert.deepStrictEqual(await orderIds(client, 'SELECT x, y FROM Grid'), [1, 1, 1, 1]);
  },
}, {
  name: 'pessimistic transactions on hot keys in two shards',
  async use(client) {
    for (const name of ['alice', 'zoe']) await client.strata('put', `Account/${name}`, '{"money": 100}', '--database', 'bank');
    await client.rest('PATCH', `/v1/${database('bank')}?updateMask=concurrencyMode`, { concurrencyMode: 'PESSIMISTIC' });
    await client.strata('setting', 'set', 'spread-commits', '0'); // or the quiet shards would merge
    for (const move of [['-', 'Account/m', '1'], ['Account/m', '-', '2']]) await client.strata('entity-groups', 'move', ...move, '--database', 'bank');
    await parallel(range(TRANSFERS), 8, () => until(() => transfer(client).catch(error => assert.strictEqual(error.status, 'ABORTED', error))));
    await until('the key is listed', async () => /CONTENDED KEY[^]*Account\/(alice|zoe)/.test(await client.strata('hot', '10m')));
  },
  async verify(client) {
    assert.strictEqual((await client.rest('GET', `/v1/${database('bank')}`)).concurrencyMode, 'PESSIMISTIC');
    await transfer(client);
    for (const money of [99 - TRANSFERS, 101 + TRANSFERS]) assert.strictEqual(await client.count('bank', `Account WHERE money = ${money}`), 1);
  },
}, {
  name: 'a protected clone after a bulk delete',
  async use(client) {
    await client.strata('backup', 'clone', '--database', database('orders'), '--at', '0s', '--as', database('clone'));
    await client.strata('delete', '--kinds', 'Frame', '--yes', '--database', 'clone');
    await client.strata('database', 'protect', 'clone');
  },
  async verify(client) {
    await assert.rejects(client.strata('backup', 'clone', '--database', database('bank'), '--at', '0s', '--as', database('clone'), '--replace', '--yes'), /protect/);
    assert.deepStrictEqual([await client.count('clone', 'Sale'), await client.count('clone', 'Frame')], [ORDERS, 0]);
  },
}];

// No backup has these. They are used after the backup, which is in the directory "vault".
const ONLY_IN_CLUSTER = [{
  name: 'the settings of automatic scaling',
  use: client => client.strata('shards', 'limit', '7'),
  async verify(client) {
    assert.match(await client.strata('scaling'), /^scaling is on/);
    assert.match(await client.strata('names'), /settings\/shards .* 0 7\b/);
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
  name: "a running export with an array's meaning",
  properties: { vector: { meaning: 31, arrayValue: { values: [{ doubleValue: 0.5 }] } } },
  async use(client) {
    const host = `${client.cluster.network}.254`, s3 = await serveS3('bucket', 'secret', { busy: false, host });
    Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret', AWS_ENDPOINT_URL: `http://${host}:${s3.port}` });
    await client.strata('export-bucket', 's3://bucket/exports');
    await client.datastore('commit', 'vectors', { mode: 'NON_TRANSACTIONAL', mutations: [{ upsert: { key: key('vectors', 'Point', 'p'), properties: this.properties } }] });
    let waits = false;
    const held = new Promise(resolve => { this.release = resolve; });
    s3.beforePut = name => (waits ||= name.endsWith('output-0')) && held;
    this.operation = await client.rest('POST', `/v1/${database('vectors')}:exportDocuments`, { outputUriPrefix: 'gs://b/night' });
    await until('the export waits for the bucket', () => waits);
  },
  async verify(client) {
    const watch = ({ name }) => client.strata('operations', 'watch', name.split('/').at(-1));
    this.release();
    await watch(this.operation);
    await client.strata('database', 'create', 'imported');
    await watch(await client.rest('POST', `/v1/${database('imported')}:importDocuments`, { inputUriPrefix: 'gs://b/night' }));
    const { found } = await client.datastore('lookup', 'imported', { keys: [key('imported', 'Point', 'p')] });
    assert.deepStrictEqual(found[0].entity.properties, this.properties);
  },
}, {
  name: 'a bulk delete that a transaction blocks halfway',
  async use(client) {
    await client.strata('import', client.file('names.csv', `__key__\n${range(ORDERS).map(i => `n${i}\n`).join('')}`), '--kind', 'Old', '--database', 'blocked');
    await client.rest('PATCH', `/v1/${database('blocked')}?updateMask=concurrencyMode`, { concurrencyMode: 'PESSIMISTIC' });
    const read = readOptions => client.datastore('lookup', 'blocked', { keys: [key('blocked', 'Old', 'n99')], readOptions });
    const { transaction } = await read({ newTransaction: {} });
    this.timer = setInterval(() => read({ transaction }).catch(() => clearInterval(this.timer)), 500).unref();
    this.id = (await client.rest('POST', `/v1/${database('blocked')}:bulkDeleteDocuments`, { collectionIds: ['Old'] })).name.split('/').at(-1);
    await client.strata('put', 'Old/young', '{}', '--database', 'blocked');
    await until('it has deleted some', async () => await client.count('blocked', 'Old') < ORDERS);
  },
  async verify(client) {
    clearInterval(this.timer);
    // It succeeds only if the transaction had lost its lock before the recovery.
    await client.strata('operations', 'watch', this.id).then(
      async () => assert.strictEqual(await client.count('blocked', 'Old'), 1),
      async () => assert.match(await client.strata('operations', 'show', this.id), /state +failed[^]*has recovered the cluster/));
    await client.strata('get', 'Old/young', '--database', 'blocked');
  },
}];

module.exports = { IN_BACKUPS, ONLY_IN_CLUSTER };
