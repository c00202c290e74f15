// Starts each emulator in turn, and measures it (see ./run). The first answer is that to a write by
// gRPC: a Datastore commit, a new Bigtable table, or both. The requests are encoded here, because
// the reconnect backoff of Google's clients would be part of the time.
//   node beside.js STRATA ROUNDS IDLE_SECONDS
'use strict';
const { spawn, spawnSync } = require('child_process');
const { once } = require('events');
const fs = require('fs');
const http2 = require('http2');
const net = require('net');
const os = require('os');
const { setTimeout: sleep } = require('timers/promises');
const { save } = require('../calls/report');

const [strata, rounds, idleSeconds] = process.argv.slice(2);
const GOOGLE = '/usr/lib/google-cloud-sdk/platform', HOST = '127.0.0.1';
const POLL_MS = 5, START_MS_MAX = 180000;

// ---- requests ----

// A protobuf field of less than 128 bytes.
function field(number, ...parts) {
  const body = Buffer.concat(parts.map((part) => Buffer.from(part)));
  return Buffer.concat([Buffer.from([number << 3 | 2, body.length]), body]);
}

const NON_TRANSACTIONAL = [5 << 3, 2];
const KEY = field(1, field(1, field(2, 'bench')), field(2, field(1, 'Kind'), field(3, 'name')));
const COMMIT = {
  path: '/google.datastore.v1.Datastore/Commit',
  parts: [field(8, 'bench'), NON_TRANSACTIONAL, field(6, field(6, KEY))],
};
const CREATE_TABLE = {
  path: '/google.bigtable.admin.v2.BigtableTableAdmin/CreateTable',
  parts: [field(1, 'projects/bench/instances/bench'), field(2, 'table'), field(3)],
};

// Resolves to whether the call succeeded.
function call(port, { path, parts }) {
  const message = Buffer.concat(parts.map((part) => Buffer.from(part)));
  const session = http2.connect(`http://${HOST}:${port}`).on('error', () => {});
  const stream = session.request({
    ':method': 'POST', ':path': path, 'content-type': 'application/grpc', te: 'trailers',
  });
  let ok = false;
  stream.on('trailers', (trailers) => { ok = trailers['grpc-status'] === '0'; });
  stream.on('error', () => {}).setTimeout(START_MS_MAX, () => stream.destroy()).resume();
  stream.end(Buffer.concat([Buffer.from([0, 0, 0, 0, message.length]), message]));
  return new Promise((resolve) => stream.on('close', () => { session.destroy(); resolve(ok); }));
}

// Cheaper than a call, so that the polling takes little CPU from the emulator.
function listens(port) {
  const socket = net.connect(port, HOST);
  return once(socket, 'connect').then(() => true, () => false).finally(() => socket.destroy());
}

async function freePorts(count) {
  const servers = Array.from({ length: count }, () => net.createServer().listen(0, HOST));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const ports = servers.map((server) => server.address().port);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return ports;
}

// ---- the emulators ----

const java = (jar, main, ...args) => ['java', '-cp', jar, `com.google.cloud.datastore.emulator.${main}`, ...args];
const DATASTORE_JAR = `${GOOGLE}/cloud-datastore-emulator/CloudDatastore.jar`;
const FIRESTORE_JAR = `${GOOGLE}/cloud-firestore-emulator/cloud-firestore-emulator.jar`;
const CBTEMULATOR = `${GOOGLE}/bigtable-emulator/cbtemulator`;

// `argv` gets one port for each request.
const EMULATORS = [
  { name: 'strata emulator', file: strata, requests: [COMMIT, CREATE_TABLE],
    argv: (a, b) => [strata, 'emulator', `--datastore-port=${a}`, `--bigtable-port=${b}`, '--console-port=0'] },
  { name: 'strata emulator datastore', file: strata, requests: [COMMIT],
    argv: (port) => [strata, 'emulator', 'datastore', `--host-port=${HOST}:${port}`] },
  { name: 'strata emulator bigtable', file: strata, requests: [CREATE_TABLE],
    argv: (port) => [strata, 'emulator', 'bigtable', `--host-port=${HOST}:${port}`] },
  { name: "Google's Datastore emulator", file: DATASTORE_JAR, requests: [COMMIT],
    argv: (port) => java(DATASTORE_JAR, 'CloudDatastore', 'start', `--host=${HOST}`, `--port=${port}`, '--testing') },
  { name: "Google's Firestore emulator", file: FIRESTORE_JAR, requests: [COMMIT],
    argv: (port) => java(FIRESTORE_JAR, 'firestore.CloudFirestore', 'start', `--host=${HOST}`, `--port=${port}`,
      '--database-mode=datastore-mode') },
  { name: "Google's Bigtable emulator", file: CBTEMULATOR, requests: [CREATE_TABLE],
    argv: (port) => [CBTEMULATOR, '-host', HOST, '-port', `${port}`] },
];

function installed({ name, file, argv }) {
  const missing = !fs.existsSync(file) ? name
    : argv(0)[0] === 'java' && spawnSync('java', ['-version']).error ? `Java, for ${name},` : null;
  if (missing) console.log(`skipped: ${missing} is not installed`);
  return !missing;
}

// ---- one turn ----

// Empty for a process that has ended.
function proc(pid, name) {
  try {
    return fs.readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch {
    return '';
  }
}

function processTree(root) {
  const all = fs.readdirSync('/proc').map(Number).filter(Boolean)
    .map((pid) => ({ pid, parent: Number(/^PPid:\s+(\d+)/m.exec(proc(pid, 'status'))?.[1]) }));
  const below = (pid) => [pid, ...all.filter((one) => one.parent === pid).flatMap((one) => below(one.pid))];
  return below(root);
}

const pssKiB = (pid) => Number(/^Pss:\s+(\d+)/m.exec(proc(pid, 'smaps_rollup'))?.[1] ?? 0);
const diskBytes = (dir) => parseInt(spawnSync('du', ['-sB1', dir]).stdout, 10);

async function turn({ name, requests, argv }) {
  const dir = fs.mkdtempSync(`${os.tmpdir()}/strata-bench-`), ports = await freePorts(requests.length);
  const [program, ...args] = argv(...ports), began = performance.now();
  const child = spawn(program, args, { cwd: dir, env: { ...process.env, TMPDIR: dir } });
  const exit = once(child, 'exit'), running = () => child.exitCode === null && !child.signalCode;
  let output = '', figures, stopped;
  for (const pipe of [child.stdout, child.stderr]) pipe.on('data', (text) => { output += text; });
  try {
    await Promise.all(requests.map(async (request, i) => {
      while (!await listens(ports[i]) || !await call(ports[i], request)) {
        if (!running() || performance.now() - began > START_MS_MAX) throw new Error(`${name} did not answer:\n${output}`);
        await sleep(POLL_MS);
      }
    }));
    const start = (performance.now() - began) / 1000;
    await sleep(idleSeconds * 1000);
    const tree = processTree(child.pid);
    figures = [start, tree.reduce((sum, pid) => sum + pssKiB(pid), 0) / 1024, tree.length, diskBytes(dir) / 1e6];
  } finally {
    const asked = performance.now();
    child.kill('SIGTERM');
    await exit;
    stopped = (performance.now() - asked) / 1000;
    fs.rmSync(dir, { recursive: true, force: true });
  }
  return [...figures, stopped];
}

// ---- the table ----

const COLUMNS = [['first answer, s', 2], ['idle PSS, MiB', 1], ['processes', 0], ['disk, MB', 1], ['stop, s', 2]];
const median = (values) => values.sort((a, b) => a - b)[values.length >> 1];
const line = (name, cells) => console.log(name.padEnd(28) + cells.map((cell) => cell.padStart(17)).join(''));

async function main() {
  if (!(rounds >= 1 && idleSeconds >= 0)) throw new Error('ROUNDS must be 1 or more, and IDLE_SECONDS 0 or more');
  const emulators = EMULATORS.filter(installed), turns = emulators.map(() => []);
  for (let round = 0; round < rounds; round++) {
    for (const [i, emulator] of emulators.entries()) turns[i].push(await turn(emulator));
  }
  line(`medians of ${rounds} rounds`, COLUMNS.map(([title]) => title));
  for (const [i, { name }] of emulators.entries()) {
    for (const one of turns[i]) save(name, Object.fromEntries(COLUMNS.map(([title], column) => [title, one[column]])));
    line(name, COLUMNS.map(([, digits], column) => median(turns[i].map((one) => one[column])).toFixed(digits)));
  }
}

main().catch((error) => {
  console.error(error.message);
  process.exitCode = 1;
});
