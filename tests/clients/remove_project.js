// An operator who follows docs/operate/remove-project.md on a secured cluster must leave nothing of the project but what the page
// names, and must not harm another project.   node remove_project.js STRATA
const crypto = require('crypto');
const fs = require('fs');
const os = require('os');
const path = require('path');
const { assert, check, script } = require('./check');
const { shellIn } = require('./session');
const { byAddress } = require('./tls');

const home = fs.mkdtempSync(`${os.tmpdir()}/strata-remove-`), host = `127.78.${crypto.randomInt(250)}.${crypto.randomInt(1, 250)}`;
const env = { PATH: `${path.dirname(path.resolve(process.argv[2]))}:${process.env.PATH}`, STRATA_DIR: `${home}/cluster` };
const shell = shellIn(home, home, { env, varying: /^strata (credentials|table) / });
const run = command => {
  const { status, stdout } = shell.run(command);
  assert.strictEqual(status, 0, `${command}: ${stdout}`);
  return stdout;
};
const done = async call => (await call)[0].promise();

// Both projects get all that can stand in the way of a deletion. The instance `main` has tables, but is never created.
async function fill(project, { instances, tables }) {
  const parent = `projects/${project}/instances/main`, deletionProtection = true, columnFamilies = { cf: {} };

  await done(instances.createInstance({ parent: `projects/${project}`, instanceId: 'reports', instance: {}, clusters: { 'reports-c1': { location: `projects/${project}/locations/a`, serveNodes: 1 } } }));
  const [{ name }] = await tables.createTable({ parent, tableId: 'orders', table: { columnFamilies, deletionProtection } });
  await tables.createTable({ parent: `projects/${project}/instances/reports`, tableId: 'clicks', table: { columnFamilies } });
  const [gone] = await tables.createTable({ parent, tableId: 'carts', table: { columnFamilies } });
  await tables.deleteTable({ name: gone.name });
  await done(tables.createBackup({
    parent: `${parent}/clusters/main-c1`, backupId: 'monday', backup: { sourceTable: name, expireTime: { seconds: Math.floor(Date.now() / 1000) + 86400 } },
  }));
  await done(tables.createAuthorizedView({ parent: name, authorizedViewId: 'eu', authorizedView: { subsetView: {}, deletionProtection } }));
  await done(instances.createLogicalView({ parent, logicalViewId: 'keys', logicalView: { query: 'SELECT _key FROM orders', deletionProtection } }));
  await done(instances.createMaterializedView({
    parent, materializedViewId: 'counts', materializedView: { query: 'SELECT _key AS k, COUNT(*) AS n FROM orders GROUP BY k', deletionProtection },
  }));
}

async function countsOf(project, { instances, tables }) {
  const parent = `projects/${project}/instances/main`;
  return [
    (await instances.listInstances({ parent: `projects/${project}` }))[0].instances,
    (await instances.listLogicalViews({ parent }))[0],
    (await instances.listMaterializedViews({ parent }))[0],
    (await tables.listBackups({ parent: `${parent}/clusters/main-c1` }))[0],
  ].map(list => list.length);
}

async function prepare() {
  run(`strata cluster init --advertise ${host} --name prod --datastore-port 0 --bigtable-port 0`);
  run("strata credentials create --project '*' --role admin all");
  const portOf = name => new RegExp(`"${name}": (\\d+)`).exec(fs.readFileSync(`${env.STRATA_DIR}/cell.json`, 'utf8'))[1];
  // The clients read these variables when they are loaded.
  Object.assign(process.env, { GRPC_DEFAULT_SSL_ROOTS_FILE_PATH: `${env.STRATA_DIR}/credentials/cell.pem`, METADATA_SERVER_DETECTION: 'none' });
  const { Bigtable, v2 } = require('@google-cloud/bigtable'), { Datastore } = require('@google-cloud/datastore');
  const keyFilename = `${home}/all.json`, port = portOf('bigtable');
  const { options } = new Bigtable({ projectId: 'shop', apiEndpoint: `${host}:${port}`, sslCreds: undefined, metricsEnabled: false, keyFilename, ...byAddress(host) });
  const clients = {
    instances: new v2.BigtableInstanceAdminClient(options.BigtableInstanceAdminClient),
    tables: new v2.BigtableTableAdminClient(options.BigtableTableAdminClient),
  };

  fs.symlinkSync(`${__dirname}/node_modules`, `${home}/node_modules`);
  fs.writeFileSync(`${home}/index.yaml`, 'indexes: [{kind: Order, properties: [{name: a}, {name: b}]}]');
  for (const project of ['shop', 'wiki']) {
    run(`strata credentials create --project ${project} --role admin ${project}-web
      strata put Order/1 '{"a": 1, "b": 2}' --project ${project}
      strata index load index.yaml --project ${project}
      strata database create archive --project ${project} --delete-protection
      strata put Order/1 '{}' --project ${project} --database archive
      strata backup history on --database projects/${project}/databases/archive
      strata quota set ${project} --stored-bytes 100GiB`);
    await fill(project, clients);
    await done(new Datastore({ projectId: project, apiEndpoint: `${host}:${portOf('datastore')}`, keyFilename, ...byAddress(host) }).export({ bucket: 'vault' }));
  }
  return { port, counts: project => countsOf(project, clients) };
}

script(async () => {
  try {
    const { port, counts } = await prepare();
    const wiki = () => run('{ strata credentials list; strata table list; strata table deleted; } | grep -ow "wiki[^ ]*"; strata check --project wiki');
    const before = wiki(), exported = project => fs.existsSync(`${env.STRATA_DIR}/exports/project-${project}`);
    assert(exported('shop'), 'the export is not where the page says');

    // The page has a name where this test has an address.
    await shell.follow('operate/remove-project.md',
      page => page.replaceAll('/var/lib/strata', env.STRATA_DIR).replace('db.example.com:8086', `${host}:${port}`)
        .replace('apiEndpoint, sslCreds', `apiEndpoint, ...${JSON.stringify(byAddress(host))}, sslCreds`));
    await check('the project has no database, instance, view, table backup or export', async () => {
      assert.match(run('strata database list --project shop 2>/dev/null'), /^DATABASE.*\n$/);
      assert.deepStrictEqual(await counts('shop'), [0, 0, 0, 0]);
      assert(!exported('shop'));
    });
    await check('the other project has all that it had', async () => {
      assert.strictEqual(wiki(), before);
      assert.deepStrictEqual(await counts('wiki'), [1, 1, 1, 1]);
      assert(exported('wiki'));
    });
    await check('its usage and audit records stay', () => {
      assert.match(run('strata usage --project shop'), /shop +archive/);
      assert.match(run('strata audit --resource projects/shop'), /DeleteDatabase +OK/);
    });
  } finally {
    shell.run('strata down --kill');
    fs.rmSync(home, { recursive: true });
  }
});
