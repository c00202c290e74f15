// The pages Rows and SQL must show any bytes truthfully, in bounded pages, and only those of users' tables. pages.js runs these checks.
const { execSync } = require('child_process');
const { assert, check, range } = require('../check');
const { address } = require('./browser');

process.env.BIGTABLE_EMULATOR_HOST = new URL(address('bigtable')).host;
const { call, operate } = require('../bigtable/api');

const instance = 'projects/shop/instances/main', table = `${instance}/tables/orders`, odd = `${instance}/tables/odd.bytes`;
const EVIL = '<img src=x onerror=alert(1)>', EVERY_BYTE = Buffer.from(range(256));
const int64 = number => Buffer.from(BigInt.asUintN(64, number).toString(16).padStart(16, '0'), 'hex');
const set = (family_name, qualifier, value, timestamp_micros = 1700000000000000) =>
  ({ set_cell: { family_name, column_qualifier: Buffer.from(qualifier), value: Buffer.from(value), timestamp_micros } });
const add = (family_name, qualifier, input) =>
  ({ add_to_cell: { family_name, column_qualifier: { raw_value: Buffer.from(qualifier) }, timestamp: { raw_timestamp_micros: 0 }, input } });
const path = (page, parameters) => `/data/${page}?${new URLSearchParams(parameters)}`;

async function write(table_name, rows) {
  const replies = await call('MutateRows', { table_name, entries: rows.map(([key, ...mutations]) => ({ row_key: Buffer.from(key), mutations })) });
  assert.deepStrictEqual(replies.flatMap(reply => reply.entries).filter(entry => entry.status?.code), []);
}

async function fill() {
  const aggregate = (input_type, kind) => ({ value_type: { aggregate_type: { input_type, [kind]: {} } } });
  await call('CreateTable', { parent: instance, table_id: 'orders', table: { column_families: { item: {},
    sold: aggregate({ int64_type: { encoding: { big_endian_bytes: {} } } }, 'sum'), buyers: aggregate({ bytes_type: {} }, 'hllpp_unique_count') } } });
  await call('CreateTable', { parent: instance, table_id: 'odd.bytes', table: { column_families: { f: {} } } });
  await write(table, [
    ['article#tea', ...['Tea', 'Green tea', 'Grüner Tee 🍵'].map((name, i) => set('item', 'name', name, 1700000000000000 + i * 86400123000)),
      set('item', 'stock', int64(2n ** 63n - 1n)), set('item', 'code', 'ABCDEFGH'), add('sold', 'cups', { int_value: 40 }), add('sold', 'cups', { int_value: 2 }),
      ...['ann', 'bob', 'ann'].map(name => add('buyers', 'all', { bytes_value: Buffer.from(name) }))],
    ...range(120).map(i => [`order#${String(i).padStart(3, '0')}`, set('item', 'article', ['tea', 'milk', 'bread'][i % 3]), set('item', 'count', int64(BigInt(i - 1)))]),
  ]);
  await write(odd, [[EVIL, set('f', EVIL, `${EVIL}\u202e\n`), set('f', '', '')], [EVERY_BYTE, set('f', 'a', EVERY_BYTE)], ['a\\x41 +%25&', set('f', 'a', 'C:\\dir')],
    ['aA +%25&', set('f', 'a', 'unescaped')], [[0xff, 0xff], set('f', 'a', 'last but one')], [[0xff, 0xff, 0], set('f', 'a', 'last')],
    ['large', ...range(20).map(i => set('f', `q${i + 10}`, `x${'é'.repeat(i ? 40000 : 1500000)}`))], ['wide', ...range(450).map(i => set('f', `q${i + 100}`, 'v'))]]);
}

async function api(method, request) {
  const response = await fetch(`${address()}/api/strata.console.v1.Data/${method}`,
    { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(request) });
  return response.json();
}

async function methods() {
  await check("the cluster's own tables are neither listed nor read", async () => {
    const own = 'projects/strata/instances/strata';
    assert.deepStrictEqual(await api('FindTables', {}), { names: [odd, table] });
    for (const [method, request] of [['BrowseRows', { table: `${own}/tables/txdata` }], ['GetTableStats', { table: `${own}/tables/txdata` }],
      ['RunSql', { instance: own, query: 'SELECT * FROM txdata' }]])
      assert.strictEqual((await api(method, request)).error.status, 'PERMISSION_DENIED');
    for (const name of ['METADATA', '', `${instance}/tables/METADATA`])
      assert.match((await api('BrowseRows', { table: name })).error.status, /INVALID_ARGUMENT|NOT_FOUND/);
    const { status, message } = (await api('RunSql', { instance, query: 'SELECT * FROM METADATA' })).error;
    assert.deepStrictEqual([status, message], ['INVALID_ARGUMENT', 'Table not found: METADATA']);
  });
  await check('each key that is shown finds its own row, and a prefix or start may be any bytes', async () => {
    const keys = async request => (await api('BrowseRows', { table: odd, ...request })).rows?.map(row => row.key) ?? [];
    const all = await keys({});
    assert.strictEqual(new Set(all).size, 8);
    for (const key of all) assert.deepStrictEqual(await keys({ key }), [key]);
    assert.deepStrictEqual(await keys({ prefix: '\\xFF' }), ['\\xff\\xff', '\\xff\\xff\\x00']);
    assert.deepStrictEqual(await keys({ prefix: 'a', start: 'aB' }), ['a\\x5cx41 +%25&']);
    assert.deepStrictEqual(await keys({ prefix: 'a', start: 'b' }), []);
  });
  await check('pages of large values are bounded in bytes, and together have every cell', async () => {
    const [{ cells: [first] }] = (await api('BrowseRows', { table: odd, prefix: 'large' })).rows;
    assert.deepStrictEqual([first.value, first.valueBytes, first.truncated], [`x${'é'.repeat(99)}…`, 3000001, true]);
    const [one] = (await api('BrowseRows', { table: odd, key: 'large' })).rows;
    const [two] = (await api('BrowseRows', { table: odd, key: 'large', cellOffset: one.cells.length })).rows;
    assert(one.truncated && !two.truncated && Buffer.byteLength(JSON.stringify(one)) < 1.1 * 2 ** 20);
    assert.deepStrictEqual([...one.cells, ...two.cells].map(cell => cell.qualifier), range(20).map(i => `q${i + 10}`));
  });
}

async function rowsPage({ page, at, audit, button, shows, panel }) {
  const find = async (match, text) => {
    await page.getByLabel('Match').selectOption(match);
    await page.getByLabel('Row key').fill(text);
    await page.keyboard.press('Enter');
  };
  const keys = () => panel('Row').locator('td:first-child a').allTextContents();
  await at('/data/tables', 'a table shows its families and leads to its rows, whose numbers and aggregates are readable, with versions and by family', async () => {
    await shows('shop / main / orders', /item[\d.]+ KiB24502023-11-14 22:13:202023-11-16 22:13:20.246.*about 121 rows/);
    assert.strictEqual(await panel('Materialized views').count(), 0);
    await audit();
    await panel('shop / main / orders').getByText('Browse rows').click();
    await find('Exact key', 'article#tea');
    await shows('Row', /item:nameGrüner Tee 🍵2023-11-16 22:13:20.246item:stock9223372036854775807 int64(?!.*order#)/);
    for (const text of [/item:codeABCDEFGH2023/, /sold:cups42 sum/, /buyers:allsketch of 3 added values/]) await shows('Row', text);
    await page.getByLabel('Versions').selectOption('All');
    await shows('Row', /Grüner Tee.*Green tea.*older version.*Tea2023-11-14/);
    await audit();
    await page.getByLabel('Family').selectOption('sold');
    await shows('Row', /Timestamparticle#teasold:cups42 sum1970-01-01 00:00:00$/);
  });
  await at(path('rows', { table, prefix: 'order#' }), 'rows come in pages, and the address holds the page', async () => {
    await shows('Rows', /order#000.*count-1 int64.*order#049.*More rows/);
    await button('Next').click();
    await shows('Rows', /Timestamporder#050.*order#099.*More rows/);
    await button('Previous').click();
    await shows('Rows', /Timestamporder#000/);
    await find('From key', 'order#060');
    await shows('Rows', /Timestamporder#060/);
    await button('Next').click();
    await shows('Rows', /Timestamporder#110/);
    const tab = await page.context().browser().newPage();
    await tab.goto(page.url());
    await tab.getByText('order#110').waitFor();
    await button('First', tab).click();
    await tab.getByText('order#060').waitFor();
    await tab.close();
    assert.strictEqual((await keys()).length, 10);
    await write(table, [['order#120', set('item', 'article', 'new')]]);
    await find('Exact key', 'order#120');
    await shows('Row', 'articlenew');
    await write(table, [['order#120', set('item', 'article', 'newer')]]);
    await button('Show').click();
    await shows('Row', 'articlenewer');
  });
  await at(path('rows', { table: odd }), 'any bytes stay text, a binary key can be typed, and a wide row has pages', async () => {
    await shows('Rows', `${EVIL}\\xe2\\x80\\xae\\x0a`);
    for (const text of ['C:\\dir', 'f:empty', 'truncated, 2.86 MiB in all']) await shows('Rows', text);
    assert.strictEqual(await page.locator('img[src=x]').count(), 0);
    await audit();
    await page.getByRole('link', { name: 'a\\x5cx41 +%25&' }).click();
    await shows('Row', /Timestampa\\x5cx41 \+%25&f:aC:\\dir[^a-z]*$/);
    await page.goBack();
    await page.getByRole('link', { name: 'More cells…' }).click();
    await shows('Row', /f:q100v.*f:q299v[^v]*More cells/);
    await button('Next').click();
    await shows('Row', /Timestampwidef:q300v/);
    await find('Exact key', '\\xff\\xff');
    await shows('Row', /f:alast but one[^a-z]*$/);
    await find('Prefix', 'none');
    await shows('Rows', 'No row matches.');
  });
}

async function sqlPage({ page, at, audit, button, shows, panel }) {
  const run = async text => {
    await page.getByRole('textbox', { name: 'SQL' }).fill(text);
    await page.keyboard.press('Enter');
  };
  await at(path('sql', { table }), 'SQL shows every type, pages, errors, and a command for the rest', async () => {
    await shows('Results', /itemMAP<BYTES, BYTES>.*"stock": int64\(9223372036854775807\)}{"cups": 42}.*order#098.*More rows/);
    await audit();
    const command = await panel('Results').locator('.command code').textContent();
    assert.strictEqual(execSync(command.replace('strata', '"$STRATA"')).toString().trim().split('\n').length, 122);
    await button('Next').click();
    await shows('Results', /Rows 101 to 122.*INT64>order#099/);
    await run(`SELECT 9007199254740993 AS n, NULL, [1.5, NULL], STRUCT(DATE '2024-02-29' AS day, TRUE), TIMESTAMP_MICROS(-1), '${EVIL}' AS \`<b>\``);
    await shows('Results', 'STRUCT<day DATE, BOOL>');
    assert.deepStrictEqual(await panel('Results').locator('td').allTextContents(),
      ['9007199254740993', 'NULL', '[1.5, NULL]', '{day: 2024-02-29, true}', '1969-12-31T23:59:59.999999Z', EVIL]);
    assert.match(new URL(page.url()).searchParams.get('query'), /^SELECT 9007/);
    await run("SELECT REPEAT('x', 100000), DIV(1, 8 - n) FROM UNNEST(GENERATE_ARRAY(1, 9)) AS n");
    await shows('Results', /failed after these rows.*zero.*Long values are truncated/);
    await run('SELECT nothing FROM orders');
    await panel('Results').getByRole('alert').filter({ hasText: 'nothing' }).waitFor();
  }, /status of 400/);
}

async function viewsPanel({ page, at, audit, shows, panel }) {
  const query = "SELECT DIV(7, IF(STARTS_WITH(_key, '<'), 0, 1)) AS seven, COUNT(*) AS n FROM `odd.bytes` GROUP BY seven";
  const { name } = await operate('CreateMaterializedView', { parent: instance, materialized_view_id: 'counted', materialized_view: { query } });
  await at('/data/tables', 'a materialized view shows its lag, and leads to its failed rows and to its results', async () => {
    await shows('Materialized views', /shop \/ main \/ countedodd.bytesready(0|[\d.]+ .?s)1.*<img src=x.*zero/);
    await page.locator('[data-finding=view_rows_failed]').waitFor();
    await audit();
    await panel('Materialized views').getByRole('link', { name: EVIL }).click();
    await shows('Row', `Timestamp${EVIL}`);
    await page.goBack();
    await panel('Materialized views').getByRole('link', { name: 'counted' }).click();
    await shows('Results', /sevenINT64nINT6477$/);
  });
  await call('DeleteMaterializedView', { name });
}

// `tools` has the page and the helpers of pages.js.
module.exports = async tools => {
  await fill();
  await methods();
  await rowsPage(tools);
  await sqlPage(tools);
  await viewsPanel(tools);
};
