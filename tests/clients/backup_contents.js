// A new cluster gets Bigtable's resources, quotas, prices and usage back from a backup, and no credential. A restore keeps what the
// cluster has, and counts no usage twice.
const { spawn, spawnSync } = require('child_process');
const { once } = require('events');
const fs = require('fs');
const path = require('path');
const zlib = require('zlib');
const { assert, check, script, strata, until } = require('./check');
const serveS3 = require('./s3');

const dir = process.env.STRATA_DIR, scratch = path.join(dir, 'scratch'), target = path.join(scratch, 'target');
const B = Buffer.from, INSTANCE = 'projects/shop/instances/things', TABLE = `${INSTANCE}/tables/events`, VIEW = `${TABLE}/authorizedViews/eu`;
const LOGICAL = `${INSTANCE}/logicalViews/`, TOTALS = `${INSTANCE}/materializedViews/totals`;
const policyOf = role => ({ bindings: [{ role, members: ['user:anna@example.com'] }] });
const run = (program, ...args) => spawnSync(program, args, { encoding: 'utf8' });
let call;

// Returns what the restore says on stderr.
function restore(...args) {
  const { status, stderr } = run(process.env.STRATA, 'backup', 'restore', target, ...args);
  assert.strictEqual(status, 0, stderr);
  return stderr;
}
const backUp = async (...args) => JSON.parse(await strata('backup', 'create', target, ...args, '--json')).backup;

async function connect() {
  for (const [, name, value] of (await strata('env')).matchAll(/export (\w+)='?([^'\n]*)/g)) process.env[name] = value;
  delete require.cache[require.resolve('./bigtable/api')];
  ({ call } = require('./bigtable/api'));
}

async function rebuild() {
  await strata('down', '--kill');
  for (const name of fs.readdirSync(dir)) if (name !== 'scratch') fs.rmSync(path.join(dir, name), { recursive: true });
  fs.renameSync(scratch, `${dir}.scratch`);
  await strata('up', '--machines', '1', '--datastore-port', '0', '--bigtable-port', '0').finally(() => fs.renameSync(`${dir}.scratch`, scratch));
  await connect();
}

const write = key => call('MutateRow', { table_name: TABLE, row_key: B(key), mutations: [{ set_cell: { family_name: 'hot', column_qualifier: B('q'), value: B('v') } }] });
const materialize = (materialized_view_id, family = 'hot', table = 'events') => call('CreateMaterializedView',
  { parent: INSTANCE, materialized_view_id, materialized_view: { query: `SELECT ${family}['q'] AS q, COUNT(*) AS n FROM ${table} GROUP BY q` } });
// The first answer of a view must have all restored rows.
async function total(materialized_view_name = TOTALS) {
  const replies = await until(() => call('ReadRows', { materialized_view_name }).catch(error => assert.strictEqual(error.code, 9, error)));
  return Number(replies.at(-1).chunks.at(-1).value.readBigInt64BE());
}
const iam = resource => call('BigtableTableAdmin.GetIamPolicy', { resource });
const prices = currency => {
  fs.writeFileSync(`${scratch}/prices.json`, JSON.stringify({ currency, prices: [{ measure: 'writes', price: 2, per: 1 }] }));
  return strata('prices', 'load', `${scratch}/prices.json`);
};
const limits = async () => JSON.parse(await strata('quota', 'list', '--json')).quotas?.map(quota => `${quota.project} ${quota.name} ${quota.limit}`);
async function writesBilled() {
  const { rows } = await until(() => strata('usage', '--from', '2020-01', '--json').then(JSON.parse).then(bill => !bill.incomplete && bill, () => null));
  return rows.filter(row => row.project === 'shop').reduce((all, row) => all + row.amounts.writes, 0);
}

async function everything() {
  const { instances } = await call('ListInstances', { parent: 'projects/shop' });
  return {
    instances: instances.map(instance => ({ ...instance, create_time: null })),
    clusters: await call('ListClusters', { parent: INSTANCE }),
    profiles: await call('ListAppProfiles', { parent: INSTANCE }),
    views: await call('ListAuthorizedViews', { parent: TABLE, view: 'FULL' }),
    logicalViews: await call('ListLogicalViews', { parent: 'projects/shop/instances/-' }),
    materializedViews: (await call('ListMaterializedViews', { parent: INSTANCE })).materialized_views.map(view => ({ ...view, etag: null })),
    policies: await Promise.all([INSTANCE, `${LOGICAL}a`, TOTALS, TABLE, VIEW].map(iam)),
    quotas: await limits(),
    prices: await strata('prices'),
  };
}

// The contents of all chunks of a directory, manifests included.
const contents = where => fs.readdirSync(`${where}/chunks`).flatMap(part => fs.readdirSync(`${where}/chunks/${part}`).map(name =>
  zlib.unzipSync(fs.readFileSync(`${where}/chunks/${part}/${name}`)).toString('latin1'))).join();

const location = 'projects/shop/locations/north';
async function fill() {
  const autoscaled = { cluster_autoscaling_config: { autoscaling_limits: { min_serve_nodes: 2, max_serve_nodes: 4 }, autoscaling_targets: { cpu_utilization_percent: 50 } } };
  await call('CreateInstance', { parent: 'projects/shop', instance_id: 'things', instance: { display_name: 'Things', labels: { team: 'a', tier: 'b' } },
    clusters: { cluster1: { location, cluster_config: autoscaled }, cluster2: { location, serve_nodes: 3, default_storage_type: 'HDD' } } });
  await call('CreateInstance', { parent: 'projects/shop', instance_id: 'unused', clusters: { cluster3: { location } } });
  await call('CreateAppProfile', { parent: INSTANCE, app_profile_id: 'batch', app_profile: { description: 'nightly', single_cluster_routing: { cluster_id: 'cluster2' } } });
  await call('CreateTable', { parent: INSTANCE, table_id: 'events', table: { column_families: { hot: {}, cold: {} } } });
  await call('CreateAuthorizedView', { parent: TABLE, authorized_view_id: 'eu', authorized_view: { subset_view: { row_prefixes: [B('eu')] } } });
  await materialize('totals');
  // Each view reads one that is listed after it. The last is in an instance that was never created.
  for (const [parent, logical_view_id, from] of [[INSTANCE, 'c', 'totals'], [INSTANCE, 'b', 'c'], [INSTANCE, 'a', 'b'], [`${INSTANCE}2`, 'one', '(SELECT 1 AS n)']])
    await call('CreateLogicalView', { parent, logical_view_id, logical_view: { query: `SELECT * FROM ${from}` } });
  // Release 1.5.0 accepted this precision. Now only a restore may ask for it.
  await call('CreateLogicalView', { parent: `${INSTANCE}2`, logical_view_id: 'precise', logical_view: { query: 'SELECT HLL_COUNT.INIT(1, 20) AS h', etag: 'restored' } });
  for (const [i, resource] of [INSTANCE, TABLE, VIEW, `${LOGICAL}a`, TOTALS].entries()) await call('BigtableTableAdmin.SetIamPolicy', { resource, policy: policyOf(`roles/r${i}`) });
  await strata('table', 'locality', TABLE, 'hot', 'memory');
  for (const key of ['eu1', 'eu2', 'us1']) await write(key);
  await strata('put', 'Task/1', '{"text": "milk"}', '--project', 'blog');
  await strata('quota', 'set', 'shop', '--writes-per-second', '500');
  await strata('quota', 'set', 'blog', '--stored-bytes', '1'); // a full project is restored too
  await prices('CHF');
}

async function main() {
  fs.mkdirSync(scratch);
  await connect();
  await strata('database', 'delete', '(default)', '--project', 'cities', '--yes'); // of the script `run`
  await fill();
  const before = await everything(), early = await backUp();
  await write('us2');
  Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'me', AWS_SECRET_ACCESS_KEY: 'PLANTED-KEY', AWS_REGION: 'here-1', AWS_ENDPOINT_URL: `http://127.0.0.1:${(await serveS3('vault', 'PLANTED-KEY')).port}` });
  await strata('backup', 'schedule', 's3://vault/one');
  const late = await backUp();
  const removeTable = () => call('DeleteMaterializedView', { name: TOTALS }).catch(error => assert.strictEqual(error.code, 5, error)).then(() => call('DeleteTable', { name: TABLE }));
  const removeData = () => Promise.all([removeTable(), strata('database', 'delete', '(default)', '--project', 'blog', '--yes')]);

  await check('a backup has no credential', () => {
    assert.match(contents(target), /quotas\/shop\/writes_per_second/);
    assert.doesNotMatch(contents(target), /PLANTED-KEY/);
  });
  await check('the same cluster does not take its own usage again', async () => {
    await removeData();
    assert.doesNotMatch(restore(late), /warning/);
    assert.deepStrictEqual(await everything(), before);
    assert.strictEqual(await writesBilled(), 4);
  });
  await check("a table's own backup has its materialized views, which keep it from being discarded", async () => {
    await assert.rejects(strata('table', 'discard', 'events', '--yes'), /totals/);
    await strata('backup', 'create', `${scratch}/table`, '--table', TABLE);
    await removeTable();
    await strata('backup', 'restore', `${scratch}/table`);
    assert.strictEqual(await total(), 4);
    assert.match(await strata('check', '--project', 'shop'), /^checked 1 table with 4 rows.*\nnothing is wrong/);
  });

  await rebuild();
  await check('--database brings no resource, and --table only its own, under the new name', async () => {
    assert.strictEqual(restore(late, '--database', 'projects/blog/databases/(default)', '--as', 'projects/other/databases/copy'), '');
    const copy = 'projects/other/instances/i/tables/copy';
    assert.match(restore(late, '--table', TABLE, '--as', copy), /materializedViews\/totals was not restored: its query names the table's old ID/);
    const [namesake, view] = ['tables/events', 'materializedViews/totals'].map(name => `projects/other/instances/i/${name}`);
    restore(late, '--table', TABLE, '--as', namesake);
    assert.deepStrictEqual([await total(view), await iam(view)], [4, before.policies[2]]);
    assert.deepStrictEqual((await call('GetAuthorizedView', { name: `${copy}/authorizedViews/eu` })).subset_view, before.views.authorized_views[0].subset_view);
    assert.deepStrictEqual(await Promise.all([copy, `${copy}/authorizedViews/eu`].map(iam)), before.policies.slice(3));
    await strata('backup', 'create', `${scratch}/copy`, '--table', copy); // no other call shows a locality group
    assert(contents(`${scratch}/copy`).includes(`${copy}/columnFamilies/hot\x1a\x01\x02`));
    assert.deepStrictEqual([(await call('ListInstances', { parent: 'projects/shop' })).instances, await limits(), await writesBilled()], [[], undefined, 0]);
    assert.doesNotMatch(contents(`${scratch}/copy`), /totals/);
    await call('DeleteMaterializedView', { name: view });
    for (const name of [copy, namesake]) await call('DeleteTable', { name });
    await strata('database', 'delete', 'copy', '--project', 'other', '--yes');
  });
  await check('a new cluster gets everything back, also when the restore is resumed, and adds its own usage', async () => {
    const killed = spawn(process.env.STRATA, ['backup', 'restore', target, early, '--rate', '1'], { stdio: 'ignore' });
    await until(writesBilled);
    await once(killed.kill('SIGKILL') && killed, 'exit');
    await assert.rejects(call('GetMaterializedView', { name: TOTALS }), { code: 5 });
    assert.doesNotMatch(restore(early, '--resume'), /warning/);
    assert.strictEqual(await total(), 3);
    assert.deepStrictEqual(await everything(), before);
    assert.match(await strata('get', 'Task/1', '--project', 'blog'), /milk/);
    assert.match(await strata('backup', 'schedule'), /no backups are scheduled/);
    assert.strictEqual(await writesBilled(), 3);
    await write('new');
    assert.strictEqual(await writesBilled(), 4);
  });
  await check('what the cluster has stays, and is named; of two backups the later usage counts', async () => {
    await strata('quota', 'set', 'shop', '--writes-per-second', '7');
    await prices('EUR');
    await call('UpdateInstance', { name: INSTANCE, display_name: 'Renamed' });
    await call('BigtableTableAdmin.SetIamPolicy', { resource: INSTANCE, policy: policyOf('roles/mine') });
    const changed = await everything();
    await call('DeleteAppProfile', { name: `${INSTANCE}/appProfiles/batch` });
    for (const name of [late, early]) {
      await removeData();
      assert.deepStrictEqual([...restore(name).matchAll(/warning: (.*) differs from the backup/g)].map(found => found[1]),
        [INSTANCE, `the policy of ${INSTANCE}`, 'prices', 'quotas/shop/writes_per_second']);
      assert.deepStrictEqual(await everything(), changed);
      assert.strictEqual(await writesBilled(), 5);
    }
  });
  await check('restored usage is in the next backup, and is not taken twice from it', async () => {
    const again = await backUp();
    await removeData();
    assert.match(restore(again), /usage records: 0/);
    await rebuild();
    restore(again);
    assert.strictEqual(await writesBilled(), 5);
  });
  await check('a view that has the ID of a table stops a restore before it writes; a view without its table is named', async () => {
    await call('CreateTable', { parent: INSTANCE, table_id: 'gone' });
    await call('CreateLogicalView', { parent: INSTANCE, logical_view_id: 'orphan', logical_view: { query: 'SELECT * FROM gone' } });
    await call('DeleteTable', { name: `${INSTANCE}/tables/gone` });
    const name = await backUp();
    await removeData();
    await call('DeleteLogicalView', { name: `${LOGICAL}orphan` });
    await call('CreateLogicalView', { parent: INSTANCE, logical_view_id: 'events', logical_view: { query: 'SELECT 1' } });
    assert.match(run(process.env.STRATA, 'backup', 'restore', target, name).stderr, /a logical view has the ID of .*events. Nothing was written/);
    await call('DeleteLogicalView', { name: `${LOGICAL}events` });
    assert.deepStrictEqual([...restore(name).matchAll(/warning: (.*) was not restored: its query is "SELECT \* FROM gone".*Table not found/g)].map(found => found[1]), [`${LOGICAL}orphan`]);
  });
  await check('the same holds for a materialized view, and for one without its family', async () => {
    const drop = id => call('DeleteMaterializedView', { name: `${INSTANCE}/materializedViews/${id}` });
    await materialize('stale', 'cold');
    await call('ModifyColumnFamilies', { name: TABLE, modifications: [{ id: 'cold', drop: true }] });
    const name = await backUp();
    await drop('stale');
    await removeData();
    await call('CreateTable', { parent: INSTANCE, table_id: 'other', table: { column_families: { hot: {} } } });
    await materialize('events', 'hot', 'other');
    assert.match(run(process.env.STRATA, 'backup', 'restore', target, name).stderr, /a materialized view has the ID of .*events. Nothing was written/);
    await drop('events');
    assert.match(restore(name), /materializedViews\/stale was not restored: its query is "SELECT cold/);
    assert.strictEqual(await total(), 3);
  });
}
script(main);
