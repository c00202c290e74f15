// suites.js: the comparisons of --suites. Each prints its details, and returns rows of the summary.
'use strict';
const { setTimeout: sleep } = require('timers/promises');
const { contention } = require('./accounts/suite');
const { Emulator } = require('./emulator');
const { generate } = require('./generator');
const options = require('./options');
const { sum, column, show, median, spread, ratios, series, titleOf, save, printTable, printComparison } = require('./report');
const { shards } = require('./shards');
const { Strata, CACHE_BYTES } = require('./strata');
const { inTurns, compare } = require('./turns');

const TLS_LOADS = ['lookup', 'upsert'].map(operation => ({ operation, outstanding: 64 }));
const BIGTABLE_LOADS = [{ operation: 'read', outstanding: 32 }, { operation: 'scan', outstanding: 2 }, { operation: 'write', outstanding: 32 }];
const TABLE_PER_CACHE = 4, CACHE_BYTES_MIN = 1 << 16;
const IDLE_SETTLING_ROUNDS = 2, IDLE_ROUND_FACTOR = 3; // of --seconds

const chosen = suite => options.suites.includes(suite);

// A row of the summary, with a column for each build. `baseOf(side)` is what the side is divided by.
function ratioRow(title, sides, load, figure, baseOf) {
  const row = { '': `${titleOf(load)}: ${title}` };
  for (const side of sides) {
    row[side.build.name] = spread(ratios(series(side, load, figure), series(baseOf(side), load, figure)));
    row[`p99 of ${side.build.name}, us`] = show(median(series(side, load, 'p99')));
  }
  return row;
}

async function tls() {
  const [plain, secured] = [false, true].map(secured => options.builds.map(build => new Strata(build, { secured, loads: TLS_LOADS })));
  console.log(`\n== Datastore: ${options.rows} entities with values of ${options['value-bytes']} bytes`);
  await compare([...plain, ...secured]);
  printComparison([...plain, ...secured], TLS_LOADS);
  return TLS_LOADS.map(load => ratioRow('rate with TLS / plain', secured, load, 'rate', side => plain[secured.indexOf(side)]));
}

async function bigtable() {
  const share = Math.floor(options['table-rows'] * options['table-value-bytes'] / TABLE_PER_CACHE);
  const cacheBytes = Math.max(CACHE_BYTES_MIN, Math.min(CACHE_BYTES, share));
  if (Emulator.missing) console.log(Emulator.missing);
  const emulator = Emulator.missing ? [] : [new Emulator(BIGTABLE_LOADS)];
  const clusters = options.builds.map(build => new Strata(build, { cacheBytes, loads: BIGTABLE_LOADS }));
  console.log(`\n== Bigtable: ${options['table-rows']} rows of ${options['table-value-bytes']} bytes, ` +
    `at one server with a block cache of ${show(clusters[0].cacheBytes / 2 ** 20)} MiB`);
  await compare([...emulator, ...clusters]);
  printComparison([...emulator, ...clusters], BIGTABLE_LOADS);
  return emulator.flatMap(peer => BIGTABLE_LOADS.map(load => ratioRow(`rate / ${peer.name}`, clusters, load, 'rate', () => peer)));
}

// A cluster that has just started is not idle, so here the builds run one after another.
async function idleRounds(build) {
  const side = new Strata(build, { loads: [{ operation: 'lookup' }] }), rounds = [], seconds = IDLE_ROUND_FACTOR * options.seconds;
  await inTurns([side], async (_, round) => {
    await sleep(round ? 0 : IDLE_SETTLING_ROUNDS * seconds * 1000);
    rounds.push(generate({ watch: true, seconds }, side.processes()));
  });
  return rounds;
}

async function idle() {
  const cpu = { '': 'idle: % of a core' }, switches = { '': 'idle: wake-ups a second' }, details = {};
  for (const build of options.builds) {
    const rounds = await idleRounds(build);
    const figures = isChosen => [['cpu_s', 100], ['switches', 1]].map(([name, factor]) =>
      rounds.map(round => factor * sum(column(round.processes.filter(isChosen), name)) * 1e6 / (round.end_us - round.begin_us)));
    [cpu[build.name], switches[build.name]] = figures(() => true).map(spread);
    for (const percent of figures(() => true)[0]) save(`${build.name}: idle`, { percent });
    for (const kind of new Set(column(rounds[0].processes, 'kind')))
      (details[kind] ??= { '': kind })[build.name] = figures(process => process.kind === kind).map(median).map(show).join(' / ');
  }
  printTable('== An idle cluster: % of a core / wake-ups a second', Object.keys(details).sort().map(kind => details[kind]));
  return [cpu, switches];
}

async function runSuites() {
  const rows = [];
  if (chosen('tls')) rows.push(...await tls());
  if (chosen('bigtable')) rows.push(...await bigtable());
  if (chosen('idle')) rows.push(...await idle());
  if (chosen('contention')) await contention();
  if (chosen('shards')) await shards();
  if (rows.length) printTable(`== Summary, after ${Math.round(process.uptime())} s`, rows);
}

module.exports = { runSuites };
