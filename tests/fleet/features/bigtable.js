// bigtable.js: Bigtable's features, all of which a backup has.
'use strict';
const { isDeepStrictEqual } = require('util');
const { assert, parallel, range, until } = require('../../clients/check');
const { INSTANCE } = require('./client');

const BIGTABLE = [{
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
  name: 'materialized views of both kinds, one that leaves out NULL keys, and a logical view of one',
  async use(client) {
    await client.createTable('pets', { a: 'cat', b: 'dog', c: 'cat' });
    const create = (kind, id, query) => client.rest('POST', `/v2/${INSTANCE}/${kind}Views?${kind}ViewId=${id}`, { query });
    await create('materialized', 'herds', "SELECT f['q'] AS species, COUNT(*) AS n FROM pets GROUP BY species");
    await create('materialized', 'by_species', "SELECT f['q'] AS species, _key AS pet FROM pets ORDER BY species, pet");
    await create('materialized', 'not_dogs', "SELECT NULLIF(f['q'], b'dog') AS species, _key AS pet FROM pets ORDER BY species, pet");
    await create('logical', 'cats', "SELECT n FROM herds WHERE species = 'cat'");
    await this.catsAre(client, 'a', 'c');
  },
  catsAre(client, ...pets) {
    const read = query => client.sql(query).catch(error => assert.match(error.message, /fill/));
    const queries = ['SELECT n FROM cats', "SELECT CAST(pet AS STRING) AS pet FROM by_species WHERE species = 'cat'",
      'SELECT COUNT(*) AS n FROM not_dogs'];
    return until(`the cats are ${pets}`, async () => isDeepStrictEqual(await Promise.all(queries.map(read)), [[{ n: pets.length }], pets.map(pet => ({ pet })), [{ n: pets.length }]]));
  },
  async verify(client) {
    await this.catsAre(client, 'a', 'c');
    await client.write('pets', { a: 'dog' });
    await this.catsAre(client, 'c');
  },
}, {
  name: 'SQL by the fields of a row key, with WRITE_TIMESTAMP',
  async use(client) {
    const fields = ['shop', 'item'].map(fieldName => ({ fieldName, type: { stringType: { encoding: { utf8Bytes: {} } } } }));
    const table = { columnFamilies: { f: {} }, rowKeySchema: { fields, encoding: { orderedCodeBytes: {} } } };
    await client.rest('POST', `/v2/${INSTANCE}/tables`, { tableId: 'stock', table });
    for (const [i, parts] of [['north', 'a'], ['north', 'b'], ['south', 'a']].entries())
      await client.write('stock', { [parts.join('\x00\x01')]: 'x' }, { micros: 1000 * (i + 1) });
  },
  async verify(client) {
    assert.deepStrictEqual(await client.sql("SELECT item, UNIX_MILLIS(WRITE_TIMESTAMP(f, 'q')) AS ms FROM stock WHERE shop = 'north' ORDER BY item DESC"),
      [{ item: 'b', ms: 2 }, { item: 'a', ms: 1 }]);
  },
}, {
  name: 'seeks in a wide row, and files with a large value, garbage and statistics',
  async use(client) {
    await client.strata('table', 'create', 'shapes', '--families', 'f:maxversions=2,brief:maxage=1h');
    await parallel(range(300), 8, async i => {
      await client.write('shapes', { wide: `v${i}`.padEnd(100) }, { column: `c${i}` });
      await client.write('shapes', { often: `v${i}` }, { column: 'c250', micros: 1000 * i });
    });
    await client.write('shapes', { large: 'x'.repeat(100000), dropped: 'x' });
    await client.write('shapes', { expired: 'x' }, { family: 'brief' });
    await client.strata('table', 'split', 'shapes', 'p'); // which writes the files
    await client.rest('POST', `/v2/${INSTANCE}/tables/shapes:dropRowRange`, { rowKeyPrefix: btoa('drop') });
  },
  async verify(client) {
    assert.deepStrictEqual(await client.sql("SELECT CAST(_key AS STRING) AS k, TRIM(CAST(f['c250'] AS STRING)) AS v, LENGTH(f['q']) AS n FROM shapes"),
      [{ k: 'large', v: null, n: 100000 }, { k: 'often', v: 'v299', n: null }, { k: 'wide', v: 'v250', n: null }]);
    const { stats } = await client.rest('GET', `/v2/${INSTANCE}/tables/shapes?view=STATS_VIEW`);
    assert(stats.rowCount >= 3 && stats.rowCount <= 5 && stats.logicalDataBytes >= 130000, JSON.stringify(stats)); // Garbage may still count.
  },
}];

module.exports = { BIGTABLE };
