// The command as a new user meets it, on a secured cluster. Each subcommand that takes --json prints JSON, before and after the cluster has data.
// A subcommand that takes --json and has no line in this file fails the test.   node commands.js STRATA COMMAND_LINES
'use strict';
const assert = require('node:assert/strict');
const { spawn, spawnSync } = require('node:child_process');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');

if (!process.env.COMMANDS_ISOLATED) { // A secured machine has fixed ports.
  if (spawnSync('unshare', ['--net', 'true']).status !== 0) {
    console.log('skipped: this user cannot make a network namespace');
    process.exit(77);
  }
  const inner = spawnSync('unshare', ['--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh', ...process.argv],
    { stdio: 'inherit', env: { ...process.env, COMMANDS_ISOLATED: '1' } });
  process.exit(inner.status ?? 1);
}

const [strata, commandLines] = process.argv.slice(2).map((file) => path.resolve(file));
const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'strata-commands-'));
const env = { ...process.env, STRATA_DIR: `${dir}/cluster`, HOME: dir, XDG_CONFIG_HOME: dir, DATASTORE_PROJECT_ID: 'shop' };

// A line is split at its spaces. Further arguments stay whole.
const start = (line, ...more) => spawnSync(strata, [...line.split(' '), ...more], { cwd: dir, env, encoding: 'utf8' });
function run(line, ...more) {
  const result = start(line, ...more);
  assert.equal(result.status, 0, `strata ${line}: ${result.stderr}`);
  return result;
}
function refused(code, pattern, line, ...more) {
  const result = start(line, ...more);
  assert.equal(result.status, code, `strata ${line}: ${result.stderr}`);
  assert.match(result.stderr, pattern);
}

function until(what, holds) {
  for (const end = Date.now() + 60000; !holds();) assert(Date.now() < end, `timed out before ${what}`);
}

// ---- JSON ----

const takesJson = new Set(spawnSync(commandLines, { encoding: 'utf8' }).stdout.match(/^[^:\n]+(?=:.* --json$)/gm));
const unseen = new Set(takesJson);
function seen(line) {
  unseen.delete([...takesJson].filter((name) => `${line} `.startsWith(`${name} `)).sort((a, b) => b.length - a.length)[0]);
}
function parse(line, text) {
  try {
    return JSON.parse(text);
  } catch {
    return assert.fail(`strata ${line} --json printed: ${text}`);
  }
}
// The whole output is one object.
function json(line, ...more) {
  seen(line);
  const value = parse(line, run(line, ...more, '--json').stdout);
  assert.equal(value.constructor, Object, line);
  return value;
}
// The output has a value on each line, and may be empty.
function jsonLines(line, ...more) {
  seen(line);
  return run(line, ...more, '--json').stdout.split('\n').filter(Boolean).map((text) => parse(line, text));
}
const has = (object, wanted) => assert.deepEqual(Object.fromEntries(Object.keys(wanted).map((key) => [key, object[key]])), wanted);

function emptyLists() {
  fs.mkdirSync(`${dir}/vault`);
  const lists = { 'backup list vault': 'backups', 'index list': 'indexes', 'index yaml': 'indexes', 'project list': 'projects', 'credentials list': 'credentials',
    'monitor list': 'monitors', 'setting list': 'settings', setting: 'settings', 'ttl list': 'policies', 'view list': 'views', 'instance list': 'instances', 'table-backup list': 'backups',
    'context list': 'contexts', context: 'contexts', 'ps none': 'tasks', 'names /none': 'names' };
  for (const [line, key] of Object.entries(lists)) assert.deepEqual(json(line), { [key]: [] }, line);
  assert.deepEqual(json('backup schedule'), { schedule: null });
  assert.deepEqual(json('export-bucket'), { url: null });
  has(json('prometheus'), { url: null });
  has(json('tls'), { serial: null });
  assert.deepEqual(jsonLines('gql', 'SELECT * FROM City'), []);
  for (const line of ['table deleted', 'operations', 'quota']) json(line);
}

function cluster() {
  has(json('machine list').machines[0], { machine: 'm1', power: 'on', degraded: false });
  has(json('masters').clustermasters[0], { machine: 'm1', role: 'leader' });
  has(json('job list').jobs.find((job) => job.job === 'queryserver'), { running: 1 });
  assert(json('ps queryserver/0').tasks[0].pid > 1);
  has(json('why queryserver/0'), { task: 'queryserver/0', machine: 'm1', restarts: 0 });
  has(json('shards').shards[0], { shard: 'shard-0', otherMembers: [] });
  has(json('admin list').administrators[0], { readOnly: false });
  has(json('ca').authorities[0], { signs: true });
  has(json('scaling'), { on: true });
  assert(json('upgrade status').processes.find((one) => one.process === 'clustermaster').level >= 8);
  assert.equal(`strata ${json('version').version}\n`, run('version').stdout);
  assert(json('locks').locks.every((lock) => lock.epoch > 0));
  assert(Array.isArray(json('zones').zones));
  run('setting set log-level info');
  assert.deepEqual(json('setting list').settings, [{ key: 'log-level', value: 'info' }]);
  has(json('names').names.find((one) => one.name.endsWith('/log-level')), { value: 'info', locked: false });
  run('monitor create watcher');
  assert.deepEqual(json('monitor list').monitors, [{ name: 'watcher' }]);

  const job = json('job show queryserver');
  has(job.spec, { name: 'queryserver', front: 'datastore' });
  has(job.tasks[0], { task: 'queryserver/0', state: 'running' });
  assert.match(run('job show queryserver').stdout, /^command +queryserver\n[^]*^tasks +\d+ wanted, 1 running, 1 healthy\n[^]*^queryserver\/0 +m1/m);
  refused(1, /there is no job queryservr\. Existing jobs: queryserver,/, 'job show queryservr');
}

function entities() {
  run('setting set statistics-every 0s'); // Statistics are entities too, and on a slow host they would be there when `check` counts.
  const cities = fs.readFileSync(`${__dirname}/../../../samples/cities.tsv`, 'utf8').split('\n');
  fs.writeFileSync(`${dir}/cities.tsv`, [cities[0], ...cities.filter((line) => line.includes('\tIN\t')).slice(0, 20)].join('\n'));
  assert.match(json('sample cities.tsv').queries[0].answer, /^Mumbai \d+, Delhi/);
  assert.deepEqual(json('index list').indexes, [], 'the sample leaves no index in a secured cluster');

  assert.equal(run('put T/1 {"a":1} --database orders').stdout, '');
  assert.equal(JSON.parse(run('get T/1 --database orders').stdout).a, 1);
  assert.deepEqual(json('export one.jsonl --database orders'), { entities: 1 });
  has(json('import one.jsonl --database spare'), { entities: 1 });
  assert.match(run('operations').stdout, / 1 entity /);
  assert.deepEqual(json('delete --kinds T --yes --database spare'), { entities: 1 });
  assert.deepEqual(jsonLines('delete T/2 --database orders'), []);
  has(json('database list').databases.find((one) => one.database === 'orders'), { retentionSeconds: 3600, protected: false });
  has(json('entity-groups').ranges[0], { from: null });

  // Control characters and quotes in a user's text come back as they were.
  const index = { kind: 'T"\u001b\u202e', ancestor: true, properties: [{ name: 'a\tb', direction: 'desc' }] };
  fs.writeFileSync(`${dir}/index.yaml`, JSON.stringify({ indexes: [index] }));
  has(json('index load index.yaml').indexes[0], { ...index, note: 'added' });
  assert.deepEqual(json('index yaml').indexes, [index]);
  assert.equal(run(`index delete ${json('index list').indexes[0].id}`).stdout, '');
}

function tables() {
  const full = 'projects/shop/instances/main/tables/events';
  assert.equal(run('table create events --families log:maxage=30d,totals:never:intsum --splits g,\\x70').stdout, `created ${full}\n`);
  const table = json('table list').tables.find((one) => one.table === full);
  assert.deepEqual([table.families.sort(), table.tablets], [['log', 'totals'], 3]);
  assert.deepEqual(json('table tablets events').tablets.map((tablet) => tablet.startRow), ['', 'g', 'p']);
  assert.deepEqual(jsonLines('sql', 'SELECT _key FROM events'), []);
  refused(2, /stands for all projects/, 'table create events --project -');
  refused(1, /already exists/i, 'table create events --families log');
  refused(1, /family log: maxversions must be/, 'table create other --families log:maxversions=0');
  refused(1, /the table ID "a\/b" must be/, 'table create a/b');
  assert.match(run('table create other --instance mian --families f').stderr, /instance mian is new in project shop\. Existing instances: main/);
  refused(1, /several instances; choose one with --instance: main, mian/, 'table create third');
  assert.match(run('table create projects/logs/instances/east/tables/a').stderr, /can store nothing/);
  assert.equal(run('table create b --project logs --families f').stdout, 'created projects/logs/instances/east/tables/b\n');
}

function schemas() {
  const full = 'projects/shop/instances/main/tables/events';
  const families = () => json('table show events').families.map(Object.values);
  run('family create events name:never:stringutf8bytes');
  refused(1, /loses the cells that the rule \(maxage=2h or maxage=1d\) and maxversions=3 does not keep\. Its present rule is maxage=30d; add --yes/,
    'family set-gc events log maxage=120m || maxage=1d and maxversions=3');
  assert.deepEqual(families(), [['log', 'maxage=30d', null], ['totals', 'never', 'intsum'], ['name', 'never', 'stringutf8bytes']]);
  run('family set-gc events totals maxage=7d or maxversions=3 --yes');
  run('family set-gc events log never');
  refused(1, /the rule is empty/, 'family set-gc events log', '', '');
  refused(1, /give only a rule/, 'family set-gc events log intsum');
  refused(1, /has no family "lgo"/, 'family delete events lgo --yes');
  refused(1, /loses all its cells.*add --yes/, 'family delete events name');
  run('family delete events name --yes');
  assert.deepEqual(families(), [['log', 'never', null], ['totals', 'maxage=7d or maxversions=3', 'intsum']]);

  run('table change-stream events --keep 3d');
  assert.equal(run('table protect events').stdout, `${full} cannot be deleted\n`);
  has(json('table show events'), { table: full, protected: true, changeStreamSeconds: 3 * 86400, automatedBackupSeconds: null });
  for (const line of ['table delete events', 'family delete events log', 'instance delete main']) refused(1, /strata table protect \S+events --off/, `${line} --yes`);
  refused(1, /events --dir cluster --off\n/, 'table delete events --dir cluster');
  refused(1, /loses the changes older than 2d; add --yes/, 'table change-stream events --keep 2d');
  run('table change-stream events --off --yes');
  run('table protect events --off');
  has(json('table show events'), { protected: false, changeStreamSeconds: null });
  refused(1, /there is no table events/, 'table delete events --project logs --yes');
  refused(1, /belongs to the cluster itself/, 'table delete METADATA --yes');
}

// The project temp ends empty. The project tempo has the same IDs, and must lose nothing.
function viewsAndInstances() {
  const instance = 'projects/temp/instances/metrics', temp = '--project temp';
  assert.equal(run(`instance create metrics ${temp}`).stdout, `created ${instance}\n`);
  for (const project of ['temp', 'tempo']) {
    run(`table create t --families f,g --instance metrics --project ${project}`);
    run(`view create keys --project ${project}`, 'SELECT _key FROM t');
    run(`view create counts --materialized --project ${project}`, "SELECT f['a'] AS a, COUNT(*) AS n FROM t GROUP BY a");
  }
  assert.deepEqual(json(`instance list ${temp}`).instances, [{ instance, tables: 1, implicit: false }]);
  has(json('instance list --project tempo').instances[0], { tables: 1, implicit: true });
  refused(1, /several tables are called t/, 'table tablets t');
  for (const line of ['view create part --table t --columns f:a', 'table delete t --yes', 'family delete t f --yes']) refused(1, /there is no table t in project shop/, line);
  refused(1, /has no family "h"/, `view create part --table t --columns h:a ${temp}`);
  refused(1, /--rows takes prefixes/, `view create part --table t --columns f:a ${temp} --rows`, '');
  refused(2, /QUERY is missing/, 'view create part --materialized');
  run(`view create part --table t --rows a*,\\x2c\\xff* --columns f:a\\x2a,g:*,f:b* ${temp}`);
  const none = { protected: false, omitsNulls: null, query: null, rows: null, columns: null };
  assert.deepEqual(json(`view list ${temp}`).views, [
    { ...none, view: `${instance}/logicalViews/keys`, kind: 'logical', query: 'SELECT _key FROM t' },
    { ...none, view: `${instance}/materializedViews/counts`, kind: 'materialized', omitsNulls: true, query: "SELECT f['a'] AS a, COUNT(*) AS n FROM t GROUP BY a" },
    { ...none, view: `${instance}/tables/t/authorizedViews/part`, kind: 'authorized', rows: 'a*,\\x2c\\xff*', columns: 'f:a\\x2a,f:b*,g:*' }]);
  for (const view of ['keys', 'counts', 'part']) {
    run(`view protect ${view} ${temp}`);
    for (const line of [`view delete ${view}`, 'instance delete metrics']) refused(1, new RegExp(`strata view protect \\S+/${view} --off`), `${line} ${temp} --yes`);
    run(`view protect ${view} --off ${temp}`);
    refused(1, /add --yes/, `view delete ${view} ${temp}`);
    run(`view delete ${view} ${temp} --yes`);
  }
  assert.deepEqual(json(`view list ${temp}`).views, []);

  run(`table-backup create t first --keep 6h ${temp}`);
  const [backup] = json(`table-backup list ${temp}`).backups;
  has(backup, { backup: `${instance}/clusters/cluster-1/backups/first`, table: `${instance}/tables/t`, state: 'ready' });
  refused(1, /choose another ID with --as/, `table-backup restore first ${temp}`);
  refused(1, /add --yes/, `table delete t ${temp}`);
  const deleted = run(`table delete t ${temp} --yes`).stdout, [copy] = json('table deleted').copies;
  assert(deleted.endsWith(`from copy ${copy.copy} until ${copy.expireTime.replace(/\.\d+/, '')}\n`), deleted);
  run(`table-backup restore ${backup.backup}`);
  has(json(`table show t ${temp}`), { restoredFrom: backup.backup });
  refused(1, /has 1 backup, which/, `instance delete ${instance} --yes`);
  refused(1, /add --yes/, `table-backup delete first ${temp}`);
  run(`table-backup delete first ${temp} --yes`);
  refused(1, /stands for all/, `instance delete - ${temp} --yes`);
  run(`instance delete ${instance} --yes`);
  refused(1, /there is no instance/, `instance delete ${instance} --yes`);

  refused(1, /with 1 table and 2 views; add --yes/, 'instance delete metrics --project tempo');
  assert.deepEqual(json('project delete tempo --dry-run').resources.map(({ kind }) => kind), ['view', 'view', 'table']);
  run('instance delete metrics --project tempo --yes');
  assert.deepEqual([json('view list --project tempo').views, json('table deleted')], [[], {}]);
}

function backups() {
  const orders = 'projects/shop/databases/orders';
  const { backup } = json('backup create vault --database orders');
  const [part] = json('backup list vault').backups;
  has(part, { backup, part: orders });
  assert(Number.isInteger(part.bytes) && part.rows > 0);
  has(json('backup verify vault'), { backup });
  json('backup restore vault --database shop/orders --as restored');
  json(`backup clone --database ${orders} --at 0s --as other/cloned`);
  for (const name of ['restored', 'other/cloned']) assert.equal(jsonLines('gql', 'SELECT * FROM T', '--database', name).length, 1, name);
  const slow = spawn(strata, 'backup restore vault --database orders --as broken --rate 1'.split(' '), { cwd: dir, env, stdio: 'ignore' });
  try {
    until('the restore writes', () => start('get T/1 --database broken').status === 0);
    const restore = json('operations list').operations[0].id;
    has(json(`operations cancel ${restore}`), { id: restore });
    until('the restore ends', () => json(`operations show ${restore}`).resume);
    assert.match(json(`operations show ${restore}`).resume, /--project shop .*--as broken/, 'another shell may have another default project');
  } finally {
    slow.kill('SIGKILL');
  }
  has(json('backup abandon --database broken --yes'), { abandoned: 'projects/shop/databases/broken' });
  has(json(`backup delete vault ${backup}`), { backup });
  has(json(`backup schedule ${dir}/nightly --keep 2d`).schedule, { keepSeconds: 172800, encrypted: false });
  refused(2, /--project needs --database/, 'backup create vault --project shop');

  const { id } = json('operations list').operations.find((operation) => operation.id.startsWith('export-'));
  has(json(`operations watch ${id}`), { id });
}

function databaseForms() {
  for (const flags of ['--database orders --project shop', '--database shop/orders', '--database projects/shop/databases/orders']) {
    env.DATASTORE_PROJECT_ID = 'elsewhere';
    assert.equal(JSON.parse(run(`get T/1 ${flags}`).stdout).a, 1, flags);
    has(json(`check ${flags}`), { databases: 1, entities: 1 });
    has(json(`backup history ${flags}`), { database: 'projects/shop/databases/orders', retentionSeconds: 3600 });
  }
  assert.match(run('database protect shop/orders').stdout, /^projects\/shop\/databases\/orders cannot be deleted/);
  refused(2, /is not in the project other/, 'database delete shop/orders --project other --yes');
  assert(json('queries --database shop/(default)').shapes.length > 0);
  assert.equal(json('queries --database logs/(default)').shapes, undefined);
  env.DATASTORE_PROJECT_ID = 'shop';
  has(json('backup history --database (default)'), { database: 'projects/shop/databases/(default)' });
}

function projects() {
  run('credentials create - --project keyed');
  run('credentials create - --project * --role admin');
  run('quota set limited --reads-per-second 5');
  has(json('credentials list').credentials.find((key) => key.project === 'keyed'), { role: 'writer', expireTime: null });
  const none = { databases: 0, instances: 0, tables: 0, credentials: 0, quotas: 0 };
  assert.deepEqual(json('project list').projects, [
    { project: 'keyed', ...none, credentials: 1 }, { project: 'limited', ...none, quotas: 1 }, { project: 'logs', ...none, instances: 1, tables: 2 },
    { project: 'other', ...none, databases: 1 }, { project: 'shop', ...none, databases: 5, instances: 2, tables: 2 }]);
  for (const line of ['quota list', 'usage', 'prices']) json(line);
}

function observation() {
  for (const line of ['events', 'hot 1500ms', 'map --last 500ms', 'metrics strata_front_latency_ns']) json(line);
  assert(jsonLines('audit').length > 0);
  assert.match(run('audit --resource projects/temp/').stdout, / command +BigtableTableAdmin\.DeleteTable +OK /);
  seen('status'); // Its exit code depends on the load of the host.
  assert.equal(typeof parse('status', start('status --json').stdout).summary, 'string');
}

// Only a cluster without TLS has variables for clients. The command's own requests are not traced, so this is a client too.
async function withoutTls() {
  run('up --machines 1 --datastore-port 0 --bigtable-port 0 --console-port 0 --dir local');
  const variables = json('env --dir local');
  has(variables, { DATASTORE_PROJECT_ID: 'shop', STRATA_DIR: `${fs.realpathSync(dir)}/local` });
  const reply = await fetch(`${variables.DATASTORE_HOST}/v1/projects/shop:lookup`,
    { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"keys": [{}]}' });
  assert.equal(reply.status, 400, await reply.text());
  const { trace } = json('slow --failed --project shop --dir local').spans[0];
  has(json(`trace ${trace} --dir local`).spans[0], { trace });
}

// A seed script sets an emulator's variable. It must not reach the current context, or a secured cluster in ./.strata.
function emulatorVariables() {
  run(run('admin token anna').stdout.match(/context join \S+ \S+/)[0], '--as', 'prod');
  const unnamed = (variables, line, cwd = dir) =>
    spawnSync(strata, line.split(' '), { cwd, env: { ...env, STRATA_DIR: '', ...variables }, encoding: 'utf8' });
  const datastore = { DATASTORE_EMULATOR_HOST: '127.0.0.1:1' };
  const stops = ({ status, stderr }, pattern) => assert(status === 2 && pattern.test(stderr), stderr);
  for (const line of ['put Seed/1 {}', 'get Seed/1', 'import none.csv', 'table create seed', 'sql 1', 'project delete shop', 'entity-groups']) {
    stops(unnamed(datastore, line), /DATASTORE_EMULATOR_HOST .* 127\.0\.0\.1:1, .* current context prod\b.* --context prod /);
  }
  stops(unnamed({ BIGTABLE_EMULATOR_HOST: '127.0.0.1:1' }, 'table create seed'), /BIGTABLE_EMULATOR_HOST/);
  fs.mkdirSync(`${dir}/project`);
  fs.symlinkSync(env.STRATA_DIR, `${dir}/project/.strata`);
  stops(unnamed(datastore, 'put Seed/1 {}', `${dir}/project`), /--dir \S+\/project\/\.strata /);
  refused(1, /there is no Seed\/1/, 'get Seed/1');
  for (const [variables, line] of [[datastore, 'put Seed/1 {} --context prod'], [datastore, 'get Seed/1 --dir cluster'], [datastore, 'ps'],
    [{ ...datastore, STRATA_DIR: env.STRATA_DIR }, 'get Seed/1'], [{ DATASTORE_EMULATOR_HOST: '' }, 'get Seed/1']]) {
    const { status, stderr } = unnamed(variables, line);
    assert.equal(status, 0, `strata ${line}: ${stderr}`);
  }
}

async function main() {
  assert.match(run('cluster init --advertise 127.0.0.1 --no-limits --cpu 4 --memory 8GiB').stdout, /the cluster is up \(1 machine, /);
  for (const step of [emptyLists, cluster, entities, tables, schemas, viewsAndInstances, backups, databaseForms, projects, observation, emulatorVariables]) {
    try {
      step();
    } catch (error) { // The later steps may find more.
      console.error(error.stack);
      process.exitCode = 1;
    }
  }
  run('down --kill --yes');
  await withoutTls();
  assert(takesJson.size > 60, 'the list of subcommands is incomplete');
  assert.deepEqual([...unseen], [], 'these subcommands take --json, and this test must run them');
}

main().finally(() => {
  start('down --kill --yes');
  start('down --kill --dir local');
  fs.rmSync(dir, { recursive: true, force: true });
});
