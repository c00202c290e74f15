// bulk.js: what an import, an index build or the like does to the latency of another project, and
// how much longer it takes beside that project's calls (--flood import,index,export,backup).
'use strict';
const assert = require('assert');
const fs = require('fs');
const { setTimeout: sleep } = require('timers/promises');
const { execute } = require('./host');
const options = require('./options');
const { sum, column, show, median, spread, ratios, save, printTable } = require('./report');
const { Strata } = require('./strata');
const { inTurns } = require('./turns');

const SLICE_S = 0.3, SETTLE_MS = 1500;
const INDEX = 'indexes: [{kind: Order, properties: [{name: customer}, {name: total, direction: desc}]}]\n';
// Each has the command for a project, which the import fills.
const WORKS = {
  import: project => ['import', 'orders.csv', '--kind', 'Order', '--key', 'id', '--project', project],
  index: project => ['index', 'load', 'index.yaml', '--project', project],
  export: project => ['export', `${project}.jsonl`, '--project', project],
  backup: project => ['backup', 'create', `backups-${project}`, '--database', `projects/${project}/databases/(default)`],
};

const orders = () => Array.from({ length: options['flood-rows'] }, (_, id) => ({ key: `o${id}`, customer: `c${id * 7919 % 5000}`, total: id * 31 % 997 }));
const lineOf = ({ key, customer, total }) => `${key},${customer},${total}\n`;

function checkOrders(cluster, project, source) {
  const found = ['COUNT(*)', 'SUM(total)'].map(aggregation => cluster.aggregate(project, aggregation, source)), totals = column(orders(), 'total');
  assert.deepStrictEqual(found, [totals.length, sum(totals)], `the count and the sum of ${source} are wrong: ${found}`);
}

// Each checks what a work has made, after its measurement.
const CHECKS = {
  import: (cluster, project) => checkOrders(cluster, project, '`Order`'),
  index: (cluster, project) => checkOrders(cluster, project, '`Order` ORDER BY customer, total DESC'),
  export(cluster, project) {
    const lines = fs.readFileSync(`${cluster.dir}/${project}.jsonl`, 'utf8').trim().split('\n').map(line => JSON.parse(line))
      .map(({ key, properties }) => lineOf({ key: key.path[0].name, customer: properties.customer.stringValue, total: properties.total.integerValue }));
    assert(lines.sort().join('') === orders().map(lineOf).sort().join(''), 'the export is wrong');
  },
  backup: (cluster, project) => cluster.strata('backup', 'verify', `backups-${project}`),
};

function writeFiles({ dir }) {
  fs.writeFileSync(`${dir}/orders.csv`, `id,customer,total\n${orders().map(lineOf).join('')}`);
  fs.writeFileSync(`${dir}/index.yaml`, INDEX);
}

// Runs a command, and `victim` again and again until it ends. Returns the command's seconds, and the
// victim's slices that lay wholly within them, or else the first.
async function during({ cluster }, args, victim) {
  const began = performance.now(), slices = [];
  let seconds = 0;
  const ended = execute(...cluster.command(1, args)).finally(() => seconds = (performance.now() - began) / 1000);
  const measure = async () => {
    while (victim && !seconds) {
      const slice = await victim();
      if (!seconds || !slices.length) slices.push(slice);
    }
  };
  await Promise.all([ended, measure()]);
  await sleep(SETTLE_MS);
  return { seconds, slices };
}

async function workRound(side, work, round) {
  const victim = () => side.generateAside({ operation: options['quiet-operation'], outstanding: 1, seconds: SLICE_S });
  const quiet = [await victim(), await victim(), await victim()];
  const beside = await during(side, WORKS[work](`beside${round}`), victim), alone = await during(side, WORKS[work](`alone${round}`));
  for (const project of [`beside${round}`, `alone${round}`]) CHECKS[work](side.cluster, project);
  const rate = slices => median(slices.map(slice => slice.done / slice.seconds));
  return {
    quiet: median(column(quiet, 'p99_us')), disturbed: median(column(beside.slices, 'p99_us')),
    kept: 100 * rate(beside.slices) / rate(quiet), beside: beside.seconds, alone: alone.seconds,
  };
}

async function runBulk(works) {
  const sides = options.builds.map(build => new Strata(build, { secured: true, machines: 1, loads: [{ operation: 'lookup' }] }));
  const results = [];
  await inTurns(sides, async (side, round) => {
    writeFiles(side.cluster);
    if (options['background-yield'] && side === sides.at(-1)) side.cluster.strata('setting', 'set', 'background-yield', options['background-yield']);
    side.warm(options['quiet-operation']);
    for (const work of new Set(['import', ...works])) results.push({ side, work, ...await workRound(side, work, round) });
  });
  for (const { side, work, ...figures } of results) save(`${side.name}: ${work}`, figures);
  const row = rounds => ({
    '': `${rounds[0].work}, ${rounds[0].side.name}`,
    'quiet p99, us': spread(column(rounds, 'quiet')),
    'p99 beside it, us': spread(column(rounds, 'disturbed')),
    'beside/quiet': show(median(ratios(column(rounds, 'disturbed'), column(rounds, 'quiet')))),
    'rate kept, %': show(median(column(rounds, 'kept'))),
    'work alone, s': spread(column(rounds, 'alone')),
    'beside, s': spread(column(rounds, 'beside')),
  });
  printTable(`one ${options['quiet-operation']} at a time beside another project's work on ${options['flood-rows']} entities`,
    works.flatMap(work => sides.map(side => row(results.filter(result => result.side === side && result.work === work)))));
}

module.exports = { runBulk, WORKS };
