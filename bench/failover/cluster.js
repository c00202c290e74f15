// cluster.js: a cluster of three hosts, each with a network namespace and a disk that a fault can break.
'use strict';
const { execFileSync } = require('child_process');
const { Cluster } = require('../calls/cluster');
const { execute, signalAll } = require('../calls/host');
const { Disk } = require('./disk');

const COMMAND_MS_MAX = 30000;

class FaultyCluster extends Cluster {
  /** @type {Map<number, Disk>} */
  disks = new Map();

  /** @param {string} programs */
  constructor(programs) {
    super({ programs, secured: true, machines: 3 });
  }

  async create() {
    for (const host of this.hosts) this.disks.set(host, new Disk(`${this.dir}/h${host}`));
    await this.startHosts([]); // with the default ports, which survive a restart
  }

  /** @param {number} host */
  address(host) {
    return `${this.network}.${host}`;
  }

  /** @param {number} host */
  peers(host) {
    return [host % 3 + 1, (host + 1) % 3 + 1];
  }

  /** @param {number} host */
  pids(host) {
    return execFileSync('ip', ['netns', 'pids', this.namespace + host], { encoding: 'utf8' }).split('\n').filter(Boolean).map(Number);
  }

  /** @param {number} host */
  kill(host) {
    for (let pids; (pids = this.pids(host)).length;) signalAll(pids.map(pid => ({ pid })), 'SIGKILL');
  }

  /** @type {(host: number, script: string) => Promise<unknown>} */
  nft(host, script) {
    return execute('ip', ['netns', 'exec', this.namespace + host, 'nft', script]);
  }

  /**
   * Runs `strata` without pausing the load.
   * @type {(host: number, ...args: string[]) => Promise<{ok: boolean, text: string}>}
   */
  ask(host, ...args) {
    const [program, words, options] = this.command(host, args);
    return execute(program, words, { ...options, timeout: COMMAND_MS_MAX })
      .then(({ stdout }) => ({ ok: true, text: stdout }), error => ({ ok: false, text: error.stdout || error.stderr || 'no answer' }));
  }

  /**
   * Gives each host a shard to lead and a tablet of the table. The given host also gets Datastore's tablet.
   * @type {(host: number, table: string) => void}
   */
  placeWork(host, table) {
    for (const [shard, leader] of this.table('shards')) {
      const task = `txserver/${shard.split('-')[1] % this.machines}`; // where the txservers would move it anyway
      if (!leader.endsWith(task)) this.strata('shards', 'move', shard, task);
    }
    const servers = this.endpoints('tabletserver');
    this.placeTablets(table, index => servers[index].task);
    this.placeTablets('txdata', () => servers.find(({ machine }) => machine === `m${host}`).task);
  }

  /** @type {(host: number, table: string) => Promise<void>} */
  async checkWork(host, table) {
    const { task } = this.endpoints('tabletserver').find(({ machine }) => machine === `m${host}`);
    for (const [holder, ...args] of [[`m${host}`, 'shards'], [task, 'table', 'tablets', table], [task, 'table', 'tablets', 'txdata']]) {
      const { text } = await this.ask(host, ...args);
      if (!text.includes(` ${holder} `)) throw new Error(`${holder} has lost its work before the fault:\n${text}`);
    }
  }

  /** @param {string} target */
  copyLogs(target) {
    execFileSync('find', ['.', '-name', '*.log', '-exec', 'cp', '--parents', '-t', target, '{}', '+'], { cwd: this.dir });
  }

  down() {
    for (const disk of this.disks.values()) disk.heal(); // A process that waits for a frozen disk cannot be killed.
    if (this.namespace) for (const host of this.hosts) this.kill(host);
    for (const disk of this.disks.values()) disk.remove();
  }
}

module.exports = { FaultyCluster };
