// check.js: what the scripts share. It counts and names what is checked. The last line of a script is "N passed, N failed".
const assert = require('assert');
const { execFile, execFileSync } = require('child_process');
const { once } = require('events');
const net = require('net');
const { setTimeout: sleep } = require('timers/promises');
const { promisify } = require('util');
let passed = 0, failed = 0;
async function check(what, fn) {
  const begin = process.hrtime.bigint();
  try {
    const note = await fn();
    passed++;
    const ms = Number(process.hrtime.bigint() - begin) / 1e6;
    console.log(`ok   ${what} (${ms.toFixed(0)} ms${note ? ', ' + note : ''})`);
  } catch (error) {
    failed++;
    console.log(`FAIL ${what}\n     ${String(error.stack || error).split('\n').slice(0, 6).join('\n     ')}`);
  }
}
function finish() {
  console.log(`${passed} passed, ${failed} failed`);
  process.exit(failed ? 1 : 0);
}
// Runs a script. It also fails when it throws outside of a check, or waits for something that can no longer come.
function script(main) {
  process.exitCode = 1;
  main().catch(error => check('the script runs to its end', () => { throw error; })).then(finish);
}
// Expects a rejection with this gRPC code, and a text that names the culprit.
async function refuses(code, text, fn) {
  try {
    await fn();
  } catch (error) {
    assert.strictEqual(error.code, code, `code ${error.code}: ${error.message}`);
    if (text) assert.match(error.message, text);
    return;
  }
  assert.fail(`was accepted; expected code ${code}`);
}
// Runs fn over items, `width` at a time.
async function parallel(items, width, fn) {
  let next = 0;
  await Promise.all(Array.from({ length: width }, async () => {
    while (next < items.length) await fn(items[next++]);
  }));
}
// until([what,] holds): asks until `holds` gives something true, and returns that. Most questions start a process, so the pauses grow.
async function until(what, holds = what) {
  for (const began = Date.now(); ; await sleep(50 + Math.min((Date.now() - began) / 10, 450))) {
    const result = await holds();
    if (result) return result;
    assert(Date.now() < began + 90000, `never true: ${what}`);
  }
}
// A port of 127.0.0.1 for a server that takes long to start. A connection to it is left in TIME_WAIT, so for a minute
// the kernel gives it to no other test. That is no obstacle to a server that sets SO_REUSEADDR.
async function reservePort() {
  const server = net.createServer(socket => socket.end()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address();
  await once(net.connect(port, '127.0.0.1').resume(), 'close');
  await once(server.close(), 'close');
  return port;
}
const range = count => Array.from({ length: count }, (_, i) => i);
// Both return the command's output. The script's clients go on during the first, and stand still during the second.
const strata = async (...args) => (await promisify(execFile)(process.env.STRATA, args)).stdout;
const strataSync = (...args) => execFileSync(process.env.STRATA, args, { encoding: 'utf8' });
module.exports = { assert, check, finish, parallel, range, refuses, reservePort, script, sleep, strata, strataSync, until };
