// life.js STRATA: how `strata emulator` starts, fails, keeps its data and ends.
const { randomBytes } = require('crypto');
const { once } = require('events');
const fs = require('fs');
const http = require('http');
const net = require('net');
const path = require('path');
const { v1 } = require('@google-cloud/datastore');
const grpc = require('@grpc/grpc-js');
const strata = path.resolve(process.argv[2]);
const { assert, check, refuses, script, until } = require('../check');
const { processes } = require('../processes');
const { datastoreAt, dir, isOpen, notesOf, request, start, tableAt, useBigtable, useDatastore } = require('./emulator');

const ANY_PORTS = ['--datastore-port=0', '--bigtable-port=0', '--console-port=0'];
const home = `${dir}/strata-emulators-${process.geteuid()}`;
const entries = () => fs.existsSync(home) ? fs.readdirSync(home) : [];

async function command(...args) {
  const run = start([strata, ...args]);
  return { code: await run.ended, log: run.log, stdout: run.stdout };
}

async function ready(args, options) {
  const run = start([strata, 'emulator', ...args], options);
  await run.says(args[0] === 'bigtable' ? /emulator running on .*\n/ : /is now running/);
  run.cluster = /--dir (.*)/.exec(run.log)[1];
  run.datastore = /DATASTORE_EMULATOR_HOST=(\S+)/.exec(run.log)?.[1];
  run.bigtable = /emulator running on (\S+)/.exec(run.log)?.[1];
  return run;
}

async function fails(code, pattern, ...args) {
  const result = await command('emulator', ...args);
  assert.strictEqual(result.code, code, result.log);
  assert.match(result.log, pattern);
  return result.log;
}
const oneLine = log => assert.match(log, /^strata: [^\n]*\n$/);

async function refusals() {
  await check('a bad flag ends it with one line', async () => {
    for (const [pattern, ...args] of [
      [/no emulator "pubsub"/, 'pubsub'],
      [/must be HOST:PORT/, '--host-port', 'localhost:http'],
      [/must be HOST:PORT/, '--host-port=localhost:65536'],
      [/must be HOST:PORT/, '--host-port=::1:8081'],
      [/only datastore-mode/, 'datastore', '--database-mode=firestore-native'],
      [/from 0 to 1/, '--consistency=2'],
      [/does not serve that API/, 'datastore', '--bigtable-port=0'],
      [/only one of/, 'bigtable', '--host-port=:0', '-port', '0'],
      [/--data-dir is empty/, '--data-dir='],
      [/--data-dir keeps its data/, '--dir', dir],
    ]) oneLine(await fails(2, pattern, ...args));
    await fails(2, /did you mean --host-port/, '--hostport=:0');
  });
  await check('a port in use, a bad file or a bad directory ends it with one line', async () => {
    const other = net.createServer().listen(0, '127.0.0.1');
    await once(other, 'listening');
    oneLine(await fails(1, /port \d+ of localhost is in use/, 'datastore', `--host-port=:${other.address().port}`));
    other.close();
    fs.mkdirSync('bad');
    fs.writeFileSync('bad/index.yaml', 'indexes:\n- kind: [\n');
    oneLine(await fails(1, /index\.yaml/, ...ANY_PORTS, '--init=bad'));
    oneLine(await fails(1, /--data-dir/, ...ANY_PORTS, '--data-dir=bad/index.yaml'));
    assert.deepStrictEqual(entries(), []);
  });
}

async function temporary() {
  let run;
  await check('its port opens only when the initial data is there', async () => {
    const spare = net.createServer().listen(0, '127.0.0.77'); // no connection comes from this address and takes the port
    await once(spare, 'listening');
    const address = `127.0.0.77:${spare.address().port}`;
    await once(spare.close(), 'close');
    fs.mkdirSync('init');
    fs.writeFileSync('init/Note.csv', 'text\nloaded\n');
    run = start([strata, 'emulator', `--host-port=${address}`, ...ANY_PORTS.slice(1), '--project=p', '--init=init', '--consistency=0.9'],
      { detached: true });
    await run.until('the port is open', () => isOpen(address));
    const reply = await request(address, 'POST', '/v1/projects/p:runQuery', { body: '{"gqlQuery": {"queryString": "SELECT * FROM Note"}}' });
    assert.match(reply.text, /loaded/);
    await run.says(/is now running/);
    assert.match(run.log, /note: --consistency has no effect/);
    assert.doesNotMatch(run.log, /warning/);
    Object.assign(run, { datastore: address, cluster: /--dir (.*)/.exec(run.log)[1], bigtable: /running on (\S+)/.exec(run.log)[1] });
  });
  await check('other commands find it, with its project', async () => {
    const env = Object.fromEntries([...(await command('env')).stdout.matchAll(/export (\w+)=(.*)/g)].map(found => found.slice(1)));
    assert.deepStrictEqual(env, {
      DATASTORE_EMULATOR_HOST: run.datastore, DATASTORE_HOST: `http://${run.datastore}`, DATASTORE_EMULATOR_HOST_PATH: `${run.datastore}/datastore`,
      BIGTABLE_EMULATOR_HOST: run.bigtable, BIGTABLE_INSTANCE_ADMIN_EMULATOR_HOST: run.bigtable,
      DATASTORE_PROJECT_ID: 'p', DATASTORE_DATASET: 'p', GOOGLE_CLOUD_PROJECT: 'p', STRATA_DIR: run.cluster,
    });
    assert.match((await command('gql', 'SELECT * FROM Note')).stdout, /loaded/);
    assert.strictEqual((await command('emulator', '--health-check')).code, 0);
  });
  await check('its ports stay open while the tasks behind them restart', async () => {
    const old = processes(run.cluster).filter(one => /^(queryserver|tabletserver)\/0$/.test(one.name));
    assert.strictEqual(old.length, 2);
    for (const { pid } of old) process.kill(pid, 'SIGKILL');
    await until('they have ended', () => old.every(({ pid }) => !fs.existsSync(`/proc/${pid}`)));
    assert.strictEqual((await request(run.datastore, 'GET', '/')).status, 200);
    assert.deepStrictEqual(await notesOf(datastoreAt(run.datastore)), ['loaded']);
    await useBigtable(run.bigtable);
  });
  process.env.BIGTABLE_EMULATOR_HOST = run.bigtable;
  await require('../bigtable/views')(async (...args) => (await command(...args)).stdout);
  await check('a cell that has expired can be read after its write, and goes later', async () => {
    const table = tableAt(run.bigtable, 'expiring'), count = async () => (await table.getRows())[0].length;
    await table.create({ families: [{ name: 'f', rule: { age: { nanos: 1e6 } } }] });
    // A busy host may take longer between the two calls than the cell is spared.
    await until('it is read back', async () => {
      await table.insert({ key: 'a', data: { f: { old: { value: 'text', timestamp: new Date(1000) } } } });
      return count();
    });
    await until('it has gone', async () => await count() === 0);
  });
  await check('writes that are larger than its journal succeed', async () => {
    const datastore = datastoreAt(run.datastore), blob = randomBytes(1_000_000);
    const keys = Array.from({ length: 10 }, (_, i) => datastore.key(['Large', i + 1]));
    await datastore.save(keys.map(key => ({ key, data: { blob }, excludeFromIndexes: ['blob'] })));
    assert((await datastore.get(keys[9]))[0].blob.equals(blob));
    const table = tableAt(run.bigtable), value = randomBytes(30 << 20);
    await table.row('large').save({ cf: { value } });
    assert((await table.row('large').get({ decode: false }))[0].data.cf.value[0].value.equals(value));
  });
  await check('Ctrl-C ends all processes, and deletes the data', async () => {
    process.kill(-run.child.pid, 'SIGINT');
    assert.strictEqual(await run.ended, 0, run.log);
    assert.deepStrictEqual(processes(run.cluster), []);
    assert.deepStrictEqual(entries(), []);
    await fails(1, /runs no emulator/, '--health-check');
  });
  await check('a signal before it is ready ends it too', async () => {
    const early = start([strata, 'emulator', ...ANY_PORTS]);
    const cluster = await early.until('it has a process', () =>
      entries().map(entry => `${home}/${entry}/cluster`).find(one => processes(one).length));
    early.child.kill('SIGTERM');
    assert.strictEqual(await early.ended, 0, early.log);
    assert.deepStrictEqual([processes(cluster), entries()], [[], []]);
  });
}

async function kept() {
  const flags = [...ANY_PORTS, '--data-dir=data'];
  const sorted = datastore => datastore.runQuery(datastore.createQuery('Note').order('text').order('more'));
  await check('after SIGKILL no process is left', async () => {
    const run = await ready(flags);
    await useDatastore(run.datastore);
    await useBigtable(run.bigtable);
    const body = JSON.stringify({ query: "SELECT cf['text'] AS text, COUNT(*) AS n FROM notes GROUP BY text" }), headers = { 'content-type': 'application/json' };
    assert.strictEqual((await request(run.bigtable, 'POST', '/v2/projects/p/instances/i/materializedViews?materializedViewId=texts', { body, headers })).status, 200);
    oneLine(await fails(1, /another emulator is using/, ...flags));
    assert(processes(run.cluster).length >= 8);
    run.child.kill('SIGKILL');
    await run.ended;
    await until('no process is left', () => processes(run.cluster).length === 0);
    assert.strictEqual(entries().length, 1);
  });
  await check('--data-dir has the data, also after a run that served only Bigtable', async () => {
    const tables = await ready(['bigtable', '--host-port=:0', '--data-dir=data']);
    assert.strictEqual(entries().length, 1, 'what the killed emulator left is deleted');
    assert.strictEqual((await tableAt(tables.bigtable).getRows())[0].length, 1);
    const notes = tableAt(tables.bigtable);
    const counted = async () => (await notes.instance.executeQuery((await notes.instance.prepareStatement('SELECT n FROM texts'))[0]))[0][0]?.get(0);
    await notes.insert({ key: 'b', data: { cf: { text: 'first' } } });
    await until('the materialized view has both rows', async () => await counted().catch(error => assert.match(error.message, /fill/)) === 2n);
    tables.child.kill('SIGTERM');
    assert.strictEqual(await tables.ended, 0, tables.log);

    const run = await ready([...flags, '--require-indexes']), datastore = datastoreAt(run.datastore);
    assert.deepStrictEqual(await notesOf(datastore), ['first']);
    await refuses(9, /index/, () => sorted(datastore));
    assert.strictEqual((await request(run.datastore, 'POST', '/shutdown')).status, 200);
    assert.strictEqual(await run.ended, 0, run.log);
    assert.deepStrictEqual([processes(run.cluster), entries()], [[], []]);
  });
  await check('strata up and the emulator keep away from each other\'s data', async () => {
    assert.match((await command('up', '--dir=data/strata')).log, /is an emulator's data/);
    const file = 'data/strata/cell.json', cluster = JSON.parse(fs.readFileSync(file));
    fs.writeFileSync(file, JSON.stringify({ ...cluster, emulator: false }));
    oneLine(await fails(1, /holds a cluster of strata up/, ...flags));
    fs.rmSync(file);
    oneLine(await fails(1, /its cell.json is missing/, ...flags));
    assert(fs.existsSync('data/strata/machines/m1'));
  });
}

// Writes on open connections, by gRPC and by HTTP, until the emulator refuses. Adds what it acknowledges to `acknowledged`.
function writersOf(run, acknowledged) {
  const agent = new http.Agent({ keepAlive: true }), [servicePath, port] = run.datastore.split(':');
  const client = new v1.DatastoreClient({ servicePath, port: Number(port), projectId: 'p', sslCreds: grpc.credentials.createInsecure() });
  const byGrpc = commit => client.commit(commit, { retry: null }).then(() => true);
  const byHttp = commit => request(run.datastore, 'POST', '/v1/projects/p:commit', { agent, body: JSON.stringify(commit) })
    .then(reply => reply.status === 200);
  return Promise.all([byGrpc, byGrpc, byHttp, byHttp].map(async send => {
    for (;;) {
      const name = `${send.name}-${randomBytes(8).toString('hex')}`;
      const upsert = { key: { path: [{ kind: 'Note', name }] }, properties: { text: { stringValue: name } } };
      if (!await send({ projectId: 'p', mode: 'NON_TRANSACTIONAL', mutations: [{ upsert }] }).catch(() => false)) return;
      acknowledged.push(name);
    }
  }));
}

async function exported() {
  const flags = ['datastore', '--host-port=127.0.0.1:0', '--project=p', '--import-data=saved', '--export-on-exit=saved'];
  let run = await ready(flags);
  for (const [how, stop] of [['SIGTERM', () => run.child.kill()], ['POST /shutdown', () => request(run.datastore, 'POST', '/shutdown')]])
    await check(`the export after ${how} has every acknowledged write`, async () => {
      const acknowledged = [], writers = writersOf(run, acknowledged);
      await run.until('both protocols write', () => ['byGrpc', 'byHttp'].every(by => acknowledged.some(name => name.startsWith(by))));
      await stop();
      assert.strictEqual(await run.ended, 0, run.log);
      await writers;
      run = await ready(flags);
      const there = new Set(await notesOf(datastoreAt(run.datastore)));
      assert.strictEqual(acknowledged.filter(name => !there.has(name)).length, 0);
    });
  run.child.kill();
  await run.ended;
}

script(async () => {
  await refusals();
  await temporary();
  await kept();
  await exported();
});
