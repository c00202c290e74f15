// emulator.js: starts emulators as a harness would, and uses them with Google's clients.
const { spawn } = require('child_process');
const { once } = require('events');
const fs = require('fs');
const http = require('http');
const net = require('net');
const os = require('os');
const path = require('path');
const { Bigtable } = require('@google-cloud/bigtable');
const { Datastore } = require('@google-cloud/datastore');
const { assert, until } = require('../check');

// The emulators of a test have a $TMPDIR of their own, so that no command finds those of others.
const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'strata-em-'));
fs.chmodSync(dir, 0o1777);
process.chdir(dir);
for (const name of Object.keys(process.env))
  if (/^(STRATA_|DATASTORE_|BIGTABLE_|GOOGLE_CLOUD_PROJECT|CLOUDSDK_|https?_proxy)/i.test(name)) delete process.env[name];
Object.assign(process.env, { TMPDIR: dir, XDG_CONFIG_HOME: dir, METADATA_SERVER_DETECTION: 'none' });

const children = new Set();
process.on('exit', () => {
  for (const child of children) child.kill('SIGKILL');
  fs.rmSync(dir, { recursive: true, force: true, maxRetries: 20 });
});

// `ended` resolves with the exit code when the process has ended and both of its pipes are closed.
function start(argv, options = {}) {
  const child = spawn(argv[0], argv.slice(1), { stdio: ['ignore', 'pipe', 'pipe'], ...options });
  const run = { child, log: '', stdout: '', over: false };
  children.add(child);
  child.stdout.on('data', data => { run.log += data; run.stdout += data; });
  child.stderr.on('data', data => { run.log += data; });
  run.ended = once(child, 'close').then(([code, signal]) => {
    children.delete(child);
    run.over = true;
    return code ?? signal;
  });
  run.until = (what, holds) => until(what, async () => {
    const result = await holds();
    assert(result || !run.over, `it has ended: ${run.log}`);
    return result;
  });
  run.says = pattern => run.until(`the log has ${pattern}`, () => pattern.exec(run.log));
  return run;
}

function isOpen(address) {
  const { hostname, port } = new URL(`http://${address}`);
  return new Promise(resolve => {
    const socket = net.connect(Number(port), hostname.replace(/[[\]]/g, ''));
    socket.on('connect', () => { socket.destroy(); resolve(true); }).on('error', () => resolve(false));
  });
}

function request(address, method, where, { headers = {}, body = '', agent = false } = {}) {
  return new Promise((resolve, reject) => {
    http.request(`http://${address}${where}`, { method, headers, agent }, async reply => {
      resolve({ status: reply.statusCode, text: Buffer.concat(await reply.toArray()).toString() });
    }).on('error', reject).end(body);
  });
}

// The clients read their variable when they are made.
function datastoreAt(address, projectId = 'p') {
  process.env.DATASTORE_EMULATOR_HOST = address;
  return new Datastore({ projectId });
}

function tableAt(address, name = 'notes') {
  process.env.BIGTABLE_EMULATOR_HOST = address;
  return new Bigtable({ projectId: 'p', metricsEnabled: false }).instance('i').table(name);
}

const notesOf = async datastore => (await datastore.runQuery(datastore.createQuery('Note')))[0].map(note => note.text);

// Both expect an empty emulator.
async function useDatastore(address, text = 'first') {
  const datastore = datastoreAt(address);
  await datastore.save({ key: datastore.key('Note'), data: { text } });
  assert.deepStrictEqual(await notesOf(datastore), [text]);
  return datastore;
}

async function useBigtable(address) {
  const table = tableAt(address);
  await table.create({ families: ['cf'] });
  await table.insert({ key: 'a', data: { cf: { text: 'first' } } });
  assert.deepStrictEqual((await table.getRows())[0].map(row => row.data.cf.text[0].value), ['first']);
  return table;
}

module.exports = { datastoreAt, dir, isOpen, notesOf, request, start, tableAt, useBigtable, useDatastore };
