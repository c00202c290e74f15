// threads.js: the phase threads. A host runs one txserver, on one thread. So on hosts with enough cores, the busiest txserver's time for
// a request bounds what one database can serve. This phase measures that time without quotas, in a new cluster for each layout.
'use strict';
const { retry, procEntry } = require('../calls/host');
const { sum, column, show, median, spread, save, printTable } = require('../calls/report');
const { GrowingCluster, PROJECT } = require('./cluster');
const { LAYOUTS, LOADS } = require('./layouts');
const options = require('./options');
const { say } = require('./timeline');

// The shares of the followers need some seconds to even out the threads.
const WARM_S = { alone: 2, followers: 12 };
const SETTLED_MS = 11000; // A leader looks every 5 s whether it should hand its shard over.

// The first field is the time that the process's main thread has run, in ns.
const threadSeconds = pid => Number(procEntry(pid, 'schedstat').split(' ')[0]) / 1e9;

// The first shard of the database, and others with a leader of their own.
function ownersOf(cluster, count) {
  const [[first]] = cluster.table('entity-groups', '--project', PROJECT), shards = cluster.table('shards'), owners = new Map();
  for (const [shard, leader] of [shards.find(([shard]) => shard === first), ...shards]) if (leader !== 'none' && !owners.has(leader)) owners.set(leader, shard);
  if (owners.size < count) throw new Error(`only ${owners.size} txservers lead a shard`);
  return [...owners.values()].slice(0, count).map(shard => shard.split('-')[1]);
}

function checkLayout(cluster, { machines, owners }) {
  const leaders = new Set(cluster.table('entity-groups', '--project', PROJECT).map(words => words[1])).size;
  const endpoints = cluster.strata('ps').match(/^queryserver\/.* running /gm).length;
  if (leaders !== owners || endpoints !== machines) throw new Error(`the database has ${leaders} leaders and ${endpoints} queryservers`);
}

// Leaders go to their places some seconds after a shard's members have changed.
async function awaitLeaders(cluster, machines) {
  let last, since;
  await retry(() => {
    const leaders = cluster.table('shards').map(([, leader]) => leader);
    if (leaders.join() !== last) [last, since] = [leaders.join(), Date.now()];
    if (new Set(leaders).size !== machines || Date.now() - since < SETTLED_MS) throw new Error('the leaders have not settled on all txservers');
  });
}

async function arrange(cluster, layout) {
  await cluster.create();
  for (const words of ['scaling off', 'setting set spread-commits 0', `setting set follower-reads ${layout.followers}`]) cluster.strata(...words.split(' '));
  if (layout.machines > cluster.hosts.length) {
    await cluster.grow(() => {});
    cluster.strata('job', 'scale', 'queryserver', String(layout.machines));
    await cluster.ask('shards', 'servers', String(layout.machines));
    const missing = layout.machines - cluster.table('shards').length;
    if (missing > 0) await cluster.ask('shards', 'add', String(missing));
  }
  await cluster.load();
  await awaitLeaders(cluster, layout.machines);
  for (const [part, shard] of ownersOf(cluster, layout.owners).entries())
    if (part) cluster.strata('entity-groups', 'move', `Order/${Math.ceil(options.rows * part / layout.owners)}`, '-', shard, '--project', PROJECT);
  await retry(() => checkLayout(cluster, layout));
}

// The load balancer gives each queryserver one of the connections.
async function round(cluster, layout, load, seconds) {
  const servers = cluster.census().filter(({ isServer }) => isServer), txservers = servers.filter(({ kind }) => kind === 'txserver');
  const before = txservers.map(({ pid }) => threadSeconds(pid));
  const result = await cluster.generate(
    { ...load.flags, connections: layout.machines, seconds, cold: true, pids: column(servers, 'pid').join() });
  const threads = txservers.map(({ pid }, index) => (threadSeconds(pid) - before[index]) * 1e6 / result.done);
  return {
    busiest: Math.max(...threads), txservers: sum(threads), all: sum(column(result.processes, 'cpu_s')) * 1e6 / result.done,
    rate: result.done / result.seconds,
  };
}

async function measure(cluster, build, name) {
  const layout = LAYOUTS[name], rows = [];
  await arrange(cluster, layout);
  for (const key of options.loads.split(',').filter(key => !layout.followers || LOADS[key].onlyReads)) {
    const rounds = [];
    await round(cluster, layout, LOADS[key], Math.min(WARM_S[layout.followers ? 'followers' : 'alone'], 4 * options['round-seconds']));
    while (rounds.length < options.rounds) rounds.push(await round(cluster, layout, LOADS[key], options['round-seconds']));
    checkLayout(cluster, layout);
    for (const figures of rounds) save(`${name}: ${key}`, figures);
    rows.push({
      load: key, layout: name, '': build.name, 'busiest thread': spread(column(rounds, 'busiest')), 'all txservers': show(median(column(rounds, 'txservers'))),
      'all servers': show(median(column(rounds, 'all'))), 'calls/s': show(median(column(rounds, 'rate'))),
    });
    say(Object.values(rows.at(-1)).join('  '));
  }
  return rows;
}

// `onCluster` is told of the cluster that runs, so that it can be removed after a signal.
async function threads(onCluster) {
  const rows = [];
  for (const name of options.layouts.split(',')) {
    for (const build of options.builds) {
      const cluster = new GrowingCluster(build.programs);
      onCluster(cluster);
      rows.push(...await measure(cluster, build, name));
      cluster.remove();
      onCluster(undefined);
    }
  }
  printTable('== CPU time for a call, in us; rounds as median (min-max)', rows);
}

module.exports = { threads };
