// suite.js: the suite features, which measures the CPU time of joins, other queries, Bigtable's SQL and vectors.
//
// A restart would empty the caches. So all sides run at once, and one at a time gets calls. Each side gets the same calls in the same order.
'use strict';
const os = require('os');
const { setTimeout: sleep } = require('timers/promises');
const { threadSeconds } = require('../host');
const options = require('../options');
const { settle, measureCommand } = require('../orders/measure');
const { sum, column, show, median, spread, save, printTable } = require('../report');
const { opened } = require('../turns');
const { ITEMS, WIDE, TEXTS, DIMENSIONS, ROWS_PER_VECTOR } = require('./data');
const { OPERATIONS } = require('./operations');
const { FeaturesStrata, FeaturesPostgres } = require('./sides');

/** @typedef {FeaturesStrata | FeaturesPostgres} Side */
/** @typedef {{cpu_s: number, seconds: number, done: number}} Turn */

// A tablet may put off compactions for some seconds after a load, and merges its files once none is newer than a minute.
// With few rows, that work is not worth the wait.
const [QUIET_S, MERGE_AFTER_S] = options.rows >= 100000 ? [7, 65] : [0, 0], LOAD = 'load-vectors';

/** @type {(text: string) => void} */
const say = text => console.log(`at ${Math.round(process.uptime())} s: ${text}`);
/** @type {(sides: Side[], set: import('./data').DataSet) => Side[]} */
const holding = (sides, set) => sides.filter(side => side.build || set !== TEXTS || side.pgvector);

/**
 * Returns the servers' CPU time during some work. Ticks are too coarse for the two dozen processes of a cluster, so its threads' times count.
 * Those leave out deferred work and the threads that have ended, such as PostgreSQL's parallel workers. In those cases the ticks count.
 * @type {(side: Side, work: () => Promise<unknown>, defers?: {quietSeconds: number}) => Promise<Turn>}
 */
async function measure(side, work, defers) {
  const processes = side.build && !defers ? side.processes() : [];
  let before, after;
  const { kinds, seconds, settled_s } = await measureCommand(side, async () => {
    before = threadSeconds(processes);
    await work();
    after = threadSeconds(processes);
  }, defers);
  const exact = before.size && before.keys().every(thread => after.has(thread)) && sum([...after.values()]) - sum([...before.values()]);
  return { cpu_s: exact || sum(Object.values(kinds)), seconds: settled_s || seconds, done: 1 };
}

/** @param {Side[]} sides */
const watchIdle = sides => Promise.all(sides.map(async side => {
  const turn = await measure(side, () => sleep(options.seconds * 1000));
  side.idleCores.push(turn.cpu_s / turn.seconds);
}));

/** @type {(side: Side, name: string, turns: Turn[]) => void} */
function record(side, name, turns) {
  const idle = median(side.idleCores), rounds = turns.map(turn => Math.max(0, turn.cpu_s - idle * turn.seconds) * 1000 / turn.done);
  side.results[name] = rounds;
  save(`${side.name}: ${name}`, { 'CPU, ms': median(rounds), rounds });
  say(`${side.name}: ${name}: ${spread(rounds)} ms in ${sum(column(turns, 'done'))} calls, less ${show(idle * 1000)} millicores of idle cost`);
}

/**
 * The vectors come first, so that their figure has no deferred work of another load.
 * @param {Side[]} sides
 */
async function load(sides) {
  const sets = [TEXTS, WIDE, ITEMS].filter(set => options.operations.some(name => (name === LOAD ? TEXTS : OPERATIONS[name].set) === set));
  for (const set of sets) {
    for (const side of holding(sides, set)) {
      await side.define(set);
      set.all();
      const isMeasured = set === TEXTS && options.operations.includes(LOAD);
      const turn = await measure(side, () => side.load(set), isMeasured && { quietSeconds: side.build ? QUIET_S : 0 });
      side.writtenAt = process.uptime();
      say(`${side.name}: loaded the ${set.name} data in ${show(turn.seconds)} s`);
      if (!isMeasured) continue;
      await watchIdle([side]);
      record(side, LOAD, [turn]);
    }
  }
  if (options.operations.every(name => name === LOAD)) return;
  for (const side of sides) {
    if (side.build && side.hasUnmergedFiles()) await sleep(Math.max(0, side.writtenAt + MERGE_AFTER_S - process.uptime()) * 1000);
    await settle(side);
    await side.warm?.(sets);
  }
}

/**
 * Runs a warm-up and the rounds of one operation. A turn's answers are checked after it, so that it has little idle time.
 * @type {(name: string, sides: Side[]) => Promise<void>}
 */
async function compare(name, sides) {
  const operation = OPERATIONS[name], calls = [], runs = [];
  for (const side of sides) runs.push({ side, call: await side.prepare(operation), made: 0, turns: [] });

  async function takeTurn(run, seconds) {
    const { side } = run, first = run.made, answers = [];
    const turn = await measure(side, async () => {
      const end = process.uptime() + seconds;
      do answers.push(await run.call(...(calls[run.made] ??= { values: operation.values(run.made) }).values));
      while (++run.made - first < operation.writes || !operation.writes && process.uptime() < end);
    }, operation.writes && { quietSeconds: 0 });
    for (const [index, answer] of answers.entries()) {
      const call = calls[first + index], expected = call.expected ??= operation.expected(...call.values);
      const isRight = (line, at) => line === expected[at] || !side.build && operation.isTie?.(line, expected[at], ...call.values);
      if (answer.length !== expected.length) throw new Error(`an answer is wrong: it has ${answer.length} lines instead of ${expected.length}`);
      const wrong = answer.findIndex((line, at) => !isRight(line, at));
      if (wrong >= 0) throw new Error(`an answer is wrong: it has "${answer[wrong]}" instead of "${expected[wrong]}"`);
    }
    if (operation.writes && !await operation.hasWritten(side, run.made)) throw new Error('the data is wrong afterwards');
    run.turns.push({ ...turn, done: answers.length });
  }

  for (let round = 0; round <= options.rounds; round++) {
    if (round) await watchIdle(sides);
    for (const run of (round % 2 ? runs : runs.toReversed()).filter(({ hasFailed }) => !hasFailed)) {
      await takeTurn(run, round ? options.seconds : options.seconds / 2).catch(error => {
        say(`${run.side.name}: ${name} FAILED: ${error.message}`);
        run.hasFailed = true;
        process.exitCode = 1;
      });
    }
  }
  for (const { side, turns, hasFailed } of runs) if (!hasFailed) record(side, name, turns.slice(1));
}

/** @param {Side[]} sides */
function printSummary(sides) {
  const builds = sides.filter(side => side.build), peers = sides.filter(side => !side.build);
  const pairs = [...builds.slice(1).map(side => [builds[0], side]), ...peers.flatMap(peer => builds.map(side => [side, peer]))];
  printTable(`== The servers' CPU time for a call in ms, less their idle cost, after ${Math.round(process.uptime())} s`, options.operations.map(name => ({
    '': name, ...Object.fromEntries(sides.map(side => [side.name, side.results[name] && spread(side.results[name])])),
    ...Object.fromEntries(pairs.map(([a, b]) => [`${a.name}/${b.name}`, a.results[name] && b.results[name] && show(median(a.results[name]) / median(b.results[name]))])),
  })));
}

async function runFeatures() {
  const sides = options.builds.map(build => new FeaturesStrata(build, options.rows));
  if (options.postgres === 'yes') sides.push(new FeaturesPostgres(options.rows, sides.at(-1)));
  for (const side of sides) {
    opened.add(Object.assign(side, { results: {}, idleCores: [] }));
    await side.create();
    save(`${side.name}: run`, {
      version: side.version, date: new Date().toISOString().slice(0, 10), host: `${os.availableParallelism()} cores (${os.cpus()[0].model})`,
      rows: options.rows, vectors: options.rows / ROWS_PER_VECTOR, dimensions: DIMENSIONS });
    say(`${side.name} is ${side.version}`);
    if (!holding([side], TEXTS).length) say('PostgreSQL has no pgvector, so it is left out of the operations on vectors. --postgres DIR chooses another installation.');
  }
  process.on('exit', () => printSummary(sides)); // An interrupted run has a summary too.
  await load(sides);
  for (const name of options.operations.filter(name => name !== LOAD)) await compare(name, holding(sides, OPERATIONS[name].set));
  process.exit(); // The clients' connections would keep the process alive.
}

module.exports = { runFeatures };
