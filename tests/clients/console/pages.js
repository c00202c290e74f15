// A person must get true answers from every page: by mouse, keyboard or phone, in both themes, and while machines die. The script `pages` starts this one.
const fs = require('fs');
const { setTimeout: sleep } = require('timers/promises');
const { assert, check, finish } = require('../check');
const checkBigtable = require('./bigtable');
const { address, open, visit, close, rest, strata } = require('./browser');
const checkContention = require('./contention');
const checkDataOnly = require('./data_only');
const checkEntities = require('./entities');
const links = require('./links');
const load = require('./load');
const checkScaling = require('./scaling');
const checkServer = require('./server');
const { act, at, audit, button, openTab, panel, query, row, shows, withReplies } = require('./tab');

const dir = process.env.STRATA_DIR;
let page;
const title = text => page.locator('h1', { hasText: text }).waitFor();
async function until(condition) {
  for (const end = Date.now() + 60000; !await condition(); await sleep(400)) assert(Date.now() < end, `never true: ${condition}`);
}

async function deleteEntity() {
  await button('Delete…').click();
  await button('Delete').click();
  await until(async () => !await page.getByRole('dialog').count());
}

async function oddData() {
  const key = (kind, name, namespaceId) => ({ partitionId: { projectId: 'odd', namespaceId }, path: [{ kind, name }] });
  const properties = {
    blank: { stringValue: 'x ' },
    lines: { stringValue: 'x\n  y' },
    near: { keyValue: key('U', 'z') },
    far: { keyValue: key('U', 'z', 'tenant') },
    list: { arrayValue: { values: [{ integerValue: 1, excludeFromIndexes: true }] } },
    inner: { entityValue: { key: key('U', 'i') } },
    blob: { blobValue: '' },
  };
  const entities = [{ key: key('-k%41', 'Ann  Lee\0'), properties }, { key: key('-k%41', 'Ann Lee') }, { key: key('T', 'a', 'tenant') }];
  const reply = await fetch(`${address('datastore')}/v1/projects/odd:commit`, { method: 'POST', headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ mode: 'NON_TRANSACTIONAL', mutations: entities.map(upsert => ({ upsert })) }) });
  assert(reply.ok, await reply.text());

  await at('/data?database=odd/', 'keys and values are shown as they are, and Delete removes that entity', async () => {
    const keys = panel('Results').locator('tbody button'), dialog = page.getByRole('dialog');
    await keys.first().click();
    await button('Edit').waitFor();
    assert.deepStrictEqual(await keys.allInnerTexts(), ["'-k%41'/'Ann  Lee'\\0''", "'-k%41'/Ann Lee"]);
    assert.deepStrictEqual((await dialog.locator('tbody tr').allInnerTexts()).sort(), ['blank\t"x "\tstring', 'blob\tempty blob\tblob',
      'far\tU/z (in namespace tenant)\tkey', 'inner\t{__key__: U/i}\tentity', 'lines\tx\n  y\tstring', 'list\t[1]\tarray, not indexed', 'near\tU/z\tkey']);
    await strata('get', (await keys.allInnerTexts())[0], '--project', 'odd');
    await deleteEntity();
    await assert.rejects(strata('get', "'-k%41'/'Ann  Lee'\\0''", '--project', 'odd'), /there is no/);
    await strata('get', "'-k%41'/Ann Lee", '--project', 'odd');
  });
  await check('the database of a link stays on the next tab', () => withReplies('none', () => {}, async tab => {
    await visit(tab, '/data?database=odd/');
    await tab.getByRole('link', { name: 'Indexes', exact: true }).click();
    await tab.locator('section[aria-label^="Composite indexes"]').waitFor();
    assert.strictEqual(await tab.getByLabel('Project and database').inputValue(), 'odd/');
  }));
  await at('/data?database=odd/&namespace=gone', 'the menu names the namespace of a link, also an empty one', async () => {
    await shows('Kinds', 'There are no entities here.');
    assert.strictEqual(await page.getByLabel('Namespace').inputValue(), 'gone');
  });
  const asked = [];
  await check('kinds wait for the list of namespaces, which offers more when it is cut short', () => withReplies('RunQuery', ({ batch }, request) => {
    if (request.includes('__kind__')) asked.push(JSON.parse(request).partitionId.namespaceId);
    if (request.includes('__namespace__')) Object.assign(batch, { entityResults: batch.entityResults.slice(1), moreResults: 'NOT_FINISHED' });
  }, async tab => {
    await visit(tab, '/data?database=odd/');
    await button('T/a', tab).waitFor();
    assert.deepStrictEqual([...new Set(asked)], ['tenant']);
    assert(await button('Next namespaces', tab).isEnabled());
  }));
}

async function data() {
  await at('/data?database=atlas/', 'the pages of a query have each result once, within its LIMIT and OFFSET', async () => {
    const text = 'SELECT * FROM City ORDER BY population DESC LIMIT 60 OFFSET 3';
    const wanted = (await strata('gql', text, '--project', 'atlas')).match(/Country\/\w+\/City\/\d+/g);
    await query(text);
    for (const from of [0, 25, 50]) {
      await shows('Results', wanted[from]);
      assert.deepStrictEqual(await panel('Results').locator('tbody button').allTextContents(), wanted.slice(from, from + 25));
      if (from < 50) await button('Next').click();
    }
    assert(await button('Next').isDisabled());
    await audit();
    await button('Previous').click();
    await shows('Results', wanted[25]);
    await query('SELECT COUNT(*) FROM City;');
    await shows('Results', '4000integer');
  });
  await at('/data?database=atlas/', "a bad query shows the server's reason", async () => {
    await query('SELECT * FORM City');
    await page.getByRole('alert').filter({ hasText: /^GQL.*FORM/ }).waitFor();
  }, /400.*RunQuery/);
  const markup = '<img src=x onerror=alert(1)>';
  await strata('put', 'a`<b>/1', JSON.stringify({ [markup]: markup }), '--project', 'evil');
  await at('/data?database=evil/', 'an entity is never markup, and its kind never GQL', async () => {
    await button('a`<b>/1').click();
    await page.getByRole('dialog').filter({ hasText: markup + markup }).waitFor();
    assert.strictEqual(await page.locator('img[src=x]').count(), 0);
    await deleteEntity();
    await assert.rejects(strata('get', 'a`<b>/1', '--project', 'evil'), /there is no/);
  });
  await oddData();
  await at('/data/tables', 'tablets have their servers', async () => {
    await shows('strata / strata / txdata', /tabletserver\/\dm\d/);
    await audit();
  });
  await until(async () => !(await strata('index', 'list', '--project', 'atlas')).includes('building')); // those of the sample's queries
  await strata('page', 'queryserver/0', 'faultz', 'queryapi.build=delay:2000');
  fs.writeFileSync(`${dir}/index.yaml`, 'indexes:\n- kind: City\n  properties:\n  - name: admin\n  - name: name\n');
  const built = strata('index', 'load', `${dir}/index.yaml`, '--project', 'atlas');
  await at('/data/indexes?database=atlas/', 'an index shows how far its build is, and can be deleted', async () => {
    await shows('Index builds', /City \(admin, name\) in atlas.*[1-9][\d,]* of about 4,000 entities/);
    assert.match(await strata('operations'), /index \d+ on City in project atlas/);
    await audit();
    await strata('page', 'queryserver/0', 'faultz', 'queryapi.build=off');
    await built;
    await act('Delete', row('Composite indexes', 'admin, name'));
    const left = await strata('index', 'yaml', '--project', 'atlas');
    assert(!left.includes('admin') && left.includes('population'), left);
  });
}

async function figures() {
  await at('/', 'health has the verdict, durability, forecasts and events', async () => {
    await shows('Verdict', /^(Healthy|Needs attention)Cluster local/);
    await page.getByRole('link', { name: 'Disks that may fail 1' }).waitFor();
    await shows('Latency', /Median \d/);
    await shows('What will be full next', /iB of [\d.,]+ .iB/);
    await shows('Last events', /\d\d:\d\d/);
    await audit();
  });
  await at('/map', 'an edge of the map leads to its traces, and a trace through the layers', async () => {
    await audit();
    await page.getByRole('link', { name: /^queryserver calls txserver: [\d.,]+\/s, p99 \d/ }).click();
    await row('Traces', 'TxLayer/Commit').getByRole('link').first().click();
    await panel('Waterfall').locator('summary', { hasText: /^TxLayer\/Commit txserver/ }).first().click();
    await page.locator('details[open]', { hasText: /Machinem\d/ }).waitFor();
    await shows('Where the time went', /txserver\/\d: .*%/);
    await audit();
  });
  await at('/performance', 'a percentile leads to the processes that it is made of', async () => {
    await shows('By method', /Datastore\/Lookup.*\/s([\d.]+ [µm]?s){3}/);
    await shows('Slowest requests', 'Datastore/');
    await audit();
    await page.locator('.stat', { hasText: '99th percentile' }).click();
    await panel('What it is made of').getByText('Datastore/Commit').click();
    await shows('99th percentile by process', 'queryserver/0');
    await audit();
  });
  await at('/performance/heat', 'the heat map shows the hot key, and contended keys are named', async () => {
    // A key is hot from a fortieth of all uses on. These include the sample's 4,000 writes, which the slow load needs a minute to match.
    for (let i = 0; i < 600; i++) await rest('shop', 'lookup', { keys: [{ path: [{ kind: 'Product', id: 42 }] }] });
    await shows('Hottest keys', 'Product/42');
    await panel('Keys over time').locator('b', { hasText: 'Product/42' }).waitFor();
    await checkContention(shows);
    await audit();
  });
  await at('/usage', "a project's usage leads to its days, prices and quotas", async () => {
    await strata('quota', 'set', 'atlas', '--writes-per-second', '5000');
    await row('By project', 'atlas').getByRole('link').first().click();
    await title('Usage of atlas');
    await shows('Prices', /Writes4,000[\d.]+ for/);
    await shows('By day', /\d{4}-\d\d-\d\d.*4,000/);
    await shows('Quotas', /atlas.* of 5,000/);
    await audit();
  });
  await check('the usage of a Bigtable instance leads to the tables', () => withReplies('GetUsage', ({ rows }) => {
    rows.push({ ...rows[0], database: 'instance' });
  }, async tab => {
    await visit(tab, '/usage/atlas');
    await tab.locator('a[href="/data/tables"]', { hasText: 'instance' }).waitFor();
    await tab.locator('a[href="/data?database=atlas%2F"]', { hasText: '(default)' }).waitFor();
  }));
  await at('/usage/a%3Ab%25', "a project's name in an address may have any sign", () => title('Usage of a:b%'));
}

async function actions() {
  await at('/machines/m2', 'an action asks first, and the keyboard is enough for it', async () => {
    await audit();
    for (const [keys, cordoned] of [[['Enter'], false], [['Tab', 'Enter'], true]]) {
      await button('Cordon…').press('Enter');
      await page.locator('button:focus', { hasText: 'Cancel' }).waitFor();
      for (const key of keys) await page.keyboard.press(key);
      await page.getByRole('dialog').waitFor({ state: 'hidden' });
      assert.strictEqual(/m2.*cordoned/.test(await strata('machine', 'list')), cordoned);
    }
    await act('Uncordon');
    assert.doesNotMatch(await strata('machine', 'list'), /cordoned/);
  });
  await at('/tasks/tabletmaster/0', 'a task says why it is there, has its log, and can be restarted', async () => {
    await shows('Why it is there', /machines? that fit.*it is here/);
    await shows('Log', 'tabletmaster listens on');
    await act('Restart');
    await audit();
    await shows('State', 'Restarts1');
  });
  await at('/operations', 'operations has versions and repairs, and makes a backup now', async () => {
    await shows('Upgrade', (await strata('--version')).trim().split(' ')[1]);
    await shows('Repairs', /m1in use.*m2in use.*m3in use/);
    await shows('Backups', /kept for 7 dNext\d/);
    const newest = async () => (await strata('backup', 'schedule')).match(/last good +(.*)/)[1];
    await until(async () => !(await newest()).startsWith('none')); // the schedule's first backup may still run
    const before = await newest();
    await shows('Backups', before);
    await act('Back up now');
    await audit();
    await until(async () => await newest() !== before);
  });
  await at('/operations', 'backups have their age, and a restore can be cancelled', async () => {
    const vault = `${dir}/<img src=x>`, from = ['--database', 'projects/atlas/databases/(default)'], to = 'projects/atlas/databases/copy';
    await strata('backup', 'create', vault, ...from);
    await shows('Recent backups', /succeeded.*<img src=x>.*\d+ s ago.*\/backups.*backupscheduler/);
    const ended = strata('backup', 'restore', vault, ...from, '--as', to, '--rate', '1KiB').catch(error => error.stderr);
    await shows('Recent operations', /running.* [1-9][\d,]* rows/);
    await act('Stop restore');
    assert.match(await ended, /was cancelled/);
    await shows('Recent operations', /cancelled.*strata backup restore '.*<img src=x>' .*--resume.*refuse clients' writes/);
    await page.locator('#recent-operations :focus').waitFor();
    await assert.rejects(strata('backup', 'create', vault), /lacks/);
    await shows('Recent backups', /Backuppartial.*lacks.*databases\/copy.*succeeded.*, only projects\/atlas/);
    await audit();
    await until(async () => /CancelOperation.*restore-/.test(await strata('audit')));
    await strata('backup', 'abandon', '--database', to, '--yes');
    await page.getByText('To finish it').waitFor({ state: 'hidden' });
  });
  await at('/operations', 'without a scheduler, a backup is refused', async () => {
    await strata('job', 'kill', 'backupscheduler', '--yes');
    await until(async () => !(await strata('ps')).includes('backupscheduler'));
    await button('Back up now…').click();
    await button('Back up now').click();
    await page.getByRole('alert').filter({ hasText: 'backupscheduler does not run' }).waitFor();
    await button('Cancel').click();
    await page.getByRole('dialog').waitFor({ state: 'hidden' });
    await strata('backup', 'schedule', `${dir}/backups`);
  }, /400.*StartBackup/);
}

async function ways() {
  await at('/nothing', 'the audit finds one bad row among many alike, and a fault of the whole page', async () => {
    const cells = [...Array(5).fill('<a href="/a">a</a>'), '<a href="/b"> </a>'];
    await page.evaluate(rows => {
      document.querySelector('main').insertAdjacentHTML('beforeend', `<table>${rows}</table>`);
      document.title = '';
    }, cells.map(cell => `<tr><td>${cell}</td></tr>`).join(''));
    await assert.rejects(audit(), /document-title.*link-name/).finally(() => page.locator('main table').evaluate(table => table.remove()));
  });
  await at('/tasks/txserver/x', 'keys and the menu of a phone lead to the pages', async () => {
    await title('No such page');
    await page.keyboard.press('4');
    await title('Performance');
    await page.locator('main:focus').waitFor();
    for (const key of ['Tab', 'Tab', 'Tab', 'Enter']) await page.keyboard.press(key);
    await shows('Traces', 'Datastore/');
    await audit();
    await page.setViewportSize({ width: 360, height: 700 });
    await button('Menu').click();
    await page.getByRole('link', { name: 'Machines' }).click();
    await shows('Machines', /m1.*up.*cores.*iB/);
    await audit();
  });
  await check('a hidden tab asks nothing', async () => {
    const tab = await open('nothing');
    await tab.clock.install();
    await tab.reload();
    await tab.getByText('Cluster local').waitFor();
    const callsInAMinute = async state => {
      await tab.evaluate(value => {
        Object.defineProperty(document, 'visibilityState', { value, configurable: true });
        window.calls = 0;
        window.fetch = async () => Response.json({ calls: ++window.calls });
      }, state);
      await tab.clock.runFor(60000);
      return tab.evaluate('calls');
    };
    assert.strictEqual(await callsInAMinute('hidden'), 0);
    await until(() => callsInAMinute('visible'));
    await tab.close();
  });
}

async function deaths() {
  const own = (await strata('ps', 'console')).match(/console\/0 +(m\d)/)[1], other = own === 'm3' ? 'm2' : 'm3';
  await at('/health', 'a machine dies while one looks: the page names it, and leads to its tasks', async () => {
    await strata('machine', 'stop', other, '-9');
    await page.getByRole('link', { name: 'Machines 2 of 3' }).waitFor();
    await page.getByRole('link', { name: 'Disks that may fail 0' }).waitFor();
    await page.locator('[data-finding]', { hasText: `${other} is down` }).getByText(`Open machines/${other}`).click();
    await shows('Tasks', /txserver\/\dlost/);
    await audit();
  }, /status of 50[34]/);
  await strata('machine', 'start', other);
  await at('/health', "the console's own machine dies: the page says that it is out of date, and comes back by itself", async () => {
    for (const machine of ['m1', 'm2', 'm3']) await strata('machine', 'cordon', machine); // or it may be back between two looks
    await strata('machine', 'stop', own, '-9');
    await Promise.all([shows('Verdict', 'No contact'), shows('What will be full next', /Out of date.*iB of/)]);
    await until(() => strata('machine', 'uncordon', other).then(() => true, () => false));
    await page.locator('[data-finding]', { hasText: `${own} is down` }).waitFor();
  }, /net::ERR|status of 50[34]/);
  await strata('machine', 'start', own);
  for (const machine of ['m1', 'm2', 'm3']) await strata('machine', 'uncordon', machine);
}

async function main() {
  await strata('backup', 'schedule', `${dir}/backups`);
  const stop = await load.start(1, 100);
  await checkServer();
  page = await openTab();
  await data();
  await figures();
  await at('/health', 'every figure on every page is a link, and each kind of link leads to its parts', () => links.walk(page));
  stop();
  await checkScaling(page);
  await checkEntities({ page, at, audit, panel, button, shows, withReplies });
  await checkBigtable({ page, at, audit, button, shows, panel });
  await actions();
  await ways();
  await deaths();
  await page.close();
  await checkDataOnly();
}

check('the story runs to its end', main).then(close).then(finish);
