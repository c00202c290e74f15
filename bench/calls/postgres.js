// postgres.js: PostgreSQL as a side of a comparison (turns.js).
// A commit waits for the disk of one synchronous standby, as Strata's waits for a second machine's.
// Every setting that costs or saves work has its default, so fsync and synchronous_commit are on.
'use strict';
const { execFileSync, spawnSync } = require('child_process');
const crypto = require('crypto');
const { once } = require('events');
const fs = require('fs');
const net = require('net');
const { allPids, workingDirectory, signalAll, makeDirectory, removeDirectory } = require('./host');
const options = require('./options');

const VERSIONS = '/usr/lib/postgresql';
const DEBIAN_PROGRAMS = (fs.existsSync(VERSIONS) ? fs.readdirSync(VERSIONS) : []).sort((a, b) => b - a).map(version => `${VERSIONS}/${version}/bin`);
const PROGRAMS = (options.postgresPrograms ? [options.postgresPrograms] : DEBIAN_PROGRAMS)
  .find(dir => ['postgres', 'psql'].every(program => fs.existsSync(`${dir}/${program}`)));
const START_S_MAX = 600;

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
  name = 'PostgreSQL';

  static isInstalled() {
    if (options.postgresPrograms && !PROGRAMS) throw new Error(`${options.postgresPrograms} lacks the program postgres or psql`);
    return Boolean(PROGRAMS);
  }

  static suitsGenerator() {
    return Postgres.isInstalled() && spawnSync(options.generator, ['--watch', '--seconds', '0.001', '--postgres']).status === 0;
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
    await this.start();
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
    this.resume();
    this.stop('immediate');
    removeDirectory(this.dir);
  }
}

module.exports = { Postgres };
