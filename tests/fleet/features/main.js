// Backups and recovery know every feature in this directory. A secured cluster of three hosts uses them all, and is restored into a second
// cluster. Its first machine is then degraded, and is the only one to survive.   node main.js STRATA
// A feature's `use` leaves something in a cluster, and its `verify` finds that after the restore or the recovery.
'use strict';
const { execFileSync, spawnSync } = require('child_process');
const path = require('path');
const { Cluster } = require('../../../bench/calls/cluster');
const { FaultyCluster } = require('../../../bench/failover/cluster');
const { assert, check, script, sleep, until } = require('../../clients/check');
const { BIGTABLE } = require('./bigtable');
const { Client, PROJECT } = require('./client');
const { DATASTORE } = require('./datastore');
const { ONLY_IN_CLUSTER } = require('./only_in_cluster');

if (spawnSync('unshare', ['--net', 'true']).status !== 0) {
  console.log('network namespaces are not permitted here');
  process.exit(77);
}
const IN_BACKUPS = [...DATASTORE, ...BIGTABLE];
const DOUBT_MS = 13000; // Recovery promises nothing for the last seconds before a failure.
process.env.STRATA_FAULTS = 'txlayer_busy_with_reads=off'; // It allows fault injection.
const programs = path.dirname(path.resolve(process.argv[2]));
const cluster = new FaultyCluster(programs), spare = new Cluster({ programs, secured: true, machines: 1 });

async function statusSays(host, pattern) {
  let text;
  await until(async () => pattern.test(text = (await cluster.ask(host, 'status')).text)).catch(() => assert.fail(`no ${pattern} in:\n${text}`));
}
const replicated = () => statusSays(1, /1 of the machines without a halt\nblocks: (\d+) of \1 replicas of sealed blocks are available\n/);

async function connect(to) {
  const client = new Client(to);
  await until('both endpoints are ready', () => client.isReady());
  return client;
}

async function use(client, features) {
  for (const feature of features) await check(`used: ${feature.name}`, async () => { await feature.use(client); });
}

async function verify(stage, client, features) {
  for (const feature of features) await check(`${stage}: ${feature.name}`, () => feature.verify(client));
  await check(`${stage}: the project and the jobs are listed`, async () => {
    assert.match(await client.strata('project', 'list'), new RegExp(`^${PROJECT} `, 'm'));
    assert.strictEqual((await client.json('job', 'show', 'txserver')).spec.name, 'txserver');
  });
  await check(`${stage}: all rows and indexes`, async () => assert.match(await client.strata('check'), /nothing is wrong/));
}

async function restore(client) {
  await client.strata('backup', 'create', 'vault');
  await spare.startHosts(['--shards', '3']); // The databases then begin on other shards than in the first cluster.
  const restored = await connect(spare);
  await restored.strata('backup', 'restore', `${cluster.dir}/vault`);
  return restored;
}

async function recover(client) {
  await sleep(DOUBT_MS);
  await replicated();
  await cluster.nft(1, `table ip test { chain input { type filter hook input priority 0; ip saddr != ${cluster.address(1)} tcp dport 7341 drop; }; }`);
  await statusSays(3, /machine m1 is degraded/);
  for (const host of [2, 3]) cluster.kill(host);
  await until('the endpoints say that they cannot serve', async () => !await client.isReady());
  console.log(await client.strata('recover', 'cluster', '--lost', 'm2,m3', '--yes'));
  await client.strata('check', 'accept', '--yes'); // so that a feature's files are gone if recovery has taken them for unused
  await until('both endpoints are ready', () => client.isReady());
}

async function main() {
  await cluster.startHosts([]);
  await replicated();
  const client = await connect(cluster);
  await use(client, IN_BACKUPS);
  const restored = await restore(client);
  await verify('restored', restored, IN_BACKUPS);
  await use(client, ONLY_IN_CLUSTER);
  await recover(client);
  await verify('recovered', client, [...IN_BACKUPS, ...ONLY_IN_CLUSTER]);

  await check('the recovered cluster is healthy, and its backup is complete', async () => {
    await statusSays(1, /^Cluster main is healthy/);
    for (const verb of ['create', 'verify']) await client.strata('backup', verb, 'vault');
  });
  await check('strata copy brings the restored cluster up to date', async () => {
    for (const [api, ...part] of [['datastore', '--database', 'half'], ['datastore', '--database', 'tenants'], ['bigtable', '--instance', 'main']]) {
      const copy = flag => restored.strata('copy', api, ...part, '--project', PROJECT, ...client.copyFlags('from', api), ...restored.copyFlags('to', api), flag);
      await copy('--overwrite');
      await copy('--verify');
    }
    assert.strictEqual(await restored.count('half', 'Sale'), await client.count('half', 'Sale'));
    assert.deepStrictEqual(await restored.sql('SELECT COUNT(*) AS n FROM first_copy'), [{ n: 1 }]);
  });
  await check('strata copy does not follow a source that has lost a kind', async () => {
    const copy = (...flags) => restored.strata('copy', 'datastore', '--database', 'half', '--project', PROJECT,
      ...client.copyFlags('from', 'datastore'), ...restored.copyFlags('to', 'datastore'), '--catch-up', ...flags);
    const sales = await client.count('half', 'Sale');
    await client.strata('delete', '--kinds', 'Sale', '--yes', '--database', 'half');
    await assert.rejects(copy(), /the source lacks/);
    assert.strictEqual(await restored.count('half', 'Sale'), sales);
    await copy('--allow-mass-delete');
    assert.strictEqual(await restored.count('half', 'Sale'), 0);
  });
  await check('the recovered cluster returns after its certificates have expired', async () => {
    const tickets = await client.count('tickets', 'Ticket');
    cluster.kill(1);
    execFileSync('bash', ['-ec', '. "$0"; expire h1/credentials h1/admin', `${__dirname}/../dates.sh`], { cwd: cluster.dir });
    assert.match(await client.strata('ca', 'renew'), /machine m1 has a new certificate/);
    await client.strata('up');
    await until('both endpoints are ready', () => client.isReady());
    assert.strictEqual(await client.count('tickets', 'Ticket'), tickets);
  });
}

process.on('exit', () => [cluster, spare].forEach(one => one.remove()));
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));
script(main);
