// data.js: what the archives hold. For each feature it has the code that writes some data, the questions about that data, and the further
// changes that the data must take. It works on the local cluster of cluster.js.
process.env.METADATA_SERVER_DETECTION = 'none';
const fs = require('fs');
const { isDeepStrictEqual, promisify } = require('util');
const { Datastore, PropertyFilter } = require('@google-cloud/datastore');
const { Bigtable } = require('@google-cloud/bigtable');
const { assert, until } = require('../check');
const { attempt, isAtLeast, strata } = require('./cluster');

const range = (from, to) => Array.from({ length: to - from }, (_, i) => from + i);

const UP = ['up', '--enforce-indexes', '--datastore-port', '0', '--bigtable-port', '0'];
let datastore, bank, table;
function up(...flags) {
  strata(...UP, ...flags);
  for (const [, name, value] of strata('env').matchAll(/export (\w+_HOST)=(.*)/g)) process.env[name] = value;
  datastore = new Datastore({ projectId: 'kept' });
  bank = new Datastore({ projectId: 'spread' });
  table = new Bigtable({ projectId: 'kept', metricsEnabled: false }).instance('things').table('events');
}

async function makeCities() {
  strata('index', 'load', '--project', 'kept', `${__dirname}/../index.yaml`);
  await table.create({ families: [{ name: 'cf', rule: { versions: 3 } }] });
  await change(0);
}

const cityKey = i => datastore.key(['Land', `l${i % 3}`, 'City', i + 1]);
const city = (i, turn) => ({
  key: cityKey(i), excludeFromIndexes: ['text'],
  data: {
    country: `c${i % 4}`, population: i * 37 % 101 - turn, area: i + 0.5, old: i % 2 === 0, none: null, founded: new Date(1e12 + i),
    place: datastore.geoPoint({ latitude: i % 90, longitude: -turn }), twin: cityKey(i + 1), flag: Buffer.from([0, i, 255]),
    tags: ['all', `t${i % 5}`], mayor: { name: `Zoë ${i}`, turn }, text: 'long '.repeat(i % 20 ? 1 : 2000),
  },
});

// Each turn adds to, overwrites and deletes some of what the turn before wrote.
async function change(turn) {
  const numbers = range(turn * 30, turn * 30 + 40), gone = turn * 5;
  for (const i of numbers) await datastore.save(city(i, turn));
  await datastore.delete(cityKey(gone));
  await table.insert(numbers.map(i => ({ key: `row-${i}`, data: { cf: { a: { value: `${i}.${turn}`, timestamp: 1000 * (turn + 1) }, b: { value: 'b', timestamp: 0 } } } })));
  await table.insert({ key: `large-${turn}`, data: { cf: { a: { value: 'in a block of its own '.repeat(2000), timestamp: 0 } } } });
  await table.row(`row-${gone}`).delete();
  await table.row(`row-${gone + 1}`).deleteCells(['cf:b']);
}

// Level 2: a sum in microseconds, with tokens, through a view.
const instance = 'projects/kept/instances/things', counts = `${instance}/tables/counts`;
const call = (client, method, reqOpts) => promisify(done => table.bigtable.request({ client: `Bigtable${client}Client`, method, reqOpts }, done))();
async function makeCounts() {
  const columnFamilies = { sum: { valueType: { aggregateType: { sum: {}, inputType: { int64Type: {} } } } } }, any = [Buffer.alloc(0)];
  await call('TableAdmin', 'createTable', { parent: instance, tableId: 'counts', table: { granularity: 2, columnFamilies } });
  const subsetView = { rowPrefixes: any, familySubsets: { sum: { qualifierPrefixes: any } } };
  await call('TableAdmin', 'createAuthorizedView', { parent: counts, authorizedViewId: 'all', authorizedView: { subsetView } });
}
const count = intValue => call('', 'mutateRow', {
  authorizedViewName: `${counts}/authorizedViews/all`, rowKey: Buffer.from('row'), idempotency: { token: Buffer.from(`addition ${intValue}`) },
  mutations: [{ addToCell: { familyName: 'sum', columnQualifier: { rawValue: Buffer.from('n') }, timestamp: { rawTimestampMicros: 7 }, input: { intValue } } }],
});

// Level 2: a table with a change stream and locality groups, and its backup. Changes and backups expire, and an archive does not. So the
// backup is also restored at once, and each of the two is compared only while it must still be there.
const copies = `${instance}/tables/copies`, cluster = `${instance}/clusters/things-a`, DAY_S = 86400, nowS = () => Math.floor(Date.now() / 1000);
const rowsOf = async id => (await table.instance.table(id).getRows())[0].map(row => [row.id, row.data]);
const operate = async (method, request) => (await call('TableAdmin', method, request)).promise();
const restore = tableId => operate('restoreTable', { parent: instance, tableId, backup: `${cluster}/backups/kept` });
const addCopy = key => table.instance.table('copies').insert({ key, data: { shared: { q: key }, own: { q: key }, memory: { q: key } } });
async function makeCopies() {
  const columnFamilies = { shared: {}, own: {}, memory: {} }, changeStreamConfig = { retentionPeriod: { seconds: 7 * DAY_S } };
  await call('TableAdmin', 'createTable', { parent: instance, tableId: 'copies', table: { columnFamilies, changeStreamConfig } });
  for (const family of ['own', 'memory']) strata('table', 'locality', copies, family, family);
  await addCopy('in files');
  await operate('createBackup', { parent: cluster, backupId: 'kept', backup: { sourceTable: copies, expireTime: { seconds: nowS() + 89 * DAY_S } } });
  await restore('restored');
}
async function changedSince(startTime) {
  const request = { tableName: copies, partition: { rowRange: {} }, startTime, endTime: { seconds: nowS() + 1 } }, changed = [];
  for await (const { dataChange } of table.bigtable.api.BigtableClient.readChangeStream(request)) if (dataChange) changed.push(`${dataChange.rowKey}`);
  return changed;
}
async function compareCopies(then, written) {
  const days = (nowS() - written) / DAY_S;
  await addCopy('later');
  // Up to 1.5.0, a stream does not record that its table had no earlier write. So it refuses an early start, and names its beginning.
  const changed = await changedSince({ seconds: (days < 6 ? written : nowS()) - 3600 }).catch(error => {
    const [, time, fraction = ''] = /began, at "([^."]+)(?:\.(\d+))?Z"/.exec(error.message) ?? assert.fail(error);
    return changedSince({ seconds: Date.parse(`${time}Z`) / 1000, nanos: Number(fraction.padEnd(9, '0')) });
  });
  assert.deepStrictEqual(changed, days < 6 ? ['in files', 'in the log', 'later'] : ['later']);
  if (days > 88) return;
  await restore('again');
  assert.deepStrictEqual(await rowsOf('again'), then.restored);
}

// Level 2: a database over several shards. Each transfer is a commit in all of them.
const names = [...'abcdef'], groups = (...args) => strata(isAtLeast('1.2') ? 'entity-groups' : 'groups', ...args, '--project', 'spread');
const accounts = async () => Object.fromEntries((await bank.createQuery('Account').run())[0].map(found => [found[bank.KEY].name, found.money]));
async function makeAccounts() {
  strata('setting', 'set', 'spread-commits', '0'); // or its quiet shards would merge
  await bank.save(names.map(name => ({ key: bank.key(['Account', name]), data: { money: 100 } })));
  groups('move', '-', 'Account/c', '1');
  groups('move', 'Account/c', 'Account/e', '2');
  groups('move', 'Account/e', '-', '3');
}
async function transfer(times) {
  for (let i = 0; i < times; i++) {
    const transaction = bank.transaction();
    await transaction.run();
    const [all] = await transaction.get(names.map(name => bank.key(['Account', name])));
    transaction.save(all.map(found => ({ key: found[bank.KEY], data: { money: found.money + (found[bank.KEY].name === 'a' ? -5 : 1) } })));
    await transaction.commit();
  }
}
async function compareAccounts(then) {
  await transfer(1);
  groups('move', 'Account/a', 'Account/d', '3');
  await transfer(1);
  assert.deepStrictEqual(await accounts(), Object.fromEntries(names.map(name => [name, then.accounts[name] + (name === 'a' ? -10 : 2)])));
}

// Level 4: the index rows of an App Engine user. Node's library has no type for one.
const text = stringValue => ({ stringValue, excludeFromIndexes: true });
const user = { meaning: 20, entityValue: { properties: { email: text('a@example.com'), auth_domain: text('example.com') } } };
const post = async (method, body, project = 'users') => (await fetch(`http://${process.env.DATASTORE_EMULATOR_HOST}/v1/projects/${project}:${method}`,
  { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) })).json();
const addUser = () => post('commit', { mode: 'NON_TRANSACTIONAL', mutations: [{ upsert: { key: { path: [{ kind: 'Note', id: 1 }] }, properties: { user } } }] });
const byUser = async () => (await post('runQuery', { gqlQuery: { queryString: 'SELECT user FROM Note WHERE user >= @1', positionalBindings: [{ value: user }] } }))
  .batch?.entityResults?.map(found => found.entity);

// Level 6: the index row of a key inside an entity value, and the state of its backfill, which the query starts.
const target = { entityValue: { key: { path: [{ kind: 'Note', id: 1 }] } } };
const addLink = () => post('commit', { mode: 'NON_TRANSACTIONAL', mutations: [{ upsert: { key: { path: [{ kind: 'Link', id: 1 }] }, properties: { target } } }] });
const byInnerKey = async () => (await post('runQuery', { gqlQuery: { queryString: 'SELECT target.__key__ FROM Link' } })).batch?.entityResults?.map(found => found.entity);

// Level 8: the index row of a key of another database, and the state of its backfill. Older archives have no such entity.
const elsewhere = { keyValue: { partitionId: { projectId: 'users', databaseId: 'other' }, path: [{ kind: 'Note', id: 1 }] } };
const addForeignKey = () => post('commit', { mode: 'NON_TRANSACTIONAL', mutations: [{ upsert: { key: { path: [{ kind: 'Import', id: 1 }] }, properties: { elsewhere } } }] });
const byForeignKey = async () => (await post('runQuery', { gqlQuery: { queryString: 'SELECT elsewhere FROM Import' } })).batch?.entityResults?.map(found => found.entity);

// Each of these three entities lacks index rows if a release below its level wrote it.
async function makeLinks() {
  for (const add of [addUser, addLink, addForeignKey]) assert.strictEqual((await add()).error, undefined);
}
const gql = (queryString, values = [], project) => post('runQuery', { gqlQuery: { queryString, positionalBindings: values.map(value => ({ value })) } }, project);
const entitiesOf = reply => (reply.batch ?? assert.fail(JSON.stringify(reply))).entityResults?.map(found => found.entity) ?? [];
const links = async () => (await Promise.all(['Note', 'Link', 'Import'].map(kind => gql(`SELECT * FROM ${kind}`)))).flatMap(entitiesOf);

// Each of these filters starts a backfill if its database needs one, and waits for its end. Then it must find every entity of its kind.
async function awaitBackfills() {
  const filters = [['Note', 'user', user], ['Link', 'target.__key__', { keyValue: target.entityValue.key }], ['Import', 'elsewhere', elsewhere]];
  await Promise.all(['kept', 'spread', 'users'].flatMap(project => filters.map(async ([kind, property, value]) => {
    const found = await gql(`SELECT * FROM ${kind} WHERE ${property} = @1`, [value], project);
    assert.deepStrictEqual(entitiesOf(found), entitiesOf(await gql(`SELECT * FROM ${kind}`, [], project)), `the filter on ${property} in ${project}`);
  })));
}

// Level 8: a vector index. A release below that level skips its definition.
const point = x => ({ meaning: 31, excludeFromIndexes: true, arrayValue: { values: [x, 0.1, -7].map(doubleValue => ({ doubleValue })) } });
async function makePlaces() {
  const mutations = range(1, 40).map(id => ({ upsert: { key: { path: [{ kind: 'Place', id }] }, properties: { at: point(id / 3) } } }));
  assert.strictEqual((await post('commit', { mode: 'NON_TRANSACTIONAL', mutations })).error, undefined);
  strata('index', 'load', '--project', 'kept', `${__dirname}/places.yaml`);
}
const nearestPlaces = async () => entitiesOf(await post('runQuery', { query: { kind: [{ name: 'Place' }],
  findNearest: { vectorProperty: { name: 'at' }, queryVector: point(5.1), distanceMeasure: 'EUCLIDEAN', limit: 3 } } }));

// Level 4: the audit log. The command fails at an earlier level, whose archives lack this question.
const audited = () => `${attempt('audit', '--json', '--resource', 'strata entity-groups').stdout}`.split('\n').filter(Boolean)
  .map(line => JSON.parse(line)).map(({ sequence, time, details }) => [sequence, time, details]);

// Level 5: two kept copies of one name, which expire after seven days.
async function makeDeleted() {
  const gone = table.instance.table('gone');
  for (const key of ['first', 'second']) {
    await gone.create({ families: ['cf'] });
    await gone.insert({ key, data: { cf: { q: key } } });
    await gone.delete();
  }
}
async function compareDeleted(written) {
  if (nowS() - written > 6 * DAY_S) return;
  for (const id of ['second', 'first']) {
    strata('table', 'undelete', 'gone', '--as', id);
    assert.deepStrictEqual((await rowsOf(id)).map(([key]) => key), [id]);
  }
}

// Level 5: a logical view.
const makeView = () => call('InstanceAdmin', 'createLogicalView', { parent: instance, logicalViewId: 'latest', logicalView: { query: "SELECT cf['a'] AS a FROM events" } });
const viewed = () => sql('SELECT CAST(a AS STRING) FROM latest');
async function sql(query) {
  const [preparedStatement] = await table.instance.prepareStatement({ query });
  return (await table.instance.executeQuery({ preparedStatement }))[0].map(row => row.values);
}

// Level 6: materialized views. Later changes need the stored contributions, totals and members.
const MATERIALIZED = Object.entries({
  totals: "SELECT SUBSTR(_key, 1, 5) AS k, COUNT(*) AS n, MIN(cf['b']) AS v FROM events GROUP BY k",
  by_value: "SELECT SUBSTR(cf['a'], 1, 9) AS v, _key AS k, LENGTH(cf['a']) AS n FROM events ORDER BY v, k",
});
// Level 7: one that leaves out a NULL key, which the rows without cf:b give.
const SPARSE = ['sparse', "SELECT cf['b'] AS k, COUNT(*) AS n, MAX(_key) AS v FROM events GROUP BY k"];
// Views that were created at level 6 keep such NULLs for ever: in a key, and in the sum of a group without input.
const WITH_NULLS = Object.entries({
  null_keys: "SELECT cf['b'] AS k, _key AS v, LENGTH(cf['a']) AS n FROM events ORDER BY k, v",
  null_sums: "SELECT SUBSTR(_key, 1, 6) AS k, SUM(LENGTH(cf['b'])) AS n, MIN(cf['b']) AS v FROM events GROUP BY k",
});
const viewRows = async from => (await sql(`SELECT k, n, v FROM ${from}`)).map(values => values.map(String).join()).sort();
async function makeMaterialized(views) {
  for (const [materializedViewId, query] of views)
    await (await call('InstanceAdmin', 'createMaterializedView', { parent: instance, materializedViewId, materializedView: { query } })).promise();
}
// Waits until each view follows its table, and returns the rows of all. A view lags behind its table, and cannot be read while it is filled.
async function materializedRows() {
  const queries = { ...Object.fromEntries([...MATERIALIZED, ...WITH_NULLS].map(([id, query]) => [id, `(${query})`])), sparse: `(${SPARSE[1]}) WHERE k IS NOT NULL` };
  const found = await call('InstanceAdmin', 'listMaterializedViews', { parent: instance }), rows = {};
  for (const id of found.map(({ name }) => name.split('/').at(-1))) {
    const read = () => viewRows(id).catch(error => assert.match(error.message, /fill/));
    await until(`${id} equals its query`, async () => isDeepStrictEqual(rows[id] = await read(), await viewRows(queries[id])));
  }
  return rows;
}
async function makeWithNulls() {
  await makeMaterialized(WITH_NULLS);
  const rows = await materializedRows();
  for (const [id] of WITH_NULLS) assert(rows[id].some(row => row.includes('null')), `${id} has no NULL`);
}

// Level 6: a bulk delete with its fence. A transaction blocks its second page for some seconds, within which the cluster is killed.
async function makeUnfinished() {
  const api = async (name, body, method = 'POST') => (await fetch(`http://${process.env.DATASTORE_EMULATOR_HOST}/v1/projects/bulk${name}`,
    { method, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) })).json();
  const keys = Array.from({ length: 100 }, (_, i) => ({ path: [{ kind: 'Old', id: i + 1 }] }));
  await api(':commit', { mode: 'NON_TRANSACTIONAL', mutations: keys.map(key => ({ upsert: { key } })) });
  await api('/databases/(default)?updateMask=concurrencyMode', { concurrencyMode: 'PESSIMISTIC' }, 'PATCH');
  await api(':lookup', { keys: keys.slice(-1), readOptions: { newTransaction: {} } });
  await api('/databases/(default):bulkDeleteDocuments', { collectionIds: ['Old'] });
  await until('half are deleted', () => undeleted() === 'n: 50');
}
const undeleted = () => strata('gql', 'SELECT COUNT(*) AS n FROM Old', '--project', 'bulk').trim();

// Level 6: a history file, with the cities that were overwritten or deleted.
async function makeHistory() {
  const tasks = strata('ps').match(/^tabletserver\/\d+(?=.* running )/gm);
  const exists = () => tasks.some(task => /^strata_tablet_history_bytes [1-9]/m.test(strata('page', task, 'metrics')));
  await until(exists).catch(() => until('a history file exists', exists)); // a flush and a merge may take over 90 s
}

// Level 6: a deleted index whose range has ended. Its id is not given again.
const endedIndex = (...args) => strata('index', ...args, '--project', 'ended');
async function makeEnded(folder) {
  const client = new Datastore({ projectId: 'ended' });
  await client.save({ key: client.key(['Grid', 1]), data: { x: range(0, 70), y: range(0, 70) } });
  assert.strictEqual(loadGrid(folder), '1');
  endedIndex('delete', '1');
  await until('the index is gone', () => !endedIndex('list').includes('Grid'));
}
function loadGrid(folder) {
  fs.writeFileSync(`${folder}/grid.yaml`, 'indexes:\n- kind: Grid\n  properties:\n  - name: x\n  - name: y\n');
  endedIndex('load', `${folder}/grid.yaml`);
  return endedIndex('list').match(/(\d+) +Grid/)[1];
}

const cities = () => datastore.createQuery('City'), entities = async query => (await query.run())[0].map(found => [found[datastore.KEY].path, found]);
const keys = async query => (await entities(query)).map(([key]) => key);
const missing = error => assert.strictEqual(error.code, 5);

// An archive has the answers of its release. So a question may be added here, but not changed.
const QUESTIONS = {
  entities: () => entities(cities()),
  byProperty: () => keys(cities().filter(new PropertyFilter('tags', '=', 't3'))),
  byCompositeIndex: () => keys(cities().filter(new PropertyFilter('country', '=', 'c1')).order('population', { descending: true })),
  links,
  byUser,
  byInnerKey,
  byForeignKey,
  nearestPlaces,
  audited,
  rows: () => rowsOf('events'),
  viewed: () => viewed().catch(error => assert.match(error.message, /^3 INVALID_ARGUMENT: Table not found: latest$/)),
  materializedRows,
  copies: () => rowsOf('copies').catch(missing),
  restored: () => rowsOf('restored').catch(missing),
  counts: () => table.instance.table('counts').getRows().then(([rows]) => rows[0].data, missing),
  authorized: () => call('TableAdmin', 'getAuthorizedView', { name: `${counts}/authorizedViews/all`, view: 'FULL' }).then(view => view.subsetView, missing),
  accounts,
  ranges: () => groups().trim().split('\n').slice(1).map(row => row.split(/ +/)).map(words => [words[0], words[3]]),
  versionsKept: async () => (await table.getMetadata({ view: 'full' }))[0].columnFamilies.cf.gcRule.maxNumVersions,
};
// An archive's answers also have these marks, if it has the data of makeDeleted, of makeEnded, the views MATERIALIZED, and the view SPARSE.
const MARKS = { deleted: true, ended: true, materialized: true, sparse: true };
// A backup has no audit log, and a restored database starts on one shard.
const isInBackup = question => !['audited', 'ranges'].includes(question);
const questionsOf = then => Object.keys(then).filter(name => !MARKS[name]);

async function answers(questions = Object.keys(QUESTIONS)) {
  const found = {};
  for (const question of questions) found[question] = await QUESTIONS[question]();
  return JSON.parse(JSON.stringify(found));
}

async function answersAre(then) {
  const now = await answers(questionsOf(then));
  for (const question of questionsOf(then)) assert.deepStrictEqual({ [question]: now[question] }, { [question]: then[question] });
}

// The first of two sessions that write all features. Its data ends up in files and snapshots.
async function makeAll(folder) {
  await makeCities();
  await makeCounts();
  await count(1);
  await makeCopies();
  await makeDeleted();
  await makeView();
  await makeMaterialized([...MATERIALIZED, SPARSE]);
  await makeAccounts();
  await makeLinks();
  await makePlaces();
  await post('allocateIds', { keys: [{ path: [{ kind: 'Note' }] }] }); // Level 8: the stored counter of ids.
  await makeEnded(folder);
  await transfer(8);
  await makeHistory();
}

// The second session. Its changes stay in logs.
async function changeAll() {
  await change(1);
  await count(2);
  await addCopy('in the log');
  groups('move', 'Account/b', 'Account/c', '0');
  await transfer(2);
}

// Changes each kind of data that an opened archive has.
async function takesMore(then, folder) {
  const written = Math.floor(fs.statSync(`${folder}/answers.json`).mtimeMs / 1000);
  await change(2);
  if (then.counts) await count(3);
  if (then.copies) await compareCopies(then, written);
  if (then.deleted) await compareDeleted(written);
  await until('an unfinished bulk delete has ended', () => undeleted() === 'n: 0');
  if (then.ended) assert.strictEqual(loadGrid(folder), '2');
  if (then.materializedRows?.null_keys) await makeMaterialized([SPARSE]); // A new view follows the new rules beside the old ones.
  if (then.accounts) await compareAccounts(then);
  const later = await answers();
  for (const [id] of [...then.materialized ? MATERIALIZED : [], ...then.sparse ? [SPARSE] : []]) assert(later.materializedRows[id], `${id} is gone`);
  assert.strictEqual(later.entities.length, then.entities.length + 29);
  assert.strictEqual(later.rows.length, then.rows.length + 30);
  assert(later.byCompositeIndex.length > then.byCompositeIndex.length);
  return later;
}

const only = (then, isWanted) => Object.fromEntries(questionsOf(then).filter(isWanted).map(question => [question, then[question]]));
const assertSound = () => assert.match(strata('check'), /nothing is wrong/);

module.exports = {
  MARKS, UP, answers, answersAre, assertSound, awaitBackfills, change, changeAll, isInBackup, makeAccounts, makeAll, makeCities, makeLinks,
  makeUnfinished, makeWithNulls, only, questionsOf, takesMore, transfer, up,
};
