// write.js: makes archives in ../released with the programs of one release. ../released/README.md says which release made each.
// Without a recipe it makes what every release stores: a cluster, and that cluster's backups and exports.
//   node write.js PROGRAMS [RECIPE]   (tools/archive-cell)
const { spawn } = require('child_process');
const { once } = require('events');
const fs = require('fs');
const path = require('path');
const { assert, check, script, until } = require('../check');
const { assertUnwritten, command, down, inFolder, inZonesFolder, isAtLeast, pack, run, strata, unpack, use } = require('./cluster');
const data = require('./data');
const unfinishedRestore = require('./unfinished_restore');

const built = path.resolve(process.argv[2]), version = use(built);
// The clustermasters know each other by their port. So it is one that no other cluster takes.
const MASTER_PORT = 17340;
const ASKED_OF_ALL = ['entities', 'byProperty', 'byCompositeIndex', 'links', 'rows', 'versionsKept'];

function prepare(directory, settings) {
  fs.mkdirSync(directory, { mode: 0o700, recursive: true });
  fs.writeFileSync(`${directory}/cell.json`, JSON.stringify({ cell: 'local', host: '127.0.0.1', master_port: MASTER_PORT, ...settings }));
}

// The build's programs, with groups that write a snapshot after a few commands.
function eagerPrograms(folder) {
  const flags = { clustermaster: '--snapshot-bytes', blockmaster: '--snapshot-bytes', txserver: '--log-bytes' };
  fs.mkdirSync(folder);
  for (const name of fs.readdirSync(built)) {
    if (flags[name]) fs.writeFileSync(`${folder}/${name}`, `#!/bin/sh\nexec '${built}/${name}' "$@" ${flags[name]}=1KiB\n`, { mode: 0o755 });
    else if (['strata', 'clusterinit', 'clusteragent'].includes(name)) fs.copyFileSync(`${built}/${name}`, `${folder}/${name}`); // they look beside themselves
    else fs.symlinkSync(`${built}/${name}`, `${folder}/${name}`);
  }
  return folder;
}

// The cluster is killed, so it has data in files and snapshots, and later changes only in logs.
async function cluster(folder) {
  assertUnwritten(version);
  prepare(`${folder}/cell`);
  use(eagerPrograms(`${folder}/bin`));
  data.up();
  await data.makeAll(folder);
  await down(); // The tabletservers flush.
  use(built);
  data.up();
  await data.changeAll();
  const answers = { ...await data.answers(), ...data.MARKS };
  await data.makeUnfinished();
  strata('down', '--kill');
  return pack(folder, version, answers);
}

// The release opens its own archive. The older archives lack the entities that need a backfill, and the views with NULLs.
async function backups(folder) {
  const questions = new Set([...data.questionsOf(unpack(folder, version)).filter(data.isInBackup), ...ASKED_OF_ALL]), members = ['plain', 'exports'];
  data.up();
  await data.makeLinks();
  if (version === '1.4.0') await data.makeWithNulls();
  if (isAtLeast('1.2')) questions.add('authorized');
  if (isAtLeast('1.4')) questions.add('materializedRows');
  const answers = await data.answers(questions);
  strata('backup', 'create', `${folder}/plain`);
  if (isAtLeast('1.2')) {
    strata('backup', 'keygen', `${folder}/backup.key`);
    strata('backup', 'create', `${folder}/encrypted`, '--key-file', `${folder}/backup.key`);
    members.push('encrypted', 'backup.key');
  }
  fs.mkdirSync(`${folder}/exports`);
  for (const project of ['kept', 'spread', 'users']) strata('export', `${folder}/exports/${project}`, '--project', project);
  return pack(folder, `backups/${version}`, answers, members);
}

// Gives the running cluster the data that every level can hold, partly in files and partly in logs. Then it kills the cluster, and packs it.
async function packPlainData(folder, name, questions = [], makeMore = () => {}) {
  await data.makeCities();
  await data.makeLinks();
  await makeMore();
  await down();
  data.up();
  await data.change(1);
  const answers = await data.answers([...ASKED_OF_ALL, ...questions]);
  await down('--kill');
  return pack(folder, `${version}-${name}`, answers);
}

function zones(folder) {
  for (const [i, zone] of ['zone-a', 'zone-b', 'zone-c'].entries())
    prepare(`${folder}/cell/${zone}`, { cell: zone, host: `127.0.${i}.1`, zones: `${folder}/cell/zones`, witness: i === 2 });
  data.up('--zones', '3', '--machines', '1', '--witness');
  return packPlainData(folder, 'zones', ['accounts', 'ranges'], async () => {
    await data.makeAccounts();
    await data.transfer(4);
  });
}

function nullViews(folder) {
  prepare(`${folder}/cell`);
  data.up('--machines', '1');
  return packPlainData(folder, 'null-views', ['materializedRows'], data.makeWithNulls);
}

// Up to 1.5.0, the first `strata up` raises the level at its end, and a later one does not.
async function level1(folder) {
  prepare(`${folder}/cell`);
  const first = spawn(command(), data.UP, { stdio: 'ignore' });
  for (const end = Date.now() + 60000; !/"founded": *true/.test(fs.readFileSync(`${folder}/cell/cell.json`));) assert(Date.now() < end);
  first.kill('SIGTERM');
  await once(first, 'exit');
  data.up();
  assert.match(strata('status'), /feature level 1\b/);
  return packPlainData(folder, 'level-1');
}

async function restoring(folder) {
  prepare(`${folder}/cell`);
  data.up('--machines', '1');
  await unfinishedRestore.begin(folder);
  return packPlainData(folder, 'restoring');
}

// Versions up to 1.1.0 damage a cluster of commit e6214b0: a txserver moves away from its logs, and the second start renames the block directories.
async function damaged(folder) {
  const answers = unpack(folder, 'e6214b0'), txserverMachine = () => strata('ps', 'txserver').match(/^txserver\/0 +(m\d)/m)?.[1];
  data.up();
  const away = txserverMachine();
  strata('machine', 'stop', away, '-9');
  await until('the txserver has moved', () => ![away, undefined].includes(txserverMachine()) && /^txserver\/0 .*not ready/m.test(strata('ps', 'txserver')));
  await down('--kill');
  const second = spawn(command(), data.UP, { stdio: 'ignore' }), exit = once(second, 'exit');
  const renamed = () => run('find', `${folder}/cell/machines`, '-name', '*.before-*', '-path', '*/tasks/block*').trim().split('\n');
  await until('all block directories are renamed', () => renamed().length === 6);
  second.kill('SIGKILL');
  await exit;
  await down('--kill');
  return pack(folder, 'e6214b0-damaged', answers);
}

const RECIPES = {
  cluster: () => inFolder(cluster),
  backups: () => inFolder(backups),
  zones: () => inZonesFolder(zones),
  'null-views': () => inFolder(nullViews),
  'level-1': () => inFolder(level1),
  restoring: () => inFolder(restoring),
  damaged: () => inFolder(damaged),
};
script(async () => {
  for (const recipe of process.argv[3] ? [process.argv[3]] : ['cluster', 'backups']) await check(`${version} writes: ${recipe}`, RECIPES[recipe]);
});
