// What the console shows must not mislead: it says what is missing, what has not ended, and where an address asks for nonsense.
const fs = require('fs');
const { assert, check, range, script, until } = require('../check');
const { call, operate } = require('../bigtable/api');
const { address, close, rest, strata, visit } = require('./browser');
const { act, at, audit, button, openTab, panel, row, shows } = require('./tab');

const LOOKUPS = 100, began = Date.now();

let page;
const parameter = name => new URL(page.url()).searchParams.get(name);
const ask = (method, request) => fetch(`${address()}/api/strata.console.v1.${method}`,
  { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(request) }).then(reply => reply.json());
// Whether all of an element is within the screen's width, and within each element that could cut it off.
const isWhole = locator => locator.evaluate(element => {
  const { right } = element.getBoundingClientRect();
  for (let around = element; around; around = around.parentElement)
    if (getComputedStyle(around).overflowX !== 'visible' && right > around.getBoundingClientRect().right + 1) return false;
  return right <= innerWidth;
});

// Runs a check while `change` alters the replies of one method.
async function withChanged(method, change, ...story) {
  await page.route(`**/${method}`, async route => {
    const json = await (await route.fetch()).json();
    await route.fulfill({ json: change(json) });
  });
  await at(...story);
  await page.unrouteAll({ behavior: 'ignoreErrors' });
}

async function performance() {
  const path = [{ kind: 'Task', name: 'a' }];
  await rest('shop', 'commit', { mode: 'NON_TRANSACTIONAL', mutations: [{ upsert: { key: { path }, properties: { a: { integerValue: 1 }, b: { integerValue: 2 } } } }] });
  await strata('page', 'queryserver/0', 'configz', 'trace-slow=1us');
  for (let i = 0; i < LOOKUPS; i++) await rest('shop', 'lookup', { keys: [{ path }] });

  await check('the rates of a young cluster are of its own time', async () => {
    const { series } = await ask('Figures/GetFigures', { metric: 'strata_front_calls_total', seconds: 86400, points: 1 });
    const { edges } = await ask('Figures/GetMap', { seconds: 3600 });
    const oldest = (Date.now() - began) / 1000 + 120; // strata up takes less than two minutes
    for (const rate of [series[0].values[0], edges.find(({ from }) => from === 'clients').rate]) assert(rate > LOOKUPS / oldest && rate < LOOKUPS / 10, `${rate}`);
  });

  await at('/traces?method=datastore/LOOKUP&project=Shop&seconds=900', 'the address has the time range, and filters ignore the case of letters', async () => {
    await shows('Traces', 'Datastore/Lookup');
    assert.strictEqual(await page.getByLabel('Time range').inputValue(), '900');
    await page.getByLabel('Time range').selectOption('3600');
    assert.strictEqual(parameter('seconds'), '3600');
    await visit(page, '/metrics/strata_front_calls_total');
    await shows('What it is made of', 'Datastore/Lookup');
    assert.strictEqual(parameter('seconds'), '3600');
  });

  await page.setViewportSize({ width: 360, height: 700 });
  await at('/performance', "a phone has the 99th percentile and the audit log's action on its screen, and its menu closes", async () => {
    assert(await isWhole(panel('By method').locator('th', { hasText: '99th percentile' })));
    for (const leave of [() => page.keyboard.press('Escape'), () => page.locator('header [role=status] a').click()]) {
      await button('Menu').click();
      await leave();
      assert.strictEqual(await button('Menu').getAttribute('aria-expanded'), 'false');
    }
    await visit(page, '/audit');
    assert(await isWhole(panel('Records').getByText('Pages.Post').first()));
  });
  await page.setViewportSize({ width: 1360, height: 860 });

  const spans = range(12).map(depth => ({ trace: 't', name: 'BlockServer/AMethodWithALongName', process: 'blockserver/0', time: 1, durationNs: 1e9, depth, error: 'DEADLINE_EXCEEDED' }));
  await withChanged('GetTrace', () => ({ spans }), '/traces/t', 'each failed span shows its error, however deep it is', async () => {
    const tags = await panel('Waterfall').locator('summary .tag').all();
    assert.deepStrictEqual(await Promise.all(tags.map(isWhole)), spans.map(() => true));
    await audit();
  });

  await strata('kill', 'queryserver/0');
  await at('/performance', 'the slowest requests say what a restart has lost', async () => {
    await shows('Slowest requests', /Incomplete: .*queryserver\/0 has the traces of only the last \d+ s/);
    await until('a short time has no gap', async () => !(await ask('Traces/ListTraces', { seconds: 1 })).incomplete);
  });
}

async function data() {
  await at('/data?database=shop/&kind=Nope', 'a kind without entities gets a notice, and no other kind in its place', async () => {
    await shows('Kinds', 'no entities of the kind “Nope”');
    await shows('Results', 'No entity matches');
  });

  await check('a day outside its month gets a notice, and today is provisional', async () => {
    const today = new Date().toISOString().slice(0, 10), earlier = new Date(Date.now() - 40 * 86400e3).toISOString().slice(0, 7);
    const [request] = await Promise.all([page.waitForRequest('**/GetUsage'), visit(page, `/usage?month=${earlier}&day=${today}`)]);
    assert.strictEqual(request.postDataJSON().from, `${earlier}-01`);
    await page.getByRole('alert').filter({ hasText: `“${today}” is not a day of` }).waitFor();
    assert.doesNotMatch(await panel('Cost').textContent(), /provisional/);
    await visit(page, `/usage?day=${today}`);
    await shows('Cost', 'provisional');
  });

  const instance = 'projects/shop/instances/main';
  await call('CreateTable', { parent: instance, table_id: 'orders', table: { column_families: { f: {} } } });
  await operate('CreateLogicalView', { parent: instance, logical_view_id: 'keys', logical_view: { query: 'SELECT _key FROM orders' } });
  await at('/data/tables', 'logical views are listed, typed SQL stays, and rows say that they are read-only', async () => {
    await row('Logical views', 'SELECT _key FROM orders').getByRole('link').click();
    await shows('Results', 'The query has no results.');
    await page.getByLabel('SQL', { exact: true }).fill('SELECT half');
    await page.getByRole('link', { name: 'Rows', exact: true }).click();
    await shows('Rows', 'Rows are read-only');
    await page.goBack();
    assert.strictEqual(await page.getByLabel('SQL', { exact: true }).inputValue(), 'SELECT half');
  });
}

async function operations() {
  const yaml = `${process.env.STRATA_DIR}/index.yaml`;
  fs.writeFileSync(yaml, 'indexes:\n- kind: Task\n  properties:\n  - name: a\n  - name: b\n    direction: desc\n');
  await strata('index', 'load', yaml, '--project', 'shop');
  const many = { arrayValue: { values: range(150).map(integerValue => ({ integerValue })) } }; // their product has too many entries
  await rest('wide', 'commit', { mode: 'NON_TRANSACTIONAL', mutations: [{ upsert: { key: { path: [{ kind: 'Task', name: 'big' }] }, properties: { a: many, b: many } } }] });
  await assert.rejects(strata('index', 'load', yaml, '--project', 'wide'), /cannot be built/);
  await at('/operations', 'an index build that has ended has a record, and an event that names it', async () => {
    await shows('Recent operations', /succeededindex-\w+.*projects\/shop\/databases\/\(default\) · Task \(a, b DESC\).* 1 entit/);
    await row('Recent operations', /^failedindex-.*projects\/wide.*big/).waitFor();
    assert.match(await strata('events'), /has ended, after 1 entities: Task \(a, b DESC\) is ready/);
  });

  const advice = 'start m2 again with `strata machine start m2`, or run `strata machine replace m2`';
  const messages = [{ name: 'machine_down', severity: 'WARNING', text: 'machine m2 is down', page: 'machines/m2', advice }];
  await withChanged('GetStatus', status => ({ ...status, messages }), '/health', 'the commands of an advice can be copied', async () => {
    await button('Copy strata machine start m2').waitFor();
    assert.doesNotMatch(await page.locator('[data-finding]').textContent(), /`/);
  });

  await at('/machines/m1', 'the focus stays near an action that has removed its button', async () => {
    await act('Cordon');
    await button('Uncordon…').waitFor();
    await page.locator('main :focus').waitFor();
    await page.keyboard.press('Tab');
    assert.strictEqual(await page.evaluate(() => document.activeElement.textContent), 'Uncordon…');
    await act('Uncordon');
  });

  await assert.rejects(strata('backup', 'create', `${yaml}/nope`));
  await at('/audit?resource=backup', 'a command that has only announced itself is not shown as OK', async () => {
    assert.strictEqual(await row('Records', 'strata backup create').locator('.tag').textContent(), 'announced');
    assert.match(await strata('audit'), /Audit.Announce +announced +strata backup create/);
  });

  await close();
  await check('the audit log names a stopped machine, in one record of the command and one of its agent', async () => {
    await strata('machine', 'stop', 'm1');
    await strata('machine', 'start', 'm1');
    const log = await until(() => strata('audit', '--json').catch(() => ''));
    const records = log.trim().split('\n').map(line => JSON.parse(line)).filter(({ action, resource }) => action === 'Agent.Drain' || resource === 'strata machine stop');
    assert.deepStrictEqual(records.map(({ resource, details }) => [resource, details]), [['strata machine stop', 'arguments=m1'], ['m1', undefined]]);
  });
}

script(async () => {
  page = await openTab();
  await performance();
  await data();
  await operations();
});
