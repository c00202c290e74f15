// Google's client must be able to create, read and delete both kinds of materialized view, and `strata` must show them.
// sql.js runs these checks on a cluster, and ../emulator/life.js on the emulator.
const { Readable } = require('stream');
const { isDeepStrictEqual } = require('util');
const { Bigtable, v2 } = require('@google-cloud/bigtable');
const { assert, check, refuses, until } = require('../check');

const same = assert.deepStrictEqual;
const QUERIES = {
  by_city: "SELECT f['city'] AS city, _key AS id, f['cents'] AS cents FROM sales ORDER BY city, id",
  totals: "SELECT f['city'] AS city, COUNT(*) AS n, SUM(CAST(CAST(f['cents'] AS STRING) AS INT64)) AS cents FROM sales GROUP BY city",
};
const replies = stream => Readable.from(stream).toArray();
const sale = (key, city, cents) => ({ key, data: { f: { city, cents } } });

async function becomes(read, wanted) {
  let last;
  await until(async () => isDeepStrictEqual(last = await read(), wanted)).catch(error => assert.fail(`${JSON.stringify(last)}: ${error.message}`));
}

function clients() {
  const bigtable = new Bigtable({ projectId: 'views', metricsEnabled: false }), instance = bigtable.instance('shop');
  const admin = new v2.BigtableInstanceAdminClient(bigtable.options.BigtableInstanceAdminClient), data = new v2.BigtableClient(bigtable.options.BigtableClient);
  async function sql(query) {
    const [preparedStatement] = await instance.prepareStatement({ query });
    return (await instance.executeQuery({ preparedStatement }))[0].map(row => row.values.join(' '));
  }
  return { admin, data, sql, parent: instance.name, table: instance.table('sales'), nameOf: id => `${instance.name}/materializedViews/${id}` };
}

async function reads({ admin, data, sql, parent, table, nameOf }) {
  const chunks = async (id, request) => (await replies(data.readRows({ materializedViewName: nameOf(id), ...request }))).flatMap(reply => reply.chunks);
  const cents = async (id, request) => (await chunks(id, request)).filter(chunk => String(chunk.qualifier?.value) === 'cents')
    .map(({ value }) => (id === 'totals' ? value.readBigInt64BE() : value)).join(' ');

  await check('an index and an aggregate are filled when their operations end', async () => {
    await table.create({ families: ['f'], splits: [Buffer.from('b'), Buffer.from('c')] });
    await table.insert([sale('a', 'rome', '1'), sale('b', 'bern', '20'), sale('c', 'rome', '300')]);
    await Promise.all(Object.entries(QUERIES).map(async ([materializedViewId, query]) => {
      const [operation] = await admin.createMaterializedView({ parent, materializedViewId, materializedView: { query } }), [view] = await operation.promise();
      same([view.name, view.query], [nameOf(materializedViewId), query]);
    }));
    same(await sql("SELECT id, cents FROM by_city WHERE city = 'rome'"), ['a 1', 'c 300']);
    same(await sql('SELECT * FROM totals'), ['bern 1 20', 'rome 2 301']);
  });
  await check('ReadRows and SampleRowKeys take the name of a materialized view', async () => {
    for (const [id, all, afterFirst] of [['by_city', '20 1 300', '1 300'], ['totals', '20 301', '301']]) {
      const [first] = await chunks(id);
      same([first.familyName.value, await cents(id), await cents(id, { rows: { rowRanges: [{ startKeyOpen: first.rowKey }] } })], ['default', all, afterFirst]);
      same((await replies(data.sampleRowKeys({ materializedViewName: nameOf(id) }))).at(-1).rowKey.length, 0);
    }
    await refuses(5, /nowhere/, () => chunks('nowhere'));
  });
  await check('both views follow an insert, an overwrite and a deletion', async () => {
    await table.insert([sale('d', 'oslo', '4000'), sale('a', 'oslo', '2')]);
    await table.row('b').delete();
    await becomes(() => sql('SELECT * FROM by_city'), ['oslo a 2', 'oslo d 4000', 'rome c 300']);
    await becomes(() => sql('SELECT * FROM totals'), ['oslo 2 4002', 'rome 1 300']);
    same([await cents('by_city'), await cents('totals')], ['2 4000 300', '4002 300']);
  });
}

async function commands({ table, nameOf }, strata) {
  await check('strata status names a row on which a view fails, and stays healthy; strata sql reads the rest', async () => {
    await table.insert(sale('e\n\x1b[2J', 'rome', 'too\nmuch'));
    const { healthy, views, messages } = await until('the row has failed', async () => {
      const status = JSON.parse(await strata('status', '--json'));
      return status.views?.[1].failedRows && status;
    });
    same([healthy, views.map(view => [view.name, view.table, view.failedRows, view.lagSeconds >= 0])],
      [true, [[nameOf('by_city'), table.name, undefined, true], [nameOf('totals'), table.name, 1, true]]]);
    same(messages.filter(({ name }) => name.startsWith('view')).map(({ name, severity }) => [name, severity]), [['view_rows_failed', 'NOTE']]);
    assert.match(await strata('status'), /by_city +[\d.]+ s +0 +ready\n.*totals +[\d.]+ s +1 +ready\n.*totals:\n +- row e\\x0a\\x1b\[2J: .*too\\x0amuch.*\n\n/);
    assert.match(await strata('sql', '--project', 'views', "SELECT cents FROM totals WHERE city = 'rome'"), /^cents\n300\n1 row/);
  });
}

async function deletion({ admin, sql, parent, table, nameOf }, strata) {
  const name = nameOf('totals'), list = async () => (await admin.listMaterializedViews({ parent }))[0].map(view => view.name);
  const protect = async deletionProtection =>
    (await admin.updateMaterializedView({ materializedView: { name, deletionProtection }, updateMask: { paths: ['deletion_protection'] } }))[0].promise();

  await check('materialized views are listed, protected and deleted, and then strata status shows none', async () => {
    same(await list(), [nameOf('by_city'), name]);
    await protect(true);
    const [view] = await admin.getMaterializedView({ name });
    same([view.query, view.deletionProtection], [QUERIES.totals, true]);
    await refuses(9, /protect/, () => admin.deleteMaterializedView({ name }));
    await protect(false);
    for (const one of await list()) await admin.deleteMaterializedView({ name: one });
    await refuses(3, /Table not found: totals$/, () => sql('SELECT * FROM totals'));
    assert.doesNotMatch(await strata('status'), /materialized/i);
    await table.delete();
  });
}

// `strata` runs the command, and returns its output.
module.exports = async strata => {
  const shared = clients();
  for (const checks of [reads, commands, deletion]) await checks(shared, strata);
};
