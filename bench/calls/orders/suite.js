// suite.js: the suites orders and table, whose data may be far larger than the caches.
//
// Every turn starts the servers on the data as it was loaded, and warms their caches with the same
// calls. Beside `name`, `rows`, `data` (data.js), processes() and close(), a side has these methods:
//   create(), start()   start new servers; start them on their data
//   stop(), rest()      stop them in order; kill them
//   flags(flags)        complete the generator's flags
//   exportTo(file), buildIndex()
//   allowSort(allowed)  optional: whether a query may do without its index
//   isSettled()         whether no deferred work is due
//   describe()          the sizes of its data and caches, as text. It also sets `cacheBytes`
//   dataBytes()         the size of one copy of its data
'use strict';
const fs = require('fs');
const { setTimeout: sleep } = require('timers/promises');
const { generate, generatorArguments } = require('../generator');
const { execute, retry } = require('../host');
const options = require('../options');
const { printMemory, save } = require('../report');
const { opened, inTurns, noteMemory } = require('../turns');
const { settle, measureCalls, measureCommand } = require('./measure');
const { OrdersPostgres } = require('./postgres');
const { printResult, printSummary } = require('./report');
const { OrdersStrata, TableStrata } = require('./strata');

const OUTSTANDING = { load: 8, count: 1, sum: 1, join: 1, scan: 2 }, OUTSTANDING_OTHERS = 32, INDEX_CHECKS = 500;
const WRITING = ['load', 'update', 'index', 'write'];
// A tablet may put off compactions for some seconds after bulk writes, and merges its files once none is newer than a minute.
// With few rows, that work is not worth the wait.
const BULK = ['index', 'write'], BULK_QUIET_S = 7, RESTART_QUIET_S = 2, MERGE_AFTER_S = 60, WAITING_ROWS_MIN = 100000;
const WARM_UP = { orders: 'warm', table: 'read' };
const [suite] = options.suites, isDatastore = suite !== 'table', operations = options.operations.filter(operation => operation !== 'load');

const flagsOf = (side, operation) => side.flags({
  operation: isDatastore ? `${suite}-${operation}` : operation, outstanding: OUTSTANDING[operation] ?? OUTSTANDING_OTHERS });

const compactsLate = side => side.build && side.rows >= WAITING_ROWS_MIN;
const defers = (side, operation) => WRITING.includes(operation) && { quietSeconds: compactsLate(side) && BULK.includes(operation) ? BULK_QUIET_S : 0 };

// The result also has the `digests` of the exported orders. `flags` are for their check.
async function measureExport(side, flags) {
  const file = `${side.data.dir}/export.jsonl`;
  try {
    const result = await measureCommand(side, () => side.exportTo(file));
    const { stdout } = await execute(options.generator, generatorArguments({ 'check-export': file, rows: side.rows, postgres: !side.build, ...flags }));
    return { ...result, digests: JSON.parse(stdout) };
  } finally {
    fs.rmSync(file, { force: true });
  }
}

// Afterwards the cluster refuses such queries again, so that those of `index` and `ranked` must use the index.
async function measureSort(side) {
  side.allowSort?.(true);
  try {
    await retry(() => generate({ ...flagsOf(side, 'sort'), calls: 1 }));
    return await measureCalls(side, flagsOf(side, 'sort'));
  } finally {
    side.allowSort?.(false);
  }
}

async function measure(side, operation) {
  if (operation === 'sort') return measureSort(side);
  if (operation === 'ranked') await execute(options.generator, generatorArguments(flagsOf(side, 'warm-ranked'))); // the new index is in no cache
  if (operation === 'export') return measureExport(side);
  if (operation !== 'index') return measureCalls(side, flagsOf(side, operation), defers(side, operation));
  const result = await measureCommand(side, () => side.buildIndex(), defers(side, operation));
  generate({ ...flagsOf(side, 'ranked'), calls: INDEX_CHECKS });
  return result;
}

function record(side, operation, result) {
  (side.results[operation] ??= []).push(result);
  printResult(side, operation, result);
}

// Runs a stopped cluster until its compactions have ended, and adds them to the cost of its load.
async function compact(side) {
  await side.start();
  const begin = process.uptime(), end = await settle(side, RESTART_QUIET_S), [result] = side.results.load ?? [];
  if (result) {
    for (const kind of ['tabletserver', 'compactor', 'blockserver']) result.kinds[kind] += end.cpu[kind];
    result.settled_s += end.at - begin;
    printResult(side, 'load', result);
  }
  side.mergesAt = side.hasUnmergedFiles() && end.at + MERGE_AFTER_S;
  noteMemory(side);
  side.rest();
}

async function load(side) {
  const { data } = side;
  if (data.isLoaded() && !options.reloads) return console.log(`${side.name}: uses the data in ${data.dir}, so its load is not measured`);
  data.clear();
  await side.create();
  if (isDatastore) record(side, 'load', await measureCalls(side, flagsOf(side, 'load'), defers(side, 'load'), () => side.afterLoad?.()));
  noteMemory(side);
  side.stop();
  if (compactsLate(side)) await compact(side);
  if (!side.mergesAt) data.markLoaded();
}

async function finishLoad(side) {
  if (!side.mergesAt) return;
  await sleep(Math.max(0, side.mergesAt - process.uptime()) * 1000);
  await compact(side);
  side.data.markLoaded();
}

// A failed operation leaves a gap in the results, and the others go on.
async function turn(side) {
  await settle(side);
  await execute(options.generator, generatorArguments(flagsOf(side, WARM_UP[suite])));
  console.log(`${side.name}: ${side.description = side.describe()}`);
  save(`${side.name}: sizes`, { 'data, MiB': side.dataBytes() / 2 ** 20, 'caches, MiB': side.cacheBytes / 2 ** 20 });
  for (const operation of operations) {
    try {
      record(side, operation, await measure(side, operation));
    } catch (error) {
      console.log(`${side.name}: ${operation} FAILED: ${error.stderr?.trim() || error.message}`);
      process.exitCode = 1;
    }
  }
}

// Gives the side what turns.js calls. Writes to the Bigtable table keep its content, so it needs no copy.
function forTurns(side) {
  const needsCopy = isDatastore && operations.some(operation => WRITING.includes(operation)) && (options.data || options.rounds > 1);
  return Object.assign(side, {
    results: {},
    async open() {
      await (side.build ? finishLoad(side) : load(side));
      await side.resume();
    },
    async resume() {
      side.data.reset(needsCopy);
      await side.start();
    },
  });
}

function sidesOf(rows) {
  const clusters = options.builds.map(build => new (isDatastore ? OrdersStrata : TableStrata)(build, rows));
  const sides = suite === 'orders' && options.postgres === 'yes' ? [...clusters, new OrdersPostgres(rows, clusters.at(-1))] : clusters;
  for (const side of options.sizes.length > 1 ? sides : []) side.name += `, ${rows} rows`;
  return sides.map(forTurns);
}

async function runLarge() {
  const sides = options.sizes.flatMap(sidesOf);
  process.on('exit', () => { // of an interrupted run too
    printSummary(sides, ['load', ...operations]);
    printMemory(sides.filter(side => side.memory));
  });
  // The clusters load first, so that one's load or turn fills the other's wait. PostgreSQL needs the size of their caches.
  for (const side of sides.filter(({ build }) => build)) {
    opened.add(side);
    await load(side);
  }
  await inTurns(sides, turn, true);
}

module.exports = { runLarge, measureExport };
