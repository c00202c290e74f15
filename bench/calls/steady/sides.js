// sides.js: the sides of the suite orders, with what the suite steady needs beyond them.
'use strict';
const options = require('../options');
const { OrdersPostgres } = require('../orders/postgres');
const { OrdersStrata } = require('../orders/strata');
const { PROJECT } = require('../strata');

const DATABASE = `projects/${PROJECT}/databases/(default)`;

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

  expired = () => this.cluster.metric('queryserver', 'strata_queryapi_expired_total');
  cachedScans = () => this.cluster.metric('txserver', 'strata_txlayer_cached_scans_total');
  rowsRead = () => this.cluster.metric('tabletserver', 'strata_tablet_rows_read_total');
  dataBytes = () => this.cluster.metric('tabletserver', 'strata_tablet_file_bytes');
}

class SteadyPostgres extends OrdersPostgres {
  async create() {
    await super.create();
    this.sql('CREATE TABLE tasks (id bigint PRIMARY KEY, state int NOT NULL); CREATE INDEX ON tasks (state, id);');
  }

  cachedScans = () => NaN;
  rowsRead = () => NaN;
  dataBytes = () => Number(this.sql("SELECT pg_total_relation_size('orders')"));
}

function makeSides() {
  const sides = options.builds.map(build => new SteadyStrata(build, options.rows));
  if (options.postgres === 'yes') sides.push(new SteadyPostgres(options.rows, sides.at(-1)));
  return sides.map((side, index) =>
    Object.assign(side, { results: {}, passes: options.updates[index] ?? options.updates.at(-1), updates: 0, besideCpuSeconds: 0 }));
}

module.exports = { makeSides };
