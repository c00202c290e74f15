// bigtable.js: Bigtable's features, all of which a backup has.
'use strict';
const { isDeepStrictEqual } = require('util');
const { assert, until } = require('../../clients/check');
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
}];

module.exports = { BIGTABLE };
