// SQL through Google's unmodified client, on a table whose tablets lie on several servers. The client checks batches and checksums itself.
const { spawnSync } = require('child_process');
const { Bigtable, SqlTypes: T } = require('@google-cloud/bigtable');
const { BigtableDate } = require('@google-cloud/bigtable/build/src/execute-query/values');
const { PreciseDate } = require('@google-cloud/precise-date');
const { assert, check, refuses, script, strata, strataSync } = require('../check');
const { call } = require('./api');

const bigtable = new Bigtable({ projectId: 'sql', metricsEnabled: false }), instance = bigtable.instance('main'), table = instance.table('my-towns');
const towns = Array.from({ length: 3000 }, (_, i) => ({ key: `t${String(i).padStart(4, '0')}`, land: `l${i % 7}`, people: i * 7919 % 10007 }));
const prepare = async (query, parameterTypes) => (await instance.prepareStatement({ query, parameterTypes }))[0];
const execute = async (preparedStatement, parameters) => (await instance.executeQuery({ preparedStatement, parameters }))[0];
const texts = rows => rows.map(row => row.values.map(value => String(value instanceof Uint8Array ? Buffer.from(value) : value)).join(' '));
const sql = async query => texts(await execute(await prepare(query)));
const raw = query => call('ExecuteQuery', { instance_name: instance.name, query });

async function command() {
  const run = (...args) => spawnSync(process.env.STRATA, ['sql', ...args], { encoding: 'utf8', maxBuffer: 1 << 26 });
  const fails = (text, ...args) => {
    const { status, stdout, stderr } = run(...args);
    assert.match(stderr, text);
    assert.strictEqual(status, 1);
    return stdout;
  };

  await check('strata sql finds the only instance, and prints a table or all batches as JSON', async () => {
    assert.strictEqual(await strata('sql', "SELECT _key, f['land'] AS land, sums FROM my-towns LIMIT 2;"),
      '_key   land  sums\nt0000  l0    {"n": 42}\nt0001  l1    {}\n2 rows in projects/sql/instances/main\n');
    const rows = run('--json', 'SELECT _key, f FROM my-towns').stdout.trim().split('\n').map(line => JSON.parse(line));
    assert.deepStrictEqual(rows.map(row => [row._key, row.f.land, row.f.text.length]), towns.map(town => [town.key, town.land, 1000]));
    assert.match(await strata('sql', 'SELECT f FROM my-towns LIMIT 1'), /"people": int64\(0\), "text": "x+…"}\n1 row .*--json prints long values whole\n$/);
  });

  await check('strata sql prints every type exactly, and no control character', async () => {
    const query = String.raw`SELECT -9223372036854775807 - 1 AS a, 0.1 AS a, CAST(0.1 AS FLOAT32) AS f, IEEE_DIVIDE(-1, 0) AS i, b'\xff"\\x41' AS b,
      '\x1b[2J\n\u202eé' AS s, [STRUCT(1 AS x, NULL)] AS l, TIMESTAMP '0001-01-01 00:00:00.5' AS t, DATE '9999-12-31' AS d, FALSE AS n`;
    assert.strictEqual(await strata('sql', '--json', query), String.raw`{"a": -9223372036854775808, "$col2": 0.1, "f": 0.1, "i": "-Infinity", "b": "\\xff\"\\x5cx41", `
      + String.raw`"s": "\u001b[2J\u000a\u202eé", "l": [{"x": 1, "$col2": null}], "t": "0001-01-01T00:00:00.500Z", "d": "9999-12-31", "n": false}` + '\n');
    assert.deepStrictEqual((await strata('sql', query)).split('\n')[1].split(/ {2,}/), ['-9223372036854775808', '0.1', '0.1', '-Infinity', String.raw`\xff"\x5cx41`,
      String.raw`\x1b[2J\x0a\xe2\x80\xaeé`, '[{x: 1, NULL}]', '0001-01-01T00:00:00.500Z', '9999-12-31', 'false']);
  });

  await check('strata sql fails after some rows, for a table of the cluster, and when it would have to guess', async () => {
    assert.match(fails(/failed after \d+ rows.*zero/, '--json', "SELECT _key, f, DIV(1, IF(_key = 't2000', 0, 1)) FROM my-towns"), /^{"_key": "t0000".*\n[^]*}\n$/);
    fails(/cluster itself/, '--project', 'strata', '--instance', 'strata', 'SELECT * FROM txdata');
    fails(/empty/, ' ');
    fails(/^strata: .*Table not found: nowhere\n$/, 'SELECT * FROM nowhere');
    const piped = sink => spawnSync('bash', ['-o', 'pipefail', '-c', `"$STRATA" sql --json 'SELECT * FROM my-towns' ${sink}`], { encoding: 'utf8' });
    assert.deepStrictEqual(['| head -1', '>/dev/full'].map(piped).map(({ status, stderr }) => [status, /standard output/.test(stderr)]), [[0, false], [1, true]]);
    await bigtable.instance('other').table('t').create({ families: ['f'] });
    fails(/--project sql --instance main\n +--project sql --instance other/, 'SELECT * FROM t');
    assert.strictEqual(await strata('sql', '--instance', 'other', 'SELECT * FROM t'), '0 rows in projects/sql/instances/other\n');
  });
}

async function main() {
  await table.create({ families: ['f'], splits: [Buffer.from('t1'), Buffer.from('t2')] }); // the client takes a string for base64
  await table.insert(towns.map(({ key, land, people }) => ({ key, data: { f: { land, people, text: { value: 'x'.repeat(1000), timestamp: new Date(5) } } } })));

  await check('conditions, groups and order agree with the data', async () => {
    assert.deepStrictEqual(await sql("SELECT _key FROM my-towns WHERE _key BETWEEN 't09' AND 't21' AND f['land'] = 'l3' ORDER BY _key DESC LIMIT 160"),
      towns.slice(900, 2100).filter(town => town.land === 'l3').map(town => town.key).reverse().slice(0, 160));
    const sums = {};
    towns.forEach(town => { sums[town.land] = (sums[town.land] || 0) + town.people; });
    assert.deepStrictEqual(await sql("SELECT f['land'], SUM(TO_INT64(f['people'])) AS n FROM `my-towns` GROUP BY 1 ORDER BY n"),
      Object.entries(sums).sort((a, b) => a[1] - b[1]).map(pair => pair.join(' ')));
    assert.deepStrictEqual(await sql("SELECT * FROM my-towns WHERE _key = 'none'"), []);
    assert.deepStrictEqual(await sql("SELECT _key FROM my-towns WHERE ENDS_WITH(_key, '7') AND f['text'] > '' LIMIT 1"), ['t0007']);
  });

  await check('parameters of every type come back, alone, as NULL and in arrays', async () => {
    for (const [type, value] of [[T.String(), 'é'], [T.Bytes(), Buffer.from([0, 255])], [T.Int64(), -(2n ** 63n)], [T.Float64(), 1.3], [T.Float32(), 1.5],
      [T.Bool(), false], [T.Timestamp(), new PreciseDate('2024-06-01T01:02:03.000004000Z')], [T.Date(), new BigtableDate(2024, 2, 29)]]) {
      const [row] = await execute(await prepare('SELECT @a, @b, @c', { a: type, b: type, c: T.Array(type) }), { a: value, b: null, c: [value, null] });
      assert.deepStrictEqual(row.values, [value, null, [value, null]]);
    }
  });

  await check('a history is a map of arrays of structs', async () => {
    const [row] = await execute(await prepare('SELECT * FROM my-towns(with_history => TRUE) LIMIT 1'));
    const [cell] = row.get('f').get(Buffer.from('text'));
    assert.deepStrictEqual([cell.get('timestamp').getTime(), cell.get('value').length], [5, 1000]);
  });

  await check('the client prepares again when a family is added; a family of sums has numbers', async () => {
    const statement = await prepare('SELECT * FROM my-towns LIMIT 1');
    const value_type = { aggregate_type: { input_type: { int64_type: { encoding: { big_endian_bytes: {} } } }, sum: {} } };
    await call('ModifyColumnFamilies', { name: table.name, modifications: [{ id: 'sums', create: { value_type } }] });
    const add_to_cell = { family_name: 'sums', column_qualifier: { raw_value: Buffer.from('n') }, timestamp: { raw_timestamp_micros: 0 }, input: { int_value: 21 } };
    await call('MutateRow', { table_name: table.name, row_key: Buffer.from('t0000'), mutations: [{ add_to_cell }, { add_to_cell }] });
    assert.strictEqual((await execute(statement))[0].get('sums').get(Buffer.from('n')), 42n);
  });

  await check('HLL_COUNT reads the sketches of a family, and makes sketches that the family takes', async () => {
    const pages = instance.table('pages'), cell = { family_name: 'seen', column_qualifier: { raw_value: Buffer.from('by') }, timestamp: { raw_timestamp_micros: 0 } };
    const value_type = { aggregate_type: { input_type: { bytes_type: {} }, hllpp_unique_count: {} } };
    const write = (key, mutations) => call('MutateRow', { table_name: pages.name, row_key: Buffer.from(key), mutations });
    await call('CreateTable', { parent: instance.name, table_id: 'pages', table: { column_families: { seen: { value_type } } } });
    await write('a', ['l0', 'l0', 'moon'].map(land => ({ add_to_cell: { ...cell, input: { raw_value: Buffer.from(land) } } })));
    const [lands] = await execute(await prepare("SELECT HLL_COUNT.INIT(f['land']) FROM my-towns"));
    await write('b', [{ merge_to_cell: { ...cell, input: { raw_value: lands.get(0) } } }]);
    assert.deepStrictEqual(await sql("SELECT _key, HLL_COUNT.EXTRACT(seen['by']) FROM pages"), ['a 2', 'b 7']);
    assert.deepStrictEqual(await sql("SELECT HLL_COUNT.MERGE(seen['by']) FROM pages"), ['8']);
  });

  await check('a tabletserver finds the time zones of its machine', async () =>
    assert.deepStrictEqual(await sql("SELECT STRING(TIMESTAMP '2024-01-15 09:00:00 America/New_York', 'Asia/Tokyo')"), ['2024-01-15 23:00:00+09']));

  await check('errors say what is wrong', async () => {
    await refuses(3, /: Table not found: nowhere$/, () => prepare('SELECT * FROM nowhere'));
    await refuses(12, /UNION is not supported/, () => prepare('SELECT 1 UNION ALL SELECT 2'));
    await refuses(3, /TO_INT64 needs 8 bytes/, () => raw("SELECT TO_INT64(f['land']) FROM my-towns"));
    const { prepared_query } = await call('PrepareQuery', { instance_name: instance.name, query: 'SELECT * FROM my-towns' });
    await refuses(3, /for this instance/, () => call('ExecuteQuery', { instance_name: 'projects/rival/instances/main', prepared_query }));
    await refuses(7, /cluster itself/, () => call('PrepareQuery', { instance_name: 'projects/strata/instances/strata', query: 'SELECT * FROM txdata' }));
  });

  await check('a condition on a logical view narrows the read, and the client prepares again when the view changes', async () => {
    const query = land => `SELECT _key AS town, ${land} AS land FROM my-towns`, name = `${instance.name}/logicalViews/lands`;
    await call('CreateLogicalView', { parent: instance.name, logical_view_id: 'lands', logical_view: { query: query("f['land']") } });
    const statement = await prepare('SELECT land FROM lands WHERE town = @town', { town: T.Bytes() }), town = Buffer.from('t2001');
    assert.deepStrictEqual(texts(await execute(statement, { town })), ['l6']);
    assert.match((await strata('queries', '--json')).replace(/\s+/g, ' '), /FROM lands WHERE town[^}]*row keys/);
    await call('UpdateLogicalView', { logical_view: { name, query: query("UPPER(f['land'])") } });
    assert.deepStrictEqual(texts(await execute(statement, { town })), ['L6']);
    await call('DeleteLogicalView', { name });
    await assert.rejects(execute(statement, { town }), /INVALID_ARGUMENT: Table not found: lands/);
  });

  await command();
  await require('./views')(strata);

  await check('endless queries share a bounded memory, let others run, and end with their calls', async () => {
    const million = 'UNNEST(GENERATE_ARRAY(1, 1000000))', stop = new AbortController();
    const endless = Array.from({ length: 3 }, () => call('ExecuteQuery', { instance_name: instance.name, query: `SELECT COUNT(*) FROM ${million}, ${million}` }, stop.signal));
    await refuses(8, /memory for queries is full/, () => Promise.race(endless));
    await raw('SELECT * FROM my-towns LIMIT 1');
    stop.abort();
    while (await raw(`SELECT 1 FROM ${million}, ${million} LIMIT 1`).then(() => false, error => assert.strictEqual(error.code, 8) || true));
  });

  await check('a query goes on from its token when all tabletservers are killed', async () => {
    const preparedStatement = await prepare("SELECT _key, REPEAT(f['text'], 10) FROM my-towns LIMIT 2900 OFFSET 50"), keys = [];
    const request = bigtable.request.bind(bigtable);
    const backoffSettings = { initialRetryDelayMillis: 100, retryDelayMultiplier: 1, maxRetryDelayMillis: 100, maxRetries: 1000, totalTimeoutMillis: 120000 };
    let resumed = false;
    bigtable.request = (config, ...rest) => { resumed ||= !!config.reqOpts.resumeToken; return request(config, ...rest); };
    for await (const row of instance.createExecuteQueryStream({ preparedStatement, retryOptions: { retry: { retryCodes: [14], backoffSettings } } }))
      if (keys.push(String(row.get('_key'))) === 10) new Set(strataSync('ps').match(/tabletserver\/\d+/g)).forEach(task => strataSync('kill', task, '-9'));
    assert.deepStrictEqual(keys, towns.slice(50, 2950).map(town => town.key));
    assert(resumed);
  });
}
script(main);
