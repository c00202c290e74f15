// phases.js: what the suite steady measures at one side. suite.js decides when.
'use strict';
const { spawnSync } = require('child_process');
const { setTimeout: sleep } = require('timers/promises');
const { generatorArguments } = require('../generator');
const { execute, proportionalMiB } = require('../host');
const options = require('../options');
const { reading, usedSince, measureCalls } = require('../orders/measure');
const { measureExport } = require('../orders/suite');
const { sum } = require('../report');
const { PROJECT } = require('../strata');
const { record } = require('./report');

const COMMIT_ROWS = 20, WRITERS = 8, READERS = 32, POLLS_MAX = 100, TTL_EVERY_S = 2, ENDLESS_S = 1e6;
const SMALL_READS = ['lookup', 'query', 'top'];

// The generator's checks depend on these. suite.js sets `repricedSince` once every order has been updated.
// A side has `answers` during a round of reads without writers.
const knownOf = side => ({ 'repriced-since': side.repricedSince, 'no-writers': side.answers !== undefined });
const flagsOf = (side, operation, flags) => side.flags({ operation, cold: true, retry: true, outstanding: 1, ...knownOf(side), ...flags });
const run = (side, operation, flags, ...deferred) => measureCalls(side, flagsOf(side, operation, flags), ...deferred);
const runLightly = (side, read, flags) => run(side, `steady-${read}`, { outstanding: READERS, rate: options['read-rate'], ...flags });
const cpuOf = result => sum(Object.values(result.kinds));
const writerFlags = side => ({ outstanding: WRITERS, 'first-row': side.updates % side.rows });
const commitRate = () => options['write-rate'] / COMMIT_ROWS;

// Updates the orders in turn, and goes on where the side's last writers have stopped.
async function update(side, flags, defers) {
  const result = await run(side, 'steady-update', { ...writerFlags(side), ...flags }, defers);
  side.updates += result.done * COMMIT_ROWS;
  return result;
}

// The cores that the servers use during a pause of the caller.
async function watchCores(side, seconds) {
  const begin = reading(side);
  await sleep(seconds * 1000);
  return cpuOf(await usedSince(side, begin)) / (process.uptime() - begin.at);
}

// The writers' CPU time is not subtracted, because it falls beside reads: their batches grow.
async function measureRead(side, read) {
  const full = await (read === 'export' ? measureExport(side, knownOf(side)) : run(side, `steady-${read}`, { outstanding: SMALL_READS.includes(read) ? READERS : 1 }));
  side.answers?.push(full.digests ?? { [read]: full.digest });
  return { 'CPU, us': cpuOf(full) * 1e6 / full.done, 'time, us': full.seconds * 1e6 / full.done };
}

async function readRound(side, phase) {
  side.answers = phase === 'beside' ? undefined : [];
  for (const read of options.operations) record(side, `${phase} ${read}`, await measureRead(side, read));
  if (side.answers) await compareWithExport(side);
  side.answers = undefined;
}

// The totals depend on when the orders were updated. An export reads them from the entities, and the sum and the top ten from an index.
async function compareWithExport(side) {
  const reads = ['sum', 'top'].filter(read => options.operations.includes(read));
  if (reads.length && !options.operations.includes('export')) side.answers.push((await measureExport(side, knownOf(side))).digests);
  for (const read of reads) {
    const numbers = new Set(side.answers.flatMap(answer => answer[read] ?? []));
    if (numbers.size !== 1) throw new Error(`the ${read} is wrong: the queries and the export have ${[...numbers].join(' and ')}`);
  }
}

async function readRounds(side, phase) {
  const cached = side.cachedScans();
  for (let round = 0; round < options.rounds; round++) await readRound(side, phase);
  record(side, phase, { 'data, MiB': side.dataBytes() / 2 ** 20, 'scans from the cache of results': side.cachedScans() - cached });
}

async function readLightly(side, phase) {
  for (const read of SMALL_READS.filter(read => options.operations.includes(read))) {
    const { done, p50_us, p99_us } = await runLightly(side, read);
    record(side, `light ${phase} ${read}`, { calls: done, 'p50, us': p50_us, 'p99, us': p99_us });
  }
}

async function readBesideWriters(side, read = readRounds) {
  const flags = flagsOf(side, 'steady-update', { ...writerFlags(side), rate: commitRate(), seconds: ENDLESS_S });
  const begin = reading(side), writers = execute(options.generator, generatorArguments(flags));
  const [{ stdout }] = await Promise.all([writers, read(side, 'beside').finally(() => writers.child.kill())]);
  const { done, seconds, p99_us } = JSON.parse(stdout);
  side.besideCpuSeconds = cpuOf(await usedSince(side, begin));
  record(side, 'writers beside the reads', { 'updates/s': done * COMMIT_ROWS / seconds, 'p99, us': p99_us });
}

async function queue(side) {
  let finished = 0;
  for (const tasks of options.tasks) {
    const rows = Math.max(0, Math.ceil((tasks - finished) / 100) * 100);
    if (rows) await run(side, 'tasks-finish', { 'first-row': finished, rows });
    finished += rows;
    for (let round = 0; round < options.rounds; round++) {
      const before = side.rowsRead(), result = await run(side, 'tasks-poll', { 'first-row': finished, calls: POLLS_MAX });
      finished += result.done;
      record(side, `poll after ${tasks}`, {
        'p50, us': result.p50_us, 'p99, us': result.p99_us, 'rows read': (side.rowsRead() - before) / result.done,
        'CPU with two commits, us': cpuOf(result) * 1e6 / result.done });
    }
  }
}

// After the inserts, the deletion gets as much time again.
async function sessions(side) {
  await side.expireSessions(TTL_EVERY_S);
  const { done, seconds } = await run(side, 'sessions-insert', { outstanding: WRITERS, seconds: options['session-seconds'] });
  const inserted = done * COMMIT_ROWS, deleted = side.expired(), end = process.uptime();
  while (side.expired() < inserted && process.uptime() < end + seconds) await sleep(500);
  const left = inserted - side.expired();
  record(side, 'sessions', {
    'inserts/s': inserted / seconds, 'deletions/s': deleted / seconds, 'deleted/inserted': deleted / inserted,
    'seconds later': process.uptime() - end, 'left then': left });
  // The figures come from a metric, so a count confirms that those sessions are gone.
  const stored = side.cluster.aggregate(PROJECT, 'COUNT(*)', 'Session');
  if (stored > Math.max(0, left)) throw new Error(`the number of deletions is wrong: ${stored} sessions are left instead of ${left}`);
}

// du fails if a file is deleted meanwhile, and still prints the sum.
const sizesOf = side => ({
  'data, MiB': side.dataBytes() / 2 ** 20,
  'disk, MiB': parseInt(spawnSync('du', ['-sm', '--exclude=ballast', side.data.work]).stdout),
  'memory, MiB': sum(side.processes().map(({ pid }) => proportionalMiB(pid))),
});

async function long(side) {
  const seconds = options.interval;
  for (let at = 0; at < options['long-seconds']; at += seconds) {
    const [writes, lookup, top] = await Promise.all([
      update(side, { rate: commitRate(), seconds }), ...['lookup', 'top'].map(read => runLightly(side, read, { seconds }))]);
    record(side, 'long', {
      seconds: at + seconds, 'updates/s': writes.done * COMMIT_ROWS / writes.seconds, cores: cpuOf(writes) / writes.seconds, ...sizesOf(side),
      'commit p99, us': writes.p99_us, 'lookup p99, us': lookup.p99_us, 'top p99, us': top.p99_us });
  }
  for (let at = 0; at < options['idle-seconds']; at += seconds) {
    const before = side.rowsRead(), cores = await watchCores(side, seconds);
    record(side, 'idle', { seconds: at + seconds, 'rows read': side.rowsRead() - before, cores, ...sizesOf(side) });
  }
}

module.exports = { COMMIT_ROWS, WRITERS, ENDLESS_S, run, cpuOf, update, readRound, readRounds, readLightly, readBesideWriters, queue, sessions, long };
