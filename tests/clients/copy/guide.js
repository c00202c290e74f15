// The commands of docs/guide/migrate.md must move data from Google's emulators to a secured cluster and back, because readers paste them.
// They must print what the page shows, apart from times and generated names.
// Only the addresses differ from the page, and the emulators get no key.   guide.js STRATA
const { spawnSync } = require('child_process');
const fs = require('fs');
const path = require('path');
const { assert, check, range, reservePort, script } = require('../check');
const { sectionsOf, stepsOf } = require('../transcript');

const GOOGLE = process.env.GOOGLE_EMULATORS ?? '/usr/lib/google-cloud-sdk/platform';
const JAR = `${GOOGLE}/cloud-datastore-emulator/CloudDatastore.jar`, BIGTABLE = `${GOOGLE}/bigtable-emulator/cbtemulator`;
if (!fs.existsSync(JAR) || !fs.existsSync(BIGTABLE) || spawnSync('java', ['-version']).error) {
  console.log("Google's emulators are not installed");
  process.exit(77);
}
const { cluster, commit, copier, instanceOf, keyOf, mutate, program, setCell, side, start, tableOf, timeOf, upsert } = require('./sides');

async function emulator(argv) {
  const port = await reservePort();
  await start(argv(port)).says(/running/);
  return `127.0.0.1:${port}`;
}

// The page's commands, by the headings above them.
function sections(google, strata) {
  const local = command => command
    .replace(/(datastore|bigtable)\.googleapis\.com:443 --\w+-key google\.json/g, (_, api) => google[api])
    .replaceAll('db.example.com:8081', strata.datastore).replaceAll('db.example.com:8086', strata.bigtable);
  const all = Object.values(sectionsOf('migrate.md')).filter(section => section.includes('```console'))
    .map(section => stepsOf(section).map(({ command, output }) => ({ command: local(command), output })));
  for (const { command } of all.flat())
    for (const [, address] of command.matchAll(/--(?:from|to) (\S+)/g)) assert.match(address, /^127\.0\.0\.1:/);
  return all;
}

// Workers print in any order. With a line "…", the command may print more than the page shows.
function compare(log, { output }) {
  const linesOf = text => text.replace(/\d+\.\d s\b/g, 'TIME').replace(/\b[0-9a-f]{8,}\b/g, 'ID').trimEnd().split('\n').sort();
  const printed = linesOf(log), shown = linesOf(output);
  if (!shown.includes('…')) assert.deepStrictEqual(printed, shown);
  for (const line of shown) assert(line === '…' || printed.includes(line), `"${line}" is not in:\n${log}`);
}

script(async () => {
  const [datastore, bigtable, strata] = await Promise.all([
    emulator(port => ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', JAR, 'com.google.cloud.datastore.emulator.CloudDatastore', 'start',
      '--host=127.0.0.1', `--port=${port}`, '--testing']),
    emulator(port => [BIGTABLE, '-host', '127.0.0.1', '-port', `${port}`]), cluster('new', { secured: true })]);
  const google = side({ datastore, bigtable }), orders = tableOf('shop', 'orders');
  const [prepare, survey, follow, verify, change, back] = sections(google, strata);
  const functions = prepare.map(step => step.command).filter(line => line.includes('() {')).join('\n').replaceAll('{ strata', '{ exec strata');
  const env = { ...process.env, STRATA_DIR: strata.home, PATH: `${path.dirname(program)}:${process.env.PATH}` };
  const begin = line => start(['bash', '-c', `${functions}\n${line}`], { env });
  async function run(steps) {
    let log = '';
    for (const step of steps) {
      const command = begin(step.command), code = /^strata: /m.test(step.output) ? 1 : 0;
      assert.strictEqual(await command.ended, code, `${step.command}\n${command.log}`);
      compare(command.log, step);
      log += command.log;
    }
    return log;
  }
  const task = (id, title, space) => upsert(keyOf('Task', id, space), { updated: timeOf(Date.now()), title: { stringValue: title, excludeFromIndexes: true },
    tags: { arrayValue: { values: [{ keyValue: keyOf('Tag', 'a') }, { entityValue: { properties: { b: { doubleValue: 1 }, a: { nullValue: 0 } } } }] } } });
  const write = (at, id, title) => Promise.all([commit(at, 'shop', [task(id, title), { delete: keyOf('Task', id + 1) }]),
    mutate(at, orders, [[`row${id}`, setCell('cf', 'item', title)], [`row${id + 1}`, { deleteFromRow: {} }]])]);
  async function has(at, id, title) {
    const { found } = await at.call('Lookup', { projectId: 'shop', keys: [keyOf('Task', id), keyOf('Task', id + 1)] });
    const replies = await at.call('ReadRows', { tableName: orders, rows: { rowKeys: [id, id + 1].map(i => Buffer.from(`row${i}`)) },
      filter: { cellsPerColumnLimitFilter: 1 } });
    assert.deepStrictEqual([...found.map(result => result.entity.properties.title.stringValue), ...replies.flatMap(reply => reply.chunks).map(chunk => `${chunk.value}`)],
      [title, title]);
  }

  fs.copyFileSync(strata.ca, 'cell.pem');
  await commit(google, 'shop', [...range(400).map(i => task(i + 1, 'first')), task('named', 'first', 'tenant')]);
  await google.call('CreateTable', { parent: instanceOf('shop'), tableId: 'orders', table: { columnFamilies: { cf: { gcRule: { maxNumVersions: 1 } } } } });
  await mutate(google, orders, range(400).map(i => [`row${i + 1}`, setCell('cf', 'item', 'first', 1000), setCell('cf', 'item', 'past its rule', 0)]));

  await check('the check names what is left out', async () => assert.match(await run([...prepare, ...survey]), /the source has no admin API[^]*would copy the table orders/));
  await check('both commands copy, and follow', async () => {
    for (const [step, command] of follow.map(step => [step, begin(step.command)])) {
      await command.says(/40[01] \w+ written[^]*caught up.*\n/);
      command.child.kill('SIGINT');
      await command.ended;
      compare(command.log, step);
    }
  });
  await check('after the switch the cluster has the last writes', async () => {
    await write(google, 10, 'last at Google');
    assert.match(await run([...verify, ...change]), /equal: 400 entities[^]*equal: 399 rows/);
    await has(strata, 10, 'last at Google');
  });
  await check("the way back brings the cluster's writes", async () => {
    await write(strata, 20, 'from Strata');
    assert.match(await run(back), /1 entity written, 1 deleted[^]*1 row written, 1 deleted/);
    await has(google, 20, 'from Strata');
    for (const api of ['datastore', 'bigtable']) {
      await copier(api, strata, google, 'shop').run(0, '--check', '--overwrite'); // Its trial writes must leave nothing in an emulator either.
      await copier(api, strata, google, 'shop').run(0, '--verify');
    }
  });
});
