// small.js: a stranger sends more than a small server has room for, and stays below the fixed limits.
const fs = require('fs');
const http2 = require('http2');
const { assert, check } = require('../check');
const c = require('./cell');

const LIMIT_MIB = 512, mebibyte = Buffer.alloc(1 << 20);

// Sends a message that never ends. Resolves when the server ends the call.
async function endless(address) {
  const session = http2.connect(`https://${c.host}`, { ca: c.ca, localAddress: c.host.replace(/\d+$/, address) }).on('error', () => {});
  const call = session.request({ ':method': 'POST', ':path': '/grpc.health.v1.Health/Check', 'content-type': 'application/grpc', te: 'trailers' });
  const ended = new Promise(resolve => call.on('error', resolve).on('end', resolve).on('close', resolve).resume()).then(() => 'ended');
  const write = bytes => Promise.race([ended, new Promise(resolve => call.write(bytes, resolve))]);
  for (let failure = await write(Buffer.from([0, 0x7f, 0, 0, 0])); !failure;) failure = await write(mebibyte);
  session.destroy();
}

module.exports = () => check('a server with little memory cuts calls, and lives', async () => {
  const pid = () => c.strata('ps').match(/^queryserver\/0 .* running .*/m)?.[0].split(/ +/)[2], old = pid();
  const job = fs.readFileSync(`${__dirname}/../../../jobs/queryserver.yaml`, 'utf8');
  fs.writeFileSync('small.yaml', job.replace('memory: ', `memory_limit: ${LIMIT_MIB}MiB, memory: `) + 'spread: machine\n', { mode: 0o644 });
  c.strata('job', 'update', 'small.yaml', '--yes');
  const small = await c.until(() => pid() !== old && pid());
  await c.until(() => c.restLookup(c.shop, 'shop').then(reply => reply.code === 200, () => false));
  await Promise.all([2, 3, 4, 5].map(endless));
  await c.until(() => RegExp(`cut \\d+ calls, because this process uses \\d+ of its ${LIMIT_MIB} MiB`).test(c.strata('logs', 'queryserver/0')));
  await c.datastore(c.shop, 'Commit', c.commit('shop'));
  assert.strictEqual(pid(), small);
  return `at most ${fs.readFileSync(`/proc/${small}/status`, 'utf8').match(/VmHWM:\s+(\d+)/)[1] >> 10} MiB`;
});
