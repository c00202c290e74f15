// A console that others can reach must give them the data and nothing else. pages.js runs these checks last, because they end the queryservers.
const { spawn } = require('child_process');
const fs = require('fs');
const path = require('path');
const { assert, check, until } = require('../check');
const { open, visit, strata } = require('./browser');

module.exports = async () => {
  const dir = process.env.STRATA_DIR, ports = `${dir}/data-only.ports`, { machines, master_port: port } = JSON.parse(fs.readFileSync(`${dir}/cell.json`));
  const server = spawn(path.join(path.dirname(process.env.STRATA), 'consoleserver'),
    ['--data-only', `--names=${machines.map(({ address }) => `${address}:${port}`)}`, '--front=127.0.0.1:0', `--port-file=${ports}`],
    { stdio: ['ignore', 'ignore', 'inherit'], env: { ...process.env, STRATA_SOCKETS: `${dir}/sockets` } });
  try {
    const url = `http://${await until('it serves', () => fs.existsSync(ports) && fs.readFileSync(ports, 'utf8').split('\n')[2])}`, page = await open(url);

    await check('with --data-only the server refuses logs, metrics and the control of tasks', async () => {
      const call = method => fetch(`${url}/api/strata.${method}`, { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' });
      for (const method of ['console.v1.Operations/GetLog', 'console.v1.Operations/RestartTask', 'console.v1.Health/GetStatus', 'console.v1.Traces/ListTraces',
        'console.v1.Health/GetScaling', 'clustermgr.v1.Cell/SetMachine', 'clustermgr.v1.Cell/ListTasks']) assert.strictEqual((await call(method)).status, 403, method);
      assert.strictEqual((await fetch(`${url}/targets`)).status, 403);
      const tables = await until('Bigtable has recovered from the deaths before', async () => (await (await call('console.v1.Data/ListTables')).json()).tables);
      assert.deepStrictEqual(tables.map(table => table.name.split('/')[1]), ['shop', 'shop']); // those of bigtable.js, not the cluster's own
    });
    await check('its pages open on the data, and neither ask for more nor link to more', async () => {
      await page.locator('#results tbody').waitFor();
      assert.deepStrictEqual(await page.locator('a.section-link').allTextContents(), ['Data', 'Queries']);
      for (const route of ['/data/indexes', '/data/rows', '/data/sql', '/data/tables', '/queries', '/tasks/txserver/0']) {
        await visit(page, route);
        assert.deepStrictEqual(await page.locator('main a:not([href^="/data"], [href^="/queries"], [href^="#"])').allTextContents(), [], route);
      }
      assert.strictEqual(new URL(page.url()).pathname, '/data');
      await visit(page, '/queries');
      await page.locator('#query-shapes tbody a').first().click();
      await page.locator('#totals').waitFor();
      assert.deepStrictEqual(await page.locator('main a:not([href^="/queries"])').allTextContents(), []);
      assert.deepStrictEqual(page.errors, []);
    });
    await check('a cluster without queryservers says that it has no Datastore', async () => {
      await page.goto('about:blank');
      await strata('job', 'kill', 'queryserver', '--yes');
      await until(async () => !(await strata('ps')).includes('queryserver'));
      await page.goto(url);
      await page.getByText('Datastore is not served here.').waitFor();
      assert.deepStrictEqual(page.errors, []);
    });
  } finally {
    server.kill();
  }
};
