// `strata queries` counts each query under its shape, shows no values, and lets no name act on the terminal. Its index.yaml gives a query
// the index that it lacked. A flood of shapes costs neither the frequent shapes nor the knowledge of which indexes are used.
const fs = require('fs');
const { Bigtable } = require('@google-cloud/bigtable');
const { Datastore } = require('@google-cloud/datastore');
const { assert, check, parallel, range, script, strata } = require('./check');

const json = async (...args) => JSON.parse(await strata(...args, '--json'));
const queries = (project, ...flags) => json('queries', '--project', project, ...flags);
const SECRET = 'sesame';
const TRACE = '0123456789abcdef0123456789abcdef';

async function post(host, path, body, headers) {
  const reply = await fetch(`http://${host}${path}`,
    { method: 'POST', body: JSON.stringify(body), headers: { 'content-type': 'application/json', ...headers } });
  await reply.arrayBuffer();
  return reply.status;
}
const run = (project, body, headers) => post(process.env.DATASTORE_EMULATOR_HOST, `/v1/projects/${project}:runQuery`, body, headers);
const gql = (project, queryString, headers) => run(project, { gqlQuery: { allowLiterals: true, queryString } }, headers);

// Loads what `strata queries` suggests for the project.
async function loadSuggestion(project) {
  const file = `${process.env.STRATA_DIR}/${project}.yaml`;
  fs.writeFileSync(file, await strata('queries', '--project', project, '--index-yaml'));
  await strata('index', 'load', file, '--project', project);
}

const ORDERS = `SELECT * FROM Order WHERE customer = '${SECRET}' ORDER BY created DESC`;
const ORDERS_SHAPE = 'SELECT * FROM Order WHERE customer = ? ORDER BY created DESC';
const ORDERS_INDEX = 'Order (customer, created DESC)';

async function datastore() {
  await check('a missing index is suggested until it is loaded, and is then unused until a query reads it', async () => {
    for (const id of [1, 2, 3]) await strata('put', `Order/${id}`, JSON.stringify({ customer: SECRET, created: id }), '--project', 'shop');
    await gql('shop', ORDERS);
    const before = await queries('shop');
    assert.deepStrictEqual(before.shapes.map(({ shape, calls, database }) => [shape, calls, database]), [[ORDERS_SHAPE, 1, '(default)']]);
    assert.strictEqual(before.suggestions[0].yaml, `indexes:\n${before.shapes[0].missingIndex}\n`);
    await loadSuggestion('shop');

    const loaded = await queries('shop');
    assert.deepStrictEqual([loaded.suggestions, loaded.shapes[0].missingIndex, loaded.unusedCaveats], [undefined, undefined, undefined]);
    assert.deepStrictEqual(loaded.unused.map(index => index.name), [ORDERS_INDEX]);
    assert(loaded.unused[0].since > loaded.completeSince, 'it is known only since the index is ready');
    await loadSuggestion('shop'); // an empty one

    assert.strictEqual(await gql('shop', ORDERS, { traceparent: `00-${TRACE}-0123456789abcdef-01` }), 200);
    const { shapes: [after], unused } = await queries('shop');
    assert.strictEqual(unused, undefined);
    assert(after.indexes.includes(ORDERS_INDEX));
    assert.strictEqual(after.calls, 2);
    assert.strictEqual(after.stepCalls.reduce((sum, calls) => sum + calls), 2);
    assert(after.rowsRead >= after.rowsReturned && after.rowsReturned >= 3 && after.p99Ns > 0);
    assert.strictEqual((await json('trace', after.trace)).spans[0].shapeId, after.id);
  });
  await check('a query with OR gets the indexes of all its branches at once', async () => {
    const either = 'SELECT * FROM Order WHERE a = 1 OR b = 2 ORDER BY created';
    assert.strictEqual(await gql('either', either), 400);
    await loadSuggestion('either');
    assert.strictEqual(await gql('either', either), 200);
  });
  await check('traces name the shape, and nothing shows a value', async () => {
    for (const command of [['trace', TRACE], ['slow', '--project', 'shop'], ['queries']])
      for (const text of [await strata(...command), await strata(...command, '--json')])
        assert(text.includes(ORDERS_SHAPE) && !text.includes(SECRET), text);
  });
  await check('hostile names stay text, and their index can be loaded', async () => {
    const kind = '\u001b[2J<img src=x>\n\u009b', name = 'a"\r: #\u202e';
    const query = { kind: [{ name: kind }], order: [{ property: { name } }, { property: { name: 'größe' } }] };
    await run('hostile', { query });
    await gql('other', ORDERS);
    await assert.rejects(strata('queries', '--index-yaml'), /2 databases lack indexes/);
    await loadSuggestion('hostile');
    for (const text of [await strata('queries'), await strata('slow', '--limit', '200')]) assert.doesNotMatch(text, /[^\P{Cc}\n]|\u202e/u);
    const { shapes, suggestions, unused } = await queries('hostile');
    assert.strictEqual(shapes[0].shape, 'SELECT * FROM `\\u001b[2J<img src=x>\\n\\u009b` ORDER BY `a"\\u000d: #\\u202e`, größe');
    assert.deepStrictEqual([suggestions, unused.length], [undefined, 1]);
    assert.strictEqual(await run('hostile', { query }), 200);
    assert.strictEqual((await queries('hostile')).unused, undefined);
  });
}

async function bigtable() {
  await check('SQL has shapes, also when it fails', async () => {
    const tables = '/v2/projects/logs/instances/main/tables', host = process.env.BIGTABLE_EMULATOR_HOST;
    assert.strictEqual(await post(host, tables, { tableId: 'events', table: { columnFamilies: { cf: {} } } }), 200);
    const client = new Bigtable({ projectId: 'logs', metricsEnabled: false });
    await client.instance('main').table('events').insert(['a', 'b'].map(key => ({ key, data: { cf: { q: SECRET } } })));
    await client.close();
    const sql = text => strata('sql', text, '--project', 'logs', '--instance', 'main');
    await sql(`select _key from events where _key in ('a', '${SECRET}')`);
    await sql("SELECT _key FROM events WHERE _key IN ('b')");
    await sql('SELECT COUNT(*) FROM events');
    await assert.rejects(sql(`SELECT _key FROM events WHERE _key = 'O'${SECRET}'`));
    const { shapes } = await queries('logs', '--database', 'main');
    assert.deepStrictEqual(shapes.map(each => [each.shape, each.calls, each.rowsRead, each.rowsReturned, each.errors, each.indexes?.[0]]).sort(), [
      ['SELECT COUNT(*) FROM events', 1, 2, 1, undefined, 'full scan'],
      ['SELECT _key FROM events WHERE _key = ? ...', 1, undefined, undefined, 1, undefined],
      ['SELECT _key FROM events WHERE _key IN (?)', 2, 2, 2, undefined, 'row keys']]);
    assert.strictEqual((await queries('logs', '--sort', 'errors', '--limit', '1')).shapes[0].lastError, 'INVALID_ARGUMENT');
  });
}

async function flood() {
  await check('a flood of shapes is evicted, and stays counted', async () => {
    const SHAPES = 3000;
    await parallel(range(SHAPES), 8, i => gql('flood', `SELECT * FROM Kind${i}`));
    const { shapeCount, evicted } = await queries('flood');
    assert(shapeCount <= 2000, `${shapeCount} shapes`);
    assert.strictEqual(shapeCount + evicted.calls, SHAPES);
    const shop = await queries('shop');
    assert.deepStrictEqual([shop.shapes[0].shape, shop.unused], [ORDERS_SHAPE, undefined]);
  });
}

// The commit often meets the change that makes the index ready while that change is in flight, which the txlayer's double cannot show.
async function transactions() {
  await strata('page', 'queryserver/0', 'configz', 'create-indexes=true');
  await check('a transaction commits right after a query whose index is built behind it', async () => {
    const datastore = new Datastore({ projectId: 'behind' });
    for (const i of range(40)) {
      const transaction = datastore.transaction();
      await transaction.run();
      await transaction.runQuery(transaction.createQuery(`Kind${i}`).order('a').order('b'));
      transaction.save({ key: datastore.key(['Written', i + 1]), data: {} });
      await transaction.commit();
    }
  });
}

script(async () => {
  await datastore();
  await bigtable();
  await flood();
  await transactions();
});
