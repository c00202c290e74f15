// A question in the query box must leave no index behind unless one is wanted, and its download must be whole and exact.
// The cluster of ../run creates no index by itself.
const fs = require('fs');
const { assert, range, script, until } = require('../check');
const { close, rest, strata, visit } = require('./browser');
const { act, at, audit, button, openTab, panel, query, shows } = require('./tab');

const KIND = '<img src=x onerror=alert(1)>', PROPERTY = '<b>size</b>', COUNT = 700; // more than two batches
const EVEN = `SELECT * FROM \`${KIND}\` WHERE even = true`, SORTED = `${EVEN} ORDER BY \`${PROPERTY}\` DESC`;

let page;
const integer = n => ({ integerValue: `${n}` }), text = stringValue => ({ stringValue });
const keyOf = (kind, id) => ({ path: [{ kind, id: `${id}` }] });
const commit = (project, mutations) => rest(project, 'commit', { mode: 'NON_TRANSACTIONAL', mutations });
const indexes = () => strata('index', 'yaml', '--project', 'box');
const choice = () => page.getByLabel('Without creating an index');
const lists = ids => until(`the results are ${ids}`, async () =>
  `${await panel('Results').locator('tbody button').allTextContents()}` === `${ids.map(id => `${KIND}/${id}`)}`);
const series = (first, step, count = 25) => range(count).map(i => first + i * step);
const fact = name => panel('Plan').locator(`dt:text-is("${name}") + dd`).textContent();

// Each check begins with a page that has been mounted anew.
async function on(project, ...story) {
  await visit(page, '/nothing');
  await page.evaluate(() => sessionStorage.clear());
  await at(`/data?database=${project}/`, ...story);
}

async function begin(format) {
  await button('Download').click();
  await page.getByRole('menuitem', { name: format }).click();
}

async function download(format) {
  const [file] = await Promise.all([page.waitForEvent('download'), begin(format)]);
  const path = `${process.env.STRATA_DIR}/${file.suggestedFilename()}`;
  await file.saveAs(path);
  return { path, name: file.suggestedFilename(), content: fs.readFileSync(path, 'utf8') };
}
const entitiesOf = ({ content }) => content.trimEnd().split('\n').map(line => JSON.parse(line));
const idsOf = file => entitiesOf(file).map(({ key }) => +key.path[0].id);

// Lets `handle` answer the requests for the second and later batches of a download.
async function withLaterBatches(handle, work) {
  await page.route('**/RunQuery', route => route.request().postDataJSON().readOptions ? handle(route) : route.continue());
  try {
    await work();
  } finally {
    await page.unrouteAll({ behavior: 'ignoreErrors' });
  }
}

async function withoutIndex() {
  await on('box', 'a query that lacks its index is answered without one, also when it is paged, sorted, summed and downloaded', async () => {
    await query(SORTED);
    await button('Create index…').waitFor();
    await audit();
    await button('Try without creating an index').click();
    await lists(series(COUNT, -2));
    assert(await choice().isChecked());
    await button('Next').click();
    await lists(series(COUNT - 50, -2));
    await button(`↓ ${PROPERTY}`).click();
    await button(PROPERTY).click();
    await button(`↑ ${PROPERTY}`).waitFor();
    await lists(series(2, 2));
    assert.deepStrictEqual(idsOf(await download('JSON lines')), series(2, 2, COUNT / 2));
    await query(`SELECT COUNT(*) FROM \`${KIND}\` WHERE even = true AND \`${PROPERTY}\` > 100`);
    await shows('Results', '300integer');
    await query(`SELECT SUM(\`${PROPERTY}\`) FROM \`${KIND}\` WHERE even = true`);
    await shows('Results', `${350 * 351}integer`);
    assert.doesNotMatch(await indexes(), /kind:/);
  }, /400.*Datastore\/RunQuery/);

  await strata('page', 'queryserver/0', 'configz', 'unindexed-entities=100');
  await on('box', 'past the limit of work in memory, only the index is offered', async () => {
    await choice().check();
    await query(`${SORTED} OFFSET 200`);
    await page.getByRole('alert').filter({ hasText: /100.*recommended index is/s }).waitFor();
    await button('Create index…').waitFor();
    assert.strictEqual(await button('Try without creating an index').count(), 0);
  }, /400.*AdHoc\/RunQuery/);
  await strata('page', 'queryserver/0', 'configz', 'unindexed-entities=20000');
}

async function plans() {
  await on('box', 'a plan names its indexes, and says when its numbers are of one batch', async () => {
    await page.getByLabel('GQL').fill(EVEN);
    await button('Explain').click();
    await shows('Plan', /It was not run.*\(even ASC, __name__ ASC\)/);
    assert.strictEqual(await panel('Plan').locator('dl').count(), 0);
    await button('Explain and run').click();
    await shows('Plan', 'of the first batch only');
    assert.strictEqual(await fact('Results returned'), '300');
    await page.getByLabel('GQL').fill(`${EVEN} LIMIT 7`);
    await button('Explain and run').click();
    await shows('Plan', /Results returned7Entities scanned7Index entries scanned\d+Duration[\d.]+ [µm]?s$/);
    await page.getByLabel('GQL').fill(EVEN.replace('*', 'COUNT(*)'));
    await button('Explain and run').click();
    await shows('Plan', /Results returned1Entities scanned0Index entries scanned350/);
  });

  await strata('page', 'queryserver/0', 'configz', 'create-indexes=true');
  await on('box', 'where queries create their indexes, neither a plan nor a query with the choice does', async () => {
    await page.getByLabel('GQL').fill(SORTED);
    await button('Explain').click();
    await shows('Plan', /It was not run.*__name__/);
    await choice().check();
    await button('Run').click();
    await lists(series(COUNT, -2));
    assert.doesNotMatch(await indexes(), /kind:/);
  });
  await strata('page', 'queryserver/0', 'configz', 'create-indexes=false');

  await on('box', 'a plan shows the work in memory, and leads to the index that spares it', async () => {
    await page.getByLabel('GQL').fill(`${SORTED} LIMIT 5`);
    await button('Explain and run').click();
    await button('Try without creating an index').click();
    await shows('Plan', /sort.*Results returned5/);
    assert(+await fact('Entities scanned') >= COUNT / 2);
    const entry = await page.getByLabel('Entry of index.yaml').textContent();
    assert(entry.includes(KIND) && entry.includes(PROPERTY), entry);
    assert.strictEqual(await page.locator('main img, main b').count(), 0);
    await audit();
    await act('Create index');
    await shows('Plan', `(even ASC, ${PROPERTY} DESC, `);
    assert.strictEqual(await fact('Entities scanned'), '5');
    assert.strictEqual(await button('Create index…').count(), 0);
  }, /400.*Datastore\/RunQuery/);
}

async function downloads() {
  const all = `SELECT * FROM \`${KIND}\``;
  await on('box', 'a download has each result once, within its LIMIT and OFFSET, and as of its beginning', async () => {
    await query(`${all} LIMIT 650 OFFSET 3`);
    await lists(series(4, 1));
    await withLaterBatches(route => commit('box', [{ delete: keyOf(KIND, 500) }]).then(() => route.continue()), async () => {
      const file = await download('JSON lines');
      assert.strictEqual(file.name, '_img_src_x_onerror_alert_1_.jsonl');
      assert.deepStrictEqual(idsOf(file), series(4, 1, 650));
    });
    await shows('Results', 'has the whole result, 650 entities.');
    await audit();
  });

  await on('box', 'a download shows its progress, and saves nothing if it is stopped or fails', async () => {
    const saved = [], note = file => saved.push(file.suggestedFilename()), held = [];
    page.on('download', note);
    await withLaterBatches(route => held.push(route), async () => {
      await begin('CSV');
      await shows('Results', 'The download has read 300 entities.');
      await button('Stop').click();
      await until(() => held.length === 1);
      await held[0].continue();
      await begin('CSV');
      await until(() => held.length === 2);
      await held[1].abort();
      await page.getByRole('alert').filter({ hasText: "no file was saved. The console's server does not answer." }).waitFor();
    });
    const { name } = await download('JSON lines');
    assert.deepStrictEqual(saved, [name]);
    page.off('download', note);
  }, /ERR_FAILED.*RunQuery/);

  await on('box', 'a download that meets its limit says so, also in the name of its file', async () => {
    const batch = { entityResults: range(30000).map(i => ({ entity: { key: keyOf('T', i + 1) } })), moreResults: 'NOT_FINISHED' };
    await withLaterBatches(route => route.fulfill({ json: { batch } }), async () => {
      const file = await download('JSON lines');
      assert.match(file.name, /-truncated\.jsonl$/);
      assert.strictEqual(idsOf(file).length, 100000);
    });
    await page.getByRole('alert').filter({ hasText: 'has only the first 100,000 entities' }).waitFor();
  });
}

async function values() {
  const formulas = ['=1+1', '+1', '-1', '@a', '\t=1', " '=1", "'=1"];
  const properties = {
    '=name': text('a,"b"\r\nü'), ...Object.fromEntries(formulas.map((formula, i) => [`formula${i}`, text(formula)])),
    digits: text('007'), json: text('[1]'), word: text('true'), empty: text(''), unindexed: { stringValue: 'x', excludeFromIndexes: true },
    least: integer('-9223372036854775808'), odd: integer('9007199254740993'), whole: { doubleValue: 2 }, zero: { doubleValue: '-0' },
    large: { doubleValue: '1e20' }, small: { doubleValue: -1.5e-300 }, nan: { doubleValue: 'NaN' }, infinite: { doubleValue: '-Infinity' },
    time: { timestampValue: '2030-01-31T12:00:00.123456Z' }, blob: { blobValue: '+/8=' }, noBytes: { blobValue: '' }, no: { booleanValue: false },
    nothing: { nullValue: null }, point: { geoPointValue: { latitude: -46.95 } }, key: { keyValue: { path: [{ kind: 'U', name: '5' }] } },
    list: { arrayValue: { values: [integer('9223372036854775807'), { doubleValue: 1 }, text('"')] } }, none: { arrayValue: {} },
    inner: { entityValue: { properties: { constructor: integer(1) } } },
  };
  await commit('values', [{ upsert: { key: { path: [{ kind: '=A', name: 'a,b' }] }, properties } }, { upsert: { key: keyOf('=A', '9007199254740993') } }]);
  const stored = async project => {
    const { batch } = await rest(project, 'runQuery', { query: { kind: [{ name: '=A' }] } });
    const withoutProject = value => typeof value === 'object' && value ? Object.fromEntries(Object.entries(value)
      .filter(([name]) => name !== 'projectId').map(([name, inner]) => [name, withoutProject(inner)])) : value;
    return batch.entityResults.map(({ entity }) => withoutProject(entity));
  };

  await on('values', 'strata import gets every value back from both formats, and no text in the CSV is a formula', async () => {
    const csv = await download('CSV'), lines = await download('JSON lines'), wanted = await stored('values');
    assert.strictEqual(wanted.length, 2);
    for (const [project, { path }] of Object.entries({ csv, lines })) {
      await strata('import', path, '--project', project);
      assert.deepStrictEqual(await stored(project), wanted, project);
    }
    assert.match(csv.content, /^__key__,"'=name",.*,__types__\r\n"'=A\/9007199254740993",+\r\n/);
    assert(csv.content.includes(formulas.map(formula => `"'${formula}"`).join()), csv.content);
    for (const cell of ['-9223372036854775808', `"'+/8="`, '"[9223372036854775807, 1.0, ""\\""""]"']) assert(csv.content.includes(`,${cell},`), cell);
  });
}

async function tenants() {
  const name = i => `n${String(i).padStart(3, '0')}`, upsert = (namespaceId, kind) => ({ upsert: { key: { partitionId: { namespaceId }, path: [{ kind, id: 1 }] } } });
  const menu = page.getByLabel('Namespace', { exact: true }), offered = value => menu.locator(`[value=${value}]`).waitFor({ state: 'attached' });
  await commit('tenants', [...series(0, 1, 230).map(i => upsert(name(i), 'z')), ...series(0, 1, 105).map(i => upsert('n229', name(i)))]);
  await at('/data?database=tenants/', 'any of many namespaces and kinds is found, by pages or by a prefix', async () => {
    await button('Next namespaces').click();
    await offered('n100');
    await page.getByLabel('Find namespaces').fill('n22');
    await offered('n229');
    assert.strictEqual(await menu.locator('option').count(), 11); // with the chosen one
    assert(await button('Next namespaces').isDisabled());
    await menu.selectOption('n229');
    await button('Next kinds').click();
    await panel('Kinds').getByText('n104').click();
    await page.getByLabel('Find kinds').fill("o'");
    await shows('Kinds', 'No kinds begin with');
    await shows('Results', 'n104/1');
    await audit();
  });
}

script(async () => {
  for (const from of [1, 1 + COUNT / 2]) await commit('box', series(from, 1, COUNT / 2).map(id =>
    ({ upsert: { key: keyOf(KIND, id), properties: { even: { booleanValue: id % 2 === 0 }, [PROPERTY]: integer(id) } } })));
  page = await openTab();
  await withoutIndex();
  await plans();
  await downloads();
  await values();
  await tenants();
  await close();
});
