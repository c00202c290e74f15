// peers.js: starts Strata's emulator and Google's two Datastore emulators on loopback, and calls them by gRPC and by REST.
const { spawn, spawnSync } = require('child_process');
const fs = require('fs');
const os = require('os');
const path = require('path');
const grpc = require('@grpc/grpc-js');
const loader = require('@grpc/proto-loader');
const { reservePort, until } = require('../check');

const HOST = '127.0.0.1', GOOGLE = process.env.GOOGLE_EMULATORS ?? '/usr/lib/google-cloud-sdk/platform';
const JARS = [`${GOOGLE}/cloud-datastore-emulator/CloudDatastore.jar`, `${GOOGLE}/cloud-firestore-emulator/cloud-firestore-emulator.jar`];
const Datastore = grpc.makeGenericClientConstructor(loader.loadSync('google/datastore/v1/datastore.proto',
  { includeDirs: [path.join(__dirname, '../../../proto')], longs: String, enums: String, bytes: String })['google.datastore.v1.Datastore'], 'Datastore');

const installed = () => JARS.every(jar => fs.existsSync(jar)) && !spawnSync('java', ['-version']).error;

// Both calls give the reply, or { refused: CODE, why }.
async function start(argv, directory) {
  const port = await reservePort(), url = `http://${HOST}:${port}`, [program, ...args] = argv(port);
  const child = spawn(program, args, { cwd: directory, stdio: 'ignore', env: { ...process.env, TMPDIR: directory } });
  const ended = new Promise(resolve => child.on('exit', resolve));
  process.on('exit', () => child.kill());
  await until(`${program} answers`, () => fetch(url).then(reply => reply.ok, () => false));
  const client = new Datastore(`${HOST}:${port}`, grpc.credentials.createInsecure(), { 'grpc.enable_http_proxy': 0 });
  return {
    call: (method, request) => new Promise(resolve => client[method](request, { deadline: Date.now() + 60000 },
      (error, reply) => resolve(error ? { refused: grpc.status[error.code], why: error.details } : reply))),
    async post(project, method, body) {
      const reply = await fetch(`${url}/v1/projects/${project}:${method}`, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
      const text = await reply.text();
      return reply.ok ? JSON.parse(text) : { refused: `HTTP ${reply.status}`, why: text };
    },
    stop: () => child.kill() && ended,
  };
}

// Runs `fn` with Strata first, and then Google's two.
async function withPeers(strata, fn) {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'strata-differential-'));
  const java = (jar, main, flag) => port =>
    ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', jar, `com.google.cloud.datastore.emulator.${main}`, 'start', `--host=${HOST}`, `--port=${port}`, flag];
  const peers = await Promise.all([port => [strata, 'emulator', 'datastore', `--host-port=${HOST}:${port}`], java(JARS[0], 'CloudDatastore', '--testing'),
    java(JARS[1], 'firestore.CloudFirestore', '--database-mode=datastore-mode')].map(argv => start(argv, directory)));
  try {
    await fn(peers);
  } finally {
    await Promise.all(peers.map(peer => peer.stop()));
    fs.rmSync(directory, { recursive: true, force: true });
  }
}

module.exports = { installed, withPeers };
