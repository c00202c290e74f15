// A secured cluster of the previous release is upgraded, rolled back, upgraded again and finished, while clients write through both APIs.
// At each stage it has every acknowledged write and every past state, and its views follow their table.
// Afterwards the newest formats hold the release's data too.
// It has three machines, or with ZONES=1 two zones and a witness. tests/clients/upgrade/released runs this:   node upgrade.js OLD_BIN
'use strict';
const { spawnSync } = require('child_process');
const fs = require('fs');
const path = require('path');
const { execute } = require('../../bench/calls/host');
const { APIS } = require('../../bench/failover/apis');
const { FaultyCluster } = require('../../bench/failover/cluster');
const { Load, now } = require('../../bench/failover/load');
const { assert, check, script, sleep, until } = require('../clients/check');
const { Client, INSTANCE } = require('./features/client');
const { Documents } = require('./features/documents');

if (spawnSync('unshare', ['--net', 'true']).status !== 0) {
  console.log('network namespaces are not permitted here');
  process.exit(77);
}
const { NEW_STRATA, NEW_PACKAGE, ZONES } = process.env;
const ZONE_FLAGS = { north: [], south: ['--zone-of', 'north'], tower: ['--zone-of', 'north', '--witness'] };
const TRANSIENT = /^(UNAVAILABLE|DEADLINE_EXCEEDED|ABORTED|ECONNREFUSED|ECONNRESET|EPIPE)$/;
const CONNECTIONS_MAX = 1200; // The restarts cause a few hundred. A connection for each question would make thousands.
const UPGRADE_GID = 4242; // Only `strata upgrade` runs with this group, by which the packet filter knows its sockets.
const cluster = new FaultyCluster(process.argv[2]), documents = new Documents('documents');
const hostsOf = ZONES ? { Datastore: [1, 2], Bigtable: [1] } : { Datastore: cluster.hosts, Bigtable: cluster.hosts };
let zones, clients, loads; // `zones` has a client at the first host of each zone.

const commandVersion = () => cluster.strata('--version').trim().split(' ')[1];
const isHealthy = async ({ number }) => (await cluster.ask(number, 'status')).ok;

async function startZones() {
  const env = { ...process.env, XDG_CONFIG_HOME: `${cluster.dir}/config`, STRATA_DIR: undefined };
  const fromWorkstation = (...args) => execute(`${cluster.programs}/strata`, args, { env, cwd: cluster.dir });
  cluster.makeHosts();
  cluster.ca = `${cluster.dir}/roots.pem`;
  for (const host of cluster.hosts) {
    const [name, flags] = Object.entries(ZONE_FLAGS)[host - 1];
    cluster.on(host, 'cluster', 'init', '--name', name, ...flags, ...cluster.machineFlags(host));
    fs.appendFileSync(cluster.ca, fs.readFileSync(`${cluster.dir}/h${host}/credentials/cell.pem`));
    await fromWorkstation(...cluster.on(host, 'admin', 'token', 'anna').match(/^strata (.*)/m)[1].split(' '));
  }
  await fromWorkstation('zones', 'connect', ...Object.keys(ZONE_FLAGS));
  await until('all zones vote', () => cluster.table('shards').every(words => /\(voter/.test(words) && /\(witness/.test(words)));
}

async function untilServing() {
  for (const zone of zones) await until(() => isHealthy(zone)).catch(() => zone.strata('status'));
  for (const client of clients) await until(`host ${client.number} is ready`, () => client.isReady());
}

// The release's materialized views follow a table that changes at each stage.
const pets = {
  species: {},
  async create(client) {
    await client.createTable('pets', {});
    const views = {
      herds: "SELECT CAST(f['q'] AS STRING) AS species, COUNT(*) AS n FROM pets GROUP BY species",
      by_species: "SELECT CAST(f['q'] AS STRING) AS species, _key AS pet FROM pets ORDER BY species, pet",
    };
    for (const [id, query] of Object.entries(views)) await client.rest('POST', `/v2/${INSTANCE}/materializedViews?materializedViewId=${id}`, { query });
    await this.change(client);
  },
  // It adds a cat, and turns the previous one into a dog.
  async change(client) {
    const count = Object.keys(this.species).length, rows = { [`pet${count}`]: 'cat', ...count && { [`pet${count - 1}`]: 'dog' } };
    Object.assign(this.species, rows);
    client.bigtable.session?.destroy(); // Its server may have restarted since.
    await client.write('pets', rows);
    await client.untilView('SELECT CAST(pet AS STRING) AS pet, species FROM by_species ORDER BY pet',
      Object.entries(this.species).map(([pet, species]) => ({ pet, species })));
    await client.untilView('SELECT species, n FROM herds ORDER BY species', [{ species: 'cat', n: 1 }, ...count ? [{ species: 'dog', n: count }] : []]);
  },
};

async function start() {
  await (ZONES ? startZones() : cluster.startHosts([]));
  [zones, clients] = [ZONES ? cluster.hosts : [1], hostsOf.Datastore].map(hosts => hosts.map(host => new Client(cluster, host)));
  loads = APIS.map(api => new Load(api, Object.assign(Object.create(cluster), { hosts: hostsOf[api.name] })));
  await untilServing();
  for (const load of loads) await load.prepare();
  await documents.create(clients[0], 10);
  await pets.create(clients[0]);
  for (const zone of zones) await zone.strata('setting', 'set', 'spread-commits', '0'); // or the quiet shards would merge
  for (const move of [['-', 'Document/150', '1'], ['Document/150', '-', '2']]) await zones[0].strata('entity-groups', 'move', ...move, '--database', 'documents');
  await zones[0].strata('backup', 'create', 'vault');
  for (const load of loads) load.start();
}

async function rewriteDuring(work) {
  let ended = false, turn = 0;
  const isTransient = error => assert.match(error.status ?? error.code, TRANSIENT, error);
  const rewrite = async () => {
    for (; !ended; await sleep(300)) await until(() => documents.rewriteBatch(clients[turn++ % clients.length]).then(() => true, isTransient));
  };
  await Promise.all([work().finally(() => { ended = true; }), rewrite()]);
}

// The longest time in which some shard or tablet has acknowledged no write. It is only reported.
function longestPause({ api, requests }, since) {
  const last = new Map();
  let longest = 0;
  for (const { what, end } of requests.filter(call => call.what.startsWith('write') && !call.error && call.end > since)) {
    longest = Math.max(longest, end - (last.get(what) ?? since));
    last.set(what, end);
  }
  return `${api.name} paused for at most ${longest.toFixed(1)} s`;
}

const stage = (name, work) => check(name, async () => {
  const began = now();
  await rewriteDuring(work);
  await untilServing();
  for (const { acknowledged } of loads) {
    const before = [...acknowledged.values()].map(keys => [keys, keys.length]);
    await until('each shard and tablet takes writes', () => before.every(([keys, count]) => keys.length > count));
  }
  await pets.change(clients[0]);
  await documents.snapshot(clients[0]);
  for (const client of clients) await documents.verifyAllTimes(client);
  for (const zone of zones.slice(0, 2)) assert.match(await zone.strata('check'), /nothing is wrong/);
  return loads.map(load => longestPause(load, began)).join(', ');
});

async function changeTo(version, args, afterFirstZone = () => {}) {
  for (const zone of zones) {
    const [program, words, options] = cluster.command(zone.number, ['upgrade', ...args]);
    await execute(program, words, { ...options, gid: UPGRADE_GID }).catch(error => assert.fail(error.message + error.stdout));
    const processes = (await zone.strata('upgrade', 'status')).trim().split('\n').slice(1, -1);
    const others = processes.filter(line => line.split(/ +/)[2] !== version);
    assert(processes.length > 0 && others.length === 0, `not at ${version}: ${others.join('; ')}`);
    if (ZONES && zone === zones[0]) await afterFirstZone();
  }
}

// The other zones run the release, whose machines tell no other zone their version.
const finishIsRefused = () => assert.rejects(zones[0].strata('upgrade', 'finish', '--yes'), /of (south|tower) still runs an older release/);

// Counts the TCP connections that `strata upgrade` begins on the first host. Those of the daemons grow with the time that the upgrade takes.
const connections = {
  startCounting: () => cluster.nft(1, `table ip test {
    counter begun {}
    chain output { type filter hook output priority 0; meta skgid ${UPGRADE_GID} tcp flags syn / syn,ack counter name begun; }
  }`),
  count: async () => Number(/packets (\d+)/.exec((await cluster.nft(1, 'list counter ip test begun')).stdout)[1]),
};

async function finishUpgrade() {
  for (const zone of zones) {
    await zone.strata('upgrade', 'finish', '--yes');
    await until('all have the newest level', async () => (await zone.strata('upgrade', 'status')).match(/ \d+ of \d+ /g).every(text => / (\d+) of \1 /.test(text)));
    await zone.strata('scaling', 'on');
  }
}

async function main() {
  await start();
  const [first] = clients, inBackup = documents.present(), oldPrograms = cluster.programs, OLD = commandVersion();
  cluster.programs = path.dirname(NEW_STRATA);
  const NEW = commandVersion();

  await stage(`from ${OLD} to ${NEW}`, () => changeTo(NEW, [NEW_PACKAGE, '--watch', '0'], finishIsRefused));
  await check("the release's inner keys answer before the finish", () => documents.verifyInnerKeys(first));
  await stage("back, and checked by the release's command", async () => {
    await changeTo(OLD, ['rollback']);
    cluster.programs = oldPrograms;
  });
  cluster.programs = path.dirname(NEW_STRATA);
  await connections.startCounting();
  await stage('forward again', () => changeTo(NEW, [NEW_PACKAGE, '--watch', '0']));
  await check('the upgrade keeps its connections between two surveys', async () => {
    const opened = await connections.count();
    assert(opened > 0 && opened < CONNECTIONS_MAX, `${opened} connections were opened`);
    return `${opened} connections`;
  });
  await stage('finished, with old versions in history files', async () => {
    await finishUpgrade();
    for (const zone of zones.slice(0, 2)) await documents.untilInHistoryFiles(zone);
  });
  await stage('after a power cut', async () => {
    for (const host of cluster.hosts) cluster.kill(host);
    await Promise.all(cluster.hosts.map(host => execute(...cluster.command(host, ['up']))));
  });
  await check("inner keys are indexed, also in a clone of the release's time and in its backup", async () => {
    const [{ readTime, rows }] = documents.snapshots;
    await first.strata('backup', 'clone', '--database', 'documents', '--at', readTime, '--as', 'cloned');
    await first.strata('backup', 'restore', 'vault', '--database', 'documents', '--as', 'restored');
    for (const [databaseId, state] of Object.entries({ documents: documents.present(), cloned: { rows }, restored: inBackup })) {
      await documents.verify(clients[1], state, databaseId);
      await documents.verifyInnerKeys(clients[1], state, databaseId);
    }
  });
  await check('every acknowledged write is there', async () => {
    const results = await Promise.all(loads.map(load => load.finish()));
    for (const { lost, unread } of results) assert.deepStrictEqual({ lost, unread }, { lost: 0, unread: 0 });
    return `${results.map(({ written }) => written).join(' and ')} writes, and ${documents.commits} commits of documents`;
  });
}

process.on('exit', () => cluster.remove());
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));
script(main);
