// The console must never send a person's change to another place than they chose, or drop what they typed without a question.
const { assert, script, until } = require('../check');
const { close, rest, strata, visit } = require('./browser');
const { act, at, button, openTab, panel, query, shows } = require('./tab');

const integer = n => ({ integerValue: `${n}` }), text = stringValue => ({ stringValue });
const entity = properties => ({ entityValue: { properties } }), array = (...values) => ({ arrayValue: { values } });
const keyOf = (kind, name, namespaceId) => ({ partitionId: { namespaceId }, path: [{ kind, name }] });
const put = (key, properties) => rest('work', 'commit', { mode: 'NON_TRANSACTIONAL', mutations: [{ upsert: { key, properties } }] });
const stored = async key => (await rest('work', 'lookup', { keys: [key] })).found?.[0].entity.properties;

let page;
const drawer = () => page.locator('.mantine-Drawer-content'), question = () => page.locator('.mantine-Modal-content');
const field = name => page.getByRole('group', { name, exact: true });
const input = (label, within) => within.getByLabel(label, { exact: true }).first();
const tab = name => page.getByRole('link', { name, exact: true }).click();
const box = () => page.getByLabel('GQL');
const place = () => Object.fromEntries(new URL(page.url()).searchParams);
const lists = (...keys) => until(`the results are ${keys}`, async () => `${await panel('Results').locator('tbody button').allTextContents()}` === `${keys}`);

// Each check begins with a page that has been mounted anew, and remembers nothing.
async function on(parameters, ...story) {
  await visit(page, '/nothing');
  await page.evaluate(() => sessionStorage.clear());
  await at(`/data?${new URLSearchParams({ database: 'work/', ...parameters })}`, ...story);
}

async function edit(key) {
  await button(key).click();
  await button('Edit').click();
}

async function confirm(verb) {
  await button(`${verb}…`).click();
  await button(verb, question()).click();
  await question().waitFor({ state: 'hidden' });
}

// Presses the browser's Back, and answers its question. Returns the question.
async function back(answer) {
  const asked = page.waitForEvent('dialog');
  await page.evaluate(() => history.back());
  const dialog = await asked;
  await dialog[answer]();
  return dialog.message();
}

async function places() {
  const home = keyOf('A', 'x'), tenant = keyOf('A', 'x', 'ns2');
  await put(home, { lives: text('at home') });
  await put(tenant, { lives: text('at the tenant') });

  await on({}, 'the address holds the place, on every tab, after the menu, and after Back', async () => {
    await shows('Results', 'at home');
    assert.deepStrictEqual(place(), { database: 'work/', namespace: '(default)', kind: 'A' });
    await page.getByLabel('Namespace').selectOption('ns2');
    for (const name of ['Indexes', 'Rows', 'Entities']) {
      await tab(name);
      assert.deepStrictEqual(place(), { database: 'work/', namespace: 'ns2', kind: 'A' }, name);
    }
    await shows('Results', 'at the tenant');
    await tab('Audit log');
    await tab('Data');
    await shows('Results', 'at the tenant');
    await page.getByLabel('Namespace').selectOption('');
    await shows('Results', 'at home');
    await page.goBack();
    await shows('Results', 'at the tenant');
  });

  await on({ namespace: 'ns2', entity: 'A/x' }, 'Delete names the namespace, and Escape closes only its question', async () => {
    await button('Delete…').click();
    await question().getByText('removed from work / (default), namespace ns2.').waitFor();
    await page.keyboard.press('Escape');
    await question().waitFor({ state: 'hidden' });
    assert(await drawer().isVisible());
    await page.keyboard.press('Escape');
    await drawer().waitFor({ state: 'hidden' });
    assert.strictEqual(place().entity, undefined);
  });

  await on({ namespace: 'ns2' }, 'a deletion in flight cannot be cancelled, and the place stays when it is empty', async () => {
    const held = Promise.withResolvers();
    await page.route('**/Commit', held.resolve, { times: 1 });
    await button('A/x').click();
    await button('Delete…').click();
    await button('Delete', question()).click();
    const commit = await held.promise;
    assert(await button('Cancel').isDisabled());
    await page.keyboard.press('Escape');
    await page.mouse.click(5, 5);
    assert.match(await back('dismiss'), /The change goes on/);
    assert(await question().isVisible());
    await commit.continue();
    await shows('Kinds', 'no entities of the kind “A”');
    assert.strictEqual(place().namespace, 'ns2');
    assert.deepStrictEqual([await stored(tenant), await stored(home)], [undefined, { lives: text('at home') }]);
    assert.notStrictEqual(await page.evaluate(() => document.activeElement.tagName), 'BODY');
  });
}

async function editor() {
  const key = keyOf('Draft', 'a'), list = array(integer(1), integer(2));
  const nest = (x, y, more) => entity({ x: integer(x), inner: entity({ y: integer(y), ...more }) });

  await put(key, { nest: nest(1, 1), both: integer(1) });
  await on({ kind: 'Draft' }, "changes go on top of another writer's, also within an embedded entity", async () => {
    await edit('Draft/a');
    await input('Value', field('property y')).fill('2');
    await input('Value', field('property both')).fill('2');
    await put(key, { nest: nest(7, 1, { z: integer(7) }), both: integer(7) });
    await confirm('Save');
    await drawer().getByText('You have changed both too, so yours would replace').waitFor();
    await button('Put my changes on top of it').click();
    await confirm('Save');
    assert.deepStrictEqual(await stored(key), { nest: nest(7, 2, { z: integer(7) }), both: integer(2) });
  });

  await put(key, { list, lines: text('a\rb'), n: integer(1) });
  await on({ kind: 'Draft' }, 'a value comes back with its type', async () => {
    await edit('Draft/a');
    for (const type of ['entity', 'string', 'array']) await input('Type', field('property list')).selectOption(type);
    for (const type of ['integer', 'null', 'string']) await input('Type', field('property lines')).selectOption(type);
    await input('Type', field('property n')).selectOption('boolean');
    await input('Value', field('property n')).selectOption('true');
    await input('Type', field('property n')).selectOption('string');
    await confirm('Save');
    assert.deepStrictEqual(await stored(key), { list, lines: text('a\rb'), n: text('true') });
  });

  await on({ kind: 'Draft' }, 'a digit leaves neither an editor nor a dialog', async () => {
    await edit('Draft/a');
    await button('Remove element 1').click();
    await page.keyboard.press('1');
    await button('Save…').click();
    await question().waitFor();
    await page.keyboard.press('1');
    await button('Save', question()).click();
    await button('Edit').waitFor();
    assert.deepStrictEqual((await stored(key)).list, array(integer(2)));
  });

  await on({ kind: 'Draft' }, 'Back asks before it discards a new entity, or the form of an index', async () => {
    await button('New entity').click();
    await input('Parent key', drawer()).fill('List/typed');
    const address = page.url();
    for (let i = 0; i < 2; i++) assert.match(await back('dismiss'), /discard what you have typed/);
    assert.deepStrictEqual([await input('Parent key', drawer()).inputValue(), page.url()], ['List/typed', address]);
    await back('accept');
    await page.getByText('No such page').waitFor();

    await visit(page, '/data/indexes');
    await button('Create index…').click();
    await input('Kind', question()).fill('Typed');
    await back('dismiss');
    assert.strictEqual(await input('Kind', question()).inputValue(), 'Typed');
  });
}

async function queries() {
  const cities = { Beijing: ['CN', 21e6], Bern: ['CH', 1e5], Delhi: ['IN', 16e6], Lhasa: ['CN', 9e5] }, all = 'SELECT * FROM City';
  for (const [name, [country, population]] of Object.entries(cities)) await put(keyOf('City', name), { country: text(country), population: integer(population) });
  async function filter() {
    await button('Add filter').click();
    await input('Property', field('filter 1')).fill('country');
    await input('Value', field('filter 1')).fill('CN');
  }

  await on({ kind: 'City' }, 'a filter adds to the condition that was typed', async () => {
    await page.getByLabel('Without creating an index').check();
    await query(`${all} WHERE population > 10000000`);
    await lists('City/Delhi', 'City/Beijing');
    await filter();
    await button('Run').click();
    await lists('City/Beijing');
    await button('Remove filter 1').click();
    assert.strictEqual(await box().inputValue(), `${all} WHERE population > 10000000`);
    for (const [typed, wanted] of [
      [`${all} where a = 1 or b = ' LIMIT 2' ORDER BY a LIMIT 5;`, `${all} WHERE (a = 1 or b = ' LIMIT 2') AND \`country\` = 'CN' ORDER BY a LIMIT 5`],
      ['SELECT name FROM `Where or`', "SELECT name FROM `Where or` WHERE `country` = 'CN'"],
      [`AGGREGATE COUNT(*) OVER (${all} WHERE a = 1)`, `AGGREGATE COUNT(*) OVER (${all} WHERE a = 1 AND \`country\` = 'CN')`],
    ]) {
      await box().fill(typed);
      await filter();
      assert.strictEqual(await box().inputValue(), wanted);
    }
  });

  await on({ kind: 'City' }, 'a query stays after another tab, whether it has run or not', async () => {
    const ran = `${all} WHERE country = 'CH'`;
    await query(ran);
    await tab('Indexes');
    await page.goBack();
    await lists('City/Bern');
    assert.deepStrictEqual([await box().inputValue(), place().gql], [ran, ran]);
    await box().fill(`${all} WHERE half`);
    for (const leave of [() => page.goBack(), () => tab('Entities'), () => tab('Data')]) {
      await tab('Indexes');
      await leave();
      assert.strictEqual(await box().inputValue(), `${all} WHERE half`);
    }
  });

  await strata('page', 'queryserver/0', 'configz', 'create-indexes=true');
  await on({ kind: 'City', gql: `${all} WHERE country = 'CN' ORDER BY population` }, 'the query of a link is answered, and creates no index', async () => {
    await lists('City/Lhasa', 'City/Beijing');
    assert.doesNotMatch(await strata('index', 'yaml', '--project', 'work'), /kind:/);
  });

  await on({ kind: 'City', gql: `${all} WHERE country = 'CN' ORDER BY population`, plan: 'explain' }, 'the index that a plan suggests leads to a new plan', async () => {
    await act('Create index');
    await shows('Plan', '(country ASC, population ASC, ');
    assert.doesNotMatch(await panel('Plan').textContent(), /no index was created|Create index/);
  });
}

script(async () => {
  page = await openTab();
  await places();
  await editor();
  await queries();
  await close();
});
