// A copy reaches Google through the proxy of https_proxy, and still checks Google's certificate. Only this proxy knows the names of the stand-in.
const { once } = require('events');
const http = require('http');
const net = require('net');
const { assert, check } = require('../check');
const { standIn } = require('./google');
const { commit, keyOf, program, start, upsert } = require('./sides');

const PASSWORD = 'p@ss:word';

async function proxyStart(asked) {
  const server = http.createServer().on('connect', (request, client) => {
    asked.add(request.url.split(':')[0]);
    client.on('error', () => {});
    if (request.headers['proxy-authorization'] !== `Basic ${btoa(`anna:${PASSWORD}`)}`) return client.end('HTTP/1.1 407 Proxy Authentication Required\r\n\r\n');
    const far = net.connect(request.url.split(':')[1], '127.0.0.1').on('error', () => client.destroy());
    client.write('HTTP/1.1 200 OK\r\n\r\n');
    return client.pipe(far).pipe(client);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${server.address().port}`;
}

module.exports = async (from, to) => {
  const source = await standIn(from), { flags } = source;
  let proxy = await proxyStart(new Set());
  async function copy(code, names, password = encodeURIComponent(PASSWORD)) {
    source.flags = { ...flags };
    for (const [flag, name] of Object.entries(names)) source.flags[flag] = flags[flag].replace('127.0.0.1', name);
    const command = start([program, 'copy', 'datastore', ...source.as('from'), ...to.as('to', 'datastore'), '--project', 'proxied', ...code ? ['--check'] : []],
      { env: { ...process.env, HTTPS_PROXY: `http://anna:${password}@${proxy}`, no_proxy: '', NO_PROXY: '' } });
    assert.strictEqual(await command.ended, code, command.log);
    assert(!command.log.includes(password), command.log);
    return command.log;
  }
  await commit(from, 'proxied', [upsert(keyOf('Task', 1), {})]);
  await check('a proxy that refuses is named, and so is one that leads to a server with the certificate of another host', async () => {
    const logs = await Promise.all([copy(1, { '': 'data.stand-in.test', '-admin': 'admin.stand-in.test' }, 'guessed'), copy(1, { '': 'other.test', '-admin': 'other.test' })]);
    assert.match(logs[0], new RegExp(`through the proxy ${proxy}.*407`));
    assert.match(logs[1], /through the proxy .*other.test.* is not in peer certificate/);
  });
  await check("Google's three hosts are reached through the proxy, and the cluster directly", async () => {
    const names = { '-admin': 'admin.stand-in.test', '': 'data.stand-in.test', '-token-url': 'token.stand-in.test' };
    const asked = new Set();
    proxy = await proxyStart(asked); // The first proxy may still get a request that an earlier copy sent before its end.
    assert.match(await copy(0, names), /1 entity written/);
    assert.deepStrictEqual([...asked].sort(), Object.values(names));
  });
};
