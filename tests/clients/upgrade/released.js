// A cell that the previous release runs becomes a cell of today's programs, goes back, and forward for good. Both versions share the cell at each
// step, and the release must read what today's programs wrote before `finish`. Clients write all the while, and no acknowledged write is lost.
const { spawn } = require('child_process');
const { once } = require('events');
const { check, finish } = require('../check');
const { OLD, versionOf, commandBy, expect, strata, upgrade, until, allRun, underLoad, loadBegin, loadEnd } = require('./cell');

const { NEW_STRATA, NEW_PACKAGE } = process.env, NEW = versionOf(NEW_STRATA);

const VAULT = `${process.env.STRATA_DIR}/vault`;
const SOURCE = ['--database', 'projects/p/databases/source'], RESTORE = ['backup', 'restore', VAULT, ...SOURCE, '--as', 'projects/p/databases/half'];
const inDatabase = id => ['--project', 'p', '--database', id];
const LOAD_VECTORS = ['index', 'load', `${__dirname}/../formats/places.yaml`, ...inDatabase('source')];

async function restoreInterrupt() {
  for (const id of [1, 2]) await strata('put', `Item/${id}`, '{"state": "open"}', ...inDatabase('source'));
  await strata('backup', 'create', VAULT, ...SOURCE);
  const restore = spawn(process.env.STRATA, [...RESTORE, '--rate', '1'], { stdio: 'ignore' });
  await until('the restore has written', async () => /Item/.test(await strata('gql', 'SELECT __key__', ...inDatabase('half'))));
  restore.kill('SIGKILL');
  await once(restore, 'exit');
}

async function restoreFinish() {
  await expect(true, /^/, ['put', 'Item/1', '{"state": "paid"}', ...inDatabase('half')]);
  await strata(...RESTORE, '--resume');
  await expect(false, /open/, ['get', 'Item/1', ...inDatabase('half')]);
  await expect(false, /n: 2/, ['gql', 'SELECT COUNT(*) AS n FROM Item WHERE state = "open"', ...inDatabase('half')]);
  await strata('backup', 'create', VAULT, '--database', RESTORE.at(-1));
}

async function main() {
  await restoreInterrupt();
  await loadBegin();
  await underLoad(`the command of ${OLD} upgrades its cell`, async () => {
    await expect(false, /finish keeps it/, upgrade(NEW_PACKAGE));
    allRun(NEW);
  });
  commandBy(NEW_STRATA);
  await underLoad("today's command takes it back", async () => {
    await strata('upgrade', 'rollback');
    allRun(OLD);
  });
  await check(`${OLD} builds no vector index, and the command says so`, () => expect(false, /skipped the vector indexes/, LOAD_VECTORS));
  await underLoad('and forward for good', async () => {
    await strata(...upgrade(NEW_PACKAGE));
    const level = (await strata('upgrade', 'finish')).match(/feature level (\d+)/)[1];
    await until('all know the level', async () => (await strata('upgrade', 'status')).match(/ \d+ of \d+ /g).every(text => text === ` ${level} of ${level} `));
    allRun(NEW);
  });
  await check(`today's command finishes a restore that ${OLD} began`, restoreFinish);
  await check('the finished cell builds it', () => expect(false, /Place +at vector\(3\) .*ready +added/, LOAD_VECTORS));
  await underLoad('after a power cut it is healthy', async () => {
    await strata('down', '--kill');
    await strata('up', '--enforce-indexes');
    await strata('status');
  });
  await loadEnd();
  finish();
}
main();
