// A machine that declares 32 cores and 64 GiB runs four queryservers and four tabletservers behind its two client ports. Connections must
// spread over them, and the end of one task must cost the clients of the others no call, except a write that was being forwarded
// to a killed tabletserver. The clients here never repeat a call.
const { once } = require('events');
const fs = require('fs');
const path = require('path');
const { execFileSync, spawn } = require('child_process');
const grpc = require('@grpc/grpc-js');
const { v1 } = require('@google-cloud/datastore');
const { Bigtable, v2 } = require('@google-cloud/bigtable');
const { assert, check, range, script, sleep, strata, until } = require('./check');
const { processes } = require('./processes');

const TASKS = 4, CONNECTIONS = 3 * TASKS, projectId = 'large', ONCE = { retry: null, timeout: 60000 };
const tableName = `projects/${projectId}/instances/i/tables/t`;
const key = name => ({ partitionId: { projectId }, path: [{ kind: 'K', name }] });
const upsert = (name, n) => ({ upsert: { key: key(name), properties: { n: { integerValue: n } } } });
const numberOf = reply => Number(reply.found[0].entity.properties.n.integerValue);
const setCell = { familyName: 'cf', columnQualifier: Buffer.from('c'), value: Buffer.from('v'), timestampMicros: 0 };
const APIS = {
  queryserver: { endpoint: process.env.DATASTORE_EMULATOR_HOST, Client: v1.DatastoreClient,
    write: (client, name) => client.commit({ projectId, mode: 'NON_TRANSACTIONAL', mutations: [upsert(name, Date.now())] }, ONCE) },
  tabletserver: { endpoint: process.env.BIGTABLE_EMULATOR_HOST, Client: v2.BigtableClient,
    write: (client, name) => client.mutateRow({ tableName, rowKey: Buffer.from(name), mutations: [{ setCell }] }, ONCE) },
};

const tasksOf = job => processes().filter(one => one.name.startsWith(`${job}/`));
const portOf = job => Number(APIS[job].endpoint.split(':')[1]);
const healthy = () => until('the cluster is healthy', () => strata('status').then(() => true, () => false));
// The server's ends of the connections to a port, as the kernel names them.
const socketsAt = port => fs.readFileSync('/proc/net/tcp', 'utf8').split('\n').slice(1, -1).map(line => line.trim().split(/\s+/))
  .filter(fields => parseInt(fields[1].split(':')[1], 16) === port && fields[3] === '01').map(fields => `socket:[${fields[9]}]`);
const holds = (pid, socket) => fs.readdirSync(`/proc/${pid}/fd`).some(fd => {
  try {
    return fs.readlinkSync(`/proc/${pid}/fd/${fd}`) === socket;
  } catch {
    return false; // it was closed meanwhile
  }
});

// Returns clients with a connection each, and the task that has accepted it.
async function connect(job) {
  const { Client, write } = APIS[job], all = [];
  for (const i of range(CONNECTIONS)) {
    const before = socketsAt(portOf(job));
    const client = new Client({ projectId, servicePath: '127.0.0.1', port: portOf(job), sslCreds: grpc.credentials.createInsecure(),
      'grpc.use_local_subchannel_pool': 1, 'grpc.enable_retries': 0 });
    await write(client, `c${i}`);
    const socket = socketsAt(portOf(job)).find(one => !before.includes(one));
    all.push({ client, write: () => write(client, `c${i}`), task: tasksOf(job).find(one => holds(one.pid, socket)) });
  }
  return all;
}
const close = connections => Promise.all(connections.map(one => one.client.close()));

// Writes on each connection during `work`, and a few times more. Returns the number of calls, and the failures.
// The first failure of each connection does not count if it matches `excused`.
async function underLoad(connections, work, excused) {
  const failures = [];
  let calls = 0, over = false;
  const writers = connections.map(async ({ write, task }) => {
    const own = [];
    for (let after = 0; after < 5; after += over, calls++, await sleep(50))
      await write().catch(error => own.push(`${task.name}: ${error.message}`));
    failures.push(...own.slice(own.length && excused?.test(own[0]) ? 1 : 0));
  });
  await work().finally(() => over = true);
  await Promise.all(writers);
  return { calls, failures };
}

async function setting(task, name) {
  return new RegExp(`^${name}: (\\S+)`, 'm').exec(await strata('page', task, 'configz'))[1];
}

async function main() {
  await new Bigtable({ projectId, metricsEnabled: false }).instance('i').table('t').create({ families: ['cf'] });
  await check('the tabletservers divide half of the memory, and size their caches by it', async () => {
    assert.strictEqual(await setting('tabletserver/3', 'block-cache-bytes'), '1664MiB');
    assert.strictEqual(await setting('tabletserver/3', 'memory-bytes-max'), '512MiB');
  });

  for (const job of Object.keys(APIS)) {
    await check(`connections spread over four ${job}s`, async () => {
      const connections = await connect(job);
      const counts = tasksOf(job).map(task => connections.filter(one => one.task.pid === task.pid).length);
      await close(connections);
      assert(counts.length === TASKS && counts.every(count => count > 0), `${counts}`);
      return counts.join(' + ');
    });
    for (const signal of ['SIGKILL', 'SIGTERM'])
      await check(`${signal} to a ${job} fails no call at the others`, async () => {
        const connections = await connect(job), victim = connections[0].task;
        // A tabletserver cannot know whether the killed owner of a row has applied a write that it forwarded, so it must not repeat it.
        const excused = job === 'tabletserver' && signal === 'SIGKILL' ? /: 14 UNAVAILABLE: .* may have been written/ : undefined;
        const { calls, failures } = await underLoad(connections.filter(one => one.task.pid !== victim.pid), async () => {
          process.kill(victim.pid, signal);
          await until('it runs again', () => tasksOf(job).some(one => one.name === victim.name && one.pid !== victim.pid));
          await healthy();
        }, excused);
        await close(connections);
        assert.deepStrictEqual(failures, []);
        return `${calls} calls`;
      });
  }

  await check('a transaction works whichever task each call reaches', async () => {
    const connections = await connect('queryserver');
    const clients = tasksOf('queryserver').map(task => connections.find(one => one.task.pid === task.pid).client);
    const commit = (client, transaction, n) => client.commit({ projectId, mode: 'TRANSACTIONAL', transaction, mutations: [upsert('t', n)] }, ONCE);
    const read = async (client, readOptions) => numberOf((await client.lookup({ projectId, keys: [key('t')], readOptions }, ONCE))[0]);
    const begin = async client => (await client.beginTransaction({ projectId }, ONCE))[0].transaction;
    await commit(clients[0], await begin(clients[1]), 0);
    for (const i of range(TASKS)) {
      const [a, b, c, d] = range(TASKS).map(k => clients[(i + k) % TASKS]), transaction = await begin(a);
      await commit(c, transaction, await read(b, { transaction }) + 1);
      assert.strictEqual(await read(d), i + 1);
    }
    await close(connections);
  });

  // The upgrade is interrupted before it restarts the only clustermaster, which is no part of this test.
  await check('an upgrade replaces all of these tasks, and their clients go on at the others', async () => {
    const other = path.join(process.env.STRATA_DIR, 'other');
    execFileSync(path.join(__dirname, '../support/other-version'), [path.join(process.env.STRATA, '../..'), other, '9.9.9']);
    const connections = [...await connect('queryserver'), ...await connect('tabletserver')];
    const { calls, failures } = await underLoad(connections, async () => {
      const upgrade = spawn(process.env.STRATA, ['upgrade', '--watch', '0', path.join(other, 'bin')]);
      let output = '';
      const done = () => (output.match(/^(query|tablet)server\/\d runs 9\.9\.9/gm) ?? []).length === 2 * TASKS;
      upgrade.stdout.on('data', text => (output += text, done() && upgrade.kill()));
      upgrade.stderr.on('data', text => output += text);
      await once(upgrade, 'close');
      assert(done(), output);
    });
    await close(connections);
    // A stopping task refuses a call that crosses its GOAWAY. gRPC sends such a call again, unless it is told not to, as here.
    // grpc-js has another text for that refusal if it comes while the request is being written.
    assert.deepStrictEqual(failures.filter(text => !/Stream refused|NGHTTP2_REFUSED_STREAM/.test(text)), []);
    return `${calls} calls, ${failures.length} refused`;
  });
}

script(main);
