// The page Scaling must agree with `strata shards`, show decisions as text, and stay usable with the most shards. pages.js runs these checks.
const { assert, range, until } = require('../check');
const { address, strata, visit } = require('./browser');
const { at, audit, panel, row, shows } = require('./tab');

const MARKUP = '<img src=x onerror=alert(1)>';
const task = i => `txserver/${i % 128}`;
const LARGEST = {
  state: `paused, because machine ${MARKUP} is unreachable`,
  // The first txserver does not answer.
  txservers: range(128).map(i => ({ process: task(i), machine: `m${i + 1}`, leads: 8, keeps: 24, busy: i / 200, starved: 0.1, commits: 8 * i, reads: 480 })).slice(1),
  shards: range(1024).map(i => ({ name: `shard-${i}`, leader: task(i), wantsShard: i === 1023, ...i % 128 && { commits: i, reads: 60 },
    members: range(3).map(k => ({ process: task(i + k), ...i % 128 && { reads: 20 } })) })),
};

async function eventTexts(scaling) {
  const reply = await fetch(`${address()}/api/strata.console.v1.Health/ListEvents`,
    { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ limit: 1000, scaling }) });
  assert(reply.ok);
  return ((await reply.json()).events ?? []).map(event => event.text);
}

module.exports = async page => {
  await at('/performance/scaling', 'the shards have their leaders and members, and the decisions are the events of scaling', async () => {
    const table = async () => (await strata('shards')).trim().split('\n').map(line => line.split(/ {2,}/));
    assert.deepStrictEqual((await table())[0], ['SHARD', 'LEADER', 'MACHINE', 'TERM', 'LOG', 'OTHER MEMBERS', 'COMMITS/S', 'READS/S']);
    await until('the page has the leaders', async () => {
      const text = await panel('Shards').textContent();
      return (await table()).slice(1).every(([shard, leader, machine]) => text.includes(`${shard} ${leader} ${machine}`));
    });
    assert.strictEqual(await row('Shards', 'shard-0').locator('td:nth-child(3) a').count(), 3);
    await until('the decisions are among the events', async () =>
      `${(await eventTexts(true)).map(text => `scaling: ${text}`)}` === `${(await eventTexts(false)).filter(text => text.startsWith('scaling: '))}`);
  });

  await visit(page, '/nothing');
  await page.route('**/GetScaling', route => route.fulfill({ json: LARGEST }));
  await page.route('**/ListEvents', route => route.fulfill({ json: { events: [{ time: 1, process: 'master:m1', text: `A task moves, because of ${MARKUP}.` }] } }));
  await at('/performance/scaling', 'of 1,024 shards the busiest come first, any can be found, and a reason is never markup', async () => {
    const rows = panel('Shards').locator('tbody tr');
    await shows('Shards', /Readsshard-1023 saturated by writestxserver\/127 m128.*1,023\/s60\/s/);
    assert.strictEqual(await rows.count(), 30);
    for (const text of [`Paused, because machine ${MARKUP}`, `because of ${MARKUP}`]) await shows('Scaling decisions', text);
    assert.strictEqual(await page.locator('img[src=x]').count(), 0);
    await page.getByLabel('Find shards').fill('txserver/1');
    await until(async () => await rows.count() === 24);
    await page.getByLabel('Find shards').fill('shard-128');
    await shows('Shards', /Readsshard-128 .*––$/);
    await audit();
  });
  await page.unrouteAll();
};
