// tables.js: the tables of the performance page. Each is made from the results of all benchmarks, by their names in benchmarks.js.
'use strict';
const { LAYOUTS, LOADS } = require('../growth/layouts');
const { TITLES } = require('../calls/features/titles');
const { sum } = require('../calls/report');
const { FAULTS } = require('../failover/faults');
const { number, time, table } = require('./markdown');

/** @typedef {import('./results').Results} Results */
/** @typedef {(results: Record<string, Results>) => string} Table */

const SIDES = ['Strata', 'PostgreSQL'], CPU = "servers' CPU";
const READS = { lookup: 'Lookup', query: 'Query', top: 'Top ten', count: 'Count', sum: 'Sum', export: 'Export' };
const PHASES = { fresh: 'fresh', after: 'after the updates', beside: 'beside writers' };

/** @type {(value: number) => string} */
const ms = value => time(value * 1e3), seconds = value => time(value * 1e6), mib = value => `${number(value)} MiB`;
/** @type {<T>(titles: Record<string, string>, cells: (key: string) => T[]) => (string | T)[][]} */
const rows = (titles, cells) => Object.entries(titles).map(([key, title]) => [title, ...cells(key)]);
/** @type {(title: string, show: (value: number) => string, of: (side: string) => number) => string[]} */
const besidePeer = (title, show, of) => [title, ...SIDES.map(side => show(of(side))), number(of('Strata') / of('PostgreSQL'))];
/** @type {(first: string, lines: string[][]) => string} */
const peerTable = (first, lines) => table([first, ...SIDES, 'Ratio'], lines);

/** @type {Table} */
const reads = ({ steady }) => table(['CPU time', ...Object.values(READS)], SIDES.flatMap(side => Object.entries(PHASES).map(([phase, title]) =>
  [`${side}, ${title}`, ...Object.keys(READS).map(read => time(steady.median(`${side}: ${phase} ${read}`, 'CPU, us')))])));

/** @type {Table} */
function latency(results) {
  const small = ['lookup', 'query', 'top'];
  return table(['p50 / p99', ...small.map(read => READS[read])], SIDES.flatMap(side => ['after', 'beside'].map(phase => [`${side}, ${PHASES[phase]}`,
    ...small.map(read => ['p50', 'p99'].map(p => time(results.latency.median(`${side}: light ${phase} ${read}`, `${p}, us`))).join(' / '))])));
}

/** @type {Table} */
function updates({ steady }) {
  const polls = [...new Set(steady.rounds.flatMap(({ name }) => /poll after (\d+)/.exec(name)?.[1] ?? []))];
  return peerTable('Measure', [
    besidePeer('Updates a second', number, side => steady.last(`${side}: updates`, 'updates/s')),
    besidePeer('CPU time of an update, with background work', time, side => steady.last(`${side}: updates with background work`, 'CPU, us')),
    besidePeer('One copy of the data afterwards', mib, side => steady.last(`${side}: after`, 'data, MiB')),
    ...polls.map(tasks => besidePeer(`Polling a queue after ${Number(tasks).toLocaleString('en-US')} finished tasks, p50`, time,
      side => steady.median(`${side}: poll after ${tasks}`, 'p50, us'))),
  ]);
}

/** @type {Table} */
function writes({ writes }) {
  const titles = { load: 'Load', 'commits of 20': 'Commits of 20 updates', 'single updates': 'Single updates, 32 in flight', 'one commit alone': 'One update at a time' };
  const both = (show, name, figure) => SIDES.map(side => show(writes.median(`${side}: ${name}`, figure))).join(' / ');
  return table(['Strata / PostgreSQL', 'Orders a second', "A commit's p50", "An order's CPU time", "An order's bytes in logs"], rows(titles, name =>
    [both(number, name, 'orders/s'), both(time, name, 'p50, us'), both(time, name, 'CPU, us'), both(number, `${name}, bytes`, 'logs, B')]));
}

/** @type {Table} */
function million({ orders }) {
  const titles = { count: 'Count all orders', sum: 'Sum a property', export: 'Export all orders', index: 'Build a composite index' };
  return peerTable('Duration', [
    ...Object.entries(titles).map(([name, title]) => besidePeer(title, ms, side => orders.median(`${side}: ${name}`, 'ms'))),
    besidePeer('Load all orders', ms, side => orders.last(`${side}: load`, 'ms')),
    besidePeer('Load them, until deferred work has ended', ms, side => orders.last(`${side}: load`, 'settled, ms')),
  ]);
}

/** @type {Table} */
const caches = ({ orders, uncached }) => table(['Side', 'Data', 'Caches', "A lookup's CPU time", "A query's CPU time"],
  SIDES.flatMap(side => [orders, uncached].map(results => [side,
    ...['data, MiB', 'caches, MiB'].map(size => mib(results.median(`${side}: sizes`, size))),
    ...['lookup', 'query'].map(read => time(results.median(`${side}: ${read}`, CPU)))])));

/**
 * A file may have several runs. The last one that measured an operation counts.
 * @type {Table}
 */
function features({ features }) {
  const [run, peer] = SIDES.map(side => features.rounds.findLast(({ name }) => name === `${side}: run`));
  const lines = Object.entries(TITLES).map(([name, title]) => {
    const of = side => features.last(`${side}: ${name}`, 'CPU, ms');
    const lacksPeer = /vectors|nearest/.test(name) && !features.has(`PostgreSQL: ${name}`); // It may have had no pgvector.
    return lacksPeer ? [title, ms(of('Strata')), '', ''] : besidePeer(title, ms, of);
  });
  return `${peerTable('CPU time', lines)}

These figures are from \`bench/calls/run Strata=build/release --suites features\` on ${run.date}, with version ${run.version} and ${peer.version}, on a host with ${run.host}.
Each side holds ${number(run.rows)} entities, as many Bigtable rows, and ${number(run.vectors)} vectors of ${run.dimensions} dimensions.`;
}

/** @type {Table} */
function contention({ contention }) {
  const titles = {
    'transfer 1000': 'Transfers without contention', 'transfer 10': 'Transfers among 10 accounts', 'transfer 2': 'Transfers between 2 accounts',
    'stepwise 10': '10 accounts, read in two lookups', 'stepwise 2': '2 accounts, read in two lookups', 'increment 1': 'Increments of one entity' };
  return table(['Commits a second', 'Pessimistic', 'Optimistic', 'PostgreSQL'], rows(titles, load => ['pessimistic', 'optimistic', 'PostgreSQL'].map(side => {
    const name = `${side}: accounts-${load}`, [done, gaveUp] = ['done', 'gave up'].map(figure => sum(contention.values(name, figure)));
    return number(contention.median(name, 'rate')) + (gaveUp ? ` (${number(100 * gaveUp / (done + gaveUp))} %)` : '');
  })));
}

/** @type {Table} */
function neighbours({ neighbours }) {
  const of = (work, figure) => neighbours.median(`Strata tls: ${work}`, figure);
  return table(['The other project', 'p99 without it', 'p99 beside it', 'Its own speed'], [
    ['2,048 upserts in flight', time(of('project', 'quiet')), time(of('project', 'flooded')), `${number(of('project', 'served'))} a second`],
    ...rows({ import: 'An import of 60,000 entities', index: 'An index build on them' }, work =>
      [time(of(work, 'quiet')), time(of(work, 'disturbed')), `${seconds(of(work, 'beside'))}, and ${seconds(of(work, 'alone'))} alone`]),
  ]);
}

/** @type {Table} */
function bigtable({ bigtable }) {
  const titles = { 'read, 32': 'Read a row, 32 in flight', 'scan, 2': 'Scan 100 rows, 2 in flight', 'write, 32': 'Write a row, 32 in flight' };
  return table(['Strata / the emulator', 'Calls a second', 'p50', 'p99', 'CPU time'], rows(titles, load =>
    Object.entries({ rate: number, p50: time, p99: time, cpu: time }).map(([figure, show]) =>
      ['Strata plain', "Google's emulator"].map(side => show(bigtable.median(`${side}: ${load} outstanding`, figure))).join(' / '))));
}

/** @type {Table} */
function views({ views }) {
  const write = p => `${time(views.last('without views', `${p}_us`))} to ${time(views.last('with views', `${p}_us`))}`;
  return `${table(['View', 'Fill', 'Median lag', 'Greatest lag'], rows({ by_tag: 'An index', count_sum: 'COUNT and SUM', min_max: 'MIN and MAX' }, view =>
    [seconds(views.last(view, 'fill')), ms(views.last(view, 'lag')), ms(views.last(view, 'greatest'))]))}

A lookup by the indexed value takes ${ms(views.last('lookup in by_tag', 'ms'))} in the view, and ${ms(views.last('lookup in calls', 'ms'))} in the table.
With the three views, a write's p50 goes from ${write('p50')}, and its p99 from ${write('p99')}.`;
}

/** @type {Table} */
const emulators = ({ emulator }) => table(['Emulator', 'First answer', 'Memory', 'Processes'],
  [...new Set(emulator.rounds.map(({ name }) => name))].map(name => [name.replace(/^strata.*/, '`$&`'),
    seconds(emulator.median(name, 'first answer, s')), mib(emulator.median(name, 'idle PSS, MiB')), String(emulator.median(name, 'processes'))]));

/** @type {Table} */
const zones = ({ zones }) => table(['p50', "From the leader's zone", 'From another zone'], rows({ upsert: 'Commit', lookup: 'Strong lookup' }, operation =>
  ["the leader's zone", 'another zone'].map(place => ms(zones.median(`${place}: ${operation}`, 'ms')))));

/** @type {Table} */
function faults({ faults }) {
  const pause = (fault, figure) => [faults.median(fault, figure), Math.max(...faults.values(fault, figure))].map(value => value ? seconds(value) : '0').join(' / ');
  return table(['Fault of one host', 'Datastore serves again after', 'Bigtable serves again after', 'Healthy again after'],
    Object.entries(FAULTS).filter(([fault]) => faults.has(fault))
      .map(([fault, { title }]) => [title, ...['Datastore', 'Bigtable', 'healthyAfter'].map(figure => pause(fault, figure))]));
}

/** @type {Table} */
function threads({ threads }) {
  const cell = name => {
    if (!threads.has(name)) return '';
    const us = threads.median(name, 'busiest');
    return `${time(us)} (${number(1e6 / us)})`;
  };
  return table(['Load, and calls in flight at each queryserver', ...Object.values(LAYOUTS).map(({ title }) => title)],
    Object.entries(LOADS).map(([load, { title }]) => [title, ...Object.keys(LAYOUTS).map(layout => cell(`${layout}: ${load}`))]));
}

/** @type {Table} */
function limits({ shards, tls, tenants, moves, steady }) {
  const sharded = (load, figure) => ['sharded', 'whole'].map(project => time(shards.median(`${project}: ${load} outstanding`, figure))).join(' instead of ');
  const secured = operation => number(tls.median(`Strata tls: ${operation}, 64 outstanding`, 'rate') / tls.median(`Strata plain: ${operation}, 64 outstanding`, 'rate'));
  const walk = name => ['many', 'one'].map(side => seconds(tenants.last(name, side))).join(' instead of ');
  const slowest = name => ms(moves.median(name, 'ms'));
  const [tasks] = steady.rounds.findLast(({ name }) => name.startsWith('Strata: poll after')).name.match(/\d+$/);
  const polled = steady.values(`Strata: poll after ${tasks}`, 'rows read');
  return table(['Limit', 'Figures'], [
    ['A query without an ancestor asks every shard, and each shard writes its own log.',
      `With three shards and 64 calls in flight, a query costs ${sharded('query, 64', 'cpu')} of CPU time, and an upsert ${sharded('upsert, 64', 'cpu')}.`],
    ['A transaction over two shards needs a two-phase commit.', `A lone transfer takes ${sharded('accounts-transfer, 1', 'p50')}.`],
    ['The first query over many newly deleted entities reads their tombstones. Later queries skip them, unless none comes for over four minutes.',
      `After ${Number(tasks).toLocaleString('en-US')} finished tasks, the first hundred polls of a queue read ${number(polled[0])} rows each from the tabletservers, and later ones ${number(polled.at(-1))}.`],
    ['A TTL policy falls behind clients that saturate the cluster with inserts.',
      `It deletes ${number(steady.last('Strata: sessions', 'deletions/s'))} a second beside ${number(steady.last('Strata: sessions', 'inserts/s'))} inserts.`],
    ['Each namespace has its own statistics. Other work on a whole database hardly depends on the number of namespaces.',
      `With 200,000 entities in 100,000 namespaces instead of one, the first statistics cost ${walk('first statistics')} of CPU time, and the next ${walk('next statistics')}. ` +
      `An export costs ${walk('strata export')}, and an index build ${walk('one index')}.`],
    ['Requests wait while their tablet moves, splits or merges.',
      `With 60 MiB, the slowest request takes ${slowest('move')} in a move, ${slowest('split')} in a split and ${slowest('merge')} in a merge, against ${slowest('nothing')} otherwise.`],
    ['TLS and tokens cost CPU time.', `With 64 calls in flight, lookups reach ${secured('lookup')} of their rate without them, and upserts ${secured('upsert')}.`],
    ['An idle cluster sends heartbeats and health checks, whose intervals determine how soon it detects a failure.',
      `Three machines take ${number(tls.median('Strata: idle', 'percent'))} % of a core together.`],
  ]);
}

const TABLES = { reads, latency, updates, writes, million, caches, features, contention, neighbours, bigtable, views, emulators, zones, faults, threads, limits };

module.exports = { TABLES, SIDES, READS, PHASES };
