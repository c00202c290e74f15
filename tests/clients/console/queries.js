// The page Queries must count each shape truthfully, lead to its trace and to its missing index, and show users' names as text.
// The cluster of ../run creates no index by itself, and has one in the project cities that nothing uses.
const { assert, check, range, script, until } = require('../check');
const { close, rest, strata, visit } = require('./browser');
const { act, at, audit, button, openTab, panel, row, shows, withReplies } = require('./tab');
const { call } = require('../bigtable/api');

const KIND = '<img src=x onerror=alert(1)>', PROPERTY = '<b>size</b>', LONG = 'long'.repeat(60);

let page;
const gql = queryString => rest('shop', 'runQuery', { gqlQuery: { queryString, allowLiterals: true } });
const cellsOf = text => row('Query shapes', text).waitFor().then(() => row('Query shapes', text).locator('td').allTextContents());
const column = n => panel('Query shapes').locator(`td:nth-child(${n})`).allTextContents();
const noMarkup = async () => assert.strictEqual(await page.locator('main img, main b:not(.legend *), .legend b b').count(), 0);

async function ask() {
  await rest('shop', 'commit', { mode: 'NON_TRANSACTIONAL', mutations: range(40).map(i =>
    ({ upsert: { key: { path: [{ kind: KIND, id: i + 1 }] }, properties: { customer: { stringValue: `secret${i % 4}` }, [PROPERTY]: { integerValue: i } } } })) });
  for (const i of range(4)) await gql(`SELECT * FROM \`${KIND}\` WHERE customer = 'secret${i}'`);
  for (const i of range(6)) await gql(`SELECT * FROM Empty WHERE ${LONG} = ${i}`);
  for (const i of range(2)) await assert.rejects(gql(`SELECT * FROM \`${KIND}\` WHERE customer = 'secret${i}' ORDER BY \`${PROPERTY}\` DESC`), /FAILED_PRECONDITION/);
  await call('CreateTable', { parent: 'projects/events/instances/main', table_id: 'clicks', table: { column_families: { f: {} } } });
  await strata('sql', '--project', 'events', '--instance', 'main', "SELECT _key FROM clicks WHERE _key = 'secret'");
}

script(async () => {
  page = await openTab();
  await at('/queries?project=shop', 'before the first query, the page says that it has none', async () => {
    await shows('Query shapes', 'No query has been counted');
    await shows('Missing indexes', 'No counted query lacks an index.');
    await audit();
  });
  await ask();

  await at('/queries', 'each shape has its calls, rows, errors and index, without its values and with its names as text', async () => {
    const [shape, calls, time, p99, read, returned, errors, index] = await cellsOf(/customer = \?shop/);
    assert(shape.includes(KIND), shape);
    assert.deepStrictEqual([calls, returned, errors], ['4', '40', '0']);
    assert(+read >= 40, read);
    for (const text of [time, p99]) assert.match(text, /^[\d.]+ [µm]?s$/);
    assert.match(index, /customer/);
    assert.deepStrictEqual((await cellsOf(PROPERTY)).slice(5, 8), ['0', '2', 'index missing']);
    assert.match((await cellsOf('FROM clicks')).join('|'), /events \/ main · Bigtable\|1\|.*row keys/);
    await panel('Time in').locator('canvas').waitFor();
    assert.doesNotMatch(await page.locator('main').textContent(), /secret/);
    await noMarkup();
    await audit();
    assert(await panel('Query shapes').locator('.scrolls').evaluate(table => table.scrollWidth <= table.clientWidth), 'a long shape does not wrap');
  });

  await at('/queries', 'the server filters and sorts the shapes, and the address holds both', async () => {
    await page.getByLabel('Project').fill('shop');
    await button('Calls').click();
    await until('calls sort', async () => `${await column(2)}` === '6,4,2');
    await button('Errors').press('Enter');
    await until('errors sort', async () => `${await column(7)}` === '2,0,0');
    await page.locator('th[aria-sort=descending] button:focus', { hasText: 'Errors' }).waitFor();
    assert.strictEqual(new URL(page.url()).search, '?project=shop&sort=errors');
  });

  await at('/queries?project=shop', "a shape leads to its own page and to its trace, and traces name the shape", async () => {
    const link = row('Query shapes', PROPERTY).getByRole('link').first(), shape = await link.textContent();
    await link.click();
    await shows('Totals', /Calls2, from.*Errors2, the last with FAILED_PRECONDITION/);
    await shows('Missing index', PROPERTY);
    await noMarkup();
    await audit();
    await panel('Totals').locator('a[href^="/traces/"]').click();
    await panel('Waterfall').waitFor();
    assert.strictEqual(await panel('Query shape').locator('code').textContent(), shape);
    await noMarkup();
    await audit();
    await page.getByRole('link', { name: 'Its statistics' }).click();
    await shows('Totals', shape);
    await visit(page, '/traces?failed=yes&project=shop');
    await shows('Traces', shape);
    await noMarkup();
    await audit();
  });
  await at('/queries/0000000000000000', 'the page of a forgotten shape says so', () => page.getByText('No server has this shape.').waitFor());

  await at('/queries', 'a suggested index can be created, and is unused until a query reads it', async () => {
    await shows('Unused indexes', /City \(country, population DESC\)cities \/ \(default\).*\d\d:\d\d/);
    await shows('Missing indexes', /shop \/ \(default\): 2 calls.*indexes:.*- kind: .*<img/s);
    await act('Create index');
    await shows('Missing indexes', 'No counted query lacks an index.');
    await shows('Unused indexes', PROPERTY);
    await noMarkup();
    await gql(`SELECT * FROM \`${KIND}\` WHERE customer = 'secret1' ORDER BY \`${PROPERTY}\` DESC`);
    await row('Unused indexes', PROPERTY).waitFor({ state: 'hidden' });
    assert.strictEqual((await cellsOf(PROPERTY))[7], `\`${KIND}\` (customer, \`${PROPERTY}\` DESC)`);
  });

  await check('the page says what its numbers lack', () => withReplies('ListQueries', reply => Object.assign(reply, {
    silent: ['queryserver/1'], shapeCount: 1234, evicted: { calls: 7, totalNs: 2e9 }, unusedCaveats: ['other zones serve it too.'],
  }), async tab => {
    await visit(tab, '/queries');
    for (const text of ['no answer from queryserver/1', 'of 1,234 shapes', '7 calls and 2 s', 'Other zones serve it too.'])
      await tab.getByText(text).waitFor();
  }));
  await close();
});
