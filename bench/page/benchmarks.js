// benchmarks.js: the commands whose results make the performance page, in the order in which they run.
// BUILD stands for the build directory, and DATA for a directory that they share. `small` has the further flags of a trial.
'use strict';

/** @typedef {{command: string, small?: string}} Benchmark */

const CALLS = 'calls/run Strata=BUILD', BRIEF = '--rounds 1 --seconds 0.05';

/** @type {Record<string, Benchmark>} */
const BENCHMARKS = {
  steady: { command: `${CALLS} --suites steady --seconds 2`, small: `${BRIEF} --rows 200 --updates 2 --wait 1 --tasks 100,700 --session-seconds 1` },
  latency: { command: `${CALLS} --suites steady --phases latency`, small: '--rows 200 --wait 1 --seconds 0.1' },
  writes: { command: `${CALLS} --suites steady --phases writes`, small: `${BRIEF} --rows 200 --wait 1` },
  orders: { command: `${CALLS} --suites orders --data DATA --operations load,lookup,query,count,sum,export,index`, small: `${BRIEF} --rows 200` },
  uncached: { command: `${CALLS} --suites orders --data DATA --operations lookup,query --cache-bytes 25165824`, small: `${BRIEF} --rows 200` },
  contention: { command: `${CALLS} --suites contention`, small: BRIEF },
  shards: { command: `${CALLS} --suites shards`, small: `${BRIEF} --rows 300` },
  neighbours: { command: `${CALLS} --flood project,import,index --flood-operation upsert --rounds 3`, small: `${BRIEF} --flood-rows 500` },
  tls: { command: `${CALLS} --suites tls,idle --rounds 3 --seconds 1`, small: `${BRIEF} --rows 100` },
  features: { command: `${CALLS} --suites features`, small: `${BRIEF} --rows 500` },
  tenants: { command: 'tenants/run BUILD --walks strata.export|one.index|statistics', small: '--entities 200' },
  bigtable: { command: `${CALLS} --suites bigtable --rounds 3 --seconds 1`, small: `${BRIEF} --table-rows 1000` },
  views: { command: 'views/run BUILD --min-max --rows 200000 --seconds 30', small: '--rows 1000 --seconds 2 --rate 50' },
  moves: { command: 'moves/run BUILD', small: '2 1' },
  emulator: { command: 'emulator/run BUILD 3' },
  zones: { command: 'zones/run BUILD', small: '1' },
  threads: { command: 'growth/run BUILD --phases threads', small: '--rows 2000 --rounds 1 --round-seconds 1' },
  faults: { command: 'failover/hosts BUILD/bin --faults kill,link,loss,disk-hang --parallel 4', small: '--hosts 1 --seconds 10' },
};

module.exports = { BENCHMARKS };
