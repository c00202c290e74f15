// options.js: the command line of ./run.
'use strict';
const fs = require('fs');
const path = require('path');
const { parseArgs } = require('util');
const { parseBuild } = require('./cluster');
const { TITLES } = require('./features/titles');

const USAGE = `usage: bench/calls/run [NAME=]DIR... [FLAGS]
DIR is a build directory, or a directory of programs. Ratios compare with the first.
  --suites all                    or some of these, each on three machines:
                                    bigtable  reads, writes and scans beside Google's emulator
                                    tls       a secured cluster beside a plain one
                                    idle      the CPU time and wake-ups of a cluster without calls
  --suites contention,shards      these are not part of all. Their defaults are --rounds 3 and --seconds 1
                                    contention  transfers and increments on a few entities, in both concurrency modes and beside PostgreSQL
                                    shards      upserts and queries in a database of three shards, beside one of one shard
  --suites orders|table           one suite with much data, random keys and deferred work. It takes --generator and these:
    --rows 1000000                  orders, or Bigtable rows of --table-value-bytes. Several numbers take turns: 500000,5000000
    --operations all                or some. orders: lookup, query, sort, count, sum, join, export, update, index, ranked,
                                    and load, which discards kept data if you name it. table: read, scan, write
    --cache-bytes N                 each tabletserver's block cache; a row cache gets half. The default is each build's own
    --postgres yes                  whether it takes part in orders. Its buffers equal all caches of the last build together.
                                    A path with a slash names the directory of its programs, in place of Debian's
    --data DIR                      keep the loaded data there, and use it again for a build of the same NAME
    --rounds 3, --seconds 3
  --suites features               the CPU time of joins, other queries, Bigtable's SQL and vectors, with Google's clients. It takes --postgres and these:
    --operations all                or some: join-four, join-twenty, join-sorted, join-count, join-dense, in, inequalities, distinct,
                                    keys, range, sql-count, sql-group, load-vectors, nearest, nearest-filtered, delete
    --rows 200000                   entities, and Bigtable rows. There are a tenth as many vectors
    --rounds 3, --seconds 2
  --suites restore                the load, backup, restore and check of --rows 10000000 orders, with reads after each. It takes these:
    --wait 60                       seconds of lookups right after the load
    --rounds 3, --seconds 3         of the reads at rest
  --suites steady                 the orders while and after they are updated. It takes --generator, --cache-bytes, --postgres and these:
    --phases beside,after,queue,sessions  or some; or long, in which every build has the short retention;
                                    or writes, the CPU time and bytes of a load and of updates, whose default is --updates 1;
                                    or latency, of reads at a light rate, whose defaults are --updates 2, --wait 60 and --seconds 20
    --operations all                or some reads: lookup, query, top, count, sum, export
    --pitr NAME,...                 the builds with point-in-time recovery. A DIR may take part under several names
    --short NAME,...                the builds with the short retention
    --retention 60                  that retention in seconds
    --updates 10                    of each order. A list has a number for each build, and then PostgreSQL's
    --write-rate 1000               updates a second, beside the reads and in the long run
    --read-rate 100                 calls a second at the light rate
    --wait 150                      seconds from the last write to the phase after
    --tasks 2000,200000             the numbers of finished tasks at which the queue is polled
    --session-seconds 20            of inserts
    --long-seconds 1800, --idle-seconds 240, --interval 60
    --rows 200000, --rounds 3, --seconds 1
Without --suites, these choose what is measured:
  --operations empty,lookup,read  or all, or some of these:
                                    empty (a health check, only without TLS), lookup, query (20 entities by an index),
                                    upsert, upsert-cold (of entities that only another queryserver has seen), upsert-new,
                                    mixed (queries with 5 % upserts), on two optimistic accounts accounts-transfer,
                                    accounts-stepwise (with two lookups), accounts-increment and accounts-upsert,
                                    and Bigtable's read, write and scan (100 rows)
  --outstanding 64,1              calls in flight, on one connection
  --transports plain,tls          with tls, each call has a token
  --machines 1                    or 3. With tls, those are network namespaces with mutual TLS between them
  --flood project,anonymous       instead: lone lookups over TLS at one machine, while another project or a client without a token floods the port
  --flood import,index,export,backup  the same beside such work in another project
  --flood-rows 60000              entities of that work
  --background-yield N            sets that setting in the last build
  --quiet-operation lookup        or upsert, query: the lone calls
  --flood-operation lookup        or empty, upsert, query
  --flood-connections 8
  --flood-outstanding 256         on each connection
  --flood-value-bytes 100         of its upserts
With or without --suites:
  --rounds 5
  --seconds 0.9                   of one round; 0.6 with --suites
  --rows 2000                     entities, 4000 with --suites; a multiple of 100
  --value-bytes 100               of an entity
  --table-rows N                  the default is --rows, or 1000000 with --suites
  --table-value-bytes N           the default is --value-bytes, or 1000 with --suites
  --cache-bytes N                 a tabletserver's block cache. The default is 128 MiB, or in the suite bigtable a quarter of the table if that is less
  --queryservers 1                2: lookups, queries and upserts of the same few keys go to two queryservers in turns
  --forwarded no                  yes: Bigtable's calls arrive at a server that has none of the table's tablets
  --resting stopped               running: clusters keep running between their turns, which is quicker and less exact
  --generator FILE                the default is bench_calls of the last DIR that has it
A secured cluster of one machine leaves out what needs a second queryserver or tabletserver. KEEP=1 keeps the servers' files.`;

const SUITES = ['bigtable', 'tls', 'idle'];
const PRESSURE_SUITES = ['contention', 'shards'], PRESSURE_DEFAULTS = { rounds: '3', seconds: '1' };
const OPERATIONS = ['empty', 'lookup', 'query', 'upsert', 'upsert-cold', 'upsert-new', 'mixed',
  'accounts-transfer', 'accounts-stepwise', 'accounts-increment', 'accounts-upsert', 'read', 'scan', 'write'];
const WITHOUT_SUITES = {
  operations: 'empty,lookup,read', outstanding: '64,1', transports: 'plain,tls', machines: '1', flood: '', 'flood-operation': 'lookup',
  'flood-connections': '8', 'flood-outstanding': '256', 'flood-value-bytes': '100', 'flood-rows': '60000',
  'background-yield': '', 'quiet-operation': 'lookup',
};
const STEADY_NUMBERS = {
  retention: '60', 'write-rate': '1000', 'read-rate': '100', wait: '150', 'session-seconds': '20', 'long-seconds': '1800',
  'idle-seconds': '240', interval: '60',
};
const STEADY_LISTS = { phases: 'beside,after,queue,sessions', pitr: '', short: '', updates: '10', tasks: '2000,200000' };
const ONLY_STEADY = { ...STEADY_NUMBERS, ...STEADY_LISTS }, STEADY_DEFAULTS = { rows: '200000', seconds: '1' };
const DEFAULTS = {
  ...ONLY_STEADY, ...WITHOUT_SUITES, suites: '', rounds: '5', seconds: '0.9', rows: '2000', 'value-bytes': '100', 'table-rows': '', 'table-value-bytes': '',
  'cache-bytes': '', queryservers: '1', forwarded: 'no', resting: 'stopped', generator: '', postgres: 'yes', data: '',
};
const SUITE_DEFAULTS = { seconds: '0.6', rows: '4000', 'table-rows': '1000000', 'table-value-bytes': '1000' };
// In the order in which they run: reads see the data as it was loaded, and no write maintains the index.
const LARGE_OPERATIONS = new Map([
  ['orders', ['load', 'lookup', 'query', 'sort', 'count', 'sum', 'join', 'export', 'update', 'index', 'ranked']],
  ['steady', ['lookup', 'query', 'top', 'count', 'sum', 'export']],
  ['features', Object.keys(TITLES)],
  ['restore', ['lookup', 'query', 'count', 'sum']],
  ['table', ['read', 'scan', 'write']]]);
const LARGE_DEFAULTS = { rows: '1000000', operations: 'all', rounds: '3', seconds: '3' }, ONLY_LARGE = ['postgres', 'data'];
const WRITES_DEFAULTS = { updates: '1' }, FEATURES_DEFAULTS = { seconds: '2' };
const LATENCY_DEFAULTS = { updates: '2', wait: '60', seconds: '20' }, RESTORE_DEFAULTS = { rows: '10000000', wait: '60' };
const LARGE_FLAGS = [...Object.keys(LARGE_DEFAULTS), ...ONLY_LARGE, 'suites', 'cache-bytes', 'table-value-bytes', 'generator'];

const COUNT = '[1-9]\\d*', list = words => `(${words.join('|')})(,(${words.join('|')}))*`;
const FORMS = {
  suites: `|${list([...SUITES, ...PRESSURE_SUITES])}`,
  operations: list(OPERATIONS), outstanding: list([COUNT]), transports: list(['plain', 'tls']), machines: '1|3',
  flood: `|${list(['project', 'anonymous', 'import', 'index', 'export', 'backup'])}`, 'flood-rows': COUNT, 'quiet-operation': 'lookup|upsert|query',
  'flood-operation': 'empty|lookup|upsert|query', rounds: COUNT, seconds: '(?=.*[1-9])\\d*\\.?\\d+',
  rows: `${COUNT}00`, 'value-bytes': COUNT, 'table-rows': `${COUNT}00`, 'table-value-bytes': COUNT, 'cache-bytes': `|${COUNT}`,
  queryservers: '1|2', forwarded: 'yes|no', postgres: 'yes|no', resting: 'stopped|running',
  ...Object.fromEntries(Object.keys(STEADY_NUMBERS).map(name => [name, COUNT])),
  phases: `long|writes|latency|${list(STEADY_LISTS.phases.split(','))}`, updates: list([COUNT]), tasks: list([`${COUNT}00`]),
};

function parseSteady(options) {
  for (const name of Object.keys(STEADY_NUMBERS)) options[name] = Number(options[name]);
  for (const name of Object.keys(STEADY_LISTS)) options[name] = options[name].split(',').filter(Boolean);
  options.updates = options.updates.map(Number);
  options.tasks = options.tasks.map(Number).sort((a, b) => a - b);
  const unknown = [...options.pitr, ...options.short].find(name => !options.builds.some(build => build.name === name));
  if (unknown) throw new Error(`no build has the name ${unknown}`);
}

function parse() {
  const { values, positionals } = parseArgs({
    options: Object.fromEntries(Object.keys(DEFAULTS).map(name => [name, { type: 'string' }])), allowPositionals: true });
  const large = LARGE_OPERATIONS.get(values.suites), isSteady = values.suites === 'steady', isRestore = values.suites === 'restore';
  const isFeatures = values.suites === 'features';
  const pressure = PRESSURE_SUITES.some(suite => values.suites?.includes(suite)) && PRESSURE_DEFAULTS;
  const options = {
    ...DEFAULTS, ...values.suites && SUITE_DEFAULTS, ...pressure, ...large && LARGE_DEFAULTS, ...(isSteady || isFeatures) && STEADY_DEFAULTS,
    ...values.phases === 'writes' && WRITES_DEFAULTS, ...isFeatures && FEATURES_DEFAULTS,
    ...values.phases === 'latency' && LATENCY_DEFAULTS, ...isRestore && RESTORE_DEFAULTS, ...values, isSteady, isRestore, isFeatures, builds: positionals.map(parseBuild) };
  const forms = { ...FORMS, ...large && { suites: values.suites, operations: list(large), rows: list([FORMS.rows]) } };
  const excluded = Object.keys(values).find(name => name in ONLY_STEADY ? !isSteady && !(isRestore && name === 'wait')
    : large ? !LARGE_FLAGS.includes(name) : ONLY_LARGE.includes(name) || options.suites && name in WITHOUT_SUITES);
  if (excluded) throw new Error(`--${excluded} ${options.suites ? `does not go with --suites ${options.suites}` : 'needs --suites'}`);
  if (options.postgres.includes('/')) Object.assign(options, { postgres: 'yes', postgresPrograms: path.resolve(options.postgres) });
  options.reloads = options.operations.split(',').includes('load');
  if (options.suites === 'all') options.suites = SUITES.join();
  if (options.operations === 'all') options.operations = (large ?? OPERATIONS).join();
  options['table-rows'] ||= options.rows;
  options['table-value-bytes'] ||= options['value-bytes'];
  for (const [name, form] of Object.entries(forms))
    if (!new RegExp(`^(${form})$`).test(options[name])) throw new Error(`--${name} cannot be "${options[name]}"`);
  for (const name of ['suites', 'operations', 'outstanding', 'transports', 'flood']) options[name] = options[name].split(',').filter(Boolean);
  if (large) {
    options.sizes = [...new Set(options.rows.split(',').map(Number))];
    [options.rows] = options.sizes;
    options.operations = large.filter(operation => options.operations.includes(operation));
    if (options.operations.includes('ranked') && !options.operations.includes('index')) throw new Error('the operation ranked needs index');
    if (new Set(options.builds.map(build => build.name)).size < options.builds.length) throw new Error('give each build its own NAME');
  }
  for (const name of ['machines', 'rounds', 'seconds', 'rows', 'table-rows', 'cache-bytes', 'queryservers']) options[name] = Number(options[name]);
  if (isSteady) parseSteady(options);
  if ((isSteady || isRestore || isFeatures) && (options.data || options.sizes.length > 1))
    throw new Error(`--suites ${options.suites} takes one number of --rows, and no --data`);
  options.forwarded = options.forwarded === 'yes';
  if (!options.builds.length) throw new Error('name at least one directory');
  options.generator ||= options.builds.map(build => `${build.programs}/bench_calls`).findLast(file => fs.existsSync(file));
  if (!options.generator && !isFeatures) throw new Error('no directory has bench_calls: build it, or give --generator');
  return options;
}

try {
  module.exports = parse();
} catch (error) {
  console.error(`${error.message}\n${USAGE}`);
  process.exit(2);
}
