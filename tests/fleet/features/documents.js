// documents.js: a database with point-in-time recovery whose entities are rewritten again and again, and a model of its past states.
'use strict';
const { createHash } = require('crypto');
const { assert, range, sleep, until } = require('../../clients/check');
const { database, key } = require('./client');

const BATCHES = 6, BATCH = 50, OWNERS = 7, DELETED_ONE_IN = 11, RANDOM_BYTES = 300;

// All of an entity follows from its id and its revision.
const ownerOf = (id, revision) => `p${(id + revision) % OWNERS}`;
const textOf = (id, revision) => createHash('shake256', { outputLength: RANDOM_BYTES }).update(`${id} ${revision}`).digest('base64');
const idOf = entity => Number(entity.key.path[0].id);

class Documents {
  commits = 0;
  revisions = new Map();
  snapshots = [];

  constructor(databaseId) {
    this.databaseId = databaseId;
  }

  async create(client, rounds) {
    await client.strata('database', 'create', this.databaseId);
    await client.strata('backup', 'history', 'on', '--database', database(this.databaseId));
    for (const round of range(rounds)) {
      while (this.commits < (round + 1) * BATCHES) await this.rewriteBatch(client);
      if (round % 4 === 0) await this.snapshot(client);
    }
  }

  // After a failure, the next call repeats the same commit.
  async rewriteBatch(client) {
    const revision = this.commits, ids = range(BATCH).map(i => i * BATCHES + revision % BATCHES + 1);
    const isDeleted = id => (id + revision) % DELETED_ONE_IN === 0;
    const mutations = ids.map(id => {
      const own = { path: [{ kind: 'Document', id }] }, properties = {
        revision: { integerValue: revision },
        text: { stringValue: textOf(id, revision), excludeFromIndexes: true },
        owner: { entityValue: { key: key(this.databaseId, 'Person', ownerOf(id, revision)) } },
      };
      return isDeleted(id) ? { delete: own } : { upsert: { key: own, properties } };
    });
    await client.datastore('commit', this.databaseId, { mode: 'NON_TRANSACTIONAL', mutations });
    for (const id of ids) this.revisions.set(id, isDeleted(id) ? undefined : revision);
    this.commits++;
  }

  // `rows` has the id and the revision of each entity, in key order.
  present() {
    return { rows: [...this.revisions].filter(([, revision]) => revision !== undefined).sort(([a], [b]) => a - b) };
  }

  async snapshot(client) {
    const { readTime } = await client.datastore('lookup', this.databaseId, { keys: [1, BATCHES * BATCH].map(id => ({ path: [{ kind: 'Document', id }] })) });
    this.snapshots.push({ readTime, ...this.present() });
  }

  // Other databases have far less history than five rounds. A flush and two merges may take longer than one `until` waits.
  async untilInHistoryFiles(client) {
    const moved = async () => await client.metric('tabletserver', 'strata_tablet_history_bytes') > 5 * BATCHES * BATCH * RANDOM_BYTES || sleep(2000);
    await until(moved).catch(() => until('the old versions are in history files', moved));
  }

  async verify(client, { readTime, rows } = this.present(), databaseId = this.databaseId) {
    const read = query => client.query(databaseId, query, { readOptions: { readTime } });
    assert.deepStrictEqual((await read('SELECT * FROM Document')).map(entity => [idOf(entity), entity.properties.text.stringValue]),
      rows.map(([id, revision]) => [id, textOf(id, revision)]));
    assert.deepStrictEqual((await read('SELECT revision FROM Document')).map(entity => [idOf(entity), Number(entity.properties.revision.integerValue)]),
      [...rows].sort(([, a], [, b]) => a - b));
  }

  async verifyAllTimes(client) {
    for (const state of [...this.snapshots, this.present()]) await this.verify(client, state);
  }

  async verifyInnerKeys(client, { rows } = this.present(), databaseId = this.databaseId) {
    const found = await client.query(databaseId, 'SELECT owner.__key__ FROM Document');
    assert.deepStrictEqual(found.map(entity => [entity.properties['owner.__key__'].keyValue.path[0].name, idOf(entity)]),
      rows.map(([id, revision]) => [ownerOf(id, revision), id]).sort(([a], [b]) => a.localeCompare(b)));
  }
}

module.exports = { Documents };
