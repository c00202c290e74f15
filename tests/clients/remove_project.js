// `strata project delete` on a secured cluster must leave nothing of the project but what docs/operate/remove-project.md names, also
// if it is killed again and again, and must not harm a project whose name begins with the same letters.   node remove_project.js STRATA
const { spawn } = require('child_process');
const { once } = require('events');
const crypto = require('crypto');
const fs = require('fs');
const https = require('https');
const os = require('os');
const path = require('path');
const { assert, check, script, until } = require('./check');
const { shellIn } = require('./session');
const { byAddress } = require('./tls');

const home = fs.mkdtempSync(`${os.tmpdir()}/strata-remove-`), host = `127.78.${crypto.randomInt(250)}.${crypto.randomInt(1, 250)}`;
const env = { PATH: `${path.dirname(path.resolve(process.argv[2]))}:${process.env.PATH}`, STRATA_DIR: `${home}/cluster` };
const shell = shellIn(home, home, { env });
const run = command => {
  const { status, stdout } = shell.run(command);
  assert.strictEqual(status, 0, `${command}: ${stdout}`);
  return stdout;
};
const done = async call => (await call)[0].promise();

// Each project gets all that can stand in the way of a deletion. The instance `main` has tables, but is never created.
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
  const [{ name: operation }] = await instances.createLogicalView({ parent, logicalViewId: 'keys', logicalView: { query: 'SELECT _key FROM orders', deletionProtection } });
  await done(instances.createMaterializedView({
    parent, materializedViewId: 'counts', materializedView: { query: 'SELECT _key AS k, COUNT(*) AS n FROM orders GROUP BY k', deletionProtection },
  }));
  return operation;
}

async function countsOf(project, { instances, tables }, operation) {
  const parent = `projects/${project}/instances/main`;
  return [
    (await instances.listInstances({ parent: `projects/${project}` }))[0].instances,
    (await instances.listLogicalViews({ parent }))[0],
    (await instances.listMaterializedViews({ parent }))[0],
    (await tables.listBackups({ parent: `${parent}/clusters/main-c1` }))[0],
    await instances.operationsClient.getOperation({ name: operation }).then(found => found.slice(0, 1), error => (assert.strictEqual(error.code, 5), [])),
  ].map(list => list.length);
}

const portOf = name => new RegExp(`"${name}": (\\d+)`).exec(fs.readFileSync(`${env.STRATA_DIR}/cell.json`, 'utf8'))[1];

// Returns a function that calls Datastore's REST API with the key of this name, and gives the status and the body.
async function restAs(name, project = 'shop') {
  const { GoogleAuth } = require('google-auth-library'), api = `https://${host}:${portOf('datastore')}`;
  const authorization = new Headers(await new GoogleAuth({ keyFile: `${home}/${name}.json` }).getRequestHeaders(api)).get('authorization');
  const options = { ca: fs.readFileSync(`${env.STRATA_DIR}/credentials/cell.pem`), agent: false, headers: { authorization, 'content-type': 'application/json' } };
  const rest = async (route, body) => {
    const request = https.request(`${api}/v1/projects/${project}${route}`, { ...options, method: body ? 'POST' : 'GET' });
    const [reply] = await once(request.end(JSON.stringify(body)), 'response');
    return `${reply.statusCode} ${Buffer.concat(await reply.toArray())}`;
  };
  await until('the endpoint knows the key', async () => (await rest('/operations')).startsWith('200'));
  return rest;
}

async function prepare() {
  run(`strata cluster init --advertise ${host} --name prod --datastore-port 0 --bigtable-port 0`);
  run("strata credentials create --project '*' --role admin all");
  // The clients read these variables when they are loaded.
  Object.assign(process.env, { GRPC_DEFAULT_SSL_ROOTS_FILE_PATH: `${env.STRATA_DIR}/credentials/cell.pem`, METADATA_SERVER_DETECTION: 'none' });
  const { Bigtable, v2 } = require('@google-cloud/bigtable'), { Datastore } = require('@google-cloud/datastore');
  const keyFilename = `${home}/all.json`, port = portOf('bigtable');
  const { options } = new Bigtable({ projectId: 'shop', apiEndpoint: `${host}:${port}`, sslCreds: undefined, metricsEnabled: false, keyFilename, ...byAddress(host) });
  const clients = {
    instances: new v2.BigtableInstanceAdminClient(options.BigtableInstanceAdminClient),
    tables: new v2.BigtableTableAdminClient(options.BigtableTableAdminClient),
  };

  const operations = {};
  fs.writeFileSync(`${home}/index.yaml`, 'indexes: [{kind: Order, properties: [{name: a}, {name: b}]}]');
  for (const project of ['shop', 'shop-2', 'strata']) {
    run(`strata credentials create --project ${project} --role admin ${project}-web
      strata put Order/1 '{"a": 1, "b": 2}' --project ${project}
      strata index load index.yaml --project ${project}
      strata database create archive --project ${project} --delete-protection
      strata put Order/1 '{}' --project ${project} --database archive
      strata backup history on --database projects/${project}/databases/archive
      strata database create gone --project ${project}
      strata backup history on --database ${project}/gone
      strata database delete gone --project ${project} --yes
      strata quota set ${project} --stored-bytes 100GiB`);
    operations[project] = await fill(project, clients);
    await done(new Datastore({ projectId: project, apiEndpoint: `${host}:${portOf('datastore')}`, keyFilename, ...byAddress(host) }).export({ bucket: 'vault' }));
  }
  return project => countsOf(project, clients, operations[project]);
}

const start = line => spawn(process.argv[2], line.split(' '), { env: { ...process.env, ...env }, cwd: home });
const inventory = project => JSON.parse(run(`strata project delete ${project} --dry-run --json 2>/dev/null`)).resources;
const records = () => JSON.parse(run('strata operations --json')).operations;

// This view of a project does not depend on the listings of the command under test.
const stateOf = project => run(`{ strata credentials list; strata table list; strata table deleted; strata quota list; } |
  grep -oE '(^|[ /@])${project}[ /.][^ ]*' | grep -v /instances/strata/ || true
  strata database list --project ${project} 2>/dev/null; strata check --project ${project} | grep -v ' tables with '
  for id in archive gone; do strata backup history --database ${project}/$id 2>/dev/null | cut -d, -f1; done`);

function refused(line, status, text) {
  const result = shell.run(`strata project delete ${line} </dev/null`);
  assert.match(result.stdout, text);
  assert.strictEqual(result.status, status, result.stdout);
}

// The answer is typed at a pseudo-terminal once the question is there.
async function answered(line, answer) {
  const terminal = spawn('script', ['-qec', `exec strata project delete ${line}`, '/dev/null'], { env: { ...process.env, ...env } });
  let said = '';
  terminal.stdout.on('data', part => { said += part; });
  await until('the question', () => said.includes('type its name:'));
  terminal.stdin.write(answer);
  const [status] = await once(terminal, 'close');
  return { status, said };
}

// Kills the command as soon as it has printed a line that matches. Returns whether it had finished by then.
async function killedAfter(pattern) {
  const command = start('project delete strata --override-protection --yes');
  let said = '';
  command.stdout.on('data', part => { said += part; if (pattern.test(said)) command.kill('SIGKILL'); });
  const [status] = await once(command, 'close');
  assert(status === 0 || status === null, said);
  return status === 0;
}

// A suspended import cannot see that it is cancelled, so the deletion is certain to be waiting for it at the first kill.
async function deletedThroughKills() {
  fs.writeFileSync(`${home}/orders.jsonl`, '{"a": 1}\n'.repeat(300000));
  const importer = start('import orders.jsonl --kind Order --project strata');
  try {
    const running = await until('the import runs', () => records().find(({ kind, state }) => kind === 'import' && state === 'RUNNING'));
    importer.kill('SIGSTOP');
    assert(!await killedAfter(/^revoked key/m));
    const left = inventory('strata').map(({ kind }) => kind);
    assert(!left.includes('key') && left.includes('operation') && left.includes('database'), String(left));
    importer.kill('SIGCONT');
    while (!await killedAfter(/^(deleted|ended) /m));
    assert.strictEqual(records().find(({ id }) => id === running.id).state, 'CANCELLED');
  } finally {
    importer.kill('SIGKILL');
  }
}

script(async () => {
  try {
    const counts = await prepare(), before = { shop: stateOf('shop'), other: stateOf('shop-2') };
    const isGone = async project => {
      assert.match(stateOf(project), /^DATABASE.*\nnothing is wrong\n(.* keeps old versions for 1h\n){2}$/);
      assert.deepStrictEqual(await counts(project), [0, 0, 0, 0, 0]);
      assert.deepStrictEqual(inventory(project), []);
    };

    await check('a refusal, a wrong name and Ctrl-C at the question change nothing', async () => {
      refused("'*' --yes", 2, /stands for all projects/);
      refused('- --yes', 2, /stands for all projects/);
      refused('shop/instances/main --yes', 2, /is not a project ID/);
      refused('sho --yes', 1, /there is no project sho;/);
      refused('shop --yes --skip-zones south', 1, /there is no zone "south"/);
      refused('shop --yes', 1, /nothing has changed: .* and 4 more have deletion protection.*--override-protection/);
      refused('shop --override-protection', 1, /add --yes/);
      assert.match((await answered('shop --override-protection', 'y\n')).said, /nothing has changed/);
      assert.strictEqual((await answered('shop --override-protection', '\x03')).status, 130);
      assert.strictEqual(stateOf('shop'), before.shop);
      assert.deepStrictEqual(await counts('shop'), [1, 1, 1, 1, 1]);
    });
    const inputUrl = /gs:[^"]*overall_export_metadata/.exec(await (await restAs('shop-web'))('/operations'))[0], snapshotTime = new Date().toISOString();
    await shell.follow('operate/remove-project.md');
    await check('nothing of the project is left, but what the page names', async () => {
      await isGone('shop');
      assert(fs.existsSync(`${env.STRATA_DIR}/exports/project-shop`));
      assert.match(run('strata usage --project shop'), /shop +archive/);
      assert.match(run('strata audit --resource projects/shop'), /DeleteDatabase +OK/);
    });
    await check("the name's next owner gets nothing of it, and the administrator gets it all", async () => {
      run('strata credentials create --project shop --role admin next; strata credentials create --project rescued --role admin rescuer');
      const rest = await restAs('next'), pitrSnapshot = { database: 'projects/shop/databases/(default)', snapshotTime };
      assert.match(await rest('/operations'), /^200 \{\}\s*$/);
      assert.match(await rest(':import', { inputUrl }), /^404 /);
      assert.match(await rest(':runQuery', { readOptions: { readTime: snapshotTime }, query: {} }), /^404 [^]*was deleted after/);
      assert.match(await rest('/databases:clone', { databaseId: 'past', pitrSnapshot }), /^404 [^]*project shop was deleted/);

      run(`strata backup clone --database 'shop/(default)' --at ${snapshotTime} --as projects/rescued/databases/past`);
      assert.match(run('strata get Order/1 --project rescued --database past'), /"a": 1/);
      run('cp -r "$STRATA_DIR/exports/project-shop" "$STRATA_DIR/exports/project-rescued"');
      assert.match(await (await restAs('rescuer', 'rescued'))(':import', { inputUrl }), /^200 [^]*SUCCESSFUL/);

      assert.match(await rest(':export', { outputUrlPrefix: 'gs://vault/next' }), /^200 /);
      const [, closed, next] = /exports in DIR(\S+) [^]*has its exports in DIR(\S+)\.$/m.exec(run('strata project delete shop --yes'));
      assert(fs.existsSync(`${env.STRATA_DIR}${closed}/vault/next`) && !fs.existsSync(`${env.STRATA_DIR}${next}`));
      await isGone('shop');
    });
    // The cluster's own tables are in an instance of this project.
    await check('a deletion that is killed at each step ends in the same state', async () => {
      await deletedThroughKills();
      await isGone('strata');
    });
    await check('the other project has all that it had, until its name is typed', async () => {
      assert.strictEqual(stateOf('shop-2'), before.other);
      assert.deepStrictEqual(await counts('shop-2'), [1, 1, 1, 1, 1]);
      assert.match(run('strata get Order/1 --project shop-2'), /"a": 1/);
      assert.match((await answered('shop-2 --override-protection', 'shop-2\n')).said, /project shop-2 is deleted[^]*exports in DIR\/exports\/project-shop-2 /);
      await isGone('shop-2');
    });
  } finally {
    shell.run('strata down --kill');
    fs.rmSync(home, { recursive: true });
  }
});
