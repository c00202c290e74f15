// datastore.js: Datastore's features, as far as a backup has them.
'use strict';
const { assert, parallel, range, until } = require('../../clients/check');
const { PROJECT, database, key } = require('./client');
const { Documents } = require('./documents');

const ORDERS = 200, TRANSFERS = 60, TENANTS = 300;
const TICKETS = 10000; // A merge join reads in bulk from some 4,000 matches, and a restore needs several commits for so many rows.
const documents = new Documents('documents');

const orderIds = async (client, query) => (await client.query('orders', query)).map(entity => Number(entity.key.path[0].id));
const upsert = (client, databaseId, entities) =>
  client.datastore('commit', databaseId, { mode: 'NON_TRANSACTIONAL', mutations: entities.map(entity => ({ upsert: entity })) });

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
  name: 'often rewritten entities with point-in-time recovery',
  use: client => documents.create(client, 20),
  async verify(client) {
    await documents.verify(client);
    await documents.verifyInnerKeys(client);
    assert.match(await client.strata('backup', 'history', '--database', `${PROJECT}/documents`), /for 7d/);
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
  name: 'allocated ids, which a restore or a recovery must not give out again',
  given: new Set(),
  use(client) {
    return this.verify(client);
  },
  async verify(client) {
    const { keys } = await client.datastore('allocateIds', 'orders', { keys: range(100).map(() => ({ path: [{ kind: 'Sale' }] })) });
    for (const { path: [{ id }] } of keys) {
      assert(!this.given.has(id), id);
      this.given.add(id);
    }
  },
}, {
  name: 'keys of other databases',
  async use(client) {
    const refund = (databaseId, i) => ({ key: { path: [{ kind: 'Refund', id: i + 1 }] }, properties: { to: { keyValue: key(databaseId, 'Account', 'zoe') } } });
    await upsert(client, 'orders', ['orders', 'bank', 'clone'].map(refund));
  },
  async verify(client) {
    assert.deepStrictEqual(await orderIds(client, "SELECT * FROM Refund WHERE to = KEY(Account, 'zoe')"), [1]);
    assert.deepStrictEqual(await orderIds(client, "SELECT * FROM Refund WHERE to = KEY(DATABASE('bank'), Account, 'zoe')"), [2]);
  },
}, {
  name: 'a vector index',
  point: x => ({ meaning: 31, excludeFromIndexes: true, arrayValue: { values: [{ doubleValue: x }, { doubleValue: 50 }] } }),
  async use(client) {
    const yaml = 'indexes:\n- kind: Place\n  properties:\n  - name: at\n    vectorConfig: {dimension: 2, flat: {}}\n';
    await upsert(client, 'orders', range(100).map(i => ({ key: { path: [{ kind: 'Place', id: i + 1 }] }, properties: { at: this.point(i + 1) } })));
    await client.strata('index', 'load', client.file('places.yaml', yaml), '--database', 'orders');
  },
  async verify(client) {
    const findNearest = { vectorProperty: { name: 'at' }, queryVector: this.point(40.2), distanceMeasure: 'EUCLIDEAN', limit: 3 };
    const { batch, explainMetrics } = await client.datastore('runQuery', 'orders', { query: { kind: [{ name: 'Place' }], findNearest }, explainOptions: { analyze: true } });
    assert.deepStrictEqual(batch.entityResults.map(({ entity }) => Number(entity.key.path[0].id)), [40, 41, 39]);
    assert.match(JSON.stringify(explainMetrics.planSummary), /at VECTOR/);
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
    assert.strictEqual(await client.count('clone', "Refund WHERE to = KEY(Account, 'zoe')"), 2); // One of them named the clone before it existed.
  },
}, {
  name: "imports of other databases' JSON, and of a table without a header",
  async use(client) {
    const load = (name, text, ...flags) => client.strata('import', client.file(name, text), '--kind', 'Moved', '--database', 'orders', ...flags);
    const schema = client.file('schema.json', '[{"name":"id","type":"STRING"},{"name":"v","type":"INT64","mode":"REPEATED"}]');
    await load('mongo.json', '{"_id":"m","v":{"$date":"2024-03-04T05:06:07Z"}}', '--from', 'mongodb', '--key', '_id');
    await load('dynamo.json', '{"Item":{"who":{"S":"ada"},"id":{"N":"7"},"v":{"B":"AQI="}}}', '--from', 'dynamodb', '--parent', 'Customer:who', '--key', 'id');
    await load('bigquery.json', '{"id":"b","v":["1","4"]}', '--schema', schema, '--key', 'id');
    await load('bare.csv', 'c,2.5\n', '--columns', 'id,v', '--key', 'id');
    await load('nested.json', '{"id":"n","v":{"price":3}}', '--types', 'v.price:double', '--unindexed', 'v.price', '--key', 'id');
  },
  async verify(client) {
    const found = (await client.query('orders', 'SELECT * FROM Moved')).map(entity => [entity.key.path.map(({ name, id }) => name ?? id).join('/'), entity.properties.v]);
    assert.deepStrictEqual(Object.fromEntries(found), {
      m: { timestampValue: '2024-03-04T05:06:07Z' },
      'ada/7': { blobValue: 'AQI=' },
      b: { arrayValue: { values: [{ integerValue: '1' }, { integerValue: '4' }] } },
      c: { doubleValue: 2.5 },
      n: { entityValue: { properties: { price: { doubleValue: 3, excludeFromIndexes: true } } } },
    });
  },
}, {
  name: "imports of a directory, of batch-write-item's file and of bq load's CSV, with omitted and renamed columns",
  async use(client) {
    const load = (path, ...flags) => client.strata('import', path, '--kind', 'Loaded', '--database', 'orders', '--key', 'id', ...flags);
    for (const i of range(2)) client.file(`parts/part-${i}.csv`, `id,__v__,notes\npart${i},${i},secret\n`);
    await load('parts', '--omit', 'notes', '--rename', '__v__:v');
    await load(client.file('batch.json', '{"Things":[{"PutRequest":{"Item":{"id":{"S":"batch"},"v":{"N":"7"}}}}]}'), '--from', 'dynamodb');
    await load(client.file('bq.csv', 'bq,y\n'), '--schema', 'id:string,v:boolean');
  },
  async verify(client) {
    const found = (await client.query('orders', 'SELECT * FROM Loaded')).map(entity => [entity.key.path[0].name, entity.properties]);
    assert.deepStrictEqual(Object.fromEntries(found), {
      batch: { v: { integerValue: '7' } },
      bq: { v: { booleanValue: true } },
      part0: { v: { integerValue: '0' } },
      part1: { v: { integerValue: '1' } },
    });
  },
}, {
  name: 'aggregations over a large merge join, and a full last page',
  async use(client) {
    const lines = range(TICKETS).map(i => `${i + 1},${i % 2},${i % 3 ? 1 : 0},${i}\n`);
    await client.strata('import', client.file('tickets.csv', `__key__,odd,open,n\n${lines.join('')}`), '--kind', 'Ticket', '--database', 'tickets');
  },
  async verify(client) {
    assert.strictEqual(await client.count('tickets', 'Ticket WHERE odd = 1 AND open = 1'), range(TICKETS).filter(i => i % 2 && i % 3).length);
    for (const [limit, moreResults] of [[9, 'MORE_RESULTS_AFTER_LIMIT'], [10, 'NO_MORE_RESULTS']]) {
      const { batch } = await client.datastore('runQuery', 'tickets', { gqlQuery: { queryString: `SELECT * FROM Ticket WHERE n < 10 LIMIT ${limit}`, allowLiterals: true } });
      assert.deepStrictEqual([batch.entityResults.length, batch.moreResults], [limit, moreResults]);
    }
  },
}, {
  name: 'a database without entities, with a concurrency mode and a TTL policy from the command',
  async use(client) {
    await client.strata('put', 'Token/1', '{}', '--database', 'emptied');
    await client.strata('delete', 'Token/1', '--database', 'emptied');
    await client.strata('database', 'update', 'emptied', '--concurrency', 'pessimistic');
    await client.strata('ttl', 'set', 'Token', 'issued', '--offset', '2d', '--yes', '--database', 'emptied');
  },
  async verify(client) {
    assert.match(await client.strata('database', 'list'), /emptied .*pessimistic/i);
    assert.match(await client.strata('ttl', 'list', '--database', 'emptied'), /^Token +issued .*2d/m);
    assert.deepStrictEqual(await client.query('emptied', 'SELECT owner.__key__ FROM Token'), []);
  },
}, {
  name: 'many namespaces with an index for equalities, a TTL policy and statistics',
  session: (tenant, id, expires) => ({
    key: { partitionId: { databaseId: 'tenants', namespaceId: `t${tenant}` }, path: [{ kind: 'Session', id }] },
    properties: { plan: { integerValue: 1 }, seats: { integerValue: tenant }, expires: { timestampValue: `${expires}-01-01T00:00:00Z` } },
  }),
  async use(client) {
    await upsert(client, 'tenants', range(TENANTS).map(tenant => this.session(tenant, 1, 2999)));
    await client.strata('index', 'load', client.file('tenants.yaml', 'indexes:\n- kind: Session\n  properties:\n  - name: seats\n  - name: plan\n'), '--database', 'tenants');
    await client.rest('PATCH', `/v1/${database('tenants')}/collectionGroups/Session/fields/expires?updateMask=ttlConfig`, { ttlConfig: {} });
    await this.verify(client);
  },
  async verify(client) {
    const inTenant = query => client.query('tenants', query, { partitionId: { databaseId: 'tenants', namespaceId: 't99' } });
    const exported = async () => Number((await client.strata('export', 'tenants.jsonl', '--kinds', 'Session', '--database', 'tenants')).match(/(\d+) entities/)[1]);
    await upsert(client, 'tenants', range(TENANTS).map(tenant => this.session(tenant, 2, 2001)));
    await client.strata('setting', 'set', 'ttl-every', '1s');
    await until('only the expired sessions are deleted', async () => await exported() === TENANTS);
    await client.strata('setting', 'set', 'statistics-every', '2s');
    await until('the statistics are right', async () => (await inTenant("SELECT * FROM __Stat_Ns_Kind__ WHERE kind_name = 'Session' AND `count` = 1")).length);
    for (const setting of ['ttl-every', 'statistics-every']) await client.strata('setting', 'delete', setting);
    assert.strictEqual((await client.query('tenants', 'SELECT __key__ FROM __namespace__')).filter(entity => entity.key.path[0].name).length, TENANTS);
    const equalities = 'SELECT * FROM Session WHERE plan = 1 AND seats = 99';
    assert.strictEqual((await inTenant(equalities)).length, 1);
    assert.match(await client.strata('gql', equalities, '--explain', '--database', 'tenants', '--namespace', 't99'), /seats ASC, plan ASC/);
  },
}, {
  name: 'a replaced and a deleted database, whose rows wait for their drop',
  async use(client) {
    for (const id of ['replaced', 'deleted']) await client.strata('put', 'Wide/1', JSON.stringify({ x: range(5000) }), '--database', id);
    await client.strata('backup', 'clone', '--database', 'orders', '--at', '0s', '--as', 'replaced', '--replace', '--yes');
    await client.strata('database', 'delete', 'deleted', '--yes');
  },
  async verify(client) {
    await client.strata('database', 'create', 'deleted');
    for (const id of ['replaced', 'deleted']) assert.strictEqual(await client.count(id, 'Wide WHERE x = 7'), 0);
    assert.strictEqual(await client.count('replaced', 'Sale'), ORDERS);
  },
}, {
  name: 'a deleted project, whose exports the next owner of its name must not get',
  async use(client) {
    await client.strata('put', 'Note/1', '{}', '--project', 'former');
    assert.match(await client.strata('project', 'delete', 'former', '--yes'), /^exports in \S+\/project-former /m);
  },
  async verify(client) {
    await client.strata('put', 'Note/1', '{}', '--project', 'former');
    assert.match(await client.strata('project', 'delete', 'former', '--yes'), /^exports in \S+\/project-former@\d+ /m);
  },
}, {
  name: 'a clone of the API, which has read history files',
  async use(client) {
    await documents.untilInHistoryFiles(client);
    const pitrSnapshot = { database: database('documents'), snapshotTime: documents.snapshots[0].readTime };
    await client.watch(await client.rest('POST', `/v1/projects/${PROJECT}/databases:clone`, { databaseId: 'earlier', pitrSnapshot }));
  },
  async verify(client) {
    const [{ rows }] = documents.snapshots;
    await documents.verify(client, { rows }, 'earlier');
    await documents.verifyInnerKeys(client, { rows }, 'earlier');
  },
}, {
  name: 'reads at followers, which go on during the backup',
  async use(client) {
    await client.pages('txserver', 'faultz', 'txlayer_busy_with_reads=fail');
    await until('a follower has served a read', async () => {
      await this.verify(client);
      return client.metric('txserver', 'strata_txlayer_follower_reads_total');
    });
  },
  async verify(client) {
    const properties = { at: { integerValue: `${Date.now()}` } };
    await upsert(client, 'orders', [{ key: key('orders', 'Latest', 'one'), properties }]);
    assert.deepStrictEqual((await client.query('orders', 'SELECT * FROM Latest')).map(entity => entity.properties), [properties]);
  },
}];

module.exports = { DATASTORE, ORDERS, documents, orderIds };
