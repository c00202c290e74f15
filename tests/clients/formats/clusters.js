// Every cluster that a release has stored opens whole. Today's programs raise it to the newest level, and then give the answers that the release
// gave. The cluster takes further changes, passes `strata check`, and its backup restores with the same data.
//   node clusters.js BUILD [ARCHIVE…]
const { assert, check, script, until } = require('../check');
const { archivesIn, attempt, down, inFolder, inZonesFolder, isNewestLevel, strata, unpack, untilNewestLevel, use } = require('./cluster');
const data = require('./data');
const unfinishedRestore = require('./unfinished_restore');

use(`${process.argv[2]}/bin`);

// `strata up` raises a stopped cluster that is below the floor. One of the previous release serves at its level until the finish.
async function open(then) {
  data.up();
  if (!isNewestLevel(strata('upgrade', 'status'))) {
    await data.answersAre(then);
    strata('upgrade', 'finish', '--yes');
  }
  await untilNewestLevel();
  await data.awaitBackfills();
  await data.answersAre(then);
}

// Commit e6214b0 did not number the directories of tasks, and its two txservers were not pinned. Its archive has a commit that is only in the
// table txlog. After the repair, the cluster must survive a second start, and the loss of each machine.
async function survivesOutages(then) {
  const machines = ['m1', 'm2', 'm3'];
  await down();
  data.up();
  await data.answersAre(then);
  assert.deepStrictEqual([...strata('ps', 'txserver').matchAll(/^txserver\/\d +(m\d)/gm)].map(found => found[1]).sort(), machines);
  for (const machine of machines) {
    strata('machine', 'stop', machine, '-9');
    await until(`a write without ${machine}`, () => attempt('put', `Probe/${machine}`, '{}', '--project', 'kept').status === 0);
    data.up();
  }
  await data.answersAre(then);
}

async function compare(folder, name) {
  const then = unpack(folder, name);
  await open(then);
  assert((await fetch(strata('console', '--where'))).ok, 'an old cluster gets a console too');
  if (name.endsWith('-damaged')) await survivesOutages(then);
  if (name.endsWith('-restoring')) unfinishedRestore.finish(folder);
  const later = await data.takesMore(then, folder);
  data.assertSound();
  strata('backup', 'create', `${folder}/vault`);
  await down('--kill');
  await inFolder(async () => {
    data.up('--machines', '1');
    strata('backup', 'restore', `${folder}/vault`);
    await data.awaitBackfills();
    await data.answersAre(data.only(later, data.isInBackup));
  });
  return `${then.entities.length} entities, ${then.rows.length} rows`;
}

script(async () => {
  const names = process.argv.length > 3 ? process.argv.slice(3) : archivesIn('.');
  for (const name of names) {
    const inItsFolder = name.endsWith('-zones') ? inZonesFolder : inFolder;
    await check(`${name} has what it had, takes more, and its backup restores`, () => inItsFolder(folder => compare(folder, name)));
  }
});
