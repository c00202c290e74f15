// measure.js: the duration and CPU time of some work, with what the servers defer until after it.
'use strict';
const readline = require('readline');
const { setTimeout: sleep } = require('timers/promises');
const { generatorArguments } = require('../generator');
const { cpuSeconds, execute } = require('../host');
const options = require('../options');
const { sum } = require('../report');
const { KINDS } = require('./report');

const WINDOW_S = Math.min(0.3, options.seconds), QUIET_CORES = 0.2, SETTLING_S_MAX = 1800;
const REAPING_MS = 100; // a reading misses a session of PostgreSQL that is just exiting
const BUSY_WINDOWS_MAX = 100; // on a slow host, even idle servers may never be quiet

// The CPU time of an ended process passes to its parent, so none is lost.
function reading(side) {
  const cpu = {}, processes = side.processes();
  for (const { pid, kind } of processes) cpu[kind] = (cpu[kind] ?? 0) + sum(cpuSeconds(pid));
  return { at: process.uptime(), cpu, work: sum(KINDS.map(kind => cpu[kind] ?? 0)), processes };
}

// Waits until the servers have been quiet for so long, and report no work as due. Returns a reading from when the quiet began.
async function settle(side, quietSeconds = 0) {
  const end = process.uptime() + SETTLING_S_MAX;
  for (let before = reading(side), quiet, busyWindows = 0; before.at < end;) {
    await sleep(WINDOW_S * 1000);
    const now = reading(side);
    quiet = now.work - before.work < QUIET_CORES * (now.at - before.at) ? quiet ?? { ...now, at: before.at } : null;
    if (quiet ? now.at - quiet.at >= quietSeconds : ++busyWindows % BUSY_WINDOWS_MAX === 0) {
      if (side.isSettled()) return quiet ?? now;
      quiet = null;
    }
    before = now;
  }
  throw new Error(`deferred work has not ended after ${SETTLING_S_MAX} s`);
}

// `defers` is missing after reads. After writes it has `quietSeconds`.
async function usedSince(side, begin, defers) {
  const end = defers ? await settle(side, defers.quietSeconds) : reading(side);
  const exited = side.build && begin.processes.find(({ pid }) => !end.processes.some(other => other.pid === pid));
  if (exited) throw new Error(`a ${exited.kind} exited`);
  const kinds = Object.fromEntries(Object.entries(end.cpu).map(([kind, seconds]) => [kind, seconds - (begin.cpu[kind] ?? 0)]));
  return { kinds, settled_s: defers ? end.at - begin.at : NaN };
}

// Returns the generator's report, with `kinds` and `settled_s`. `finish` does deferred work that needs a command.
async function measureCalls(side, flags, defers, finish) {
  const ended = execute(options.generator, generatorArguments({ ...flags, gated: true })), { stdin, stdout } = ended.child;
  const converse = async () => {
    let begin;
    for await (const line of readline.createInterface({ input: stdout })) {
      if (line) {
        const report = JSON.parse(line);
        if (report.failed) return;
        await finish?.();
        return { ...report, ...await usedSince(side, begin, defers) };
      }
      if (defers) await settle(side); // the warm-up's work
      begin = reading(side);
      stdin.write('\n');
    }
  };
  stdin.on('error', () => {}); // `ended` tells why the generator has gone
  const [result] = await Promise.all([converse().finally(() => stdin.end('\n')), ended]);
  return result;
}

// Returns a report of the same form.
async function measureCommand(side, command, defers) {
  const reaped = () => side.build || sleep(REAPING_MS);
  await reaped();
  const childrenSeconds = () => cpuSeconds(process.pid)[1], before = childrenSeconds(), begin = reading(side);
  await command();
  const seconds = process.uptime() - begin.at;
  await reaped();
  return { done: 1, seconds, cpu_s: childrenSeconds() - before, ...await usedSince(side, begin, defers) };
}

module.exports = { reading, usedSince, settle, measureCalls, measureCommand };
