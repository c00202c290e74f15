// usage.js: each machine's CPU use by job, which shows what bounds a rate.
'use strict';
const os = require('os');
const { SERVERS, sum, show, printTable } = require('../calls/report');
const options = require('./options');

const JOBS = [...SERVERS, 'compactor'];

const takeReading = cluster => ({
  ms: performance.now(), processes: cluster.census(), idleMs: sum(os.cpus().map(({ times }) => times.idle)),
  throttled: new Map([...cluster.quotas].map(([host, quota]) => [host, quota.throttledPeriods()])),
});

// A process that has ended since the reading `before` is left out.
function printUsage(title, cluster, before) {
  const after = takeReading(cluster), ms = after.ms - before.ms, earlier = new Map(before.processes.map(({ pid, cpu }) => [pid, cpu]));
  function millicores(isChosen) {
    const used = after.processes.filter(isChosen).map(({ pid, cpu }) => cpu - (earlier.get(pid) ?? 0));
    return used.length ? (sum(used) * 1e6 / ms).toFixed(0) : '-';
  }
  printTable(`${title}: millicores in the last ${show(ms / 1000)} s, of ${options.millicores} for each machine`, cluster.hosts.map(host => {
    const of = isChosen => millicores(process => process.host === host && isChosen(process.kind));
    return {
      '': `m${host}`, all: of(() => true), ...Object.fromEntries(JOBS.map(job => [job, of(kind => kind === job)])), others: of(kind => !JOBS.includes(kind)),
      'periods throttled': `${(100 * (after.throttled.get(host) - before.throttled.get(host)) * options['period-ms'] / ms).toFixed(0)} %`,
      connections: String(cluster.connections(host) || ''),
    };
  }));
  const [balancer, generators, loops] = ['haproxy', 'bench_calls', 'awk'].map(name => millicores(({ kind }) => kind === name));
  console.log(`  HAProxy ${balancer}, generators ${generators}, idle on this computer ${(1000 * (after.idleMs - before.idleMs) / ms + (Number(loops) || 0)).toFixed(0)}\n`);
}

module.exports = { takeReading, printUsage };
