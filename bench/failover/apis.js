// apis.js: the requests of Datastore and Bigtable. Each API's data has parts that can fail separately:
// a database in each shard, or a tablet for each server.
'use strict';
const { field } = require('./grpc');

/** @typedef {import('./grpc').Channel} Channel */
/**
 * @typedef {object} Api
 * @property {string} name
 * @property {number} port
 * @property {(cluster: import('./cluster').FaultyCluster, channel: Channel) => Promise<string[]>} createParts
 * @property {(channel: Channel, part: string, key: string, value: string) => Promise<Buffer>} write
 * @property {(channel: Channel, part: string, keys: string[]) => Promise<Buffer>} read
 */

const PROJECT = 'bench', TABLE = 'faults', FAMILY = 'f', DATABASES_MAX = 64;
const INSTANCE = `projects/${PROJECT}/instances/bench`, TABLE_NAME = `${INSTANCE}/tables/${TABLE}`;
const NON_TRANSACTIONAL = Buffer.from([5 << 3, 2]);

const entityKey = (database, name) => [field(1, field(2, PROJECT), field(3, database)), field(2, field(1, 'Written'), field(3, name))];

/** @type {Api} */
const datastore = {
  name: 'Datastore',
  port: 8081,
  async createParts(cluster) {
    const shards = cluster.table('shards').length, byShard = new Map();
    for (let index = 0; byShard.size < shards; index++) {
      if (index === DATABASES_MAX) throw new Error(`${index} databases do not cover all shards`);
      const database = `data${index}`;
      cluster.strata('database', 'create', database, '--project', PROJECT);
      byShard.set(cluster.table('entity-groups', '--project', PROJECT, '--database', database)[0][0], database);
    }
    return [...byShard.values()];
  },
  write(channel, database, key, value) {
    const upsert = field(6, field(1, ...entityKey(database, key)), field(3, field(1, 'text'), field(2, field(17, value))));
    return channel.call('google.datastore.v1.Datastore/Commit', field(8, PROJECT), field(9, database), NON_TRANSACTIONAL, field(6, upsert));
  },
  read(channel, database, names) {
    const keys = names.map(name => field(3, ...entityKey(database, name)));
    return channel.call('google.datastore.v1.Datastore/Lookup', field(8, PROJECT), field(9, database), ...keys);
  },
};

/** @type {Api} */
const bigtable = {
  name: 'Bigtable',
  port: 8086,
  async createParts(cluster, channel) {
    const prefixes = cluster.hosts.map(host => `tablet${host}/`), splits = prefixes.slice(1).map(prefix => field(4, field(1, prefix)));
    const table = field(3, field(3, field(1, FAMILY), field(2)));
    await channel.call('google.bigtable.admin.v2.BigtableTableAdmin/CreateTable', field(1, INSTANCE), field(2, TABLE), table, ...splits);
    return prefixes;
  },
  write(channel, prefix, key, value) {
    const setCell = field(1, field(1, FAMILY), field(2, 'text'), field(4, value));
    return channel.call('google.bigtable.v2.Bigtable/MutateRow', field(1, TABLE_NAME), field(2, prefix + key), field(3, setCell));
  },
  read(channel, prefix, keys) {
    return channel.call('google.bigtable.v2.Bigtable/ReadRows', field(1, TABLE_NAME), field(2, ...keys.map(key => field(1, prefix + key))));
  },
};

module.exports = { APIS: [datastore, bigtable], PROJECT, TABLE };
