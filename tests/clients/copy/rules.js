// A copy must keep to Google's credentials, quotas and limits. --check must find whatever would stop it, and --verify must name whatever it has
// not compared, because a team then deletes the source.
const fs = require('fs');
const { assert, check, range, until } = require('../check');
const { CODE, refusal, standIn } = require('./google');
const { commit, copier, differences, instanceOf, keyOf, mutate, setCell, tableOf, upsert } = require('./sides');

const kindsOf = project => `projects/${project}/databases/(default)/collectionGroups`;
const ascending = fieldPath => ({ fieldPath, order: 'ASCENDING' }), descending = fieldPath => ({ fieldPath, order: 'DESCENDING' });
const DATASTORE_INDEX = { apiScope: 'DATASTORE_MODE_API', queryScope: 'COLLECTION_GROUP' };
const tasks = (count, properties = {}) => range(count).map(i => upsert(keyOf('Task', i + 1), properties));
const create = (at, project, tableId, more) => at.call('CreateTable', { parent: instanceOf(project), tableId, table: { columnFamilies: { cf: {} }, ...more } });
const obstacles = log => log.split('\n').filter(line => line.startsWith('would stop the copy: '));
function hasAll(log, ...parts) {
  for (const part of parts) assert(log.includes(part), `"${part}" is not in:\n${log}`);
}

async function credentials(from, to, source) {
  const copy = copier('datastore', source, to, 'users');
  await check("a user's credentials that do not work say what to do", async () => {
    source.revoked = true;
    assert.match(await copy.run(1, '--check'), /invalid_grant: The token was revoked.; renew .*user.json with gcloud auth application-default login/);
    source.revoked = false;
    const { flags } = source;
    fs.writeFileSync('half.json', '{"type": "authorized_user", "client_id": "id"}');
    source.flags = { ...flags, '-key': 'half.json' };
    assert.match(await copy.run(1), /nor an authorized_user file/);
    source.flags = { ...flags, '-token-url': flags['-token-url'].replace('https', 'ftp') };
    assert.match(await copy.run(1), /must be a URL with https/);
    source.flags = flags;
  });
}

async function changeStreams(from, to, source) {
  const copy = copier('bigtable', source, to, 'streams'), single = ['--from-app-profile', 'single', '--tables', 'events'], events = tableOf('streams', 'events');
  const longKeys = value => mutate(from, events, range(250).map(i => [`${i}`.padEnd(4000, 'k'), setCell('cf', 'a', value)]));
  await create(from, 'streams', 'events', { changeStreamConfig: { retentionPeriod: { seconds: 86400 } } });
  for (const i of range(5)) await create(from, 'streams', `idle${i}`);
  await check('an app profile that is unfit for change streams is found before anything is copied', async () => {
    const unfit = /catching up with events: a change stream needs an app profile with single-cluster routing, which --from-app-profile names/;
    const log = await copy.run(1, '--check');
    assert.match(obstacles(log).join(), unfit);
    hasAll(log, 'would copy the table idle4');
    assert.match(await copy.run(1, '--follow', '--tables', 'events'), unfit);
    assert.strictEqual((await to.call('ListTables', { parent: instanceOf('streams') })).tables, undefined);
    await copy.run(0, '--check', ...single);
  });
  await check('the source is only read, within --rate, and long keys stay within the limit of a request', async () => {
    const seen = new Set();
    let rowsMax = 0;
    await longKeys('first');
    source.meddle = (name, request) => { seen.add(name); rowsMax = Math.max(rowsMax, request.rowsLimit ?? 0); };
    await copy.run(0, ...single, '--rate', '1000');
    assert(rowsMax <= 101, `${rowsMax}`);
    await longKeys('second');
    assert.match(await copy.run(0, ...single, '--catch-up'), /250 rows written/);
    for (const name of seen) assert.match(name, /^(Get|List|Read|Sample|Generate)/);
  });
  await check('a change stream that does not reach back is replaced by a comparison', async () => {
    await mutate(from, events, [['late', setCell('cf', 'a', 'b')]]);
    source.streamsBeginS = Infinity;
    assert.match(await copy.run(0, ...single, '--catch-up'), /all of it is compared[^]*1 row written/);
  });
}

async function writingToGoogle(from, to, target) {
  await check('writes to Google begin at 500 a second', async () => {
    const sizes = [], began = performance.now();
    await commit(from, 'ramp', tasks(600));
    target.meddle = (name, request) => name === 'Commit' && sizes.push(request.mutations.length);
    await copier('datastore', from, target, 'ramp').run(0);
    assert(Math.max(...sizes) <= 51 && performance.now() - began >= (600 - 51) * 2, `${sizes}`);
  });
  await check('a commit that is too large with its index entries is split, and an entity that is refused is named', async () => {
    const copy = copier('datastore', from, target, 'split');
    await commit(from, 'split', tasks(20, { ['p'.repeat(1400)]: { arrayValue: { values: range(200).map(integerValue => ({ integerValue })) } } }));
    assert.match(await copy.run(0, '--ramp', '0'), /20 entities written/);
    await copy.run(0, '--verify');
    await commit(from, 'split', tasks(20));
    target.meddle = (name, { mutations }) => {
      if (name === 'Commit' && mutations.some(mutation => mutation.upsert.key.path[0].id === '13')) throw refusal(CODE.INVALID_ARGUMENT, 'no');
    };
    assert.match(await copy.run(1, '--overwrite'), /Task\/13: the target: Commit to \S+ no/);
    target.meddle = undefined;
  });
  await check('indexes are created slowly at Google, and one that it refuses does not stop the copy', async () => {
    const copy = copier('datastore', from, target, 'back');
    await commit(from, 'back', tasks(1));
    for (const fields of [[ascending('a')], [ascending('a'), descending('b')], [ascending('b'), ascending('c')]])
      await from.call('CreateIndex', { parent: `${kindsOf('back')}/Task`, index: { ...DATASTORE_INDEX, fields } });
    assert.match(await copy.run(0), /note: the index Task\(a\) does not carry over: .*not necessary[^]*1 entity written/);
    assert.deepStrictEqual(differences(await copy.run(1, '--verify')).filter(line => !line.startsWith('not ready')), ['only in the source: the index Task(a)']);
  });
}

async function checking(from, to, source, target) {
  const methodsOf = log => obstacles(log).map(line => /(\w+) to 127/.exec(line)[1]).sort();
  const ttl = (at, project, property) =>
    at.call('UpdateField', { field: { name: `${kindsOf(project)}/Task/fields/${property}`, ttlConfig: {} }, updateMask: { paths: ['ttl_config'] } });
  await commit(from, 'rights', tasks(60));
  await ttl(from, 'rights', 'expires');
  await from.call('CreateIndex', { parent: `${kindsOf('rights')}/Task`, index: { ...DATASTORE_INDEX, fields: [ascending('a'), ascending('b')] } });
  await from.call('UpdateDatabase', { database: { name: 'projects/rights/databases/(default)', concurrencyMode: 'PESSIMISTIC' }, updateMask: { paths: ['concurrency_mode'] } });
  await create(from, 'rights', 'orders');
  await mutate(from, tableOf('rights', 'orders'), [['a', setCell('cf', 'a', 'b')]]);

  await check('--check names each permission that is missing', async () => {
    await to.strata('credentials', 'create', '--project', 'rights', '--role', 'reader', 'onlooker');
    const reader = { as: (role, api) => ['--to', to[api], '--to-ca', to.ca, '--to-key', 'onlooker.json'] };
    assert.deepStrictEqual(methodsOf(await copier('datastore', from, reader, 'rights').run(1, '--check')), ['Commit', 'CreateIndex', 'ReserveIds', 'UpdateDatabase', 'UpdateField']);
    assert.deepStrictEqual(methodsOf(await copier('bigtable', from, reader, 'rights').run(1, '--check')), ['CreateTable', 'MutateRows']);
    source.denied = /ReadRows/;
    target.denied = /CreateTable/;
    assert.deepStrictEqual(methodsOf(await copier('bigtable', source, target, 'rights').run(1, '--check', '--quick')), ['CreateTable', 'ReadRows']);
    source.denied = target.denied = undefined;
    assert.match(await copier('bigtable', from, target, 'rights').run(1, '--check', '--to-app-profile', 'misspelt'), /would stop the copy: .*no app profile misspelt/);
  });
  await check('with all permissions, its trials leave nothing behind', async () => {
    assert.match(await copier('datastore', from, to, 'rights').run(0, '--check'), /found no obstacle in 60 entities/);
    assert.match(await copier('datastore', from, to, 'rights').run(0, '--check', '--quick'), /found no obstacle in the first 50 entities/);
    await copier('bigtable', from, to, 'rights').run(0, '--check');
    assert.strictEqual((await to.call('RunQuery', { projectId: 'rights', query: { kind: [{ name: '__kind__' }] } })).batch.entityResults, undefined);
    for (const [method, parent] of [['ListIndexes', `${kindsOf('rights')}/-`], ['ListFields', `${kindsOf('rights')}/-`], ['ListTables', instanceOf('rights')]])
      assert.deepStrictEqual(await to.call(method, { parent }), {});
  });
  await check('--check names the data and the schema that the target would refuse', async () => {
    await ttl(to, 'rights', 'other');
    source.meddle = (name, request, reply) => {
      if (name === 'ReadRows' && reply.length) reply[0].chunks[0].value = Buffer.alloc(33 << 20);
      for (const { entity } of reply.batch?.entityResults ?? []) if (entity.key.path[0].id === '59') entity.properties = { __own__: { integerValue: 1 } };
    };
    assert.match(obstacles(await copier('datastore', source, to, 'rights').run(1, '--check')).join('\n'), /^.*after other, and a kind has only one.*\n.*Task\/59: .*__own__.*$/);
    assert.match(obstacles(await copier('bigtable', source, to, 'rights').run(1, '--check')).join('\n'), /^.*orders: row "a": .*a value \d+$/);
    source.meddle = undefined;
  });
}

async function leavingOut(from, to, source) {
  const copy = copier('datastore', source, to, 'odd'), many = count => range(count).map(i => ascending(`p${i}`));
  const index = (kind, fields, more) => ({ name: `${kindsOf('odd')}/${kind}/indexes/1`, state: 'READY', ...DATASTORE_INDEX, fields: [...fields, ascending('__name__')], ...more });
  const omitted = [index('Native', many(2), { apiScope: 'ANY_API', queryScope: 'COLLECTION' }),
    index('Mongo', many(2), { apiScope: 'MONGODB_COMPATIBLE_API' }), index('Unique', many(2), { unique: true }), index('Failed', many(2), { state: 'NEEDS_REPAIR' }),
    index('Array', [{ fieldPath: 'a', arrayConfig: 'CONTAINS' }, ascending('b')]), index('Search', [{ fieldPath: 'a', searchConfig: {} }]), index('Wide', many(101))];
  const copied = [index('Full', many(100)), index('Scoped', many(2), { queryScope: 'COLLECTION' }), index('Building', many(2), { state: 'CREATING' }),
    index('Single', many(1)), index('Keys', [], { fields: [descending('__name__')] }), index('Quoted', [ascending('`a-b`'), descending('c')]),
    index('Vector', [], { fields: [ascending('a'), ascending('__name__'), { fieldPath: 'v', vectorConfig: { dimension: 3, flat: {} } }] })];
  const kindOf = ({ name }) => name.split('/').at(-3);
  await commit(from, 'odd', tasks(1));
  await from.call('UpdateField', { field: { name: `${kindsOf('odd')}/Task/fields/notes`, indexConfig: {} }, updateMask: { paths: ['index_config'] } });
  Object.assign(source, { indexes: [...omitted, ...copied], kinds: ['__BlobInfo__', '__Stat_Total__'] });

  await check('each index is copied or named, and --verify names all that it has not compared', async () => {
    hasAll(await copy.run(0), '1 entity written', 'note: the reserved kind __BlobInfo__', 'note: the single-field index settings of Task(notes)',
      ...omitted.map(each => `note: the index ${kindOf(each)}(`));
    assert.deepStrictEqual((await to.call('ListIndexes', { parent: `${kindsOf('odd')}/-` })).indexes.map(kindOf).sort(), copied.map(kindOf).sort());
    await to.call('CreateIndex', { parent: `${kindsOf('odd')}/Own`, index: { ...DATASTORE_INDEX, fields: many(2) } });
    await until(async () => (await to.call('ListIndexes', { parent: `${kindsOf('odd')}/-` })).indexes.every(each => each.state === 'READY'));
    hasAll(await copy.run(0, '--verify'), ...['the reserved kind __BlobInfo__', 'the single-field index settings of Task(notes)', 'the index Own(p0, p1) of the target',
      ...omitted.map(each => `the index ${kindOf(each)}(`)].map(what => `not compared: ${what}`));
  });
  await check('indexes beyond the limit of the target are named', async () => {
    source.indexes = range(500).map(i => index(`Kind${i}`, many(2)));
    assert.strictEqual((await copy.run(0, '--check', '--overwrite')).match(/no room for more indexes/g).length, copied.length + 1);
  });
  await check('--verify fails for a name that it cannot compare', async () => {
    const plain = copier('datastore', from, to, 'odd');
    hasAll(await plain.run(1, '--verify', '--kinds', 'Task,task,__BlobInfo__'), 'not compared: the kind task of --kinds (which neither side has)',
      'not compared: the reserved kind __BlobInfo__ of --kinds', 'not compared: the kinds that --kinds does not name');
    await plain.run(1, '--verify', '--namespace', 'none');
    await plain.run(1, '--verify', '--namespace', 'none', '--kinds', 'Task');
    await copier('bigtable', from, to, 'odd').run(1, '--verify', '--tables', 'none');
  });
  await check("--verify compares a table's granularity and row key schema, and a schema that is refused does not stop the copy", async () => {
    const tables = copier('bigtable', source, to, 'odd');
    await create(from, 'odd', 'fine', { granularity: 'MICROS' });
    await create(to, 'odd', 'fine');
    await create(from, 'odd', 'keyed');
    source.meddle = (name, request, reply) => {
      if (name === 'GetTable' && request.name.endsWith('keyed')) reply.rowKeySchema = { fields: [{ type: { bytesType: {} } }], encoding: { singleton: {} } };
    };
    assert.match(await tables.run(0), /keyed is copied without its row key schema/);
    assert.deepStrictEqual(differences(await tables.run(1, '--verify')), ['differs: the granularity of fine', 'differs: the row key schema of keyed']);
  });
}

async function logicalViews(from, to, source, target) {
  const copy = copier('bigtable', source, target, 'views'), parent = instanceOf('views');
  const change = (at, id, query) => at.call('UpdateLogicalView', { logicalView: { name: `${parent}/logicalViews/${id}`, query } });
  const queries = async at => (await at.call('ListLogicalViews', { parent })).logicalViews?.map(view => view.query);
  await create(from, 'views', 'events');
  await mutate(from, tableOf('views', 'events'), [['a', setCell('cf', 'a', 'b')]]);
  for (const [logicalViewId, query] of [['b', 'SELECT _key FROM events'], ['a', 'SELECT * FROM b']])
    await from.call('CreateLogicalView', { parent, logicalViewId, logicalView: { query } });

  await check('logical views are copied in an order that works, and compared', async () => {
    hasAll(await copy.run(0, '--check'), 'would copy the logical view a');
    assert.strictEqual(await queries(to), undefined);
    await copy.run(0);
    assert.deepStrictEqual(await queries(to), await queries(from));
    await change(from, 'a', 'SELECT 1 AS one FROM b');
    assert.deepStrictEqual(differences(await copy.run(1, '--verify')), ['differs: the logical view a']);
    await copy.run(0, '--catch-up');
    await copy.run(0, '--verify');
  });
  await check('a view that cannot be copied or listed is named, and does not stop the copy', async () => {
    const direct = copier('bigtable', source, to, 'views');
    source.meddle = (name, request, reply) => name === 'ListLogicalViews' && reply.logicalViews.push({ name: `${parent}/logicalViews/c`, query: 'SELECT RAND()' });
    assert.match(await direct.run(0, '--overwrite'), /note: the logical view c does not carry over: .*RAND is not supported/);
    assert.deepStrictEqual(differences(await direct.run(1, '--verify')), ['only in the source: the logical view c']);
    source.meddle = undefined;
    hasAll(await direct.run(0, '--verify', '--tables', 'events'), 'not compared: logical views');
    source.denied = /LogicalView/;
    hasAll(await direct.run(0, '--verify'), 'not compared: logical views (which these credentials may not list)');
    source.denied = undefined;
  });
  await check("--check finds a view in the target that has a table's id", async () => {
    await from.call('DeleteLogicalView', { name: `${parent}/logicalViews/a` });
    await create(from, 'views', 'a');
    assert.match(obstacles(await copier('bigtable', from, to, 'views').run(1, '--check', '--overwrite')).join(), /a logical view with the id of the table a;/);
  });
}

async function materializedViews(from, to) {
  const source = await standIn(from), target = await standIn(to), parent = instanceOf('totals'), name = `${parent}/materializedViews/totals`;
  const copy = copier('bigtable', from, to, 'totals');
  const materialize = column => from.call('CreateMaterializedView',
    { parent, materializedViewId: 'totals', materializedView: { query: `SELECT cf['${column}'] AS v, COUNT(*) AS n FROM events GROUP BY v` } });
  await create(from, 'totals', 'events');
  await mutate(from, tableOf('totals', 'events'), [['a', setCell('cf', 'a', 'b')]]);
  await materialize('a');
  await from.call('CreateLogicalView', { parent, logicalViewId: 'over', logicalView: { query: 'SELECT n FROM totals' } });

  await check('a materialized view is copied before the logical one that reads it, and nothing waits for its fill', async () => {
    target.denied = /Operation/;
    target.meddle = (method, request, reply) => method === 'CreateMaterializedView' && Object.assign(reply, { done: false, response: undefined });
    await copier('bigtable', source, target, 'totals').run(0);
    hasAll(await copy.run(0, '--verify'), 'not compared: the rows of materialized views');
    await until(() => to.call('ReadRows', { materializedViewName: name }).then(replies => replies.length, error => assert.strictEqual(error.code, CODE.FAILED_PRECONDITION)));
    assert.deepStrictEqual([...source.broken, ...target.broken], []);
  });
  await check('one that differs is named and stays, also if the source has no such views', async () => {
    await from.call('DeleteMaterializedView', { name });
    await materialize('other');
    hasAll(await copy.run(0, '--overwrite'), 'differs, and left as it is: the materialized view totals');
    assert.deepStrictEqual(differences(await copy.run(1, '--verify')), ['differs: the materialized view totals']);
    source.meddle = method => { if (/Materialized/.test(method)) throw refusal(CODE.UNIMPLEMENTED, 'no'); };
    assert.deepStrictEqual(differences(await copier('bigtable', source, to, 'totals').run(1, '--verify')), ['only in the target: the materialized view totals']);
  });
}

async function rulesForNull(from, to) {
  const nameIn = id => `${instanceOf(id)}/materializedViews/totals`, query = "SELECT cf['a'] AS v, COUNT(*) AS n FROM events GROUP BY v";
  const materialize = (at, id, strataOmitsNulls) =>
    at.call('CreateMaterializedView', { parent: instanceOf(id), materializedViewId: 'totals', materializedView: { query, strataOmitsNulls } });
  for (const [id, omits, groups] of [['keeping', false, 2], ['omitting', true, 1]]) {
    const copy = copier('bigtable', from, to, id);
    await create(from, id, 'events');
    await mutate(from, tableOf(id, 'events'), [['a', setCell('cf', 'a', 'b')], ['b', setCell('cf', 'other', 'b')]]);
    await materialize(from, id, omits);
    await check(`a view goes on ${id} NULLs in its copy, and one with the other rules differs`, async () => {
      await copy.run(0);
      const shown = () => to.call('ReadRows', { materializedViewName: nameIn(id) })
        .then(replies => replies.flatMap(reply => reply.chunks ?? []).filter(chunk => chunk.commitRow).length, () => 0);
      await until(async () => await shown() === groups);
      await copy.run(0, '--verify');
      await to.call('DeleteMaterializedView', { name: nameIn(id) });
      await materialize(to, id, !omits);
      assert.deepStrictEqual(differences(await copy.run(1, '--verify')), ['differs: the materialized view totals']);
    });
  }
  await check('Google cannot keep NULLs, and the copy says so', async () => {
    await to.call('DeleteMaterializedView', { name: nameIn('keeping') });
    hasAll(await copier('bigtable', from, await standIn(to), 'keeping').run(0, '--overwrite'), 'the rules for NULL of the materialized view totals do not carry over');
  });
}

module.exports = async (from, to) => {
  const source = await standIn(from), target = await standIn(to);
  await credentials(from, to, source);
  await changeStreams(from, to, source);
  await writingToGoogle(from, to, target);
  await checking(from, to, source, target);
  await leavingOut(from, to, source);
  await Promise.all([logicalViews(from, to, source, target), materializedViews(from, to), rulesForNull(from, to)]);
  await check('no quota was exceeded, and each call named its resource', () => assert.deepStrictEqual([...source.broken, ...target.broken], []));
};
