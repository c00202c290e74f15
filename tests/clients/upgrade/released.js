// A cell that a release runs becomes a cell of today's programs, goes back, and forward for good. Both versions share the cell at each step, and
// the release must read what today's programs wrote before `finish`. Clients write all the while, and no acknowledged write is lost.
const { finish } = require('../check');
const { OLD, versionOf, commandBy, expect, strata, upgrade, until, allRun, underLoad, loadBegin, loadEnd } = require('./cell');

const { NEW_STRATA, NEW_PACKAGE } = process.env, NEW = versionOf(NEW_STRATA);

async function main() {
  await loadBegin();
  await underLoad(`the command of ${OLD} upgrades its cell`, async () => {
    await expect(false, /finish keeps it/, upgrade(NEW_PACKAGE));
    allRun(NEW);
  });
  commandBy(NEW_STRATA);
  await underLoad("today's command takes it back", async () => {
    await strata(...upgrade('back'));
    allRun(OLD);
  });
  await underLoad('and forward for good', async () => {
    await strata(...upgrade(NEW_PACKAGE));
    const level = (await strata('upgrade', 'finish')).match(/feature level (\d+)/)[1];
    await until('all know the level', async () => (await strata('upgrade', 'status')).match(/ \d+ of \d+ /g).every(text => text === ` ${level} of ${level} `));
    allRun(NEW);
  });
  await underLoad('after a power cut it is healthy', async () => {
    await strata('down', '--kill');
    await strata('up', '--enforce-indexes');
    await strata('status');
  });
  await loadEnd();
  finish();
}
main();
