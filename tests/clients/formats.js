// Formats are kept: today's programs open the folder of a cell that a release wrote, and read what that release read. The cell was killed,
// so it has data in files and snapshots, and later changes only in logs.   node formats.js BUILD [--write]  (tools/archive-cell)
process.env.METADATA_SERVER_DETECTION = 'none';
const { execFile, execFileSync, spawnSync } = require('child_process');
const fs = require('fs');
const os = require('os');
const path = require('path');
const { isDeepStrictEqual, promisify } = require('util');
const { Datastore, PropertyFilter } = require('@google-cloud/datastore');
const { Bigtable } = require('@google-cloud/bigtable');
const { assert, check, script, until } = require('./check');

const built = path.resolve(process.argv[2], 'bin'), released = path.join(__dirname, 'released');
const run = (program, ...args) => execFileSync(program, args, { encoding: 'utf8' });
const strata = (...args) => run(`${bin}/strata`, ...args);
const range = (from, to) => Array.from({ length: to - from }, (_, i) => from + i);

let bin = built, datastore, bank, table;
function up(...flags) {
  strata('up', '--enforce-indexes', '--datastore-port', '0', '--bigtable-port', '0', ...flags);
  for (const [, name, value] of strata('env').matchAll(/export (\w+_HOST)=(.*)/g)) process.env[name] = value;
  datastore = new Datastore({ projectId: 'kept' });
  bank = new Datastore({ projectId: 'spread' });
  table = new Bigtable({ projectId: 'kept', metricsEnabled: false }).instance('things').table('events');
}

async function inFolder(work) {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'strata-formats-'));
  process.env.STRATA_DIR = `${folder}/cell`;
  try {
    return await work(folder);
  } finally {
    spawnSync(`${bin}/strata`, ['down', '--kill']);
    fs.rmSync(folder, { recursive: true });
  }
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
const names = [...'abcdef'], groups = (...args) => strata('groups', ...args, '--project', 'spread');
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
const post = async (method, body) => (await fetch(`http://${process.env.DATASTORE_EMULATOR_HOST}/v1/projects/users:${method}`,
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

// Level 4: the audit log. The command fails at an earlier level, whose archives lack this question.
const audited = () => `${spawnSync(`${bin}/strata`, ['audit', '--json', '--resource', 'strata entity-groups']).stdout}`.split('\n').filter(Boolean)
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
async function makeMaterialized() {
  for (const [materializedViewId, query] of [...MATERIALIZED, SPARSE])
    await (await call('InstanceAdmin', 'createMaterializedView', { parent: instance, materializedViewId, materializedView: { query } })).promise();
}
async function compareMaterialized(sparse) {
  const rows = async from => (await sql(`SELECT k, n, v FROM ${from}`)).map(String).sort();
  for (const [id, query] of MATERIALIZED) await until(`${id} equals its query`, async () => isDeepStrictEqual(await rows(id), await rows(`(${query})`)));
  if (sparse) await until('sparse lacks NULL', async () => isDeepStrictEqual(await rows('sparse'), await rows(`(${SPARSE[1]}) WHERE k IS NOT NULL`)));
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

// An archive has the answers of its release. So a question may be added here, but not changed.
async function answers() {
  const cities = () => datastore.createQuery('City'), entities = async query => (await query.run())[0].map(found => [found[datastore.KEY].path, found]);
  const keys = async query => (await entities(query)).map(([key]) => key);
  const missing = error => assert.strictEqual(error.code, 5);
  return JSON.parse(JSON.stringify({
    entities: await entities(cities()),
    byProperty: await keys(cities().filter(new PropertyFilter('tags', '=', 't3'))),
    byCompositeIndex: await keys(cities().filter(new PropertyFilter('country', '=', 'c1')).order('population', { descending: true })),
    byUser: await byUser(),
    byInnerKey: await byInnerKey(),
    byForeignKey: await byForeignKey(),
    audited: audited(),
    deleted: true, // marks an archive that has makeDeleted's copies
    ended: true, // marks an archive that has makeEnded's range
    materialized: true, // marks an archive that has makeMaterialized's views
    sparse: true, // marks one that has SPARSE too
    rows: await rowsOf('events'),
    viewed: await viewed().catch(error => assert.match(error.message, /^3 INVALID_ARGUMENT: Table not found: latest$/)),
    copies: await rowsOf('copies').catch(missing),
    restored: await rowsOf('restored').catch(missing),
    counts: await table.instance.table('counts').getRows().then(([rows]) => rows[0].data, missing),
    accounts: await accounts(),
    ranges: groups().trim().split('\n').slice(1).map(row => row.split(/ +/)).map(words => [words[0], words[3]]),
    versionsKept: (await table.getMetadata({ view: 'full' }))[0].columnFamilies.cf.gcRule.maxNumVersions,
  }));
}

// The build's programs, with groups that write a snapshot after a few commands.
function eagerPrograms(folder) {
  const flags = { clustermaster: '--snapshot-bytes', blockmaster: '--snapshot-bytes', txserver: '--log-bytes' };
  fs.mkdirSync(folder);
  for (const name of fs.readdirSync(built)) {
    if (flags[name]) fs.writeFileSync(`${folder}/${name}`, `#!/bin/sh\nexec '${built}/${name}' "$@" ${flags[name]}=1KiB\n`, { mode: 0o755 });
    else if (['strata', 'clusterinit', 'clusteragent'].includes(name)) fs.copyFileSync(`${built}/${name}`, `${folder}/${name}`); // they look beside themselves
    else fs.symlinkSync(`${built}/${name}`, `${folder}/${name}`);
  }
  return folder;
}

async function write(folder) {
  const archive = `${released}/${strata('--version').match(/ ([\d.]+)/)[1]}.tar.xz`;
  assert(!fs.existsSync(archive), `${archive} is there already: set the new version first`);
  // The clustermasters know each other by their port. So it is one that no other cell takes.
  fs.mkdirSync(`${folder}/cell`, 0o700);
  fs.writeFileSync(`${folder}/cell/cell.json`, JSON.stringify({ cell: 'local', host: '127.0.0.1', master_port: 17340 }));
  bin = eagerPrograms(`${folder}/bin`);
  up();
  strata('index', 'load', '--project', 'kept', `${__dirname}/index.yaml`);
  await table.create({ families: [{ name: 'cf', rule: { versions: 3 } }] });
  await change(0);
  await makeCounts();
  await count(1);
  await makeCopies();
  await makeDeleted();
  await makeView();
  await makeMaterialized();
  await makeAccounts();
  await addUser();
  await addLink();
  await addForeignKey();
  await post('allocateIds', { keys: [{ path: [{ kind: 'Note' }] }] }); // Level 8: the stored counter of ids.
  await makeEnded(folder);
  await transfer(8);
  await makeHistory();
  await promisify(execFile)(`${bin}/strata`, ['down']); // tabletservers flush, and the clients see their connections end
  bin = built;
  up();
  await change(1);
  await count(2);
  await addCopy('in the log');
  groups('move', 'Account/b', 'Account/c', '0');
  await transfer(2);
  fs.writeFileSync(`${folder}/answers.json`, JSON.stringify(await answers()));
  await makeUnfinished();
  strata('down', '--kill');
  run('find', folder, '-type', 'f', '-size', '+64k', '-exec', 'fallocate', '--dig-holes', '{}', ';');
  fs.mkdirSync(released, { recursive: true });
  run('tar', '-cJSf', archive, '-C', folder, '--owner=0', '--group=0', ...['sockets', 'agent/logs', 'init.log', 'agent.log', 'master.log'].map(name => `--exclude=${name}`), 'cell', 'answers.json');
  return `${archive}: ${fs.statSync(archive).size} bytes`;
}

function unpack(folder, archive) {
  run('tar', '-xf', `${released}/${archive}`, '-C', folder);
  return JSON.parse(fs.readFileSync(`${folder}/answers.json`));
}

async function answersAre(then) {
  const now = await answers();
  for (const question in then) assert.deepStrictEqual(now[question], then[question]);
}

async function compare(folder, archive) {
  const then = unpack(folder, archive);
  up();
  await answersAre(then);
  assert((await fetch(strata('console', '--where'))).ok, 'an old cell gets a console too');
  await change(2);
  if (then.counts) await count(3);
  if (then.copies) await compareCopies(then, Math.floor(fs.statSync(`${folder}/answers.json`).mtimeMs / 1000));
  if (then.deleted) await compareDeleted(fs.statSync(`${folder}/answers.json`).mtimeMs / 1000);
  await until('an unfinished bulk delete has ended', () => undeleted() === 'n: 0');
  if (then.ended) assert.strictEqual(loadGrid(folder), '2');
  if (then.materialized) await compareMaterialized(then.sparse);
  if (then.accounts) await compareAccounts(then);
  const later = await answers();
  assert.strictEqual(later.entities.length, then.entities.length + 29);
  assert.strictEqual(later.rows.length, then.rows.length + 30);
  assert(later.byCompositeIndex.length > then.byCompositeIndex.length);
  return `${then.entities.length} entities, ${then.rows.length} rows`;
}

// Commit e6214b0 did not number the directories of tasks, and its two txservers were not pinned. Its archive has a commit that is only in the table txlog.
const OLDEST = 'e6214b0.tar.xz', machines = ['m1', 'm2', 'm3'];
const down = (...flags) => promisify(execFile)(`${bin}/strata`, ['down', ...flags]);
const txserverMachines = () => [...strata('ps', 'txserver').matchAll(/^txserver\/\d +(m\d)/gm)].map(found => found[1]);

// Does to the cell what version 1.1.0 did: a txserver moves away from its logs, and the block directories are renamed.
async function damage(folder) {
  fs.cpSync(`${built}/jobs`, `${folder}/jobs`, { recursive: true });
  fs.writeFileSync(`${folder}/jobs/txserver.yaml`, 'name: txserver\ncommand: txserver\ntasks: 2\n');
  up('--jobs', `${folder}/jobs`);
  const [away] = txserverMachines();
  strata('machine', 'stop', away, '-9');
  await until('the txserver has moved', () => txserverMachines()[0] !== away && /^txserver\/0 .*not ready/m.test(strata('ps', 'txserver')));
  await down('--kill');
  for (const tasks of machines.map(machine => `${folder}/cell/machines/${machine}/agent/tasks`)) {
    for (const job of ['blockmaster', 'blockserver']) {
      const dir = `${tasks}/${job}/${fs.readdirSync(`${tasks}/${job}`).find(name => /^\d+$/.test(name))}`;
      fs.renameSync(dir, `${dir}.before-7`);
      fs.mkdirSync(dir);
    }
  }
}

async function recover(folder) {
  const then = unpack(folder, OLDEST);
  await damage(folder);
  up();
  await down();
  up();
  await answersAre(then);
  assert.deepStrictEqual(txserverMachines().sort(), machines);
  for (const machine of machines) {
    strata('machine', 'stop', machine, '-9');
    await until(`a write without ${machine}`, () => spawnSync(`${bin}/strata`, ['put', `Probe/${machine}`, '{}', '--project', 'kept']).status === 0);
    up();
  }
  await answersAre(then);
}

async function main() {
  if (process.argv[3] === '--write') await check('a cell is written and packed', () => inFolder(write));
  for (const archive of fs.readdirSync(released).filter(name => name.endsWith('.tar.xz')))
    await check(`${archive} has what it had, and takes more`, () => inFolder(folder => compare(folder, archive)));
  await check(`${OLDEST} recovers from version 1.1.0, and then survives the loss of each machine`, () => inFolder(recover));
}
script(main);
