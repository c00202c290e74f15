// A release runs a cluster that is below today's floor. Its own `strata upgrade` with today's package harms nothing. The offline upgrade keeps
// the cluster's data and past states, and the release starts again from a copy that was made before it.
// ./released --offline runs this:   node offline.js OLD_BIN
const fs = require('fs');
const path = require('path');
const { Client } = require('../../fleet/features/client');
const { Documents } = require('../../fleet/features/documents');
const { assert, check, script } = require('../check');
const { attempt, down, inFolder, run, strata, unpack, untilNewestLevel, use } = require('../formats/cluster');
const data = require('../formats/data');
const { processes } = require('../processes');

const OLD_BIN = process.argv[2], NEW_BIN = path.dirname(process.env.NEW_STRATA), OLD = use(OLD_BIN);
// The previous release needs an archive whose level is lower than its own.
const ARCHIVE = { '1.5.0': '1.5.0-level-1' }[OLD] ?? OLD;
const documents = new Documents('documents');
const level = () => strata('status').match(/feature level (\d+)/)[1];

// The client of the secured tests, without TLS.
const client = Object.assign(Object.create(Client.prototype), {
  strata,
  async rest(method, route, body) {
    const response = await fetch(`http://${process.env.DATASTORE_EMULATOR_HOST}${route}`, { method, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) });
    return response.ok ? response.json() : assert.fail(await response.text());
  },
});

async function hasAll(then) {
  await data.answersAre(then);
  await documents.verifyAllTimes(client);
  data.assertSound();
}

async function oldCommandRollsBack(then, oldLevel) {
  const { status, stdout, stderr } = attempt('upgrade', process.env.NEW_PACKAGE, '--watch', '0');
  assert.strictEqual(status, 1, stdout + stderr);
  assert.match(stdout + stderr, /is back at .* ended \(exit \d+\)/s);
  const binaries = new Set(processes().map(({ binary }) => binary)), version = strata('--version').split(' ')[1];
  for (const binary of binaries) assert.strictEqual(run(binary, '--version').split(' ')[1], version, binary);
  assert.strictEqual(level(), oldLevel);
  await hasAll(then);
}

async function upgradeOffline(folder, then) {
  use(NEW_BIN);
  assert.strictEqual(attempt('upgrade', 'offline', '--yes').status, 1, 'a running cluster is refused');
  use(OLD_BIN);
  await down();
  run('cp', '--archive', `${folder}/cell`, `${folder}/copy`);
  use(NEW_BIN);
  strata('upgrade', 'offline', '--yes');
  data.up();
  await untilNewestLevel();
  await data.awaitBackfills();
  await hasAll(then);
}

async function pastIsBackfilled() {
  const [{ readTime, rows }] = documents.snapshots;
  strata('backup', 'clone', '--database', 'documents', '--at', readTime, '--as', 'cloned');
  for (const [databaseId, state] of Object.entries({ documents: documents.present(), cloned: { rows } })) {
    await documents.verify(client, state, databaseId);
    await documents.verifyInnerKeys(client, state, databaseId);
  }
}

async function pastMovesToHistoryFiles() {
  await documents.untilInHistoryFiles(client);
  await documents.verifyAllTimes(client);
}

async function startFromCopy(folder, then, oldLevel) {
  await data.change(2); // The copy must lack this.
  await down();
  fs.rmSync(`${folder}/cell`, { recursive: true });
  fs.renameSync(`${folder}/copy`, `${folder}/cell`);
  use(OLD_BIN);
  data.up();
  assert.strictEqual(level(), oldLevel);
  await hasAll(then);
  await data.change(2);
}

script(() => inFolder(async folder => {
  const then = unpack(folder, ARCHIVE);
  data.up();
  await documents.create(client, 10);
  const oldLevel = level();
  await check(`at level ${oldLevel}, the command of ${OLD} rolls today's package back`, () => oldCommandRollsBack(then, oldLevel));
  await check('the offline upgrade keeps all data and past states', () => upgradeOffline(folder, then));
  await check("inner keys are indexed, also in a clone of the release's time", pastIsBackfilled);
  await check("the release's old versions move to history files", pastMovesToHistoryFiles);
  await check(`${OLD} starts from the copy of the stopped cluster`, () => startFromCopy(folder, then, oldLevel));
}));
