// postgres.js: PostgreSQL as a side of a comparison (turns.js), with pgbench as its load generator.
// A commit waits for the disk of one synchronous standby, as Strata's waits for a second machine's.
// Every setting that costs or saves work has its default, so fsync and synchronous_commit are on.
'use strict';
const { execFileSync, spawn, spawnSync } = require('child_process');
const crypto = require('crypto');
const { once } = require('events');
const fs = require('fs');
const net = require('net');
const { setTimeout: sleep } = require('timers/promises');
const { generate } = require('./generator');
const { retry, allPids, commandLine, workingDirectory, signalAll, makeDirectory, removeDirectory } = require('./host');
const options = require('./options');

const VERSIONS = '/usr/lib/postgresql';
const PROGRAMS = (fs.existsSync(VERSIONS) ? fs.readdirSync(VERSIONS) : []).sort((a, b) => b - a).map(version => `${VERSIONS}/${version}/bin`)
  .find(dir => ['postgres', 'pgbench', 'psql'].every(program => fs.existsSync(`${dir}/${program}`)));
// A server process plans its first few statements one by one. This much of the log has about ten lines.
const WARM_UP_LOG_BYTES = 320, WARM_UP_SHARE = 0.15, PGBENCH_S_MAX = 3600, START_S_MAX = 600;

// The entities of operations.c. Strata keeps three index rows for each: one for its kind, which is
// the primary key here, and one for each indexed property. Keys, groups and tags have eight digits.
const FIRST = 10000000, LAST = 99999999, GROUP_ROWS = 20;
const FILLER = crypto.randomBytes(Number(options['value-bytes'])).toString('hex').slice(8, options['value-bytes']);
const documentOf = (group, tag) => `jsonb_build_object('group', ${group}::text, 'tag', ${tag}::text, 'value', ${tag}::text || '${FILLER}')`;
const SCHEMA = `
  CREATE TABLE entity (id text PRIMARY KEY, doc jsonb NOT NULL);
  CREATE INDEX ON entity ((doc ->> 'group'), id);
  CREATE INDEX ON entity ((doc ->> 'tag'), id);
  INSERT INTO entity SELECT ${FIRST} + n, ${documentOf(`(${FIRST} + n / ${GROUP_ROWS})`, `(${LAST} - n)`)} FROM generate_series(0, ${options.rows - 1}) AS n;
  VACUUM ANALYZE entity;`;
const VARIABLES = `\\set id ${FIRST} + random(0, ${options.rows - 1})
\\set group ${FIRST} + (:id - ${FIRST}) / ${GROUP_ROWS}
\\set tag random(${FIRST}, ${LAST})`;
const STATEMENTS = {
  lookup: 'SELECT id, doc FROM entity WHERE id = :id;',
  query: `SELECT id, doc FROM entity WHERE doc ->> 'group' = :group ORDER BY id LIMIT ${GROUP_ROWS};`,
  upsert: `INSERT INTO entity VALUES (:id, ${documentOf(':group', ':tag')}) ON CONFLICT (id) DO UPDATE SET doc = excluded.doc;`,
};

async function freePort() {
  const server = net.createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address();
  await once(server.close(), 'close');
  return port;
}

// PostgreSQL refuses to run as root.
function owner() {
  const id = flag => Number(execFileSync('id', [flag, 'postgres'], { encoding: 'utf8' }));
  return process.getuid() === 0 ? { uid: id('-u'), gid: id('-g') } : { uid: process.getuid(), gid: process.getgid() };
}

class Postgres {
  static missing = !PROGRAMS && "PostgreSQL is left out: Debian's package postgresql is not installed";

  static suitsGenerator() {
    return !Postgres.missing && spawnSync(options.generator, ['--watch', '--seconds', '0.001', '--postgres']).status === 0;
  }

  constructor(loads) {
    Object.assign(this, { name: 'PostgreSQL', loads });
  }

  program(name) {
    return `${PROGRAMS}/${name}`;
  }

  run(program, args, input) {
    return execFileSync(this.program(program), args, { ...this.spawnOptions, input, encoding: 'utf8', stdio: 'pipe' });
  }

  sql(statements) {
    return this.run('psql', ['--no-psqlrc', '--set=ON_ERROR_STOP=1', '--tuples-only'], statements).trim();
  }

  write(name, text) {
    const { uid, gid } = owner();
    fs.writeFileSync(`${this.dir}/${name}`, text);
    for (const file of ['.', name]) fs.chownSync(`${this.dir}/${file}`, uid, gid);
  }

  async open() {
    this.dir = makeDirectory();
    for (const [operation, statement] of Object.entries(STATEMENTS)) this.write(`${operation}.sql`, `${VARIABLES}\n${statement}\n`);
    await this.start();
    this.sql(SCHEMA);
  }

  // Makes the servers' files if there are none. The standby finds the primary by the environment.
  async start(flags = '') {
    const { dir } = this, isNew = !fs.existsSync(`${dir}/primary`);
    if (isNew) this.write('password', crypto.randomUUID());
    const env = {
      PATH: process.env.PATH, PGHOST: '127.0.0.1', PGPORT: await freePort(), PGUSER: 'bench', PGDATABASE: 'postgres',
      PGPASSWORD: fs.readFileSync(`${dir}/password`, 'utf8'), PGCTLTIMEOUT: START_S_MAX };
    this.spawnOptions = { ...owner(), env, cwd: dir };
    if (isNew) {
      this.run('initdb', ['--pgdata=primary', '--username=bench', '--pwfile=password', '--auth=md5', '--no-locale', '--encoding=UTF8']);
      // Without the timeouts, replication outlasts the pauses between turns.
      fs.appendFileSync(`${dir}/primary/postgresql.conf`, ["listen_addresses = '127.0.0.1'", "unix_socket_directories = ''",
        "synchronous_standby_names = '*'", 'wal_sender_timeout = 0', 'wal_receiver_timeout = 0', ''].join('\n'));
    }
    this.startServer('primary', flags);
    if (isNew) this.run('pg_basebackup', ['--pgdata=standby', '--write-recovery-conf', '--checkpoint=fast', '--create-slot', '--slot=standby']);
    this.startServer('standby', `${flags} -c listen_addresses= -c unix_socket_directories=. -c primary_conninfo=user=bench`);
  }

  // Only the log says why a server has not started, and close() removes it.
  startServer(name, flags) {
    try {
      this.run('pg_ctl', ['start', `--pgdata=${name}`, `--log=${name}.log`, `--options=${flags}`]);
    } catch (error) {
      const log = `${this.dir}/${name}.log`;
      if (fs.existsSync(log)) error.message += fs.readFileSync(log, 'utf8').split('\n').slice(-10).join('\n');
      throw error;
    }
  }

  stop(mode = 'fast') {
    for (const name of ['primary', 'standby'].filter(name => this.processes().some(({ kind }) => kind === name)))
      this.run('pg_ctl', ['stop', `--pgdata=${name}`, `--mode=${mode}`]);
  }

  // The flags with which bench_calls drives it. `setting` is NAME=VALUE for the generator's sessions.
  flags({ outstanding, ...flags }, setting) {
    const { PGPORT, PGPASSWORD } = this.spawnOptions.env, passfile = `${this.dir}/passfile`;
    const session = setting ? `&options=-c${encodeURIComponent(setting)}` : '';
    fs.writeFileSync(passfile, `*:*:*:*:${PGPASSWORD}\n`, { mode: 0o600 });
    const address = `postgresql://bench@127.0.0.1:${PGPORT}/postgres?gssencmode=disable&passfile=${encodeURIComponent(passfile)}${session}`;
    return { address, postgres: true, connections: outstanding, ...flags };
  }

  // Its caches outlast a pause.
  warm() {}

  // Connecting costs a process for each client, so the measurement is an interval within pgbench's run.
  async measure({ operation, outstanding, traced }) {
    const { seconds } = options;
    const clients = () => this.processes().filter(({ pid }) => commandLine(pid)[0].startsWith('postgres: bench postgres '));
    const pgbench = this.pgbench = spawn(`${PROGRAMS}/pgbench`, ['--no-vacuum', '--protocol=prepared', `--client=${outstanding}`,
      `--time=${PGBENCH_S_MAX}`, `--file=${operation}.sql`, '--log'], { ...this.spawnOptions, stdio: ['ignore', 'ignore', 'pipe'] });
    const closed = once(pgbench, 'close'), log = `${this.dir}/pgbench_log.${pgbench.pid}`;
    let errors = '';
    pgbench.stderr.on('data', text => errors += text);
    await retry(() => {
      if (pgbench.exitCode === null && fs.statSync(log).size < outstanding * WARM_UP_LOG_BYTES) throw new Error('pgbench completes no transactions');
    });
    await sleep(WARM_UP_SHARE * seconds * 1000);
    const serving = clients().map(({ pid }) => pid);
    const used = generate({ watch: true, seconds, traced }, [{ pid: pgbench.pid }, ...this.processes()]);
    pgbench.kill('SIGALRM'); // as if its time were over
    await closed;
    if (pgbench.exitCode !== 0) throw new Error(`pgbench failed: ${errors}`);

    // A line has the client, a number, the latency, the script, and the end in seconds and microseconds.
    const latencies = Float64Array.from(fs.readFileSync(log, 'utf8').split('\n').flatMap(line => {
      const [, , latency, , second, microsecond] = line.split(' ').map(Number), end = second * 1e6 + microsecond;
      return end >= used.begin_us && end < used.end_us && latency >= 0 ? latency : [];
    })).sort();
    fs.rmSync(log);
    const [generator, ...processes] = used.processes, quantile = share => latencies[Math.floor(share * latencies.length)];
    return {
      seconds: (used.end_us - used.begin_us) / 1e6, done: latencies.length, p50_us: quantile(0.5), p99_us: quantile(0.99), cpu_s: generator.cpu_s,
      // Some, such as those of autovacuum, may end at any time.
      processes: processes.filter(({ cpu_s }) => cpu_s >= 0).map(process => ({ ...process, hasPort: serving.includes(process.pid) })),
    };
  }

  // A server's processes work in its data directory.
  processes() {
    return allPids().flatMap(pid => {
      const kind = ['primary', 'standby'].find(name => workingDirectory(pid) === `${this.dir}/${name}`);
      return kind ? { pid, kind } : [];
    });
  }

  rest() {
    signalAll(this.processes(), 'SIGSTOP');
  }

  resume() {
    signalAll(this.processes(), 'SIGCONT');
  }

  close() {
    if (!this.dir) return;
    this.pgbench?.kill('SIGKILL');
    this.resume();
    this.stop('immediate');
    removeDirectory(this.dir);
  }
}

module.exports = { Postgres };
