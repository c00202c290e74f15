// strata.js: a cluster of three machines as a side of the suites orders and table (suite.js).
'use strict';
const fs = require('fs');
const { Cluster } = require('../cluster');
const { generate } = require('../generator');
const { retry, execute } = require('../host');
const options = require('../options');
const { sum, showMiB } = require('../report');
const { PROJECT, TABLE, FILLING, splitTable } = require('../strata');
const { Data } = require('./data');

const MACHINES = 3, UNMERGED_SHARE = 0.1;
const TABLET_BYTES = 96 << 20; // fits in one memtable while the table is filled
const INDEX = 'indexes: [{kind: Order, properties: [{name: customer}, {name: total, direction: desc}]}]\n';
const DUE = { txserver: 'strata_txlayer_unapplied_bytes', tabletserver: 'strata_tablet_compaction_backlog', compactor: 'strata_compactor_jobs' };

class LargeStrata {
  constructor(build, rows, content) {
    Object.assign(this, { build, rows, name: build.name, data: new Data(`${build.name}-${rows}-${content}`) });
    this.attach();
    if (this.processes().length) throw new Error(`a cluster is running: stop it with STRATA_DIR=${this.data.work}/h1 strata down`);
  }

  // If the load's logs stayed in the trash, their deletion would add its cost to a later measurement.
  attach(settings) {
    const bytes = options['cache-bytes'];
    this.cluster = new Cluster({ programs: this.build.programs, machines: MACHINES, dir: this.data.work });
    this.cluster.configure('blockmaster', this.data.isLoaded() ? {} : { 'trash-keep': '5s' });
    this.cluster.configure('tabletserver', { 'block-cache-bytes': bytes || 'auto', ...settings });
    this.cluster.configure('txserver', { 'cache-bytes': Math.floor(bytes / 2) || 'auto', ...this.txserverSettings });
  }

  async start() {
    this.attach();
    await this.cluster.restart();
    if (this.data.isLoaded()) await retry(() => this.spreadTablets());
  }

  // With this, every build and every round has the use of all caches, and forwards the same share of calls.
  spreadTablets() {
    this.tablets = this.cluster.placeTablets(this.table, index => `tabletserver/${index % MACHINES}`);
  }

  flags(flags) {
    return { address: this.cluster.endpoints(this.server)[0].address, project: PROJECT, rows: this.rows, retry: true, ...flags };
  }

  isSettled() {
    return Object.entries(DUE).every(([kind, name]) => !this.cluster.metric(kind, name));
  }

  hasUnmergedFiles() {
    const metric = this.cluster.metrics('tabletserver');
    return sum(metric('strata_tablet_base_bytes')) < (1 - UNMERGED_SHARE) * sum(metric('strata_tablet_file_bytes'));
  }

  // Only the shard's leader reads, so one row cache counts.
  describe() {
    const tablet = this.cluster.metrics('tabletserver'), tx = this.cluster.metrics('txserver');
    const blocks = sum(tablet('strata_tablet_cache_limit_bytes')), rows = Math.max(...tx('strata_txlayer_cache_limit_bytes'));
    this.cacheBytes = blocks + rows;
    return `${showMiB(sum(tablet('strata_tablet_file_bytes')))} of SSTables in ${this.tablets} tablets; ` +
      `block caches hold ${showMiB(sum(tablet('strata_tablet_cache_bytes')))} of ${showMiB(blocks)}, ` +
      `the row cache ${showMiB(Math.max(...tx('strata_txlayer_cache_bytes')))} of ${showMiB(rows)}`;
  }

  dataBytes() {
    return this.cluster.metric('tabletserver', 'strata_tablet_file_bytes');
  }

  processes() {
    return this.cluster.processes();
  }

  reservedMiB(kind) {
    return this.cluster.reservedMiB(kind);
  }

  stop() {
    this.cluster.strata('setting', 'set', 'balance', 'false');
    this.cluster.down(); // flushes the memtables
    this.rest();
  }

  rest() {
    if (this.processes().length) this.cluster.down('--kill');
    fs.rmSync(`${this.data.work}/h1/ballast`, { force: true }); // it is large, and not worth a copy
  }

  close() {
    this.rest();
  }
}

class OrdersStrata extends LargeStrata {
  table = 'txdata';
  server = 'queryserver';

  constructor(build, rows) {
    super(build, rows, 'orders');
  }

  async create() {
    this.attach();
    await this.cluster.create('--enforce-indexes');
    this.cluster.strata('setting', 'set', 'statistics-every', '0s');
    this.cluster.strata('setting', 'delete', 'balance');
  }

  command(...args) {
    return execute(...this.cluster.command(1, [...args, '--project', PROJECT]));
  }

  exportTo(file) {
    return this.command('export', file, '--kinds', 'Order');
  }

  allowSort(allowed) {
    this.cluster.strata('setting', 'set', 'unindexed-queries', `${allowed}`);
  }

  buildIndex() {
    fs.writeFileSync(`${this.data.work}/index.yaml`, INDEX);
    return this.command('index', 'load', 'index.yaml');
  }
}

class TableStrata extends LargeStrata {
  table = TABLE;
  server = 'tabletserver';

  constructor(build, rows) {
    super(build, rows, `rows-of-${options['table-value-bytes']}`);
  }

  // The table is filled in the quickest way, so that is no measurement.
  async create() {
    this.attach(FILLING);
    await this.cluster.create();
    generate(this.flags({ operation: 'create-table' }));
    await retry(() => this.spreadTablets());
    splitTable(this.cluster, this.rows, MACHINES * Math.ceil(this.rows * options['table-value-bytes'] / TABLET_BYTES / MACHINES));
    generate(this.flags({ operation: 'fill-rows', outstanding: 8 }));
  }
}

module.exports = { OrdersStrata, TableStrata };
