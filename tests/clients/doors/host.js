// host.js: admin pages and the company's certificate, and what other users of the host can reach.
const { once } = require('events');
const fs = require('fs');
const tls = require('tls');
const { assert, check } = require('../check');
const c = require('./cell');

async function pages() {
  const token = c.strata('monitor', 'create', 'prometheus').trim(), page = (url, options) => c.http(url, { port: c.ports.pages, token, ...options });
  await c.until(async () => (await page('/')).code === 200);

  await check("a monitor reads the metrics and pages of all the machine's processes", async () => {
    const { text } = await page('/metrics'), headings = text.match(/^# TYPE \S+/gm);
    assert.strictEqual(new Set(headings).size, headings.length);
    assert.deepStrictEqual(text.trim().split('\n').filter(line => !/^(# |\w+\{machine="m1"(,\w+="[^"]*")+\} \S+$)/.test(line)), []);
    for (const name of ['agent', 'master', 'queryserver/0', 'blockserver/0']) {
      assert(text.includes(`strata_process_up{machine="m1",process="${name}"} 1`) && text.includes(`strata_chassis_fibers{machine="m1",process="${name}"} `), name);
      assert.match((await page(`/${name}/configz`)).text, /log-level/);
    }
    for (const url of ['/nobody/0/metrics', '/agent/../../credentials/own.key', '/agent/none', '/agent', '//']) assert.strictEqual((await page(url)).code, 404, url);
  });
  await check('a real Prometheus finds every process by /targets', async () => {
    const access = { authorization: { type: 'Bearer', credentials: token }, tls_config: { ca_file: `${c.dir}/credentials/cell.pem` } };
    const prometheus = await require('../figures/prometheus').start(`https://${c.host}:${c.ports.pages}/targets`, { access });
    return prometheus.scrapes(c.strata('ps'), ['m1']).finally(prometheus.stop);
  });
  await check("pages need a monitor's token, and that opens no data", async () => {
    for (const other of ['', c.all.token, `${token}0`]) assert.strictEqual((await page('/metrics', { token: other })).code, 401);
    assert.strictEqual((await c.restLookup({ token }, 'shop')).code, 401);
  });
  await check('only an administrator changes a setting', async () => {
    assert.strictEqual((await page('/agent/configz?log-level=error', { body: '' })).code, 405);
    assert.throws(() => c.run(process.env.STRATA, ['page', 'agent:m1', 'configz', 'log-level=error'], { STRATA_ROLE: 'task' }), /administrators/);
    assert.match((await page('/agent/configz?log-level=error')).text, /log-level\W+info/);
    for (const name of ['agent', 'master']) {
      c.strata('page', `${name}:m1`, 'configz', 'log-level=warn');
      assert.match((await page(`/${name}/configz`)).text, /log-level\W+warn/);
    }
    assert.throws(() => c.strata('page', 'agent:m1', 'configz', 'log-level=a&b'), /"a&b"/);
  });
  await check('a deleted monitor is locked out', async () => {
    assert.throws(() => c.strata('monitor', 'create', 'prometheus'), /already/);
    assert.strictEqual(c.strata('monitor', 'list'), 'prometheus\n');
    c.strata('monitor', 'delete', 'prometheus');
    await c.until(async () => (await page('/')).code === 401);
  });
}

const NAME = 'db.example.com';
function certificateMake(file, days) {
  c.run('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', days, '-subj', `/CN=${file}`,
    '-addext', `subjectAltName=DNS:${NAME}`, '-keyout', `${file}.key`, '-out', `${file}.pem`]);
  fs.chmodSync(`${file}.key`, 0o644);
  return { servername: NAME, ca: fs.readFileSync(`${file}.pem`) };
}

async function shakesHands(options) {
  const socket = tls.connect({ host: c.host, port: 443, ALPNProtocols: ['h2'], ...options });
  const done = await once(socket, 'secureConnect').then(() => socket.alpnProtocol === 'h2', () => false);
  socket.destroy();
  return done;
}

module.exports = async () => {
  await pages();
  const certificates = { old: certificateMake('old', '3'), fresh: certificateMake('fresh', '90') };
  await check('a certificate that could not serve is not taken', () => {
    assert.throws(() => c.strata('tls', 'set', NAME, 'old.pem', 'fresh.key'), /key is not that/);
    assert.throws(() => c.strata('tls', 'set', 'other.example.com', 'old.pem', 'old.key'), /other names/);
    assert.throws(() => c.strata('tls', 'set', NAME, 'old.key', 'old.key'), /not in PEM/);
  });
  await check("all doors get the company's certificate, and then a new one", async () => {
    for (const [file, trust] of Object.entries(certificates)) {
      c.strata('tls', 'set', NAME, `${file}.pem`, `${file}.key`);
      for (const port of Object.values(c.ports)) await c.until(() => shakesHands({ ...trust, port }));
      assert.strictEqual((await c.restLookup(c.shop, 'shop', trust)).code, 200);
      assert.strictEqual((await c.restLookup(c.shop, 'shop')).code, 200, "by address, with the cell's authority");
      assert.strictEqual(/server certificate: it expires/.test(c.strata('status')), file === 'old');
    }
    assert.strictEqual(c.keyMake('shop', 'reader', 'named').token_uri, `https://${NAME}:443/token`);
  });
  await check("the cell's files are private", () => {
    assert(fs.existsSync(`${c.dir}/credentials/company.pem`));
    assert.strictEqual(c.run('find', [c.dir, '-ignore_readdir_race', '-perm', '/077', '!', '-type', 'l']), '');
  });
  await check("the company's certificate can be taken away", async () => {
    c.strata('tls', 'unset', '--yes');
    await c.until(async () => !await shakesHands(certificates.fresh));
  });
  await check('every TCP listener of the host speaks TLS', async () => {
    const addresses = c.run('ss', ['-Hltn']).trim().split('\n').map(line => line.split(/ +/)[3]);
    assert(addresses.length > 10);
    for (const address of addresses) assert(address.includes(c.host) && await shakesHands({ port: Number(address.split(':').pop()), ca: c.ca }), address);
    return `${addresses.length} listeners`;
  });
};
