// A read-only administrator sees the state of a secured cluster, with the command and in the console. It changes nothing, and reads
// neither a secret nor users' data.   node read_only.js STRATA
const { execFileSync, spawn, spawnSync } = require('child_process');
const { randomInt } = require('crypto');
const { once } = require('events');
const fs = require('fs');
const os = require('os');
const { assert, check, finish, until } = require('../clients/check');
const serveS3 = require('../clients/s3');

const program = fs.realpathSync(process.argv[2]), dir = fs.mkdtempSync(`${os.tmpdir()}/strata-read-only-`), consoles = [];
const host = `127.79.${randomInt(250)}.${randomInt(1, 250)}`, cluster = `${dir}/cluster`;
delete process.env.STRATA_DIR;
process.env.XDG_CONFIG_HOME = `${dir}/config`;
process.chdir(dir);

function run(where, command) {
  const { status, stdout, stderr } = spawnSync(program, [...where, ...command.split(' ')], { encoding: 'utf8' });
  return { status, text: stdout + stderr };
}
const viewer = command => run(['--context', 'prod'], command);
function admin(command) {
  const { status, text } = run(['--dir', cluster], command);
  assert.strictEqual(status, 0, `${command}: ${text}`);
  return text;
}
const joinBy = (invitation, flags = '') => run([], invitation.match(/context join \S+ \S+/)[0] + flags);

// Returns a function that calls a method of a new console.
async function consoleStart(...flags) {
  consoles.push(spawn(program, ['console', ...flags], { stdio: ['ignore', 'pipe', 'inherit'] }));
  const url = new URL(String(await once(consoles.at(-1).stdout, 'data')).match(/http\S+/)[0]);
  const headers = { authorization: `Bearer ${url.hash.slice('#secret='.length)}`, 'content-type': 'application/json' };
  assert.match(await (await fetch(new URL('/settings.js', url))).text(), /readOnly = true/);
  return async (method, request = {}) => {
    const reply = await fetch(new URL(`/api/${method}`, url), { method: 'POST', body: JSON.stringify(request), headers });
    return `${reply.status} ${await reply.text()}`;
  };
}
const CHANGING = ['strata.console.v1.Operations/StartBackup', 'strata.console.v1.Operations/RestartTask', 'strata.clustermgr.v1.Cell/SetMachine',
  'strata.console.v1.Operations/CancelOperation',
  'google.datastore.v1.Datastore/Commit', 'google.datastore.v1.Datastore/AllocateIds', 'strata.queryapi.v1.Indexes/Load', 'strata.queryapi.v1.Indexes/Delete'];
const LOOKUP = ['google.datastore.v1.Datastore/Lookup', { projectId: 'shop', keys: [{ path: [{ kind: 'Task', id: '1' }] }] }];

// Each secret that a cluster stores has the word PLANTED, or is a private key or a backup key.
async function plant() {
  admin('put Task/1 {"text":"milk"} --project shop');
  execFileSync('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=db.example', '-addext',
    'subjectAltName=DNS:db.example', '-keyout', 'tls.key', '-out', 'tls.pem'], { stdio: 'pipe' });
  fs.writeFileSync('both.pem', fs.readFileSync('tls.key', 'utf8') + fs.readFileSync('tls.pem', 'utf8'));
  admin('tls set db.example both.pem tls.key');
  Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'PLANTED-ID', AWS_SECRET_ACCESS_KEY: 'PLANTED-KEY', AWS_REGION: 'here-1', AWS_ENDPOINT_URL: `http://127.0.0.1:${(await serveS3('vault', 'PLANTED-KEY')).port}` });
  admin('backup keygen backup.key');
  admin('backup schedule s3://vault/prod --keep 9d --key-file backup.key');
  fs.writeFileSync('job.yaml', 'name: mine\nowner: anna\ncommand: /bin/true\ntasks: 1\nresources: { cpu: 1m, memory: 16MiB }\nrestart: { policy: never }\nenvironment: { PASSWORD: PLANTED }\n');
  admin('job submit job.yaml');
}

async function main() {
  admin(`cluster init --advertise ${host} --name prod --datastore-port 0 --bigtable-port 0`);
  await check('it joins with a token, and the list shows its role', () => {
    assert.strictEqual(joinBy(admin('admin token bob --read-only')).status, 0);
    assert.match(viewer('admin list').text, /^admin +key \w+\nbob +key \w+ +read-only\n$/);
    assert.match(joinBy(admin('admin token bob'), ' --as other').text, /bob has this name/);
  });
  await check('the commands that only look work', () => {
    for (const command of ['status', 'ps', 'events', 'hot', 'why txserver/0', 'logs txserver/0', 'slow', 'map', 'metrics strata_front_latency_ns', 'usage', 'prices',
      'quota list', 'credentials list', 'machine list', 'masters', 'job list', 'setting list', 'shards', 'upgrade status', 'monitor list', 'names', 'locks',
      'page txserver/0 configz', 'table list', 'index list --project shop', 'database list --project shop']) {
      const { status, text } = viewer(command);
      assert(status === 0 && !/is read-only/.test(text), `${command}: ${text}`);
    }
  });
  await plant();
  await check('it sees the schedule and the server certificate', () => {
    assert.match(viewer('backup schedule').text, /target +s3:\/\/vault\/prod\nmachine +any\n.*\nkeep +9 ?d/);
    assert.strictEqual(viewer('tls').text, admin('tls'));
  });
  await check('it is told of a missing project or database', () => {
    assert.match(viewer('usage --project shpo').text, /project shpo does not exist.*Existing projects: shop\n/);
    assert.match(viewer('index list --project shop --database other').text, /other does not exist.*Existing databases: \(default\)\n/);
    assert.doesNotMatch(viewer('index list --project shop').text, /note:/);
  });
  await check('each change is refused', () => {
    // The refusal comes before the other reasons to keep m1: it has the only copies of sealed blocks, and a job is bound to it.
    admin(`backup create ${dir}/flushed`);
    admin('backup schedule --machine m1');
    for (const command of ['admin token eve', 'admin token eve --read-only', 'admin delete admin --yes', 'machine token', 'machine cordon m1', 'job kill mine --yes',
      'job scale mine 2', 'setting set log-level debug', 'page txserver/0 configz log-level=debug', 'quota set shop --reads-per-second 1', 'monitor create m',
      'credentials create --project shop web', 'tls unset --yes', 'backup schedule off', 'backup schedule --keep 1s', 'put Task/1 {} --project shop',
      'delete Task/1 --project shop', 'database create more --project shop', 'kill txserver/0', 'machine drain m1', 'machine forget m1 --yes',
      'upgrade finish --yes', 'export-bucket none']) {
      const { status, text } = viewer(command);
      assert(status === 1 && /administrator bob is read-only, and may not/.test(text), `${command}: ${text}`);
    }
    assert.match(admin('get Task/1 --project shop'), /milk/);
  });
  await check("users' data is refused", () => {
    for (const command of ['get Task/1 --project shop', `backup create ${dir}/stolen`, `export ${dir}/out.json --project shop`])
      assert.match(viewer(command).text, /bob is read-only, and may not read users' data/, command);
  });
  await check('each method, and each secret', () => execFileSync('node', [`${__dirname}/inner.js`, 'viewer', program, cluster,
    `${dir}/config/strata/contexts/prod/admin`], { stdio: 'inherit', env: { ...process.env, NODE_PATH: `${__dirname}/../clients/node_modules`, NODE_NO_WARNINGS: 1 } }));
  await check('its console shows the cluster, and refuses changes and data', async () => {
    const ask = await consoleStart('--context', 'prod');
    for (const method of ['Health/GetStatus', 'Health/ListEvents', 'Health/GetScaling', 'Figures/GetMap', 'Usage/GetUsage', 'Operations/GetBackups', 'Operations/GetUpgrade', 'Data/ListDatabases',
      'Data/ListTables', 'Traces/ListTraces']) assert.match(await ask(`strata.console.v1.${method}`, /Map|Traces/.test(method) ? { seconds: 60 } : {}), /^200 (?![^]*(is read-only|PLANTED))/);
    for (const method of CHANGING) assert.match(await ask(method), /^403 [^]*this console is read-only/, method);
    assert.match(await ask(...LOOKUP), /^403 [^]*may not read users' data/);
  });
  await check("an administrator's console with --read-only shows data, and refuses changes", async () => {
    const ask = await consoleStart('--dir', cluster, '--read-only');
    assert.match(await ask(...LOOKUP), /^200 [^]*milk/);
    for (const method of CHANGING) assert.match(await ask(method), /^403 [^]*this console is read-only/, method);
  });
  await check('a deleted one is locked out, and an unused token is withdrawn', async () => {
    const invitation = admin('admin token carol --read-only');
    admin('admin delete carol');
    assert.match(joinBy(invitation, ' --as carol').text, /token is not valid/);
    admin('admin delete bob');
    await until(() => /bob is not on the roster/.test(viewer('job list').text));
  });
}

check('the story runs to its end', main).then(() => {
  consoles.forEach(each => each.kill());
  run(['--dir', cluster], 'down --kill');
  fs.rmSync(dir, { recursive: true });
  finish();
});
