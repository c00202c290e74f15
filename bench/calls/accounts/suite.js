// suite.js: the suite contention. Each cluster has a project for each concurrency mode.
'use strict';
const { setTimeout: sleep } = require('timers/promises');
const { retry } = require('../host');
const options = require('../options');
const { measureCalls } = require('../orders/measure');
const { Postgres } = require('../postgres');
const { FIGURES, sum, column, show, median, spread, ratios, saveRound, printTable } = require('../report');
const { Strata } = require('../strata');
const { inTurns } = require('../turns');

const MODES = ['pessimistic', 'optimistic'];
const transfers = (verb, accounts, lookups) => ({
  title: `32 callers transfer between ${accounts} accounts, ${lookups}`, operation: `accounts-${verb}`, accounts, outstanding: 32 });
const writes = verb => ({
  title: `64 callers ${verb} one entity outside transactions`, operation: `accounts-${verb}`, accounts: 1, outstanding: 64, queryservers: 2 });
const LOADS = [
  { ...transfers('transfer', 1000, 'in turn, so without contention'), 'in-order': true },
  ...[2, 10].map(accounts => transfers('transfer', accounts, 'in one lookup')),
  ...[2, 10].map(accounts => transfers('stepwise', accounts, 'in two lookups')),
  writes('increment'), writes('upsert'),
];

const SCHEMA = 'CREATE TABLE account (id bigint PRIMARY KEY, balance bigint NOT NULL); CREATE INDEX ON account (balance, id);';
// By default PostgreSQL looks for a deadlock after a second, and a round with two lookups could take minutes.
const DEADLOCK_TIMEOUT = 'deadlock_timeout=5ms';

class AccountsStrata extends Strata {
  constructor(build) {
    super(build, { loads: [], secondQueryserver: true });
    Object.assign(this, { name: build.name, modes: MODES });
  }

  async prepare() {
    await retry(() => this.cluster.checkReplicated());
    for (const project of MODES) {
      for (const server of [0, 1]) await retry(() => this.generate({ project, server, operation: 'upsert', calls: 1 }));
      const [{ address }] = this.cluster.endpoints('queryserver');
      const reply = await fetch(`http://${address}/v1/projects/${project}/databases/(default)?updateMask=concurrencyMode`, {
        method: 'PATCH', headers: { connection: 'close' }, body: JSON.stringify({ concurrencyMode: project.toUpperCase() }) });
      const text = await reply.text();
      if (!reply.ok) throw new Error(`cannot make a database ${project}: ${text}`);
    }
  }

  measure(flags, project, queryservers) {
    const second = queryservers === 2 && this.cluster.endpoints('queryserver')[1].address;
    return this.generate({ ...flags, project, second }, this.processes());
  }
}

class AccountsPostgres extends Postgres {
  modes = [''];

  async open() {
    await super.open();
    this.sql(SCHEMA);
  }

  // The server's processes begin with the connections, so the generator cannot be told their ids.
  async measure(flags) {
    this.sql('VACUUM ANALYZE account');
    const { kinds, ...result } = await measureCalls(this, this.flags(flags, flags.operation === 'accounts-stepwise' && DEADLOCK_TIMEOUT));
    return { ...result, processes: Object.values(kinds).map(seconds => ({ cpu_s: seconds })) };
  }
}

async function turn(side) {
  for (const { title, queryservers = options.queryservers, ...flags } of LOADS) {
    for (const mode of side.modes) {
      (side.results[title + mode] ??= []).push(await side.measure(flags, mode, queryservers));
      saveRound(`${mode || side.name}: ${flags.operation} ${flags.accounts}`, side.results[title + mode].at(-1));
      await sleep(0); // lets a signal's handler run
    }
  }
}

function rowOf(side, mode, title, first) {
  const rounds = side.results[title + mode], total = name => sum(column(rounds, name));
  const ms = figure => show(median(rounds.map(figure)) / 1000), ended = total('done') + total('gave_up');
  const ratio = figure => side.build && side !== first ? ` x${show(median(ratios(rounds.map(figure), first.results[title + mode].map(figure))))}` : '';
  return {
    '': `${side.name} ${mode}`, 'commits/s': spread(rounds.map(FIGURES.rate)) + ratio(FIGURES.rate),
    'aborts/commit': show(total('aborted') / total('done')), 'gave up': `${show(100 * total('gave_up') / ended)} % (${total('gave_up')} of ${ended})`,
    'p50, ms': ms(FIGURES.p50), 'p99, ms': ms(FIGURES.p99), "servers' CPU/commit, us": spread(rounds.map(FIGURES.cpu)) + ratio(FIGURES.cpu),
  };
}

async function contention() {
  const sides = options.builds.map(build => new AccountsStrata(build));
  if (Postgres.suitsGenerator()) sides.push(new AccountsPostgres());
  else console.log("PostgreSQL is left out: it needs Debian's package postgresql, and a build with libpq-dev");
  for (const side of sides) side.results = {};
  await inTurns(sides, turn);
  console.log('\n== Contention. All balances were right. Latencies are of callers that committed. "x" is the ratio to the first build.');
  for (const { title } of LOADS)
    printTable(title, [...MODES, ''].flatMap(mode => sides.filter(side => side.modes.includes(mode)).map(side => rowOf(side, mode, title, sides[0]))));
}

module.exports = { contention };
