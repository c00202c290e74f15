// A secured cell has no console of its own. `strata console` must give a viewer his own rights and no more, and other local users none.
//   node secured.js STRATA
const { spawn } = require('child_process');
const { randomInt } = require('crypto');
const { once } = require('events');
const fs = require('fs');
const os = require('os');
const { assert, check, finish } = require('../check');
const { open, visit, close, strata } = require('./browser');
const links = require('./links');

const dir = fs.mkdtempSync(`${os.tmpdir()}/strata-console-`), servers = [];
Object.assign(process.env, { STRATA: process.argv[2], STRATA_DIR: `${dir}/cell`, XDG_CONFIG_HOME: `${dir}/anna` });

async function serve(...flags) {
  const server = spawn(process.env.STRATA, ['console', ...flags], { stdio: ['ignore', 'pipe', 'inherit'] });
  servers.push(server);
  return new URL(String(await once(server.stdout, 'data')).match(/http\S+/)[0]);
}

async function cordon(page) {
  await visit(page, '/machines/m1');
  await page.getByRole('button', { name: 'Cordon…' }).click();
  await page.getByRole('button', { name: 'Cordon', exact: true }).click();
}

// Edits Task/1 up to the question. Returns a function that confirms.
async function edit(page, text) {
  await page.getByRole('button', { name: 'Task/1' }).click();
  await page.getByRole('button', { name: 'Edit' }).click();
  await page.getByLabel('Value').fill(text);
  await page.getByRole('button', { name: 'Save…' }).click();
  return () => page.getByRole('button', { name: 'Save', exact: true }).click();
}

async function main() {
  const printed = await strata('cluster', 'init', '--advertise', `127.78.${randomInt(250)}.${randomInt(1, 250)}`, '--name', 'prod', '--datastore-port', '0', '--bigtable-port', '0');
  await strata('put', 'Task/1', '{"text": "buy milk"}');
  await strata(...(await strata('admin', 'token', 'anna')).match(/context join \S+ \S+/)[0].split(' '));
  const url = await serve('--context', 'prod'), page = await open(url.href);

  await check('the cell has no such job, and names the command', async () => {
    assert.doesNotMatch(await strata('ps'), /console/);
    assert.match(printed, /strata console/);
  });
  await check('without the secret there are no answers', async () => {
    assert.strictEqual(url.hostname, '127.0.0.1');
    for (const authorization of ['', 'Bearer', `Bearer ${'0'.repeat(32)}`, `Bearer ${url.hash.slice(8, -1)}`]) {
      const headers = { authorization, 'content-type': 'application/json' };
      assert.strictEqual((await fetch(new URL('/api/strata.console.v1.Health/GetStatus', url), { method: 'POST', body: '{}', headers })).status, 401);
      assert.strictEqual((await fetch(new URL('/api/google.datastore.v1.Datastore/Commit', url), { method: 'POST', body: '{}', headers })).status, 401);
      assert.strictEqual((await fetch(new URL('/targets', url), { headers })).status, 401);
    }
    assert.doesNotMatch(page.url(), /secret/);
  });
  await check('an administrator on another computer gets every page, and may act', async () => {
    const pages = { health: 'Cluster prod is', map: 'p99', 'tasks/txserver/0': 'zone prod takes part', 'traces?job=queryserver': 'Datastore/Commit', 'performance/heat': 'Keys over time',
      data: 'buy milk', 'data/tables': 'tabletserver/', usage: 'Writes', operations: 'in use', queries: 'SELECT * FROM' };
    for (const [route, text] of Object.entries(pages)) {
      await visit(page, `/${route}`);
      await page.locator('main', { hasText: text }).waitFor();
    }
    await cordon(page);
    await page.getByText('up, cordoned').waitFor();
    await strata('machine', 'uncordon', 'm1');
    assert.deepStrictEqual(page.errors, []);
  });
  await check('she may run SQL, in the page and with the command', async () => {
    const query = 'SELECT 6 * 7 AS n';
    await visit(page, `/data/sql?${new URLSearchParams({ table: 'projects/p/instances/i/tables/t', query })}`);
    await page.getByRole('cell', { name: '42' }).waitFor();
    assert.strictEqual(await strata('sql', query, '--json', '--context', 'prod'), '{"n": 42}\n');
  });
  await check('a read-only administrator gets the pages of the cluster, and no button that changes it', async () => {
    await strata(...(await strata('admin', 'token', 'bob', '--read-only')).match(/context join \S+ \S+/)[0].split(' '), '--as', 'look');
    const looking = await open((await serve('--context', 'look')).href);
    await visit(looking, '/machines/m1');
    await looking.getByText('Read-only', { exact: true }).waitFor();
    assert(await looking.getByRole('button', { name: 'Cordon…' }).isDisabled());
    for (const route of ['health', 'map', 'tasks/txserver/0', 'traces', 'queries', 'performance/heat', 'data/tables', 'usage', 'operations']) await visit(looking, `/${route}`);
    assert.deepStrictEqual(looking.errors, []);
    await visit(looking, '/data');
    await looking.getByText("may not read users' data").first().waitFor();
    await looking.close();
  });
  const editor = await open(url.href);
  let confirm;
  await check('an administrator may change an entity', async () => {
    await visit(editor, '/data');
    await (await edit(editor, 'buy tea'))();
    await editor.getByRole('button', { name: 'Close' }).click();
    assert.match(await strata('get', 'Task/1'), /buy tea/);
    confirm = await edit(editor, 'buy gin');
  });
  await check('the audit log shows her edit and her action, and filters', async () => {
    await visit(page, '/audit');
    await page.getByRole('row', { name: /admin:anna.*console Datastore.Commit projects\/.* update .*kind=Task.* OK/ }).waitFor();
    await page.getByLabel('Resource').fill('CORDONED');
    await page.getByRole('row', { name: /Datastore.Commit/ }).first().waitFor({ state: 'detached' });
    await page.getByRole('row', { name: /admin:anna.*console Cell.SetMachine m1/ }).waitFor();
    await links.check(page);
  });
  await check('a deleted administrator is locked out while she looks', async () => {
    await strata('admin', 'delete', 'anna');
    await page.getByText('anna is not on the roster').first().waitFor();
    await assert.rejects(strata('sql', 'SELECT 1', '--context', 'prod'), /anna|roster/);
  });
  await check('the edit that she has begun is refused', async () => {
    await confirm();
    await editor.getByRole('dialog').getByRole('alert').waitFor();
    assert.match(await strata('get', 'Task/1'), /buy tea/);
    await editor.close();
  });
  await check("with a machine's certificate one may look, and the cell refuses an action", async () => {
    fs.rmSync(`${dir}/cell/admin`, { recursive: true });
    await page.goto((await serve()).href);
    await cordon(page);
    await page.getByRole('dialog').getByText('is for administrators').waitFor();
    assert.doesNotMatch(await strata('machine', 'list'), /cordoned/);
  });
  await check("a machine's certificate may change entities, as it may with strata put", async () => {
    await strata('put', 'Task/2', '{}');
    await visit(page, '/data');
    await (await edit(page, 'buy oil'))();
    await page.getByRole('button', { name: 'Close' }).waitFor();
    assert.match(await strata('get', 'Task/1'), /buy oil/);
  });
  await check('Ctrl-C ends it well', async () => {
    for (const server of servers) assert.deepStrictEqual(server.kill('SIGINT') && await once(server, 'exit'), [0, null]);
  });
}

check('the story runs to its end', main).then(async () => {
  await close();
  servers.forEach(server => server.kill());
  await strata('down', '--kill');
  fs.rmSync(dir, { recursive: true });
  finish();
});
