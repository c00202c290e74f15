// A cell of three machines changes its version while clients write: forward, back, and back by itself from broken programs. Writes go on,
// and none that was acknowledged is lost. A crash changes no version.
const { execFile, execFileSync } = require('child_process');
const fs = require('fs');
const path = require('path');
const { Datastore } = require('@google-cloud/datastore');
const { Bigtable } = require('@google-cloud/bigtable');
const { assert, check, finish } = require('./check');

const { STRATA, STRATA_DIR } = process.env, NEW = '9.1.0';
const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));
// `hear` gets each piece of the output, and the process.
const command = (args, hear = () => {}) => new Promise(resolve => {
  const child = execFile(STRATA, args, (error, out, err) => resolve({ failed: !!error, text: out + err }));
  child.stdout.on('data', text => hear(text, child));
});
async function expect(failure, pattern, args, hear) {
  const { failed, text } = await command(args, hear);
  if (failed !== failure || !pattern.test(text) || process.env.STRATA_VERBOSE) console.log(`$ strata ${args.join(' ')}\n${text}`);
  assert(failed === failure && pattern.test(text), `strata ${args.join(' ')}: expected ${pattern}`);
  return text;
}
const strata = (...args) => expect(false, /^/, args);
const upgrade = (...args) => ['upgrade', '--watch', '0', ...args];
async function until(what, holds) {
  for (const begin = Date.now(); !await holds(); await sleep(100)) assert(Date.now() - begin < 60000, `never: ${what}`);
}

function build(version, ...flags) {
  const out = `${STRATA_DIR}/builds/${version}`;
  execFileSync(`${__dirname}/../support/other-version`, [path.join(STRATA, '../..'), out, version, ...flags]);
  return `${out}/${flags.includes('--deb') ? fs.readdirSync(out).find(name => name.startsWith('strata-')) : 'bin'}`;
}

// The cell's processes as the kernel knows them, so that the test need not believe `strata`.
const OLD = execFileSync(STRATA, ['--version'], { encoding: 'utf8' }).trim().split(' ')[1];
const processes = () => fs.readdirSync('/proc').flatMap(pid => {
  try {
    const env = Object.fromEntries(fs.readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0').map(item => item.split('=')));
    if (env.STRATA_CELL_DIR !== STRATA_DIR) return [];
    const version = (fs.readlinkSync(`/proc/${pid}/exe`).match(/versions\/([^/]+)/) || [0, OLD])[1];
    return [{ pid: +pid, version, machine: env.STRATA_MACHINE, name: env.STRATA_TASK || `${env.STRATA_ROLE}:${env.STRATA_MACHINE}` }];
  } catch {
    return []; // it has ended, or is no process
  }
});
const named = name => processes().find(one => one.name === name) || {};
const allRun = version => assert.deepStrictEqual([...new Set(processes().map(one => one.version))], [version]);
const installed = () => fs.readdirSync(`${STRATA_DIR}/machines/m2/agent/versions`).filter(name => /\d/.test(name));

const datastore = new Datastore({ projectId: 'upgrade' }), table = new Bigtable({ projectId: 'upgrade', metricsEnabled: false }).instance('things').table('events');
const written = [];
let running = true, longest = 0, repeated = 0;
// Writes 1, 2, 3, … and returns the last. A front door that restarts refuses calls for a moment.
async function writer(write) {
  const own = written.push(0) - 1;
  for (let last = Date.now(); running; await sleep(20)) {
    try {
      await write(written[own] + 1);
      written[own]++;
      longest = Math.max(longest, Date.now() - last);
      last = Date.now();
    } catch (error) {
      assert([1, 4, 10, 14].includes(error.code) || error.name === 'PartialFailureError', error);
      repeated++;
    }
  }
  return written[own];
}
const underLoad = (what, work) => check(what, async () => {
  longest = repeated = 0;
  await work();
  const before = [...written];
  await until('both writers go on', () => written.every((count, i) => count > before[i]));
  assert(longest < 15000, `a write took ${longest} ms`);
  return `longest wait for a write ${longest} ms, ${repeated} repeated`;
});

async function main() {
  const level = +(await strata('upgrade', 'finish')).match(/feature level (\d+)/)[1], good = build(NEW, '--level', `${level + 1}`, '--deb');
  const levels = async () => [...new Set((await strata('upgrade', 'status')).match(/ \d+ of \d+ /g))].join().trim();
  await table.create({ families: ['cf'] });
  const writers = [writer(n => datastore.save({ key: datastore.key(['Written', n]), data: { n } })), writer(n => table.insert([{ key: `${n}`, data: { cf: { n: 'x' } } }]))];

  await underLoad('a task that ends takes the cell back', async () => {
    await expect(true, /blockmaster\/2 runs 9.0.1[^]*is back at .*blockserver\/0 ended \(exit 1\)/, upgrade(build('9.0.1', '--ends', 'blockserver')));
    allRun(OLD);
    assert.deepStrictEqual(installed(), [OLD]);
  });
  await underLoad('no member of a group goes while another one is silent', async () => {
    const before = named('blockmaster/0').pid, silent = named('blockmaster/1').pid;
    process.kill(silent, 'SIGSTOP');
    await expect(true, /needs a healthy cell/, upgrade(good, '--patience', '1')).finally(() => process.kill(silent, 'SIGCONT'));
    assert.strictEqual(named('blockmaster/0').pid, before);
  });
  await underLoad('halfway, tasks that crash with their agents restart as the versions they were', async () => {
    await expect(true, /runs/, upgrade(good), (text, child) => /blockmaster\/0 runs/.test(text) && child.kill('SIGKILL'));
    await expect(true, /does not run 9.1.0 yet/, upgrade('finish'));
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
    await strata(...upgrade('back'));
    allRun(OLD);
  });
  running = false;
  await check('every acknowledged write is there', async () => {
    const counts = await Promise.all(writers);
    const found = [(await datastore.createQuery('Written').run())[0].map(entity => entity.n), (await table.getRows())[0].map(row => +row.id)];
    counts.forEach((count, i) => assert.strictEqual(found[i].filter(n => n <= count).length, count));
    return `${counts.join(' and ')} writes`;
  });
  finish();
}
main();
