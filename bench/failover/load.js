// load.js: one API's writes, reads and health checks at every host, and the record of their outcomes.
// Requests are sent at a fixed rate, so one that hangs does not hide the next.
'use strict';
const { randomInt } = require('crypto');
const fs = require('fs');
const { setTimeout: sleep } = require('timers/promises');
const { PROJECT } = require('./apis');
const { Channel } = require('./grpc');

/** @typedef {{host: number, what: string, start: number, end: number, error?: string}} Call Times are in seconds. */

const REQUEST = { intervalMs: 300, deadlineMs: 2000 }, HEALTH = { intervalMs: 500, deadlineMs: 1000 };
const PATIENT_MS = 20000, KEYS_PER_READ = 200, SERVING = Buffer.from([1 << 3, 1]);

const now = () => (performance.timeOrigin + performance.now()) / 1000;
// No other bytes of a reply look like a value, so replies need no decoding.
const valueOf = key => `<value of ${key}>`;

class Load {
  /** @type {Call[]} In the order of their ends. */
  requests = [];
  /** @type {Call[]} Likewise. A check without an error said SERVING. */
  checks = [];
  /** @type {Map<string, string[]>} The keys of each part. */
  acknowledged = new Map();
  /** @type {Set<string>} Acknowledged keys that a later read did not find. */
  lost = new Set();
  timers = [];
  serial = 0;

  /**
   * @param {import('./apis').Api} api
   * @param {import('./cluster').FaultyCluster} cluster
   */
  constructor(api, cluster) {
    const ca = fs.readFileSync(cluster.ca), token = cluster.token(PROJECT);
    const connect = (host, deadlineMs) => new Channel({ address: `${cluster.address(host)}:${api.port}`, ca, token, deadlineMs });
    Object.assign(this, { api, cluster, connect });
  }

  async prepare() {
    const channel = this.connect(1, PATIENT_MS);
    for (const part of await this.api.createParts(this.cluster, channel)) {
      this.acknowledged.set(part, []);
      await this.write(channel, part);
    }
  }

  start() {
    const parts = [...this.acknowledged];
    for (const host of this.cluster.hosts) {
      const client = this.connect(host, REQUEST.deadlineMs), checker = this.connect(host, HEALTH.deadlineMs);
      let turn = host;
      this.timers.push(setInterval(() => record(this.checks, host, 'health', checkHealth(checker)), HEALTH.intervalMs));
      this.timers.push(setInterval(() => {
        const [part, keys] = parts[turn++ % parts.length];
        record(this.requests, host, `write ${part}`, this.write(client, part));
        record(this.requests, host, `read ${part}`, this.read(client, part, [keys[randomInt(keys.length)]]));
      }, REQUEST.intervalMs));
    }
  }

  /** @type {(channel: Channel, part: string) => Promise<void>} */
  async write(channel, part) {
    const key = String(this.serial++);
    await this.api.write(channel, part, key, valueOf(key));
    this.acknowledged.get(part).push(key);
  }

  /** @type {(channel: Channel, part: string, keys: string[]) => Promise<void>} */
  async read(channel, part, keys) {
    const reply = await this.api.read(channel, part, keys);
    for (const key of keys) if (!reply.includes(valueOf(key))) this.lost.add(`${part} ${key}`);
  }

  /**
   * Stops the load, and reads every acknowledged write. A write is unread if its read fails at all hosts.
   * @returns {Promise<{written: number, lost: number, unread: number}>}
   */
  async finish() {
    this.timers.forEach(clearInterval);
    await sleep(REQUEST.deadlineMs);
    const channels = this.cluster.hosts.map(host => this.connect(host, PATIENT_MS));
    let written = 0, unread = 0;
    for (const [part, keys] of this.acknowledged) {
      written += keys.length;
      for (let first = 0; first < keys.length; first += KEYS_PER_READ) {
        const batch = keys.slice(first, first + KEYS_PER_READ);
        await Promise.any(channels.map(channel => this.read(channel, part, batch))).catch(() => { unread += batch.length; });
      }
    }
    return { written, lost: this.lost.size, unread };
  }
}

/** @param {Channel} channel */
async function checkHealth(channel) {
  if (!SERVING.equals(await channel.call('grpc.health.v1.Health/Check'))) throw new Error('NOT_SERVING');
}

/** @type {(calls: Call[], host: number, what: string, outcome: Promise<void>) => Promise<void>} */
async function record(calls, host, what, outcome) {
  const start = now(), error = await outcome.then(() => undefined, ({ message }) => message || 'failed');
  calls.push({ host, what, start, end: now(), error });
}

module.exports = { Load, now };
