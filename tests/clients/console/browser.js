// browser.js: the console of the cell in $STRATA_DIR, in the Chromium of PATH. The programs must have the pages: console/web/build, then build.
//   const page = await open('health');
//   await page.locator('[data-finding=disk_full]').waitFor();
//   await close();
const { execFile, execSync } = require('child_process');
const fs = require('fs');
const { promisify } = require('util');
const { chromium } = require('playwright-core');

const strata = async (...args) => (await promisify(execFile)(process.env.STRATA, args)).stdout;

function address(front = 'console') {
  const { host, fronts } = JSON.parse(fs.readFileSync(`${process.env.STRATA_DIR}/cell.json`));
  return `http://${host}:${fronts[front]}`;
}

// Calls a method of Datastore's REST API, which must succeed.
async function rest(project, method, body) {
  const reply = await fetch(`${address('datastore')}/v1/projects/${project}:${method}`,
    { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) });
  if (!reply.ok) throw new Error(await reply.text());
  return reply.json();
}

// Even without a screen, each window of Chromium loads two pages for its address bar, which cost more CPU than the console does.
// Only the last --disable-features counts, so this one also has those of Playwright's that matter here.
const DISABLED_FEATURES = ['WebUIOmniboxPopup', 'WebUIOmniboxAimPopup', 'PreloadTopChromeWebUI', 'SpareRendererForSitePerProcess', 'AvoidUnnecessaryBeforeUnloadCheckSync',
  'DestroyProfileOnBrowserClose', 'DialMediaRouteProvider', 'HttpsUpgrades', 'LensOverlay', 'MediaRouter', 'PaintHolding', 'RenderDocument', 'Translate'];

let browser;
// Takes a route or a whole URL, and options of Playwright's newPage. page.errors collects what the browser's console complains of.
async function open(route, options) {
  browser ??= await chromium.launch({ executablePath: execSync('command -v chromium').toString().trim(), args: ['--disable-gpu', '--disable-quic', `--disable-features=${DISABLED_FEATURES}`] });
  const page = await browser.newPage({ baseURL: address(), viewport: { width: 1360, height: 860 }, locale: 'en-GB', reducedMotion: 'reduce', ...options });
  page.setDefaultTimeout(+process.env.PATIENCE_MS || 60000);
  page.errors = [];
  page.on('pageerror', error => page.errors.push(error.stack));
  page.on('console', message => message.type() === 'error' && page.errors.push(`${message.text()} ${message.location().url}`));
  await page.goto(route);
  if (!await page.locator('#root').count()) throw new Error('the programs have no pages: run console/web/build, and build again');
  return page;
}

// Goes to a route as a link does, without loading the script again. Waits until every question of the page has its answer.
async function visit(page, route) {
  await page.evaluate(path => new Promise(painted => { history.pushState(null, '', path); requestAnimationFrame(painted); }), route);
  await page.waitForFunction(() => document.querySelector('h1') && !document.querySelector('[aria-busy]'));
}

async function close() {
  await browser?.close();
  browser = undefined;
}

module.exports = { address, open, visit, close, rest, strata };
