// writes.js: the phase writes, which measures the CPU time and the bytes that a written order costs.
// A turn has a fixed number of writes, so that all sides have the same data in each round.
'use strict';
const { deviceBytes } = require('../host');
const options = require('../options');
const { reading, usedSince, settle } = require('../orders/measure');
const { KINDS } = require('../orders/report');
const { sum } = require('../report');
const { COMMIT_ROWS, WRITERS, ENDLESS_S, run, cpuOf, update } = require('./phases');
const { record } = require('./report');

const DEFERS = { quietSeconds: 0 };
const LOAD_DEFERS = { quietSeconds: Math.min(8, options.wait) }; // a tablet merges its files five seconds after a load

const load = side => run(side, 'orders-load', { outstanding: WRITERS }, side.build ? LOAD_DEFERS : DEFERS, () => side.afterLoad?.());
const inCommits = (side, orders) => update(side, { calls: orders / COMMIT_ROWS, seconds: ENDLESS_S }, DEFERS);
const singly = outstanding => (side, calls) => run(side, 'orders-update', { outstanding, calls, seconds: ENDLESS_S }, DEFERS);
const TURNS = [
  { name: 'commits of 20', percent: 20, write: inCommits },
  { name: 'single updates', percent: 8, write: singly(32) },
  { name: 'one commit alone', percent: 0.5, write: singly(1) },
];

function bytesOf(side) {
  const { logs, files } = side.writtenBytes();
  return { 'logs, B': sum(Object.values(logs)), ...logs, ...files, 'device, B': deviceBytes(side.data.work) };
}

const cpuFigures = (used, orders) => ({
  'CPU, us': cpuOf(used) * 1e6 / orders, ...Object.fromEntries(KINDS.map(kind => [kind, used.kinds[kind] * 1e6 / orders])) });

async function measure(side, name, orders, write) {
  await settle(side);
  const before = bytesOf(side), used = await write(side, orders), { seconds, p50_us, p99_us } = used;
  record(side, name, { 'orders/s': orders / seconds, 'p50, us': p50_us, 'p99, us': p99_us, ...cpuFigures(used, orders) });
  record(side, `${name}, bytes`,
    Object.fromEntries(Object.entries(bytesOf(side)).map(([heading, bytes]) => [heading, (bytes - before[heading]) / orders])));
  side.written = (side.written ?? 0) + orders;
}

// `attempt(side, action)` lets a side drop out that fails.
async function writes(sides, attempt) {
  const each = async (action, round = 0) => {
    for (const side of round % 2 ? [...sides].reverse() : sides) await attempt(side, action);
  };
  await each(side => measure(side, 'load', side.rows, load));
  for (const side of sides) side.beforeUpdates = reading(side);
  await each(side => measure(side, 'first updates', side.passes * side.rows, inCommits));
  for (const { name, percent, write } of TURNS)
    for (let round = 0; round < options.rounds; round++)
      await each(side => measure(side, name, Math.ceil(side.rows * percent / 100), write), round);
  await each(async side =>
    record(side, 'all updates and pauses', cpuFigures(await usedSince(side, side.beforeUpdates), side.written - side.rows)));
}

module.exports = { writes };
