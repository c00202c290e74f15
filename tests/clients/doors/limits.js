// limits.js: a project or a stranger takes all he can get, and the project "shop" is still served.
const { once } = require('events');
const http2 = require('http2');
const net = require('net');
const tls = require('tls');
const { assert, check, refuses, parallel, sleep } = require('../check');
const c = require('./cell');

const { shop, rival } = c, times = (count, make) => Array.from({ length: count }, (_, i) => make(i));
const secureContext = tls.createSecureContext({ ca: c.ca });
const from = address => ({ host: c.host, port: 443, secureContext, localAddress: c.host.replace(/\d+$/, address) });
const metric = (task, name) => Number(c.strata('page', task, 'metrics').split('\n').find(line => line.startsWith(name))?.split(' ')[1] ?? 0);

let held = []; // connections of the running attack
const hold = connection => (held.push(connection), connection.on('error', () => {}));
async function attack(what, fn) {
  await check(what, fn);
  held.forEach(connection => connection.destroy());
  held = [];
}

async function shopIsServed() {
  await c.datastore(shop, 'Commit', c.commit('shop'));
  assert.strictEqual((await c.restLookup(shop, 'shop')).code, 200);
}

// Opens calls on a new connection, and sends no message. So each one stays until it is refused.
function callsOpen(count, path, headers, tally) {
  const session = hold(http2.connect(`https://${c.host}`, { ...from(2), maxSessionMemory: 1000 }));
  times(count, () => session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc', te: 'trailers', ...headers })
    .on('error', () => {}).on('end', () => tally.refused++).resume());
}

async function calls() {
  await check('the tenant is the project, whatever the caller says', async () => {
    const used = (task, tenant) => metric(task, `strata_usage_cpu_ns_total{project="${tenant}",database=""}`), before = used('queryserver/0', 'rival');
    await c.datastore(rival, 'Commit', c.commit('rival'), { 'x-strata-tenant': 'victim' });
    await c.datastore(c.all, 'Commit', c.commit('third'), { 'x-strata-tenant': 'victim' });
    await c.restLookup(c.all, 'fourth');
    await c.until(() => used('queryserver/0', 'rival') > before && used('txserver/0', 'third') && used('txserver/0', 'fourth'));
    assert.strictEqual(used('queryserver/0', 'victim'), 0);
    assert.match(c.strata('usage', '--csv'), /,fourth,\(default\),1,0,0,[^]*,rival,\(default\),\d+,[1-9]/);
  });
  await attack('a flood of calls that claim to be critical', async () => {
    const method = 'google.datastore.v1.Datastore/RunQuery', headers = { authorization: `Bearer ${rival.token}`, 'x-strata-criticality': '0' };
    const tally = { refused: 0 }, share = 1024 + 3072, inside = () => metric('queryserver/0', `strata_rpc_server_in_flight{method="${method}"}`);
    times(2, () => callsOpen(2500, `/${method}`, headers, tally));
    await c.until(() => tally.refused >= 5000 - share);
    await shopIsServed();
    await c.until(() => inside() === share || callsOpen(100, `/${method}`, headers, tally)); // a slow server lets them in by and by
    await refuses(c.RESOURCE_EXHAUSTED, /project rival uses its whole share/, () => c.datastore(rival, 'Lookup', c.lookup('rival')));
    assert.strictEqual((await c.restLookup(rival, 'rival')).code, 429);
    await shopIsServed();
  });
  await check('the project is served again after its flood', () => c.until(async () => (await c.restLookup(rival, 'rival')).code === 200));
  await attack('health watches, which need no key', async () => {
    const tally = { refused: 0 };
    callsOpen(200, '/grpc.health.v1.Health/Watch', {}, tally);
    await c.until(() => tally.refused >= 200 - 64);
    await shopIsServed();
  });
}

// Each scan takes 20 ms or more. In one line with them, the server's keep-alive would come after its lease.
const busy = () => attack('a thousand costly scans at once', async () => {
  const { name: tableName } = await c.bigtable(c.all, 'CreateTable', c.table('third', 'costly'));
  const mutations = [{ setCell: { familyName: 'f', value: Buffer.alloc(100000) } }];
  await parallel(times(100, i => Buffer.from(`${i}`)), 10, rowKey => c.bigtable(c.all, 'MutateRow', { tableName, rowKey, mutations }));
  const { path, requestSerialize } = c.services['google.bigtable.v2.Bigtable'].ReadRows, codes = new Set();
  const request = requestSerialize({ tableName, filter: { valueRegexFilter: Buffer.from('\\C*a\\C{20}z') } });
  const session = hold(http2.connect(`https://${c.host}:${c.ports.bigtable}`, { ca: c.ca, maxSessionMemory: 1000 }));
  const note = headers => 'grpc-status' in headers && codes.add(Number(headers['grpc-status']));
  times(1000, () => session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc', te: 'trailers', authorization: `Bearer ${c.all.token}` })
    .on('error', () => {}).on('response', note).on('trailers', note).resume().end(Buffer.concat([Buffer.from([0, 0, 0, 0, request.length]), request])));
  await sleep(6000);
  assert(!codes.has(c.UNAVAILABLE));
});

async function connections() {
  await attack('a thousand silent connections', async () => {
    await parallel(times(1100, i => 10 + i % 5), 50, address => once(hold(net.connect(from(address))), 'connect'));
    await shopIsServed();
  });
  await attack('more idle TLS connections than the door takes, from five addresses', async () => {
    let closed = 0;
    await parallel(times(1050, i => 20 + i % 5), 20, address => new Promise(resolve => {
      hold(tls.connect({ ...from(address), rejectUnauthorized: false })).on('data', resolve).on('close', () => resolve(closed++))
        .write(`GET / HTTP/1.1\r\nHost: ${c.host}\r\n\r\n`);
    }));
    await c.until(() => closed > 0);
    await shopIsServed();
  });
  await attack('bodies that never end', async () => {
    const body = Buffer.alloc(10 << 20, ' '), large = JSON.stringify(c.lookup('shop')).padEnd(10 << 20);
    await parallel(times(26, () => 30), 1, address => new Promise(resolve => {
      const socket = hold(tls.connect(from(address)));
      socket.write(`POST /token HTTP/1.1\r\nHost: ${c.host}\r\nContent-Length: ${body.length + 1}\r\n\r\n`);
      socket.write(body, resolve);
    }));
    await c.until(async () => (await c.restLookup(shop, 'shop', { ...from(30), body: large })).code === 503);
    assert.strictEqual((await c.restLookup(shop, 'shop', { body: large })).code, 200);
  });
}

async function memory() {
  const exhausted = (text, call) => refuses(c.RESOURCE_EXHAUSTED, text, call);
  await check('open transactions', async () => {
    const begin = key => c.datastore(key, 'BeginTransaction', { projectId: key.project_id });
    await parallel(times(5000, () => rival), 200, begin);
    await exhausted(/transactions of the project/, () => begin(rival));
    await begin(shop);
  });
  await check('databases, also when they are made side by side', async () => {
    c.strata('page', 'queryserver/0', 'configz', 'project-databases=3');
    const made = await Promise.allSettled(times(8, i => c.datastore(rival, 'Commit', c.commit('rival', `db${i}`))));
    assert.strictEqual(made.filter(call => call.value).length, 3);
    await exhausted(/project-databases/, () => c.datastore(rival, 'Commit', c.commit('rival', 'more')));
    await c.datastore(rival, 'Commit', c.commit('rival', `db${made.findIndex(call => call.value)}`));
    await c.datastore(shop, 'Commit', c.commit('shop', 'more'));
  });
  await check('tables, tablets and instances', async () => {
    c.strata('page', 'tabletmaster/0', 'configz', 'project-tables=2');
    c.strata('page', 'tabletmaster/0', 'configz', 'project-tablets=5');
    const splits = { initialSplits: times(2, i => ({ key: Buffer.from(`k${i}`) })) };
    const first = await c.bigtable(rival, 'CreateTable', c.table('rival', 'a', splits));
    await exhausted(/6 tablets/, () => c.bigtable(rival, 'CreateTable', c.table('rival', 'b', splits)));
    await c.bigtable(rival, 'CreateTable', c.table('rival', 'b'));
    await exhausted(/Table limit/, () => c.bigtable(rival, 'CreateTable', { parent: 'projects/rival/instances/other', tableId: 'c' }));
    await c.bigtable(c.all, 'CreateTable', c.table('riva', 'c'));
    await c.bigtable(rival, 'DeleteTable', { name: first.name });
    await c.bigtable(rival, 'CreateTable', c.table('rival', 'c'));
    const instance = i => c.bigtable(rival, 'CreateInstance',
      { parent: 'projects/rival', instanceId: `instance-${i}`, clusters: { [`cluster-${i}`]: { location: 'projects/rival/locations/zone-a', serveNodes: 1 } } });
    await Promise.all(times(2, instance));
    await exhausted(/limit reached/, () => instance(2));
  });
  await check('requests that would be kept whole, or cost the square of their size', async () => {
    const name = 'projects/rival/instances/main/tables/b', families = count => ({ name, modifications: times(count, i => ({ id: `f${i}`, create: {} })) });
    await refuses(c.FAILED_PRECONDITION, /1000 column families/, () => c.bigtable(rival, 'ModifyColumnFamilies', families(1001)));
    await refuses(c.INVALID_ARGUMENT, /modifications/, () => c.bigtable(rival, 'ModifyColumnFamilies', families(2001)));
    await refuses(c.INVALID_ARGUMENT, /limit/, () => c.bigtable(rival, 'SetIamPolicy', { resource: name, policy: { bindings: [{ role: 'r', members: ['m'.repeat(70000)] }] } }));
    const labels = Object.fromEntries(times(65, i => [`l${i}`, '']));
    await refuses(c.INVALID_ARGUMENT, /labels/, () => c.datastore(rival, 'ExportEntities', { projectId: 'rival', outputUrlPrefix: 'gs://b', labels }));
  });
}

module.exports = async () => {
  await calls();
  await busy();
  await connections();
  await memory();
};
