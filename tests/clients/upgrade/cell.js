// What the tests of upgrades share: the command, the cell's processes, and a writer at each of the two front doors.
const { execFile, execFileSync } = require('child_process');
const { Datastore } = require('@google-cloud/datastore');
const { Bigtable } = require('@google-cloud/bigtable');
const { assert, check } = require('../check');
const { processes } = require('../processes');

const { STRATA } = process.env;
const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));
let program = STRATA;
const commandBy = other => program = other;
// `hear` gets each piece of the output, and the process.
const command = (args, hear = () => {}) => new Promise(resolve => {
  const child = execFile(program, args, (error, out, err) => resolve({ failed: !!error, text: out + err }));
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

const versionOf = strata => execFileSync(strata, ['--version'], { encoding: 'utf8' }).trim().split(' ')[1], OLD = versionOf(STRATA);
const versioned = () => processes().map(one => ({ ...one, version: one.binary.match(/versions\/([^/]+)/)?.[1] ?? OLD }));
const named = name => versioned().find(one => one.name === name) || {};
const allRun = version => assert.deepStrictEqual([...new Set(versioned().map(one => one.version))], [version]);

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

let writers;
async function loadBegin() {
  await table.create({ families: ['cf'] });
  writers = [writer(n => datastore.save({ key: datastore.key(['Written', n]), data: { n } })), writer(n => table.insert([{ key: `${n}`, data: { cf: { n: 'x' } } }]))];
}
const loadEnd = () => check('every acknowledged write is there', async () => {
  running = false;
  const counts = await Promise.all(writers);
  const found = [(await datastore.createQuery('Written').run())[0].map(entity => entity.n), (await table.getRows())[0].map(row => +row.id)];
  counts.forEach((count, i) => assert.strictEqual(found[i].filter(n => n <= count).length, count));
  return `${counts.join(' and ')} writes`;
});

module.exports = { OLD, versionOf, commandBy, expect, strata, upgrade, until, named, allRun, underLoad, loadBegin, loadEnd };
