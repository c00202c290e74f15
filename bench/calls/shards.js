// shards.js: the suite shards. Each cluster has the same entities in two projects. One has a single
// shard, and the other has a third of them in each of three shards with different leaders.
'use strict';
const { warmUpFlags } = require('./generator');
const { retry } = require('./host');
const options = require('./options');
const { settle } = require('./orders/measure');
const { FIGURES, SERVERS, perCall, show, median, spread, ratios, titleOf, saveRound, printTable } = require('./report');
const { Strata, keyOf } = require('./strata');
const { inTurns } = require('./turns');

const SHARDS = { whole: 1, sharded: 3 }, PROJECTS = Object.keys(SHARDS);
const LOADS = [
  ...['query', 'upsert'].flatMap(operation => [64, 1].map(outstanding => ({ operation, outstanding }))),
  { operation: 'accounts-transfer', outstanding: 1 }];
const SECOND_ACCOUNT = 'accounts-transfer-2/2'; // The first stays in the last third.

class ShardedStrata extends Strata {
  constructor(build) {
    super(build, { loads: [] });
    Object.assign(this, { name: build.name, results: new Map(LOADS.map(load => [load, { whole: [], sharded: [] }])) });
  }

  // Each range's shard and leader.
  ranges(project) {
    return this.cluster.table('entity-groups', '--project', project).map(words => words.slice(0, 2));
  }

  // The txservers give each shard to the task of its remainder, so they undo no move of this.
  placeShards() {
    this.cluster.checkReplicated();
    for (const [shard, leader] of this.cluster.table('shards')) {
      const task = `txserver/${shard.split('-')[1] % this.machines}`;
      if (leader !== task) this.cluster.strata('shards', 'move', shard, task);
    }
  }

  async fill() {
    for (const project of PROJECTS) await this.fillEntities(project);
    const first = Number(this.ranges('sharded')[0][0].split('-')[1]);
    for (let part = 1; part < SHARDS.sharded; part++) {
      const from = `Bench/'${keyOf(options.rows * part / SHARDS.sharded)}'`;
      this.cluster.strata('entity-groups', 'move', from, '-', String((first + part) % SHARDS.sharded), '--project', 'sharded');
    }
    this.cluster.strata('entity-groups', 'move', SECOND_ACCOUNT, '-', String(first % SHARDS.sharded), '--project', 'sharded');
    this.isFilled = true;
  }

  async prepare() {
    await retry(() => this.placeShards());
    if (!this.isFilled) await this.fill();
    for (const project of PROJECTS) await retry(() => this.generate({ project, ...warmUpFlags('upsert') }));
  }

  checkPlacement(project) {
    const ranges = this.ranges(project);
    if (new Set(ranges.map(([, leader]) => leader)).size !== SHARDS[project])
      throw new Error(`the project ${project} should have ${SHARDS[project]} leaders, but has ${ranges.join('; ')}`);
  }

  isSettled() {
    return true; // the data is so small that a quiet cluster has nothing left to do
  }
}

async function turn(side, round) {
  for (const load of LOADS) {
    for (const project of round % 2 ? [...PROJECTS].reverse() : PROJECTS) {
      await settle(side);
      if (load.operation === 'query') side.generate({ project, ...warmUpFlags('query') });
      side.results.get(load)[project].push(side.generate({ ...load, project }, side.processes()));
      saveRound(`${project}: ${titleOf(load)}`, side.results.get(load)[project].at(-1));
      side.checkPlacement(project);
    }
  }
}

function rowOf(side, load, project) {
  const { [project]: rounds, whole } = side.results.get(load);
  const cpuOf = server => show(median(rounds.map(result => perCall(result, 'cpu_s', ({ kind }) => kind === server) * 1e6)));
  return {
    '': side.name, shards: String(SHARDS[project]), 'calls/s': spread(rounds.map(FIGURES.rate)), p99: show(median(rounds.map(FIGURES.p99))),
    "servers' CPU": spread(rounds.map(FIGURES.cpu)), '/ one shard': rounds !== whole && spread(ratios(rounds.map(FIGURES.cpu), whole.map(FIGURES.cpu))),
    ...Object.fromEntries(SERVERS.map(server => [server, cpuOf(server)])),
  };
}

async function shards() {
  const sides = options.builds.map(build => new ShardedStrata(build));
  await inTurns(sides, turn);
  console.log(`\n== Shards: ${options.rows} entities. With three shards, a transfer is a two-phase commit.`);
  for (const load of LOADS) printTable(`${titleOf(load)}; times in us`, sides.flatMap(side => PROJECTS.map(project => rowOf(side, load, project))));
}

module.exports = { shards };
