// The offline upgrade can be killed at any point, and so can the first start after it. The stored cluster of 1.3.0 with zones still reaches
// the newest level with all its data.   node interrupted.js BUILD FAILING_FILES_LIBRARY
const { spawn, spawnSync } = require('child_process');
const { once } = require('events');
const fs = require('fs');
const { assert, check, script, sleep } = require('../check');
const { processes } = require('../processes');
const { command, down, inZonesFolder, run, strata, unpack, untilNewestLevel, use } = require('./cluster');
const data = require('./data');

use(`${process.argv[2]}/bin`);
const ARCHIVE = '1.3.0-zones', UPGRADE = ['upgrade', 'offline', '--yes'], ZONES = ['zone-a', 'zone-b', 'zone-c'];

// Each step of the command takes effect by a rename. Returns false if the command ended before that step.
function killBeforeStep(folder, step) {
  const note = `${folder}/note`, fault = { FAIL_PROGRAM: 'strata', FAIL_BELOW: folder, FAIL_CALL: 'rename', FAIL_AT: step, FAIL_KILLS: 'yes', FAIL_NOTE: note };
  fs.rmSync(note, { force: true });
  const { signal, status, stderr } = spawnSync(command(), UPGRADE, { env: { ...process.env, ...fault, LD_PRELOAD: process.argv[3] } });
  assert(signal === 'SIGKILL' || status === 0, `${stderr}`);
  return status !== 0;
}

// The command has a child for each zone, so its whole process group is killed. `down` then kills the daemons.
async function powerFailsWhenStarted(name) {
  const up = spawn(command(), data.UP, { stdio: 'ignore', detached: true }), exit = once(up, 'exit');
  const hasStarted = zone => processes(`${process.env.STRATA_DIR}/${zone}`).some(one => one.name.startsWith(name));
  while (!ZONES.some(hasStarted) && up.exitCode === null) await sleep(1);
  assert.strictEqual(up.exitCode, null, `strata up ended before it had started ${name}`);
  process.kill(-up.pid, 'SIGKILL');
  await exit;
  await down('--kill');
}

// Equal directories need no start of their own. Returns the number of steps.
function everyKillEndsAlike(folder) {
  unpack(folder, ARCHIVE);
  strata(...UPGRADE);
  fs.renameSync(`${folder}/cell`, `${folder}/uninterrupted`);
  for (let step = 1; ; step++) {
    fs.rmSync(`${folder}/cell`, { recursive: true, force: true });
    unpack(folder, ARCHIVE);
    if (!killBeforeStep(folder, step)) return step - 1;
    strata(...UPGRADE);
    run('diff', '--recursive', `${folder}/uninterrupted`, `${folder}/cell`);
  }
}

const startsAfter = interrupt => inZonesFolder(async folder => {
  const then = unpack(folder, ARCHIVE);
  await interrupt(folder);
  data.up();
  for (const zone of ZONES) await untilNewestLevel(() => strata('upgrade', 'status', '--zone', zone));
  await data.awaitBackfills();
  await data.answersAre(then);
  await data.takesMore(then, folder);
  data.assertSound();
});

script(async () => {
  let steps;
  await check('after a kill before any step, the repeated command leaves the same files', async () => {
    steps = await inZonesFolder(everyKillEndsAlike);
    assert(steps >= ZONES.length);
    return `${steps} steps`;
  });
  await check('the command is killed halfway, and repeated', () => startsAfter(folder => {
    assert(killBeforeStep(folder, Math.floor(steps / 2) + 1));
    strata(...UPGRADE);
  }));
  await check('the command is killed before its last step, and strata up completes it', () => startsAfter(folder => assert(killBeforeStep(folder, steps))));
  await check('the power fails three times during the first start', () => startsAfter(async () => {
    strata(...UPGRADE);
    for (const name of ['master:', 'blockmaster/', 'txserver/']) await powerFailsWhenStarted(name);
  }));
});
