// A cell of three machines changes its version while clients write: forward, back, and back by itself from broken programs. Writes go on,
// and none that was acknowledged is lost. A crash changes no version.
const { execFileSync } = require('child_process');
const fs = require('fs');
const path = require('path');
const { assert, finish } = require('../check');
const { OLD, expect, strata, upgrade, until, named, allRun, underLoad, loadBegin, loadEnd } = require('./cell');

const { STRATA, STRATA_DIR } = process.env, NEW = '9.1.0';

function build(version, ...flags) {
  const out = `${STRATA_DIR}/builds/${version}`;
  execFileSync(`${__dirname}/../../support/other-version`, [path.join(STRATA, '../..'), out, version, ...flags]);
  return `${out}/${flags.includes('--deb') ? fs.readdirSync(out).find(name => name.startsWith('strata-')) : 'bin'}`;
}
const installed = () => fs.readdirSync(`${STRATA_DIR}/machines/m2/agent/versions`).filter(name => /\d/.test(name));

async function main() {
  const level = +(await strata('upgrade', 'finish')).match(/feature level (\d+)/)[1], good = build(NEW, '--level', `${level + 1}`, '--deb');
  const levels = async () => [...new Set((await strata('upgrade', 'status')).match(/ \d+ of \d+ /g))].join().trim();
  await loadBegin();

  await underLoad('a task that ends takes the cell back', async () => {
    await expect(true, /blockmaster\/2 runs 9.0.1[^]*is back at .*blockserver\/0 ended \(exit 1\)/, upgrade(build('9.0.1', '--ends', 'blockserver')));
    allRun(OLD);
    assert.deepStrictEqual(installed(), [OLD]);
  });
  await underLoad('no member of a group goes while another one is silent', async () => {
    const before = named('blockmaster/0').pid, silent = named('blockmaster/1').pid;
    process.kill(silent, 'SIGSTOP');
    await expect(true, /needs a healthy cluster/, upgrade(good, '--timeout', '1')).finally(() => process.kill(silent, 'SIGCONT'));
    assert.strictEqual(named('blockmaster/0').pid, before);
  });
  await underLoad('halfway, tasks that crash with their agents restart as the versions they were', async () => {
    await expect(true, /runs/, upgrade(good), (text, child) => /blockmaster\/0 runs/.test(text) && child.kill('SIGKILL'));
    await expect(true, /does not run 9.1.0 yet/, ['upgrade', 'finish']);
    for (const [task, version] of [['blockmaster/0', NEW], ['txserver/2', OLD]]) {
      const { pid, machine } = named(task);
      process.kill(named(`agent:${machine}`).pid, 'SIGKILL');
      process.kill(pid, 'SIGKILL');
      await until(`${task} is back`, async () => new RegExp(`${task} +${machine} +(?!${pid} )\\d+ .* ${version} `).test(await strata('ps')));
      assert.strictEqual(named(task).version, version);
    }
  });
  await underLoad('the same command goes on, and the level stays', async () => {
    assert.doesNotMatch(await expect(false, /finish keeps it/, upgrade(good)), /blockmaster\/0 runs/);
    allRun(NEW);
    await until('all know the level', async () => await levels() === `${level} of ${level + 1}`);
  });
  await underLoad('back', async () => {
    await strata('upgrade', 'rollback');
    allRun(OLD);
  });
  await loadEnd();
  finish();
}
main();
