// sides.js: the sides of the suite orders, with what the suite steady needs beyond them.
'use strict';
const options = require('../options');
const { OrdersPostgres } = require('../orders/postgres');
const { OrdersStrata } = require('../orders/strata');
const { sum } = require('../report');
const { PROJECT } = require('../strata');

const DATABASE = `projects/${PROJECT}/databases/(default)`, REPLICAS = 3;

class SteadyStrata extends OrdersStrata {
  get txserverSettings() {
    const isShort = options.short.includes(this.name) || options.phases.includes('long');
    return isShort && { retention: `${options.retention}s`, 'sweep-every': `${options.retention}s` };
  }

  async create() {
    this.data.markLoaded(); // so that the trash has its default setting
    await super.create();
    if (options.pitr.includes(this.name)) this.cluster.strata('backup', 'history', 'on', '--database', DATABASE, '--yes');
    this.describe(); // PostgreSQL needs the size of the caches
  }

  async expireSessions(everySeconds) {
    this.cluster.strata('setting', 'set', 'ttl-every', `${everySeconds}s`);
    const url = `http://${this.flags({}).address}/v1/${DATABASE}/collectionGroups/Session/fields/expires?updateMask=ttlConfig`;
    const reply = await fetch(url, { method: 'PATCH', body: '{"ttlConfig": {}}' }), text = await reply.text();
    if (!reply.ok) throw new Error(`the time to live was refused: ${text}`);
  }

  // No metric counts the tablets' logs, but only they and SSTables are appended to the blockstore.
  writtenBytes() {
    const block = this.cluster.metrics('blockserver'), tablet = this.cluster.metrics('tabletserver');
    const [flushes, compactions] = ['flushed', 'rewritten'].map(how => REPLICAS * sum(tablet(`strata_tablet_${how}_bytes_total`)));
    const logs = {
      'Raft log': this.cluster.metric('txserver', 'strata_consensus_bytes_total'),
      'tablet log': sum(block('strata_blockserver_appended_bytes_total')) - flushes - compactions,
      'block journal': sum(block('strata_blockserver_journal_bytes_total')) };
    return { logs, files: { flushes, compactions } };
  }

  expired = () => this.cluster.metric('queryserver', 'strata_queryapi_expired_total');
  cachedScans = () => this.cluster.metric('txserver', 'strata_txlayer_cached_scans_total');
  rowsRead = () => this.cluster.metric('tabletserver', 'strata_tablet_rows_read_total');
}

class SteadyPostgres extends OrdersPostgres {
  async create() {
    await super.create();
    this.sql('CREATE TABLE tasks (id bigint PRIMARY KEY, state int NOT NULL); CREATE INDEX ON tasks (state, id);');
  }

  writtenBytes = () => ({ logs: { WAL: 2 * this.sql("SELECT pg_current_wal_lsn() - '0/0'") } }); // with the standby's
  cachedScans = () => NaN;
  rowsRead = () => NaN;
}

function makeSides() {
  const sides = options.builds.map(build => new SteadyStrata(build, options.rows));
  if (options.postgres === 'yes') sides.push(new SteadyPostgres(options.rows, sides.at(-1)));
  return sides.map((side, index) =>
    Object.assign(side, { results: {}, passes: options.updates[index] ?? options.updates.at(-1), updates: 0, besideCpuSeconds: 0 }));
}

module.exports = { makeSides };
