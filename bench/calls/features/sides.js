// sides.js: the sides of the suite features. Google's Node clients call Strata, and one session of psql calls PostgreSQL.
'use strict';
process.env.METADATA_SERVER_DETECTION = 'none';
const { spawn } = require('child_process');
const readline = require('readline');
const { Bigtable, v2 } = require('../../../tests/clients/node_modules/@google-cloud/bigtable');
const { Datastore, v1 } = require('../../../tests/clients/node_modules/@google-cloud/datastore');
const { parallel, until } = require('../../../tests/clients/check');
const { retry } = require('../host');
const { OrdersPostgres } = require('../orders/postgres');
const { OrdersStrata } = require('../orders/strata');
const { PROJECT } = require('../strata');
const { ITEMS, WIDE, CELLS, DIMENSIONS, times, rowKey } = require('./data');

/** @typedef {import('./data').DataSet} DataSet */
/** @typedef {import('./operations').Operation} Operation */

const IN_FLIGHT = 4, MEANING_VECTOR = 31, END = 'end of the answer';
const WARMING_KEYS = 200; // A lookup of 256 keys or more would not fill the row cache.
const RETRIED = { retry: { retryCodes: [8, 10, 14] } }; // These are RESOURCE_EXHAUSTED, ABORTED and UNAVAILABLE.

/** @type {(set: DataSet, size?: number) => object[][]} */
const batchesOf = ({ all, batch }, size = batch) => times(Math.ceil(all().length / size), index => all().slice(index * size, (index + 1) * size));
/** @type {(set: DataSet, id: number) => object} */
const keyOf = (set, id) => ({ path: [{ kind: set.name, id }] });

/** @type {(value: number | string | Float32Array) => object} */
function valueOf(value) {
  if (typeof value === 'number') return { integerValue: value };
  if (typeof value === 'string') return { stringValue: value, excludeFromIndexes: true };
  return { arrayValue: { values: Array.from(value, doubleValue => ({ doubleValue })) }, meaning: MEANING_VECTOR, excludeFromIndexes: true };
}

/** @type {(value: number | string) => Buffer} */
const bytesOf = value => typeof value === 'string' ? Buffer.from(value) : Buffer.from(value.toString(16).padStart(16, '0'), 'hex');

class FeaturesStrata extends OrdersStrata {
  async create() {
    this.data.markLoaded(); // This gives the trash its default setting.
    await super.create();
    this.describe(); // PostgreSQL needs the size of the caches.
    const [queries, tablets] = ['queryserver', 'tabletserver'].map(kind => this.cluster.endpoints(kind)[0]);
    this.datastore = new Datastore({ projectId: PROJECT, apiEndpoint: queries.address });
    this.instance = new Bigtable({ projectId: PROJECT, apiEndpoint: tablets.address, metricsEnabled: false }).instance('bench');
    // Only the generated clients have find_nearest. They are also faster, so the servers are idle for less of a turn.
    this.generated = { datastore: new v1.DatastoreClient(this.datastore.options), bigtable: new v2.BigtableClient(this.instance.bigtable.options.BigtableClient) };
    Object.assign(this, { wide: this.instance.table(WIDE.name), tabletserver: tablets.task, address: queries.address });
    this.version = this.cluster.strata('--version').trim().split(' ')[1];
  }

  /** @param {DataSet} set */
  async define(set) {
    if (set === WIDE) return this.wide.create({ families: ['f'] });
    const ask = async request => {
      const reply = await fetch(`http://${this.address}/v1/projects/${PROJECT}/databases/(default)/collectionGroups/${set.name}/indexes`, request);
      if (!reply.ok) throw new Error(`a request for indexes was refused: ${await reply.text()}`);
      return reply.json();
    };
    const field = fieldPath => ({ fieldPath, ...fieldPath === 'embedding' ? { vectorConfig: { dimension: DIMENSIONS, flat: {} } } : { order: 'ASCENDING' } });
    for (const names of set.indexes)
      await ask({ method: 'POST', body: JSON.stringify({ apiScope: 'DATASTORE_MODE_API', queryScope: 'COLLECTION_GROUP', fields: names.map(field) }) });
    await until('the indexes are ready', async () => (await ask()).indexes.every(({ state }) => state === 'READY'));
  }

  /** @param {DataSet} set */
  load(set) {
    const row = item => ({ rowKey: Buffer.from(rowKey(item.id)),
      mutations: CELLS.map(name => ({ setCell: { familyName: 'f', columnQualifier: Buffer.from(name), value: bytesOf(item[name]) } })) });
    const upsert = ({ id, ...record }) =>
      ({ upsert: { key: keyOf(set, id), properties: Object.fromEntries(Object.entries(record).map(([name, value]) => [name, valueOf(value)])) } });
    return parallel(batchesOf(set), IN_FLIGHT, async batch => {
      if (set !== WIDE) return this.generated.datastore.commit({ projectId: PROJECT, mode: 'NON_TRANSACTIONAL', mutations: batch.map(upsert) }, RETRIED);
      const replies = await Array.fromAsync(this.generated.bigtable.mutateRows({ tableName: this.wide.name, entries: batch.map(row) }));
      const refused = replies.flatMap(reply => reply.entries).find(({ status }) => status?.code);
      if (refused) throw new Error(`a row was refused: ${refused.status.message}`);
    });
  }

  /**
   * Otherwise chance would decide whether Bigtable's calls are forwarded, and the build that makes more calls would have warmer caches.
   * @param {DataSet[]} sets
   */
  async warm(sets) {
    this.cluster.strata('setting', 'set', 'balance', 'false');
    if (sets.includes(WIDE)) await retry(() => this.cluster.placeTablets(this.wide.name, () => this.tabletserver));
    if (sets.includes(ITEMS))
      await parallel(batchesOf(ITEMS, WARMING_KEYS), IN_FLIGHT, batch =>
        this.generated.datastore.lookup({ projectId: PROJECT, keys: batch.map(({ id }) => keyOf(ITEMS, id)) }));
  }

  /** @param {Operation} operation */
  prepare = operation => operation.strata(this);
}

class FeaturesPostgres extends OrdersPostgres {
  // This suite needs no generator.
  static suitsGenerator = () => this.isInstalled();

  async create() {
    await this.start();
    this.pgvector = this.sql("SELECT default_version FROM pg_available_extensions WHERE name = 'vector'");
    this.version = `PostgreSQL ${this.sql('SHOW server_version').split(' ')[0]}${this.pgvector && ` with pgvector ${this.pgvector}`}`;
    this.session = spawn(this.program('psql'), ['--no-psqlrc', '--quiet', '--tuples-only', '--no-align', '--set=ON_ERROR_STOP=1'],
      { env: this.spawnOptions.env, stdio: ['pipe', 'pipe', 'inherit'] });
    this.session.stdin.on('error', () => {}); // ask() reports that psql has ended.
    this.lines = readline.createInterface({ input: this.session.stdout })[Symbol.asyncIterator]();
  }

  /** @type {(statements: string) => Promise<string[]>} */
  async ask(statements) {
    this.session.stdin.write(`${statements}\n\\echo ${END}\n`);
    for (const answer = []; ;) {
      const { value, done } = await this.lines.next();
      if (done) throw new Error('psql has ended');
      if (value === END) return answer;
      answer.push(value);
    }
  }

  /** @param {DataSet} set */
  define = set => this.ask(set.schema);

  /** @param {DataSet} set */
  async load(set) {
    for (const batch of batchesOf(set)) await this.ask(`COPY ${set.name} FROM STDIN;\n${batch.map(record => set.columns(record).join('\t')).join('\n')}\n\\.`);
    await this.ask(`VACUUM ANALYZE ${set.name}; CHECKPOINT;`); // Autovacuum and the checkpointer would do this within minutes.
  }

  /** @param {Operation} operation */
  async prepare({ sql, fromSql = line => line }) {
    const literal = value => Array.isArray(value) ? `'{${value}}'` : value instanceof Float32Array ? `'[${value}]'` : `'${value}'`;
    await this.ask(`DEALLOCATE ALL; PREPARE call AS ${sql};`);
    return async (...values) => (await this.ask(`EXECUTE call${values.length ? `(${values.map(literal)})` : ''};`)).map(fromSql);
  }
}

module.exports = { FeaturesStrata, FeaturesPostgres, valueOf };
