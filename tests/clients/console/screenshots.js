// Remakes all of docs/pictures from a cluster under real load. docs/pictures/README.md says what it needs.
//   tests/clients/console/pages build/dev screenshots.js
const { execFileSync } = require('child_process');
const fs = require('fs');
const os = require('os');
const path = require('path');
const { setTimeout: sleep } = require('timers/promises');
const { open, visit, close, strata } = require('./browser');
const load = require('./load');

const root = path.resolve(__dirname, '../../..');
const pictures = new Map(); // written at the end, so that a failed run changes no file

// Without the font, Chromium would silently take another one.
function checkTools() {
  try {
    execFileSync('sh', ['-c', 'command -v chromium && command -v pngquant && fc-list -q Inter']);
  } catch {
    throw new Error('the screenshots need the packages chromium, pngquant and fonts-inter');
  }
}

// Only what is in the picture counts: a page may name a directory further down.
async function checkNeutral(page, name, height) {
  const directories = [root, path.dirname(process.env.STRATA), process.env.STRATA_DIR], host = os.hostname().split('.')[0];
  const texts = await page.locator('#root *').evaluateAll((elements, bottom) => elements
    .filter(element => element.checkVisibility() && element.getBoundingClientRect().top < bottom)
    .flatMap(element => [...element.childNodes].map(node => node.nodeValue ?? '')), height);
  const local = texts.find(text => directories.some(directory => text.includes(directory)) || text.split(/[^\w-]+/).includes(host));
  if (local) throw new Error(`${name}.png would show a directory or the name of this host: ${local}`);
}

async function shoot(page, name, colorScheme, height) {
  await page.emulateMedia({ colorScheme });
  await page.setViewportSize({ width: 1280, height });
  await sleep(1000); // for the charts
  await checkNeutral(page, name, height);
  pictures.set(name, execFileSync('pngquant', ['--nofs', '-'], { input: await page.screenshot() }));
}

async function visitLastMinute(page, route) {
  await visit(page, route);
  await page.getByLabel('Time range').selectOption('60');
  await page.waitForFunction(() => !document.querySelector('[aria-busy]'));
}

// The run must stay under five minutes. From then on the console forecasts disk space, and warns if other files on the host grow.
async function main() {
  checkTools();
  await strata('setting', 'set', 'trace-sample', '100'); // so that a short run keeps some commits
  const stop = await load.start(4, 40);
  await sleep(90000);
  const page = await open('health');
  await visitLastMinute(page, '/map');
  await shoot(page, 'map', 'dark', 790);
  await visit(page, '/traces?method=Commit');
  await page.getByRole('button', { name: 'Time' }).click(); // the newest, not the slowest
  await visit(page, await page.locator('tbody td:first-child a').first().getAttribute('href'));
  await shoot(page, 'trace', 'dark', 790);
  await visitLastMinute(page, '/health');
  // The queryserver's machine keeps the history of requests, which the charts need.
  const victim = /\bm3\b/.test(await strata('ps', 'queryserver')) ? 'm2' : 'm3';
  await strata('machine', 'stop', victim, '-9');
  await sleep(30000);
  const chart = await page.getByRole('region', { name: 'Latency' }).boundingBox();
  await shoot(page, 'health', 'light', Math.round(chart.y + chart.height) + 14);
  stop();
  await close();
  for (const [name, png] of pictures) fs.writeFileSync(`${root}/docs/pictures/${name}.png`, png);
}
main();
