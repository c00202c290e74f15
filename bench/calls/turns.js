// turns.js: lets the sides of a comparison take turns, so that a change in the host's speed affects
// all of them alike. Only the side whose turn it is runs.
//
// A side has a `name` and `loads`, each an operation and a number outstanding, and these methods:
//   open(), close()    start it and store its data; end it and remove its files
//   rest(), resume()   between its turns
//   warm(operation)    fill its caches
//   measure(flags)     run a load, and return a report like that of bench_calls
//   processes()        its servers, each with `pid` and `kind`
'use strict';
const { setTimeout: sleep } = require('timers/promises');
const { peakMiB, limitMiB } = require('./host');
const options = require('./options');
const { saveRound, titleOf } = require('./report');

const opened = new Set();

function close(sides = opened) {
  for (const side of sides) {
    try {
      if (opened.delete(side)) side.close();
    } catch (error) {
      console.error(`${side.name}: ${error.message}`);
      process.exitCode = 1;
    }
  }
}

// Calls `action(side, round)` for each side in each round, and closes the sides. The order alternates,
// so that no side always follows the same one. Each side gets `memory`, a map from kinds of process.
async function inTurns(sides, action, rests = sides.length > 1 && options.resting === 'stopped') {
  for (let round = 0; round < options.rounds; round++) {
    if (process.stderr.isTTY) process.stderr.write(`round ${round + 1} of ${options.rounds}\r`);
    for (const side of round % 2 ? [...sides].reverse() : sides) {
      try {
        opened.add(side);
        if (round === 0) await side.open();
        else if (rests) await side.resume();
        await action(side, round);
        noteMemory(side);
        if (rests) side.rest();
      } catch (error) {
        throw new Error(`${side.name}: ${error.message}`, { cause: error });
      }
    }
  }
  close(sides);
}

function noteMemory(side) {
  side.memory ??= new Map();
  for (const { pid, kind } of side.processes()) {
    const peak = Math.max(peakMiB(pid), side.memory.get(kind)?.peak ?? 0);
    side.memory.set(kind, { peak, reserved: side.reservedMiB?.(kind), limit: limitMiB(pid) });
  }
}

async function measure(side, flags) {
  const result = await side.measure(flags), exited = result.processes.find(used => used.cpu_s < 0);
  if (exited) throw new Error(`a ${exited.kind} exited during ${flags.operation}`);
  await sleep(0); // lets a signal's handler run
  return result;
}

// Runs the loads of all sides. Each side gets `results`, a map from its loads to the reports of the
// `rounds`, and to a `traced` one. That is a run of its own, because tracing slows the servers.
async function compare(sides) {
  for (const side of sides) side.results = new Map(side.loads.map(load => [load, { rounds: [] }]));
  await inTurns(sides, async (side, round) => {
    for (const [index, load] of side.loads.entries()) {
      const results = side.results.get(load);
      if (load.operation !== side.loads[index - 1]?.operation) side.warm(load.operation);
      results.rounds.push(await measure(side, load));
      saveRound(`${side.name}: ${titleOf(load)}`, results.rounds.at(-1));
      if (round === options.rounds - 1) results.traced = await measure(side, { ...load, traced: true });
    }
  });
}

module.exports = { opened, inTurns, noteMemory, compare, close };
