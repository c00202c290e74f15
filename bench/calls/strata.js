// strata.js: a cluster of one build as a side of a comparison (turns.js).
//
// A paused cluster would lose its leases, so between its turns it is killed. Each turn therefore
// begins with the same steps: put the data in its place, wait for compactions, and warm the caches.
'use strict';
const { Cluster } = require('./cluster');
const { isBigtable, generate, generatorArguments, warmUpFlags } = require('./generator');
const { execute, retry } = require('./host');
const options = require('./options');

const PROJECT = 'bench', TABLE = `projects/${PROJECT}/instances/bench/tables/calls`, KEY_DIGITS = 8;
const CACHE_BYTES = 128 << 20, NEW_ROWS_MAX = 1000000;
const TABLET_BYTES = 128 << 20; // half of the size at which a tablet splits, so that none does during the rounds
// While a table is filled, one memtable takes nearly a whole tablet. That saves most of the compactions.
const FILLING = { 'memtable-bytes': '120MiB', 'memory-bytes-max': '512MiB' };

const serverOf = operation => isBigtable(operation) ? 'tabletserver' : 'queryserver';
const isDatastore = operation => operation !== 'empty' && !isBigtable(operation);
const usesTwoQueryservers = operation => options.queryservers === 2 && ['lookup', 'query', 'upsert'].includes(operation);
const needsSecondQueryserver = operation => operation === 'upsert-cold' || usesTwoQueryservers(operation);
const keyOf = row => String(Math.floor(row)).padStart(KEY_DIGITS, '0');

function splitTable(cluster, rows, tablets) {
  for (let tablet = 1; tablet < tablets; tablet++)
    cluster.strata('table', 'split', TABLE, keyOf(rows * tablet / tablets));
}

class Strata {
  constructor(build, { secured = false, machines = 3, cacheBytes = CACHE_BYTES, secondQueryserver = false, loads }) {
    Object.assign(this, { build, secured, machines, name: `${build.name} ${secured ? 'tls' : 'plain'}` });
    this.cacheBytes = options['cache-bytes'] || cacheBytes;
    this.loads = loads.filter(({ operation }) => this.isAble(operation));
    this.operations = this.loads.map(load => load.operation);
    this.secondQueryserver = secondQueryserver || this.operations.some(needsSecondQueryserver);
    this.tablets = this.operations.some(isBigtable) ? Math.ceil(options['table-rows'] * options['table-value-bytes'] / TABLET_BYTES) : 0;
    this.unusedRow = options.rows;
  }

  isAble(operation) {
    if (!this.secured) return true;
    // A secured port takes health checks as unauthenticated calls, and limits their rate.
    if (operation === 'empty') return false;
    return this.machines > 1 || !(isBigtable(operation) ? options.forwarded : needsSecondQueryserver(operation));
  }

  // The generator's flags for this cluster. `server` chooses among the processes with a client port.
  flags({ server = 0, project = PROJECT, ...flags }) {
    const { cluster } = this, { address } = cluster.endpoints(serverOf(flags.operation))[server];
    return { address, project, ...this.secured && { ca: cluster.ca, token: cluster.token(project) }, ...flags };
  }

  generate(flags, processes) {
    return generate(this.flags(flags), processes);
  }

  // The same without blocking, and without a report on processes.
  async generateAside(flags) {
    const { stdout } = await execute(options.generator, generatorArguments(this.flags(flags)))
      .catch(error => Promise.reject(new Error(`${flags.operation}: ${error.stderr}`)));
    return JSON.parse(stdout);
  }

  configure(settings) {
    this.cluster.configure('tabletserver', { 'block-cache-bytes': this.cacheBytes, ...settings });
  }

  async open() {
    this.cluster = new Cluster({
      programs: this.build.programs, secured: this.secured, machines: this.machines, secondQueryserver: this.secondQueryserver });
    this.configure(this.tablets > 1 && FILLING);
    await this.cluster.create();
    if (this.operations.some(isDatastore)) await this.fillEntities();
    if (this.tablets) await this.fillTable();
    await this.prepare();
  }

  // A new key reaches the endpoints a moment after its creation, so the first call is retried.
  async fillEntities(project) {
    await retry(() => this.generate({ project, operation: 'fill-entities', rows: 100 }));
    this.generate({ project, operation: 'fill-entities', outstanding: 4 });
  }

  async fillTable() {
    const rows = options['table-rows'], { tablets } = this;
    await retry(() => this.generate({ operation: 'create-table' }));
    await retry(() => this.placeTablets());
    splitTable(this.cluster, rows, tablets);
    this.generate({ operation: 'fill-rows', outstanding: 8 });
    if (tablets === 1) return;
    this.configure();
    this.cluster.down(); // flushes the memtables
    await this.cluster.restart();
  }

  async resume() {
    await this.cluster.restart();
    await this.prepare();
  }

  async prepare() {
    if (this.operations.some(isDatastore)) {
      if (this.cluster.hosts.length > 1) await retry(() => this.placeShards());
      for (const server of this.secondQueryserver ? [0, 1] : [0])
        await retry(() => this.generate({ server, operation: 'lookup', calls: 1 }));
    }
    if (this.tablets) await retry(() => this.placeTablets());
    await retry(() => this.checkCompacted());
  }

  // Only calls between hosts have TLS, and most queryservers are not on the host of a shard's leader.
  placeShards() {
    const { cluster } = this, [{ machine }] = cluster.endpoints('queryserver');
    const { task } = cluster.processes().find(process => process.kind === 'txserver' && process.machine !== machine);
    for (const [shard, leader] of cluster.table('shards')) if (leader !== task) cluster.strata('shards', 'move', shard, task);
  }

  // One server has all tablets, so that either no call is forwarded or every call.
  placeTablets() {
    const { cluster } = this, [endpoint] = cluster.endpoints('tabletserver');
    const other = () => cluster.processes().filter(({ kind, task }) => kind === 'tabletserver' && task !== endpoint.task)[0];
    const { task } = options.forwarded ? other() : endpoint;
    cluster.placeTablets(TABLE, () => task);
  }

  checkCompacted() {
    if (this.cluster.metric('tabletserver', 'strata_tablet_compaction_backlog') || this.cluster.metric('compactor', 'strata_compactor_jobs'))
      throw new Error('compactions do not end');
  }

  warm(operation) {
    const flags = warmUpFlags(operation);
    if (flags && !usesTwoQueryservers(operation)) this.generate(flags);
  }

  measure({ operation, ...flags }) {
    const endpoints = this.cluster.endpoints(serverOf(operation)).slice(0, usesTwoQueryservers(operation) ? 2 : 1);
    if (operation === 'upsert-cold' || operation === 'upsert-new') {
      const rows = operation === 'upsert-new' ? NEW_ROWS_MAX : options.rows, unused = { 'first-row': this.unusedRow, rows };
      if (operation === 'upsert-cold') this.generate({ ...unused, server: 1, operation: 'fill-entities', outstanding: 4 });
      Object.assign(flags, unused, { operation: 'upsert', 'in-order': true, calls: rows });
    }
    const processes = this.processes().map(process => ({ ...process, hasPort: endpoints.some(({ pid }) => pid === process.pid) }));
    const result = this.generate({ operation, second: endpoints[1]?.address, ...flags }, processes);
    if (operation === 'upsert-cold') this.unusedRow += options.rows;
    if (operation === 'upsert-new') this.unusedRow += result.warm_up_calls + result.done;
    return result;
  }

  processes() {
    return this.cluster.processes();
  }

  reservedMiB(kind) {
    return this.cluster.reservedMiB(kind);
  }

  rest() {
    this.cluster.down('--kill');
  }

  close() {
    this.cluster?.remove();
  }
}

module.exports = { Strata, CACHE_BYTES, PROJECT, TABLE, FILLING, keyOf, splitTable };
