// cluster.js: a cluster with default settings on three of six hosts, each with a CPU quota. A seventh
// host has HAProxy and the generators.
'use strict';
const { execFileSync, spawn } = require('child_process');
const fs = require('fs');
const os = require('os');
const readline = require('readline');
const { Cluster } = require('../calls/cluster');
const { retry, execute, procEntry, allPids, cpuSeconds } = require('../calls/host');
const options = require('./options');
const { Quota } = require('./quota');
const { say } = require('./timeline');

const MACHINES = [1, 2, 3, 4, 5, 6], CLIENT_HOST = 7, PROJECT = 'bench', COMMAND_MS_MAX = 600000, COMMIT_ROWS = 20, ENDLESS_S = 1e6;
// An agent would take its quota for the machine's size, and the jobs' reservations would not fit.
const DECLARED_CORES = '2';

class GrowingCluster extends Cluster {
  hosts = MACHINES.slice(0, 3);
  quotas = new Map();

  constructor(programs) {
    super({ programs, secured: true, machines: CLIENT_HOST });
  }

  async create() {
    for (const host of MACHINES) this.quotas.set(host, new Quota(host));
    await this.startHosts([]);
    this.startBalancer();
    this.writeScript('strata', ['env', `STRATA_DIR=${this.dir}/h1`, ...this.enter(1), `${this.programs}/strata`]);
    this.writeScript('generate', [
      ...this.enter(CLIENT_HOST), options.generator, `${this.network}.${CLIENT_HOST}:8081`, '--ca', this.ca, '--token', this.token(PROJECT),
      '--rows', options.rows, '--update-percent', options['update-percent']]);
    await retry(() => execFileSync(...this.generator({ operation: 'orders-update', calls: 1, cold: true }), { stdio: 'pipe' }));
  }

  async load() {
    say(`loading ${options.rows} orders, and updating each`);
    await this.generate({ operation: 'orders-load', outstanding: 4 });
    await this.generate({ operation: 'steady-update', cold: true, outstanding: 8, calls: options.rows / COMMIT_ROWS, seconds: ENDLESS_S });
    await this.generate({ operation: 'orders-warm', outstanding: 8 });
  }

  // `ip netns exec` would hide the cgroups from the agent.
  enter(host) {
    return ['nsenter', `--net=/run/netns/${this.namespace}${host}`];
  }

  // Only a command that starts a machine runs within its quota.
  command(host, args) {
    const quota = args.includes('--advertise') ? this.quotas.get(host).enter : [];
    const [program, ...words] = [...quota, ...this.enter(host), `${this.programs}/strata`, ...args];
    const env = { ...process.env, STRATA_DIR: `${this.dir}/h${host}` };
    return [program, words, { env, cwd: this.dir, encoding: 'utf8', stdio: 'pipe', timeout: COMMAND_MS_MAX }];
  }

  machineFlags(host) {
    return ['--advertise', `${this.network}.${host}`, '--cpu', DECLARED_CORES];
  }

  writeScript(name, words) {
    const quoted = words.map(word => `'${String(word).replaceAll("'", "'\\''")}'`);
    fs.writeFileSync(`${this.dir}/${name}`, `#!/bin/sh\nexec ${quoted.join(' ')} "$@"\n`, { mode: 0o700 });
  }

  // It has the manual's configuration for Datastore. All six machines are listed, and are down until they serve.
  startBalancer() {
    const [example] = /^ {4}defaults\n.*?listen datastore.*?\n\n/ms.exec(fs.readFileSync(`${__dirname}/../../docs/operate/load-balancer.md`, 'utf8'));
    const servers = (_, port) => MACHINES.map(host => ` server m${host} ${this.network}.${host}:${port}\n`).join('');
    const text = example.replace('/etc/haproxy/cell.pem', this.ca).replace(/(?: +server m.*:(\d+)\n)+/, servers);
    fs.writeFileSync(`${this.dir}/balancer.cfg`, `global\n nbthread 1\n maxconn 400\n${text}`);
    const words = [`PATH=${process.env.PATH}:/usr/sbin`, ...this.enter(CLIENT_HOST), 'haproxy', '-f', `${this.dir}/balancer.cfg`];
    // It closes the connections of an endpoint that is down, so its messages explain errors.
    readline.createInterface(spawn('env', words, { stdio: ['ignore', 'ignore', 'pipe'] }).stderr)
      .on('line', line => say(`HAProxy: ${line.replace(/^.*? : |, check duration.*/g, '')}`));
  }

  // Virtual cores slow each other down. Loops at idle priority make that the same for three machines and for six.
  limit() {
    for (let core = 0; core < os.cpus().length; core++)
      spawn('env', [...this.enter(CLIENT_HOST), 'chrt', '--idle', '0', 'awk', 'BEGIN { for (;;) n++ }'], { stdio: 'ignore' });
    for (const quota of this.quotas.values()) quota.set(options.millicores, options['period-ms']);
  }

  // Runs `strata` without blocking.
  async ask(...args) {
    return (await execute(...this.command(1, args))).stdout;
  }

  async grow(onJoined) {
    for (const host of MACHINES.slice(this.hosts.length)) {
      this.hosts.push(host);
      await execute(...this.command(host, this.joinArguments(host, await this.ask('machine', 'token'))));
      onJoined(host);
    }
  }

  // The program and the arguments of a generator. A flag that is true takes no value.
  generator(flags) {
    return [`${this.dir}/generate`, Object.entries(flags).flatMap(([name, value]) => value === true ? `--${name}` : [`--${name}`, String(value)])];
  }

  async generate(flags) {
    return JSON.parse((await execute(...this.generator({ retry: true, ...flags }))).stdout);
  }

  // The processes of all seven hosts, with their CPU time so far. It fails if a server has left its quota.
  census() {
    const hostOf = new Map([...this.hosts, CLIENT_HOST].map(host => [`net:[${fs.statSync(`/run/netns/${this.namespace}${host}`).ino}]`, host]));
    const servers = new Set(this.processes().map(({ pid }) => pid));
    return allPids().flatMap(pid => {
      const host = hostOf.get(procEntry(pid, 'ns/net', fs.readlinkSync)), isServer = host !== CLIENT_HOST;
      if (!host || isServer && !servers.has(pid)) return [];
      const kind = procEntry(pid, 'comm').trim(), cgroups = procEntry(pid, 'cgroup');
      // A process that is exiting has no command line, and shows the root cgroup.
      if (isServer && !this.quotas.get(host).isAmong(cgroups) && procEntry(pid, 'cmdline')) throw new Error(`${kind} of m${host} runs outside its quota`);
      return { pid, host, kind, isServer, cpu: cpuSeconds(pid)[0] };
    });
  }

  // How many connections HAProxy has to a host's Datastore port.
  connections(host) {
    const words = [...this.enter(CLIENT_HOST), 'ss', '-Htn', 'state', 'established', 'dst', `${this.network}.${host}:8081`];
    return execFileSync('env', words, { encoding: 'utf8' }).split('\n').length - 1;
  }

  remove() {
    try {
      super.remove();
    } finally {
      for (const quota of this.quotas.values()) quota.remove();
    }
  }
}

module.exports = { GrowingCluster, PROJECT };
