// postgres.js: PostgreSQL with its standby as a side of the suite orders (suite.js). sql.c has the statements.
'use strict';
const os = require('os');
const { execute } = require('../host');
const { Postgres } = require('../postgres');
const { showMiB } = require('../report');
const { Data } = require('./data');

const text = name => `(doc ->> '${name}')`, integer = name => `((doc -> '${name}')::bigint)`;
const INDEXED = [text('customer'), text('city'), text('status'), integer('total'), integer('updated')];
const SCHEMA = `CREATE TABLE orders (id bigint PRIMARY KEY, doc jsonb NOT NULL);
  ${INDEXED.map(value => `CREATE INDEX ON orders (${value}, id);`).join('\n')}`;
const IS_SETTLED = `SELECT replay_lsn >= pg_current_wal_flush_lsn()
  AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'autovacuum worker') FROM pg_stat_replication`;
const BUFFER_BYTES_MIN = 16 << 20, BUFFER_BYTES_MAX = os.totalmem() / 4;

class OrdersPostgres extends Postgres {
  // It gets as much memory for buffers as the caches of `cluster` have, whose first turn comes earlier.
  constructor(rows, cluster) {
    super();
    if (!new.target.suitsGenerator())
      throw new Error("PostgreSQL needs Debian's package postgresql, and a build with libpq-dev. Install them, or give --postgres no");
    Object.assign(this, { rows, cluster, data: new Data(`PostgreSQL-${rows}-orders`) });
    this.dir = this.data.work;
    if (this.processes().length) throw new Error(`PostgreSQL is running in ${this.dir}: stop it`);
  }

  get bufferBytes() {
    return Math.max(BUFFER_BYTES_MIN, Math.min(BUFFER_BYTES_MAX, this.cluster.cacheBytes));
  }

  async create() {
    await this.start();
    this.sql(SCHEMA);
  }

  start() {
    return super.start(`-c shared_buffers=${Math.floor(this.bufferBytes / 1024)}kB`);
  }

  // Autovacuum and the checkpointer would do this within minutes.
  afterLoad() {
    this.sql('VACUUM ANALYZE orders; CHECKPOINT;');
  }

  // A planner that avoids sorting has to use the composite index.
  flags(flags) {
    return super.flags({ rows: this.rows, ...flags }, flags.operation === 'orders-ranked' && 'enable_sort=off');
  }

  command(statement, ...flags) {
    return execute(this.program('psql'), ['--no-psqlrc', '--quiet', `--command=${statement}`, ...flags], { env: this.spawnOptions.env });
  }

  exportTo(file) {
    return this.command('COPY orders TO STDOUT', `--output=${file}`);
  }

  buildIndex() {
    return this.command(`CREATE INDEX CONCURRENTLY ON orders (${text('customer')}, ${integer('total')} DESC, id DESC)`);
  }

  isSettled() {
    return this.sql(IS_SETTLED) === 't';
  }

  dataBytes() {
    return Number(this.sql("SELECT pg_total_relation_size('orders')"));
  }

  describe() {
    this.cacheBytes = this.bufferBytes;
    return `${showMiB(this.dataBytes())} of table and indexes; ${showMiB(this.bufferBytes)} of shared buffers`;
  }

  rest() {
    this.stop('immediate');
  }

  close() {
    this.rest();
  }
}

module.exports = { OrdersPostgres };
