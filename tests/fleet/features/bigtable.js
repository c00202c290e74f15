// bigtable.js: Bigtable's features, all of which a backup has.
'use strict';
const { assert, parallel, range } = require('../../clients/check');
const { INSTANCE } = require('./client');

const LONG_ROW_RESULTS = 12000; // Below feature level 7, a row fails with some 9,000.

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
  async catsAre(client, ...pets) {
    await client.untilView("SELECT CAST(pet AS STRING) AS pet FROM by_species WHERE species = 'cat'", pets.map(pet => ({ pet })));
    for (const query of ['SELECT n FROM cats', 'SELECT COUNT(*) AS n FROM not_dogs']) await client.untilView(query, [{ n: pets.length }]);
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
}, {
  name: 'a materialized view of a long row, and one that leaves out a group without input',
  numbers: count => range(count).join(),
  async use(client) {
    await client.createTable('series', { long: this.numbers(LONG_ROW_RESULTS), blank: '' });
    const views = {
      points: "SELECT point, _key AS series FROM series, UNNEST(SPLIT(CAST(f['q'] AS STRING))) AS point WHERE point != '' ORDER BY point, series",
      lengths: "SELECT _key AS series, SUM(NULLIF(LENGTH(f['q']), 0)) AS n FROM series GROUP BY series",
    };
    for (const [id, query] of Object.entries(views)) await client.strata('view', 'create', id, '--materialized', query);
    await this.pointsAre(client, LONG_ROW_RESULTS);
  },
  async pointsAre(client, count) {
    await client.untilView('SELECT COUNT(*) AS n FROM points', [{ n: count }]);
    await client.untilView('SELECT n FROM lengths', [{ n: this.numbers(count).length }]);
  },
  async verify(client) {
    await this.pointsAre(client, LONG_ROW_RESULTS);
    await client.write('series', { long: this.numbers(3) });
    await this.pointsAre(client, 3);
  },
}, {
  name: 'families, a change stream, views, protection and an instance, from the command',
  async use(client) {
    for (const line of ['table create events --families log,old', 'family create events totals:never:intsum', 'family delete events old --yes',
      'family set-gc events log maxage=7d or maxversions=3 and maxage=1d --yes', 'table change-stream events --keep 3d', 'table protect events',
      'view create recent --table events --columns log:*', 'view protect recent', 'instance create metrics']) await client.strata(...line.split(' '));
    this.shown = await client.strata('table', 'show', 'events');
    assert.match(this.shown, /protected +yes[^]*change stream .*3d[^]*log .*maxversions=3.*\ntotals .*intsum\n$/);
  },
  async verify(client) {
    assert.strictEqual(await client.strata('table', 'show', 'events'), this.shown);
    for (const object of [['table', 'events'], ['view', 'recent']])
      await assert.rejects(client.strata(object[0], 'delete', object[1], '--yes'), /protect/);
    assert.match(await client.strata('instance', 'list'), /\bmetrics\b/);
  },
}];

module.exports = { BIGTABLE };
