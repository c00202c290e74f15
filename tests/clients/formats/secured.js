// A stored secured cluster of three hosts is upgraded offline. Its certificates, its administrator and its client's key go on working.
// It has the data that its release read, passes `strata check`, and its backup restores with the same data.
// The archive lacks the directory of the sockets, so each machine must make that again.
//   node secured.js BUILD   or, to make an archive,   node secured.js PROGRAMS --write
const { spawnSync } = require('child_process');
const fs = require('fs');
const path = require('path');
const { Cluster } = require('../../../bench/calls/cluster');
const { execute } = require('../../../bench/calls/host');
const { field } = require('../../../bench/failover/grpc');
const { Client, INSTANCE, PROJECT, key } = require('../../fleet/features/client');
const { assert, check, range, script, until } = require('../check');
const { archivesIn, command, inFolder, isAtLeast, pack, run, strata, unpack, untilNewestLevel, use } = require('./cluster');
const data = require('./data');

// An archive has its hosts' addresses. So the script runs in a network namespace of its own, where no other test can have them.
if (!process.env.STRATA_OWN_NETWORK) {
  if (spawnSync('unshare', ['--net', 'true']).status !== 0) {
    console.log('network namespaces are not permitted here');
    process.exit(77);
  }
  process.exit(spawnSync('unshare', ['--net', ...process.argv], { stdio: 'inherit', env: { ...process.env, STRATA_OWN_NETWORK: '1' } }).status ?? 1);
}
run('ip', 'link', 'set', 'lo', 'up');

const KEY_FILE = `${PROJECT}.json`, ROWS = { first: 'in a file', second: 'in the log' };

// A CA lasts ten years, and no flag changes that. With this library, the release's programs add a thousand years to each certificate.
const LONG_LIVED = `#include <openssl/asn1.h>
ASN1_TIME *ASN1_TIME_set(ASN1_TIME *to, time_t at) { return ASN1_TIME_adj(to, at, at > time(NULL) + 86400 ? 365000 : 0, 0); }`;

class StoredCluster extends Cluster {
  network = '10.99.0';
  environment = {};

  constructor(dir) {
    super({ programs: path.dirname(command()), secured: true, machines: 3, dir });
    // Release 1.3.0 cannot join from a host that may bind any address.
    const setUp = `. "$0"; net=${this.network}; hosts_make 3 && on 2 sh -c 'echo 0 >/proc/sys/net/ipv4/ip_nonlocal_bind' && echo "$space"`;
    this.namespace = run('bash', '-c', setUp, `${__dirname}/../../fleet/hosts.sh`).trim();
  }

  // The base class would give the jobs a path in its directory, and the archive is opened in another one.
  command(host, args) {
    const [program, words, options] = super.command(host, args);
    Object.assign(options.env, { STRATA_JOBS_DIR: undefined, XDG_CONFIG_HOME: `${this.dir}/config` }, this.environment);
    return [program, words, options];
  }

  // Each host waits for the others, so they start together.
  onAll(...args) {
    return Promise.all(this.hosts.map(host => execute(...this.command(host, args))));
  }

  // Returns a client at each host, with the key that the release issued.
  async clients() {
    this.keys[PROJECT] = JSON.parse(fs.readFileSync(`${this.dir}/${KEY_FILE}`));
    const clients = this.hosts.map(host => new Client(this, host));
    for (const client of clients) await until(`host ${client.number} answers`, () => answersOf(client).catch(error => assert.match(error.status ?? error.code, /UNAVAILABLE|ECONN/, error)));
    return clients;
  }
}

const addOrders = (client, ids) => client.datastore('commit', '', {
  mode: 'NON_TRANSACTIONAL',
  mutations: ids.map(id => ({ upsert: { key: key('', 'Order', `o${id}`), properties: { total: { integerValue: id * 7 % 10 } } } })),
});
// Bigtable's port of 1.1.0 does not answer REST.
const createTable = client => client.bigtable.call('google.bigtable.admin.v2.BigtableTableAdmin/CreateTable',
  field(1, INSTANCE), field(2, 'events'), field(3, field(3, field(1, 'f'), field(2))));
const answersOf = async client => ({ orders: await client.query('', 'SELECT * FROM `Order`'), byTotal: await client.query('', 'SELECT total FROM `Order`') });
const SELECT_ROWS = "SELECT CAST(_key AS STRING) AS k, CAST(f['q'] AS STRING) AS v FROM events";
const asSelected = rows => Object.entries(rows).map(([k, v]) => ({ k, v }));

// Each machine keeps a copy of the release's binaries, which is too large for an archive. No later release may run them, so these fail.
function replaceBinaries(folder) {
  for (const file of run('find', folder, '-path', '*/agent/versions/*/*', '-type', 'f', '-executable').trim().split('\n')) {
    fs.rmSync(file);
    fs.writeFileSync(file, '#!/bin/sh\nexit 1\n', { mode: 0o755 });
  }
}

async function write(folder, name) {
  const cluster = new StoredCluster(folder);
  fs.writeFileSync(`${folder}/long_lived.c`, LONG_LIVED);
  run('cc', '-shared', '-fPIC', '-o', `${folder}/long_lived.so`, `${folder}/long_lived.c`);
  cluster.environment = { LD_PRELOAD: `${folder}/long_lived.so` };
  try {
    cluster.strata(isAtLeast('1.2') ? 'cluster' : 'cell', 'init', ...cluster.machineFlags(1));
    for (const host of [2, 3]) cluster.on(host, ...cluster.joinArguments(host, cluster.strata('machine', 'token')));
    await until('the cluster has grown', () => cluster.table('shards').every(words => /\(voter.*\(voter/.test(words)));
    cluster.strata(isAtLeast('1.2') ? 'credentials' : 'key', 'create', '--project', PROJECT, '--role', 'admin', PROJECT);
    let [client] = await cluster.clients();
    await addOrders(client, range(20));
    await createTable(client);
    await client.write('events', { first: ROWS.first });
    await cluster.onAll('down', '--yes');
    await cluster.onAll('up');
    [client] = await cluster.clients();
    await addOrders(client, range(30).slice(15));
    await client.write('events', { second: ROWS.second });
    const answers = await answersOf(client);
    await cluster.onAll('down', '--yes', '--kill');
    replaceBinaries(folder);
    return pack(folder, name, answers, ['h1', 'h2', 'h3', KEY_FILE]);
  } finally {
    cluster.remove();
  }
}

async function compareRestored(vault, orders, rows) {
  data.up('--machines', '1');
  strata('backup', 'restore', vault);
  const lines = (...args) => strata(...args, '--project', PROJECT, '--json').trim().split('\n').map(line => JSON.parse(line));
  assert.deepStrictEqual(lines('gql', 'SELECT * FROM `Order`'), orders);
  assert.deepStrictEqual(lines('sql', SELECT_ROWS, '--instance', 'main'), rows);
  data.assertSound();
}

async function compare(folder, name) {
  const then = unpack(folder, name), cluster = new StoredCluster(folder), later = { ...ROWS, third: 'later' };
  try {
    await cluster.onAll('upgrade', 'offline', '--yes');
    await cluster.onAll('up');
    const clients = await cluster.clients(), [client] = clients;
    await untilNewestLevel(async () => (await cluster.onAll('upgrade', 'status')).map(({ stdout }) => stdout).join(''));
    for (const each of clients) assert.deepStrictEqual(await answersOf(each), then);
    assert.deepStrictEqual(await client.sql(SELECT_ROWS), asSelected(ROWS));
    client.token = 'none';
    await assert.rejects(answersOf(client), { status: 'UNAUTHENTICATED' });
    await addOrders(clients[1], [30]);
    await clients[2].write('events', { third: later.third });
    assert.match(await client.strata('check'), /nothing is wrong/);
    await client.strata('backup', 'create', `${folder}/vault`);
    const orders = (await client.strata('gql', 'SELECT * FROM `Order`', '--json')).trim().split('\n').map(line => JSON.parse(line));
    assert.strictEqual(orders.length, then.orders.length + 1);
    await cluster.onAll('down', '--yes', '--kill');
    await inFolder(() => compareRestored(`${folder}/vault`, orders, asSelected(later)));
  } finally {
    cluster.remove();
  }
}

script(async () => {
  const writes = process.argv[3] === '--write', version = use(writes ? process.argv[2] : `${process.argv[2]}/bin`);
  if (writes) return check(`${version} writes a secured cluster`, () => inFolder(folder => write(folder, `secured/${version}`)));
  for (const name of archivesIn('secured')) await check(`${name} has what it had, takes more, and its backup restores`, () => inFolder(folder => compare(folder, name)));
});
