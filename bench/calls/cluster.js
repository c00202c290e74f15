// cluster.js: starts a plain or a secured cluster on this host, and finds its processes. Processes
// of one host meet at Unix sockets, so a secured cluster of three gets three network namespaces.
'use strict';
const { execFileSync } = require('child_process');
const crypto = require('crypto');
const fs = require('fs');
const path = require('path');
const { retry, execute, allPids, commandLine, makeDirectory, removeDirectory } = require('./host');

const TOKEN_LIFETIME_S = 3600;
const FREE_PORTS = ['--datastore-port', '0', '--bigtable-port', '0'];
// On one computer only a job's first task has a client port, so another port needs another job.
const SECOND_QUERYSERVER = `name: second
owner: strata
command: queryserver
args: ["--front=127.0.0.1:0", "--create-indexes=true"]
resources: { cpu: 300m, memory: 256MiB }
after: [txserver]
`;

// Runs bash with the functions that make and remove network namespaces.
function withHosts(script) {
  const file = path.join(__dirname, '../../tests/fleet/hosts.sh');
  return execFileSync('bash', ['-c', `. "$0"; ${script}`, file], { encoding: 'utf8', stdio: 'pipe' });
}

// A side of a comparison, from the argument [NAME=]DIR.
function parseBuild(word) {
  const [, name, dir] = /^(?:([^=/]+)=)?(.*)$/s.exec(word);
  const programs = [path.resolve(dir, 'bin'), path.resolve(dir)].find(place => fs.existsSync(`${place}/strata`));
  if (!programs) throw new Error(`${dir} has no program strata`);
  return { name: name ?? dir, programs };
}

class Cluster {
  constructor({ programs, secured, machines, secondQueryserver, dir = makeDirectory() }) {
    Object.assign(this, { programs, secured, machines, dir, keys: {} });
    // A secured cluster has fixed ports, so it needs addresses of its own.
    this.network = `127.${crypto.randomInt(1, 128)}.${crypto.randomInt(256)}`;
    this.hosts = Array.from({ length: secured ? machines : 1 }, (_, index) => index + 1);
    this.ca = `${this.dir}/h1/credentials/cell.pem`;
    this.jobs = `${this.dir}/jobs`;
    fs.cpSync(fs.realpathSync(`${programs}/jobs`), this.jobs, { recursive: true, dereference: true });
    for (const job of ['blockmaster', 'tabletserver', 'txserver']) {
      fs.appendFileSync(`${this.jobs}/${job}.yaml`, `args: ["--config=${this.dir}/${job}.conf"]\n`);
      fs.appendFileSync(`${this.dir}/${job}.conf`, '');
    }
    if (secondQueryserver && !secured) fs.writeFileSync(`${this.jobs}/second.yaml`, SECOND_QUERYSERVER);
  }

  // The settings hold from the next start on.
  configure(job, settings) {
    fs.writeFileSync(`${this.dir}/${job}.conf`, Object.entries(settings).map(([key, value]) => `${key}: ${value}\n`).join(''));
  }

  // The arguments of execFile. Commands have the names that version 1.1.0 knows too.
  command(host, args) {
    const env = { ...process.env, STRATA_DIR: `${this.dir}/h${host}`, STRATA_JOBS_DIR: this.jobs };
    const [program, ...words] = [...this.namespace ? ['ip', 'netns', 'exec', this.namespace + host] : [], `${this.programs}/strata`, ...args];
    return [program, words, { env, cwd: this.dir, encoding: 'utf8', stdio: 'pipe' }];
  }

  on(host, ...args) {
    return execFileSync(...this.command(host, args));
  }

  strata(...args) {
    return this.on(1, ...args);
  }

  // The lines of a table that a command prints, each as its words.
  table(...args) {
    return this.strata(...args).trim().split('\n').slice(1).map(line => line.split(/\s+/));
  }

  // The result of one aggregation of GQL, such as COUNT(*), over `SELECT * FROM source`.
  aggregate(project, aggregation, source) {
    return JSON.parse(this.strata('gql', `AGGREGATE ${aggregation} AS n OVER (SELECT * FROM ${source})`, '--project', project, '--json')).n;
  }

  // Moves each tablet to the task `taskOf(index)`, and returns their number.
  placeTablets(table, taskOf) {
    const tablets = () => {
      const [head, ...lines] = this.strata('table', 'tablets', table).trim().split('\n');
      return lines.map((line, index) => ({ server: line.split(/\s+/)[1], task: taskOf(index), row: line.slice(head.indexOf('FROM ROW')) }));
    };
    for (const { server, task, row } of tablets()) if (server !== task) this.strata('table', 'move', table, row.replace(/^''$/, ''), task);
    const placed = tablets();
    if (placed.some(({ server, task }) => server !== task)) throw new Error(`some tablets of ${table} do not move`);
    return placed.length;
  }

  async create(...flags) {
    if (this.secured) await this.startHosts();
    else this.strata('up', '--machines', String(this.machines), ...FREE_PORTS, ...flags);
    // Rounds are comparable only while the data stays where it is.
    this.strata('setting', 'set', 'spread-commits', '0');
    this.strata('setting', 'set', 'balance', 'false');
  }

  makeHosts() {
    const names = withHosts(`if hosts_make ${this.machines}; then echo "$space $net"; else hosts_remove; fi`).trim();
    if (!names) throw new Error('three secured machines need network namespaces, which are not permitted here');
    [this.namespace, this.network] = names.split(' ');
    // Release 1.3.0 cannot join from a host that may bind any address.
    withHosts(`space=${this.namespace}; on 2 sh -c 'echo 0 | tee /proc/sys/net/ipv?/ip_nonlocal_bind'`);
  }

  async startHosts(ports = FREE_PORTS) {
    if (this.machines > 1) this.makeHosts();
    this.strata('cluster', 'init', ...this.machineFlags(1), ...ports);
    for (const host of this.hosts.slice(1)) this.on(host, ...this.joinArguments(host, this.strata('machine', 'token')));
    if (this.machines > 1) await retry(() => this.checkReplicated());
  }

  machineFlags(host) {
    return ['--advertise', `${this.network}.${host}`, '--no-limits'];
  }

  // The invitation is what `strata machine token` has printed.
  joinArguments(host, invitation) {
    const [, address, token] = /machine join (\S+) (\S+)/.exec(invitation);
    return ['machine', 'join', address, token, '--machine', `m${host}`, ...this.machineFlags(host)];
  }

  // Before this holds, a secured cluster would do less work than a plain one.
  checkReplicated() {
    const shards = this.strata('shards').trim().split('\n').slice(1);
    const servers = this.strata('ps').match(/^(block|tablet|tx)server\/.* running /gm) ?? [];
    if (servers.length < 9 || !shards.every(shard => /\(voter.*\(voter/.test(shard)))
      throw new Error(`the cluster has not grown to three machines:\n${this.strata('status')}`);
  }

  // Each host waits for the others, so they start together.
  async restart() {
    await Promise.all(this.hosts.map(host => execute(...this.command(host, ['up']))));
    if (this.hosts.length > 1) await retry(() => this.checkReplicated());
  }

  down(...flags) {
    for (const host of this.hosts) {
      try {
        this.on(host, 'down', '--yes', ...flags);
      } catch (error) {
        if (this.processes().length) console.error(error.message); // else it never started
      }
    }
  }

  remove() {
    this.down('--kill');
    if (this.namespace) withHosts(`space=${this.namespace} hosts=${this.machines}; hosts_remove`);
    removeDirectory(this.dir);
  }

  // A token as Google's libraries sign it.
  token(project) {
    if (!this.keys[project]) {
      this.strata('credentials', 'create', '--project', project, '--role', 'admin', project);
      this.keys[project] = JSON.parse(fs.readFileSync(`${this.dir}/${project}.json`));
    }
    const key = this.keys[project], now = Math.floor(Date.now() / 1000);
    const text = [{ alg: 'RS256', kid: key.private_key_id }, { iss: key.client_email, iat: now, exp: now + TOKEN_LIFETIME_S }]
      .map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
    return `${text}.${crypto.sign('sha256', Buffer.from(text), key.private_key).toString('base64url')}`;
  }

  // Every daemon has the cluster's directory in its command line.
  processes() {
    return allPids().flatMap(pid => {
      const [program, ...args] = commandLine(pid);
      const flag = name => args.find(arg => arg.startsWith(`--${name}=`))?.split('=')[1];
      if (!args.some(arg => arg.includes(`${this.dir}/h`))) return [];
      return { pid, kind: path.basename(program), task: flag('task'), machine: flag('machine'), address: flag('front'), portFile: flag('port-file') };
    });
  }

  // The processes of this kind that have a client port, always in the same order.
  endpoints(kind) {
    const found = this.processes().filter(process => process.kind === kind && process.address);
    if (!found.length) throw new Error(`no ${kind} has a client port`);
    for (const process of found.filter(({ address }) => address.endsWith(':0')))
      process.address = fs.readFileSync(process.portFile, 'utf8').split('\n')[2];
    return found.sort((a, b) => a.task.localeCompare(b.task));
  }

  // Reads the metrics of the tasks of one kind. Returns a function from a metric's name to its values.
  metrics(kind) {
    const pages = this.processes().filter(process => process.kind === kind).map(({ task }) => this.strata('page', task, 'metrics'));
    return name => [...pages.join('').matchAll(new RegExp(`^${name}(?:{.*})? (\\S+)`, 'gm'))].map(([, value]) => Number(value));
  }

  metric(kind, name) {
    return this.metrics(kind)(name).reduce((sum, value) => sum + value, 0);
  }

  // What the job of this kind reserves for a task, if it says so.
  reservedMiB(kind) {
    const file = `${this.jobs}/${kind.replace('consoleserver', 'console')}.yaml`;
    const [, number, unit] = fs.existsSync(file) && /^resources:.*\bmemory: (\d+)([MG])iB/m.exec(fs.readFileSync(file, 'utf8')) || [];
    return number && number * (unit === 'G' ? 1024 : 1);
  }
}

module.exports = { Cluster, parseBuild };
