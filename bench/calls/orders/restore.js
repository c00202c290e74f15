// restore.js: the suite restore. Each build loads the orders into a new cluster and reads them. The last build then
// makes a backup. Each build restores that backup into another new cluster, and reads the orders again.
// Only one cluster exists at a time, and no server is restarted.
'use strict';
const { execute, makeDirectory, removeDirectory } = require('../host');
const options = require('../options');
const { sum, printTable, printMemory } = require('../report');
const { record, cellOf } = require('../steady/report');
const { opened, noteMemory, close } = require('../turns');
const { settle, reading, usedSince, measureCalls, measureCommand } = require('./measure');
const { OrdersStrata } = require('./strata');

/** @typedef {OrdersStrata & {results: Record<string, object[]>}} Side */

const WRITERS = 8, READERS = 32, MIB = 2 ** 20;
// A tablet may begin to merge its files some seconds after bulk writes.
const QUIET_S = Math.min(15, Number(options.wait));

/** @type {(result: {kinds: Record<string, number>}) => number} */
const cpuOf = ({ kinds }) => sum(Object.values(kinds));
/** @type {(side: Side, operation: string, flags: object) => Promise<any>} */
const call = (side, operation, flags) => measureCalls(side, side.flags({ operation: `orders-${operation}`, ...flags }));
/** @type {(side: Side, ...args: string[]) => Promise<{stdout: string}>} */
const command = (side, ...args) => execute(...side.cluster.command(1, args));

/** @type {(side: Side) => object} */
function filesOf(side) {
  const metric = side.cluster.metrics('tabletserver');
  return {
    'SSTables, MiB': sum(metric('strata_tablet_file_bytes')) / MIB,
    'rewritten, MiB': sum(metric('strata_tablet_rewritten_bytes_total')) / MIB };
}

/** @type {(side: Side, name: string, read: string, flags?: object) => Promise<void>} */
async function measureRead(side, name, read, flags) {
  const result = await call(side, read, { outstanding: ['count', 'sum'].includes(read) ? 1 : READERS, ...flags });
  record(side, name, {
    'calls/s': result.done / result.seconds, 'p50, us': result.p50_us, 'p99, us': result.p99_us, 'CPU, us': cpuOf(result) * 1e6 / result.done });
}

/** The generator checks each answer, so these reads also show that the restored orders are right. @type {(side: Side, when: string) => Promise<void>} */
async function readAtRest(side, when) {
  for (const read of options.operations)
    for (let round = 0; round < options.rounds; round++) await measureRead(side, `${read} after the ${when}`, read);
}

/** @type {(side: Side, name: string, ...args: string[]) => Promise<void>} */
async function measureWalk(side, name, ...args) {
  const result = await measureCommand(side, () => command(side, ...args));
  record(side, name, { seconds: result.seconds, "servers' CPU, s": cpuOf(result), "command's CPU, s": result.cpu_s });
}

/** @type {(side: Side, target: string, isLast: boolean) => Promise<void>} */
async function load(side, target, isLast) {
  const result = await call(side, 'load', { outstanding: WRITERS }), loaded = reading(side);
  record(side, 'load', { seconds: result.seconds, "servers' CPU, s": cpuOf(result) });
  await measureRead(side, 'lookup at once', 'lookup', { seconds: options.wait, cold: true });
  const { settled_s } = await usedSince(side, loaded, { quietSeconds: QUIET_S });
  record(side, 'merges after the load', { seconds: settled_s, ...filesOf(side) });
  await readAtRest(side, 'load');
  if (!isLast) return;
  await measureWalk(side, 'backup', 'backup', 'create', target);
  await measureWalk(side, 'verify', 'backup', 'verify', target);
}

/** @type {(side: Side, target: string, isLast: boolean) => Promise<void>} */
async function restore(side, target, isLast) {
  let restored;
  await settle(side);
  const result = await measureCommand(side, async () => {
    restored = JSON.parse((await command(side, 'backup', 'restore', target, '--json')).stdout);
  }, { quietSeconds: QUIET_S });
  record(side, 'restore', {
    seconds: result.seconds, 'until merged, s': result.settled_s, "servers' CPU, s": cpuOf(result), "command's CPU, s": result.cpu_s,
    ...Object.fromEntries(['txserver', 'tabletserver', 'compactor', 'blockserver'].map(kind => [`${kind}, s`, result.kinds[kind]])),
    rows: restored.rows, 'backup, MiB': restored.bytes / MIB, ...filesOf(side) });
  await readAtRest(side, 'restore');
  if (isLast) await measureWalk(side, 'check', 'check');
}

/** @param {Side[]} sides */
function printSummary(sides) {
  console.log(`\n== Summary, after ${Math.round(process.uptime())} s`);
  for (const name of new Set(sides.flatMap(side => Object.keys(side.results))))
    printTable(name, sides.filter(side => side.results[name]).map(side => ({
      '': side.name, ...Object.fromEntries(Object.keys(side.results[name][0]).map(heading => [heading, cellOf(side, name, heading)])) })));
  printMemory(sides.filter(side => side.memory));
}

async function runRestore() {
  const sides = options.builds.map(build => Object.assign(new OrdersStrata(build, options.rows), { results: {} }));
  const target = makeDirectory();
  process.on('exit', () => { // An interrupted run prints what it has.
    printSummary(sides);
    removeDirectory(target);
  });
  for (const step of [load, restore])
    for (const side of sides) {
      opened.add(side);
      side.data.markLoaded(); // The trash then has its default setting.
      await side.create();
      await step(side, target, side === sides.at(-1));
      noteMemory(side);
      close([side]);
      side.data.clear();
    }
}

module.exports = { runRestore };
