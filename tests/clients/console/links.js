// links.js: every number on a page links to what it is made of, unless the page says why not (console/web/src/parts/Figure.tsx).
const { assert } = require('../check');
const { visit } = require('./browser');

const PAGES = ['/health', '/map', '/machines', '/machines/*', '/tasks/*', '/performance', '/performance/heat', '/performance/scaling', '/traces', '/traces/*',
  '/queries', '/queries/* project database', '/data', '/data/indexes', '/data/rows', '/data/sql', '/data/tables', '/usage', '/usage/*', '/operations', '/audit'];

// Runs in the browser. A span's summary opens to its parts. The digits of "m2", "txserver/1" and "99.9th" are no number.
function unlinked() {
  const texts = document.createTreeWalker(document.querySelector('main'), NodeFilter.SHOW_TEXT), found = [];
  while (texts.nextNode()) {
    const { data, parentElement: parent } = texts.currentNode;
    if (/(?<![\w/.])\d(?![\d.]*th)/.test(data) && !parent.closest('a[href], summary, [data-plain], select, textarea, style')) found.push(parent.textContent);
  }
  return found;
}

async function check(page) {
  const found = await page.evaluate(unlinked);
  assert(!found.length, `${page.url()} has figures that are no links: ${found.join(' | ')}`);
}

// Links are of one kind when they differ only in a name or in the values of their parameters.
function kindOf(href) {
  const [path, query] = href.split('?');
  return [path.replace(/^(\/machines|\/tasks|\/traces|\/queries|\/usage|#projects)\/.*/, '$1/*'), ...new URLSearchParams(query).keys()].join(' ');
}

// Follows a link of each kind, from the page that is open and from those that it leads to.
async function walk(page) {
  await page.evaluate(() => document.querySelector('main').append('17 ms'));
  await assert.rejects(check(page), /17 ms/);
  await page.evaluate(() => document.querySelector('main').lastChild.remove());

  const kinds = new Map([['/health', '/health']]);
  for (const route of kinds.values()) {
    if (route.startsWith('#')) continue;
    await visit(page, route);
    await check(page);
    assert.doesNotMatch(await page.title(), /No such page/, route);
    assert.deepStrictEqual(await page.locator('main [role=alert]:not(#backups *)').allTextContents(), [], route); // the first backup finds no data
    if (route.startsWith('/metrics/')) {
      // The links of this page lead to itself with one more label.
      await page.locator('#what-it-is-made-of tbody a').first().waitFor().catch(() => assert.fail(`${route} shows no parts`));
      continue;
    }
    // A tab only passes on the parameters of its page, so it is followed without them.
    for (const [href, text] of await page.locator('nav a.section-link, main a').evaluateAll(all => all.map(link => [link.closest('.tabs') ? link.pathname : link.getAttribute('href'), link.textContent]))) {
      if (kinds.has(kindOf(href)) || (href.startsWith('/metrics/') && !/[1-9]/.test(text))) continue; // a zero has no parts
      kinds.set(kindOf(href), href);
      if (!href.startsWith('#')) continue;
      await page.locator(`a[href="${href}"]`).first().click();
      assert.match(await page.locator(':target').textContent(), /\d/, `${route}${href}`);
    }
  }
  assert.deepStrictEqual(PAGES.filter(kind => !kinds.has(kind)), []);
  console.log(`     followed ${kinds.size} kinds of links`);
}

module.exports = { check, walk };
