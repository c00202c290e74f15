// suite.js: the suite steady, which reads the orders while and after they are updated.
//
// No server is restarted, because that would flush its memtables and empty its caches. So all sides run
// at once, and one at a time gets calls. While a side waits for the phase `after`, the next side is updated.
// The phase `latency` is the exception: a side's servers start only when those of the side before have ended.
'use strict';
const { setTimeout: sleep } = require('timers/promises');
const options = require('../options');
const { reading, usedSince, settle } = require('../orders/measure');
const { printMemory } = require('../report');
const { opened, noteMemory, close } = require('../turns');
const { COMMIT_ROWS, WRITERS, ENDLESS_S, run, cpuOf, update, readRound, readRounds, readLightly, readBesideWriters, queue, sessions, long } = require('./phases');
const { record, printSummary } = require('./report');
const { makeSides } = require('./sides');
const { writes } = require('./writes');

const MERGE_AFTER_S = 65; // a tablet merges its files once none is newer than a minute
const has = phase => options.phases.includes(phase), ages = () => has('beside') || has('after');
const sleepUntil = at => sleep(Math.max(0, at - process.uptime()) * 1000);

let waiting; // the side whose phase `after` is still to come
const secondsFree = () => waiting ? waiting.writtenAt + options.wait - process.uptime() : ENDLESS_S;

// A side that fails drops out, and the others go on.
async function attempt(side, action) {
  if (!opened.has(side)) return;
  try {
    await action(side);
    noteMemory(side);
  } catch (error) {
    console.log(`${side.name}: FAILED: ${error.stderr?.trim() || error.message}`);
    process.exitCode = 1;
    close([side]);
  }
}

async function load(side) {
  await side.create();
  if (!ages() && !has('long') && !has('latency')) return;
  const { seconds } = await run(side, 'orders-load', { outstanding: WRITERS });
  side.afterLoad?.();
  side.writtenAt = process.uptime();
  record(side, 'load', { seconds });
}

// The load's deferred work or a cold block cache would make the fresh reads dearer, and so all ratios better.
async function finishLoad(side) {
  if (side.build && side.hasUnmergedFiles()) await sleepUntil(side.writtenAt + Math.min(MERGE_AFTER_S, options.wait));
  await settle(side);
  await run(side, 'orders-warm', { outstanding: WRITERS });
}

async function readAfter(side) {
  await sleepUntil(side.writtenAt + options.wait);
  const cpu = cpuOf(await usedSince(side, side.beforeUpdates));
  record(side, 'updates with background work', {
    'CPU, us': (cpu - side.besideCpuSeconds) * 1e6 / side.updates, 'with all of the phase beside': cpu * 1e6 / side.updates,
    'waited, s': process.uptime() - side.writtenAt });
  await readRounds(side, 'after');
}

async function finishWaiting() {
  const side = waiting;
  waiting = undefined;
  await attempt(side, readAfter);
  if (!has('queue') && !has('sessions')) close([side]);
}

// The waiting side is read before the last pass, so that the reads beside the writers follow that pass at once.
async function age(side) {
  side.beforeUpdates = reading(side);
  let seconds = 0;
  for (let pass = 1; pass <= side.passes; pass++) {
    const begun = Math.floor(Date.now() / 1000) - 1; // The generator reads a coarser clock.
    while (side.updates < pass * side.rows) {
      if (secondsFree() < 1 || pass === side.passes) await finishWaiting();
      seconds += (await update(side, { calls: (pass * side.rows - side.updates) / COMMIT_ROWS, seconds: secondsFree() })).seconds;
    }
    side.repricedSince = begun;
    record(side, pass < side.passes ? 'updates so far' : 'updates', {
      'of each order': pass, 'updates/s': side.updates / seconds, 'CPU, us': cpuOf(await usedSince(side, side.beforeUpdates)) * 1e6 / side.updates });
  }
  if (has('beside')) await readBesideWriters(side);
  side.writtenAt = process.uptime();
  if (has('after')) waiting = side;
}

async function latency(side) {
  await age(side);
  await readBesideWriters(side, readLightly);
  await sleep(options.wait * 1000);
  await readLightly(side, 'after');
}

async function runSteady() {
  const sides = makeSides();
  process.on('exit', () => { // of an interrupted run too
    printSummary(sides);
    printMemory(sides.filter(side => side.memory));
  });
  for (const side of sides) {
    opened.add(side);
    await attempt(side, load);
    if (!has('latency')) continue;
    await attempt(side, latency);
    close([side]);
  }
  if (has('writes')) await writes(sides, attempt);
  if (ages()) {
    for (const side of sides) await attempt(side, finishLoad);
    for (let round = 0; round < options.rounds; round++)
      for (const side of sides) await attempt(side, () => readRound(side, 'fresh'));
    for (const side of sides) await attempt(side, age);
  }
  for (const side of sides) {
    for (const phase of (side.build ? [queue, sessions, long] : [queue, long]).filter(({ name }) => has(name))) {
      // These phases are not interrupted, so none begins late in a wait.
      if (side === waiting || secondsFree() < options.wait / 4) await finishWaiting();
      await attempt(side, phase);
    }
    if (side === waiting) await finishWaiting();
    close([side]);
  }
}

module.exports = { runSteady };
