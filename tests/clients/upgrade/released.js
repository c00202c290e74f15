// A cell that a release runs becomes a cell of today's programs, goes back, and forward for good. Both versions share the cell at each step, and
// the release must read what today's programs wrote before `finish`. Clients write all the while, and no acknowledged write is lost.
const { spawn } = require('child_process');
const { once } = require('events');
const fs = require('fs');
const { setTimeout: sleep } = require('timers/promises');
const { assert, check, finish } = require('../check');
const { OLD, versionOf, commandBy, expect, strata, upgrade, until, allRun, underLoad, loadBegin, loadEnd } = require('./cell');
const views = require('./views');

const { NEW_STRATA, NEW_PACKAGE } = process.env, NEW = versionOf(NEW_STRATA);

const MARKS_RESTORES = OLD.localeCompare('1.2', 'en', { numeric: true }) >= 0, VAULT = `${process.env.STRATA_DIR}/vault`;
const SOURCE = ['--database', 'projects/p/databases/source'], RESTORE = ['backup', 'restore', VAULT, ...SOURCE, '--as', 'projects/p/databases/half'];
const inDatabase = id => ['--project', 'p', '--database', id];

async function restoreInterrupt() {
  for (const id of [1, 2]) await strata('put', `Item/${id}`, '{"state": "open"}', ...inDatabase('source'));
  await strata('backup', 'create', VAULT, ...SOURCE);
  const restore = spawn(process.env.STRATA, [...RESTORE, '--rate', '1'], { stdio: 'ignore' });
  await until('the restore has written', async () => /Item/.test(await strata('gql', 'SELECT __key__', ...inDatabase('half'))));
  restore.kill('SIGKILL');
  await once(restore, 'exit');
}

async function restoreFinish() {
  const clientsWrite = OLD.startsWith('1.2.'); // later releases refuse that
  await expect(!clientsWrite, /^/, ['put', 'Item/1', '{"state": "paid"}', ...inDatabase('half')]);
  await strata(...RESTORE, '--resume');
  await expect(false, clientsWrite ? /paid/ : /open/, ['get', 'Item/1', ...inDatabase('half')]);
  await expect(false, clientsWrite ? /n: 1/ : /n: 2/, ['gql', 'SELECT COUNT(*) AS n FROM Item WHERE state = "open"', ...inDatabase('half')]);
  await strata('backup', 'create', VAULT, '--database', RESTORE.at(-1));
}

// ---- the command of 1.4.0, which is the last one that does not refuse a newer cluster ----

const MIXED = `${process.env.STRATA_DIR}/mixed`;
const backUp = async (...flags) => JSON.parse(await strata('backup', 'create', MIXED, '--json', ...flags)).backup;
const chunks = () => fs.readdirSync(`${MIXED}/chunks`).flatMap(prefix => fs.readdirSync(`${MIXED}/chunks/${prefix}`)).sort();
async function byRelease(work) {
  commandBy(process.env.STRATA);
  try {
    return await work();
  } finally {
    commandBy(NEW_STRATA);
  }
}

async function releaseFreesChunks() {
  const [first, second] = [await backUp(...SOURCE), await backUp(...SOURCE)], before = chunks().length;
  await byRelease(() => strata('backup', 'delete', MIXED, first));
  assert(chunks().length < before, 'no chunk was freed');
  await strata('backup', 'verify', MIXED, second);
}

async function releaseHarmsNoBackup() {
  const newer = await backUp(), own = await byRelease(backUp), before = chunks();
  await byRelease(() => expect(true, /chunks stay.*a newer version made backup/, ['backup', 'delete', MIXED, own]));
  assert.deepStrictEqual(chunks(), before);
  await strata('backup', 'verify', MIXED, newer);
  await byRelease(() => strata('backup', 'restore', MIXED, newer, ...SOURCE, '--as', 'restored'));
}

// The database has a composite index, and a deleted one, so that a repair has entries to get wrong.
async function releaseHarmsNoCluster() {
  const file = `${process.env.STRATA_DIR}/index.yaml`, source = inDatabase('source');
  fs.writeFileSync(file, `indexes:\n${['x', 'y'].map(name => `- kind: Item\n  properties:\n  - name: state\n  - name: ${name}\n`).join('')}`);
  await strata('put', 'Item/3', '{"state": "open", "x": 1, "y": 2}', ...source);
  await strata('index', 'load', file, ...source);
  await strata('index', 'delete', '2', ...source);
  await strata('delete', 'Item/2', '--yes', ...source);
  await sleep(3000); // After the upgrade's elections, commit timestamps can be so far ahead of the clock.
  await byRelease(async () => {
    await strata('backup', 'clone', ...SOURCE, '--at', new Date().toISOString(), '--as', 'cloned');
    await strata('backup', 'restore', MIXED, ...SOURCE, '--as', 'restored', '--replace', '--yes');
    await expect(false, /nothing is wrong/, ['check', '--repair']);
    await strata('check', 'accept', '--yes');
  });
  await expect(false, /nothing is wrong/, ['check']);
  const count = (id, rest = '') => ['gql', `SELECT COUNT(*) AS n FROM Item WHERE state = "open" ${rest}`, ...inDatabase(id)];
  await expect(false, /n: 2/, count('restored'));
  for (const id of ['source', 'cloned']) {
    await expect(false, /n: 2/, count(id));
    await until(`the index of ${id} answers`, () => strata(...count(id, 'AND x > 0')).then(text => /n: 1/.test(text), () => false));
  }
}

const withViews = (what, step) => OLD.startsWith('1.4.') && check(what, step);

async function main() {
  if (MARKS_RESTORES) await restoreInterrupt();
  await withViews(`${OLD} creates and backs up materialized views`, views.byRelease);
  await loadBegin();
  await underLoad(`the command of ${OLD} upgrades its cell`, async () => {
    await expect(false, /finish keeps it/, upgrade(NEW_PACKAGE));
    allRun(NEW);
  });
  commandBy(NEW_STRATA);
  if (OLD.startsWith('1.4.')) await check(`before the finish, ${OLD} frees chunks beside today's backups`, releaseFreesChunks);
  await withViews('before the finish, old and new views keep NULLs', views.beforeRollback);
  await underLoad("today's command takes it back", async () => {
    await strata(...upgrade('back'));
    allRun(OLD);
  });
  await withViews(`${OLD} keeps both up to date`, views.afterRollback);
  if (OLD.startsWith('1.2.')) await check('a new command says what it needs', async () => { await expect(true, /needs a newer cluster/, ['table', 'deleted']); });
  await underLoad('and forward for good', async () => {
    await strata(...upgrade(NEW_PACKAGE));
    const level = (await strata('upgrade', 'finish')).match(/feature level (\d+)/)[1];
    await until('all know the level', async () => (await strata('upgrade', 'status')).match(/ \d+ of \d+ /g).every(text => text === ` ${level} of ${level} `));
    allRun(NEW);
  });
  await withViews('only views of the new level leave NULLs out, also after a restore', views.afterFinish);
  if (MARKS_RESTORES) await check(`today's command finishes a restore that ${OLD} began`, restoreFinish);
  if (OLD.startsWith('1.4.')) {
    await check(`the command of ${OLD} harms no backup of the new level`, releaseHarmsNoBackup);
    await underLoad(`the command of ${OLD} harms nothing in the cluster`, releaseHarmsNoCluster);
  }
  await underLoad('after a power cut it is healthy', async () => {
    await strata('down', '--kill');
    if (OLD.startsWith('1.4.')) await byRelease(() => expect(true, /has feature level/, ['recover', 'cluster', '--lost', 'm2,m3', '--yes']));
    await strata('up', '--enforce-indexes');
    await strata('status');
  });
  await loadEnd();
  finish();
}
main();
