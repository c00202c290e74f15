// client.js: a user of a secured cluster's host. Nothing here blocks, because the test also serves a bucket.
'use strict';
const assert = require('assert');
const fs = require('fs');
const https = require('https');
const { dirname } = require('path');
const { json } = require('stream/consumers');
const { isDeepStrictEqual } = require('util');
const { execute } = require('../../../bench/calls/host');
const { Channel, field, varint } = require('../../../bench/failover/grpc');
const { until } = require('../../clients/check');

const PROJECT = 'shop', INSTANCE = `projects/${PROJECT}/instances/main`, DATASTORE_PORT = 8081, BIGTABLE_PORT = 8086;
process.env.DATASTORE_PROJECT_ID = PROJECT;

const database = id => `projects/${PROJECT}/databases/${id}`;
const key = (databaseId, kind, name) => ({ partitionId: { projectId: PROJECT, databaseId }, path: [{ kind, name }] });

class Client {
  constructor(cluster, number = 1) {
    Object.assign(this, { cluster, number, host: `${cluster.network}.${number}`, ca: fs.readFileSync(cluster.ca), token: cluster.token(PROJECT) });
    this.bigtable = new Channel({ address: `${this.host}:${BIGTABLE_PORT}`, ca: this.ca, token: this.token, deadlineMs: 60000 });
  }

  strata(...args) {
    return execute(...this.cluster.command(this.number, args)).then(({ stdout }) => stdout, error => assert.fail(error.message + error.stdout));
  }

  async json(...args) {
    return JSON.parse(await this.strata(...args, '--json'));
  }

  async sql(query) {
    return (await this.strata('sql', query, '--instance', 'main', '--json')).split('\n').filter(Boolean).map(line => JSON.parse(line));
  }

  // A materialized view lags behind its table, and cannot be read while it is filled.
  async untilView(query, rows) {
    let found;
    const read = () => this.sql(query).catch(error => assert.match(error.message, /fill/));
    await until(async () => isDeepStrictEqual(found = await read(), rows)).catch(error => assert.fail(`${query} gave ${JSON.stringify(found)}: ${error.message}`));
  }

  async count(database, from) {
    return Number((await this.strata('gql', `SELECT COUNT(*) AS n FROM ${from}`, '--database', database)).match(/\d+/)[0]);
  }

  file(name, text) {
    fs.mkdirSync(dirname(`${this.cluster.dir}/${name}`), { recursive: true });
    fs.writeFileSync(`${this.cluster.dir}/${name}`, text);
    return name;
  }

  request(port, method, path, body) {
    const headers = { authorization: `Bearer ${this.token}`, 'content-type': 'application/json' };
    return new Promise((resolve, reject) => https.request({ host: this.host, port, method, path, headers, ca: this.ca, agent: false }, resolve)
      .on('error', reject).end(JSON.stringify(body)));
  }

  async rest(method, path, body) {
    const response = await this.request(path.startsWith('/v2/') ? BIGTABLE_PORT : DATASTORE_PORT, method, path, body), reply = await json(response);
    if (response.statusCode !== 200) throw Object.assign(new Error(), reply.error);
    return reply;
  }

  datastore(method, databaseId, body) {
    return this.rest('POST', `/v1/projects/${PROJECT}:${method}`, { databaseId, ...body });
  }

  // Returns the entities of all batches.
  async query(databaseId, queryString, options) {
    const first = await this.datastore('runQuery', databaseId, { gqlQuery: { queryString, allowLiterals: true }, ...options }), results = [];
    for (let { batch } = first; ;) {
      results.push(...batch.entityResults ?? []);
      if (batch.moreResults !== 'NOT_FINISHED') return results.map(({ entity }) => entity);
      ({ batch } = await this.datastore('runQuery', databaseId, { query: { ...first.query, startCursor: batch.endCursor }, ...options }));
    }
  }

  watch(operation) {
    return this.strata('operations', 'watch', operation.name.split('/').at(-1));
  }

  // Joins one admin page of all running tasks of a job.
  async pages(job, ...page) {
    const tasks = (await this.strata('ps', job)).match(/^\w+\/\d+(?=.* running )/gm);
    return (await Promise.all(tasks.map(task => this.strata('page', task, ...page)))).join('');
  }

  async metric(job, name) {
    return [...(await this.pages(job, 'metrics')).matchAll(new RegExp(`^${name}(?:{.*})? (\\S+)`, 'gm'))].reduce((sum, [, value]) => sum + Number(value), 0);
  }

  async isReady() {
    const ask = port => this.request(port, 'GET', '/readyz').then(response => response.resume().statusCode === 200, () => false);
    return await ask(DATASTORE_PORT) && ask(BIGTABLE_PORT);
  }

  // `rows` has the value of the column f:q for each row key.
  async createTable(tableId, rows) {
    await this.rest('POST', `/v2/${INSTANCE}/tables`, { tableId, table: { columnFamilies: { f: {} } } });
    await this.write(tableId, rows);
  }

  async write(tableId, rows, { family = 'f', column = 'q', micros = 0 } = {}) {
    for (const [key, value] of Object.entries(rows)) {
      const setCell = field(1, field(1, family), field(2, column), [3 << 3, ...varint(micros)], field(4, value));
      await this.bigtable.call('google.bigtable.v2.Bigtable/MutateRow', field(1, `${INSTANCE}/tables/${tableId}`), field(2, key), field(3, setCell));
    }
  }

  // The flags of `strata copy` that make this cluster the side "from" or "to".
  copyFlags(side, api) {
    return [`--${side}`, `${this.host}:${api === 'bigtable' ? BIGTABLE_PORT : DATASTORE_PORT}`,
      `--${side}-ca`, this.cluster.ca, `--${side}-key`, `${this.cluster.dir}/${PROJECT}.json`];
  }
}

module.exports = { Client, INSTANCE, PROJECT, database, key };
