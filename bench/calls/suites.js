// suites.js: the comparisons of --suites. Each prints its details, and returns rows of the summary.
'use strict';
const { setTimeout: sleep } = require('timers/promises');
const { contention } = require('./accounts/suite');
const { Emulator } = require('./emulator');
const { generate } = require('./generator');
const options = require('./options');
const { Postgres } = require('./postgres');
const { sum, column, show, median, spread, ratios, series, titleOf, printTable, printComparison } = require('./report');
const { shards } = require('./shards');
const { Strata, CACHE_BYTES } = require('./strata');
const { inTurns, compare } = require('./turns');

const DATASTORE_LOADS = ['lookup', 'query', 'upsert'].flatMap(operation => [64, 1].map(outstanding => ({ operation, outstanding })));
const TLS_LOADS = DATASTORE_LOADS.filter(({ operation, outstanding }) => operation !== 'query' && outstanding === 64);
const BIGTABLE_LOADS = [{ operation: 'read', outstanding: 32 }, { operation: 'scan', outstanding: 2 }, { operation: 'write', outstanding: 32 }];
const TABLE_PER_CACHE = 4, CACHE_BYTES_MIN = 1 << 16;
const IDLE_SETTLING_ROUNDS = 2, IDLE_ROUND_FACTOR = 3; // of --seconds

const chosen = suite => options.suites.includes(suite);

function peers(Peer, loads) {
  if (Peer.missing) console.log(Peer.missing);
  return Peer.missing ? [] : [new Peer(loads)];
}

// A row of the summary, with a column for each build. `baseOf(side)` is what the side is divided by.
function ratioRow(title, sides, load, figure, baseOf) {
  const row = { '': `${titleOf(load)}: ${title}` };
  for (const side of sides) {
    row[side.build.name] = spread(ratios(series(side, load, figure), series(baseOf(side), load, figure)));
    row[`p99 of ${side.build.name}, us`] = show(median(series(side, load, 'p99')));
  }
  return row;
}

const peerRows = (peer, sides) => peer ? peer.loads.map(load => ratioRow(`rate / ${peer.name}`, sides, load, 'rate', () => peer)) : [];

// The suites postgres and tls share their plain clusters.
async function datastore() {
  const loads = chosen('postgres') ? DATASTORE_LOADS : TLS_LOADS;
  const postgres = chosen('postgres') ? peers(Postgres, loads) : [];
  const plain = options.builds.map(build => new Strata(build, { loads }));
  const secured = chosen('tls') ? options.builds.map(build => new Strata(build, { secured: true, loads: TLS_LOADS })) : [];
  const sides = [...postgres, ...plain, ...secured];
  console.log(`\n== Datastore: ${options.rows} entities with values of ${options['value-bytes']} bytes`);
  await compare(sides);
  printComparison(sides, loads);
  const queries = loads.filter(({ operation }) => operation === 'query'), plainOf = side => plain[secured.indexOf(side)];
  return [
    ...peerRows(postgres[0], plain),
    ...queries.map(load => ratioRow(`servers' CPU / ${options.builds[0].name}`, plain, load, 'cpu', () => plain[0])),
    ...chosen('tls') ? TLS_LOADS.map(load => ratioRow('rate with TLS / plain', secured, load, 'rate', plainOf)) : [],
  ];
}

async function bigtable() {
  const share = Math.floor(options['table-rows'] * options['table-value-bytes'] / TABLE_PER_CACHE);
  const cacheBytes = Math.max(CACHE_BYTES_MIN, Math.min(CACHE_BYTES, share));
  const emulator = peers(Emulator, BIGTABLE_LOADS), clusters = options.builds.map(build => new Strata(build, { cacheBytes, loads: BIGTABLE_LOADS }));
  console.log(`\n== Bigtable: ${options['table-rows']} rows of ${options['table-value-bytes']} bytes, ` +
    `at one server with a block cache of ${show(clusters[0].cacheBytes / 2 ** 20)} MiB`);
  await compare([...emulator, ...clusters]);
  printComparison([...emulator, ...clusters], BIGTABLE_LOADS);
  return peerRows(emulator[0], clusters);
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
    for (const kind of new Set(column(rounds[0].processes, 'kind')))
      (details[kind] ??= { '': kind })[build.name] = figures(process => process.kind === kind).map(median).map(show).join(' / ');
  }
  printTable('== An idle cluster: % of a core / wake-ups a second', Object.keys(details).sort().map(kind => details[kind]));
  return [cpu, switches];
}

async function runSuites() {
  const rows = [];
  if (chosen('postgres') || chosen('tls')) rows.push(...await datastore());
  if (chosen('bigtable')) rows.push(...await bigtable());
  if (chosen('idle')) rows.push(...await idle());
  if (chosen('contention')) await contention();
  if (chosen('shards')) await shards();
  if (rows.length) printTable(`== Summary, after ${Math.round(process.uptime())} s`, rows);
}

module.exports = { runSuites };
