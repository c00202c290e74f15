// A firewall closes one task's port on the first of three hosts, and then all its ports. Every endpoint goes on serving.   node partial.js STRATA
'use strict';
const assert = require('assert');
const { spawnSync } = require('child_process');
const path = require('path');
const { setTimeout: sleep } = require('timers/promises');
const { APIS } = require('../../bench/failover/apis');
const { FaultyCluster } = require('../../bench/failover/cluster');
const { Load, now } = require('../../bench/failover/load');
const { servingHosts } = require('../../bench/failover/measure');

if (spawnSync('unshare', ['--net', 'true']).status !== 0) {
  console.log('network namespaces are not permitted here');
  process.exit(77);
}
const cluster = new FaultyCluster(path.dirname(path.resolve(process.argv[2])));

async function eventually(check) {
  for (const end = now() + 120; now() < end; await sleep(300)) {
    if (await check().then(() => true, () => false)) return;
  }
  await check();
}

async function main() {
  await cluster.startHosts([]);
  await eventually(async () => assert.match((await cluster.ask(3, 'status')).text, /1 of the machines without a halt/));
  const loads = APIS.map(api => new Load(api, cluster)), address = cluster.address(1);
  for (const load of loads) await load.prepare();
  for (const load of loads) load.start();
  await cluster.nft(1, 'table ip test { chain input { type filter hook input priority 0; }; }');

  async function close(rule, cause) {
    await cluster.nft(1, `insert rule ip test input ip saddr != ${address} tcp dport ${rule}`);
    const summary = new RegExp(`^Cluster main is not healthy: machine m1 is degraded: connections from m[23m, ]+ to m1 ${cause}`);
    await eventually(async () => assert.match((await cluster.ask(3, 'status')).text, summary));
    await sleep(2000);
    await eventually(async () => loads.forEach(load => assert.deepStrictEqual(servingHosts(load, now() - 2, now()), [1, 2, 3], load.api.name)));
    console.log(`ok: ${rule}`);
  }
  const [, port] = (await cluster.ask(3, 'status')).text.match(/^txserver\/\d+ +m1 .*?:(\d+)/m);
  await close(`${port} reject with tcp reset`, `are refused \\(${address}:${port}\\)`);
  await close('7339-7399 drop', 'time out');

  assert.match((await cluster.ask(3, 'machine', 'list')).text, /^m1 .* open,degraded /m);
  for (const { written, lost, unread } of await Promise.all(loads.map(load => load.finish()))) {
    assert(written > 0 && !lost && !unread, `${lost} of ${written} writes are lost, and ${unread} unread`);
  }
}

process.on('exit', () => cluster.remove());
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));
main().then(() => process.exit(0), error => {
  console.error(error);
  process.exit(1);
});
