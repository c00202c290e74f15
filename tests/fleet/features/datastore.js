// datastore.js: Datastore's features, as far as a backup has them.
'use strict';
const { assert, parallel, range, until } = require('../../clients/check');
const { database, key } = require('./client');

const ORDERS = 200, TRANSFERS = 60;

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

const DATASTORE = [{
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

module.exports = { DATASTORE, ORDERS, orderIds };
