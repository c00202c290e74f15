// tab.js: the tab in which a script's checks run, and what they share.
const axe = require('axe-core');
const { assert, check } = require('../check');
const { open, visit } = require('./browser');
const links = require('./links');

let page, tab;
async function openTab() {
  page = await open('nothing');
  await page.evaluate(axe.source);
  return page;
}

const panel = name => page.locator(`section[aria-label^="${name}"]`);
const button = (name, within = page) => within.getByRole('button', { name, exact: true });
const shows = (name, text) => panel(name).filter({ hasText: text }).first().waitFor();
const row = (name, text) => panel(name).locator('tr', { hasText: text }).first();

async function act(verb, within) {
  await button(`${verb}…`, within).click();
  await button(verb).click();
  await page.getByRole('dialog').waitFor({ state: 'hidden' });
}

async function query(text) {
  await page.getByLabel('GQL').fill(text);
  await page.keyboard.press('Enter');
}

// Runs in the browser. Axe's time grows with the elements, so of a table's rows that differ only in their words it gets the first two.
async function violations(runOnly) {
  const exclude = [...document.querySelectorAll('tbody')].flatMap(({ rows }) => {
    const seen = {};
    return [...rows].filter(({ outerHTML }) => {
      const markup = outerHTML.replace(/>\s*[^<\s][^<]*/g, '>text').replace(/ (href|title|aria-label)="[^"]+"/g, ' $1');
      return (seen[markup] = (seen[markup] ?? 0) + 1) > 2;
    });
  });
  // Only an experimental rule needs a copy of the style sheets.
  const found = await axe.run({ exclude }, { runOnly, resultTypes: ['violations'], preload: { assets: ['media'] } });
  return found.violations.map(({ id, nodes: [node] }) => `${id}: ${node.html} ${node.failureSummary}`).join().replaceAll('\n', ' ');
}

// What must hold for every page. The second theme changes only colours.
async function audit() {
  await links.check(page);
  for (const [colorScheme, width, rules] of [['dark', 360, ['color-contrast']], ['light', 1360, ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa']]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 860 });
    // Chromium may go on listing a finished transition of a field that is folded away.
    await page.waitForFunction(scheme => document.documentElement.dataset.mantineColorScheme === scheme &&
      document.getAnimations().every(({ playState }) => playState === 'finished'), colorScheme);
    const found = await page.evaluate(violations, rules);
    assert(!found, `${colorScheme}: ${found}`);
    assert(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), 'the page scrolls sideways');
  }
}

// A check that begins at a route. The browser may complain of nothing but the failed calls that `expected` matches.
const at = (route, what, work, expected = /^$/) => check(what, async () => {
  page.errors.length = 0;
  await visit(page, route);
  await work();
  assert.deepStrictEqual(page.errors.filter(error => !expected.test(error)), []);
});

// Runs `work` in a second tab, with a page that remembers nothing. `change` may alter or hold back the replies of one method.
async function withReplies(method, change, work) {
  if (tab) await tab.goto('nothing');
  else tab = await open('nothing');
  tab.errors.length = 0;
  await tab.route(`**/${method}`, async route => {
    const json = await (await route.fetch()).json();
    await change(json, route.request().postData());
    await route.fulfill({ json });
  });
  try {
    await work(tab);
  } finally {
    await tab.unrouteAll({ behavior: 'ignoreErrors' });
    await tab.goto('icon.svg'); // it asks nothing, and keeps the tab's process
    await tab.evaluate(() => [localStorage, sessionStorage].forEach(storage => storage.clear()));
  }
}

module.exports = { act, at, audit, button, openTab, panel, query, row, shows, withReplies };
