// No fault that Google's own clients retry may stop a copy or change its result, and a copy that is stopped must resume.
const { assert, check, parallel, range } = require('../check');
const { ALL_FAULTS, CODE, refusal, standIn } = require('./google');
const { commit, copier, differences, instanceOf, keyOf, mutate, setCell, tableOf, timeOf, upsert } = require('./sides');

const add = (column = 'n') =>
  ({ addToCell: { familyName: 'sum', columnQualifier: { rawValue: Buffer.from(column) }, timestamp: { rawTimestampMicros: 0 }, input: { intValue: 1 } } });
const inBatches = (size, write) => parallel(range(Math.ceil(size / 500)), 4, batch => write(range(Math.min(500, size - batch * 500)).map(i => batch * 500 + i + 1)));
const isPage = (name, { query }) => name === 'RunQuery' && query.kind[0].name === 'Task' && query.order?.[0].property.name === '__key__' && !query.projection;
const afterOf = ({ query }) => query.filter?.compositeFilter.filters[0].propertyFilter.value.keyValue.path[0].id;

async function underAllFaults(from, to, size) {
  const sums = tableOf('faults', 'sums'), int64Type = { encoding: { bigEndianBytes: {} } };
  const task = (id, ms) => upsert(keyOf('Task', id), { title: { stringValue: `task ${id}` }, updated: timeOf(ms) });
  await from.call('CreateTable', { parent: instanceOf('faults'), tableId: 'sums', table: { changeStreamConfig: { retentionPeriod: { seconds: 86400 } },
    columnFamilies: { cf: {}, sum: { valueType: { aggregateType: { inputType: { int64Type }, sum: {} } } } } } });
  await inBatches(size, ids => mutate(from, sums, ids.map(id => [`row${id}`, add(), setCell('cf', 'a', `cell ${id}`)])));
  await mutate(from, sums, [['row1', ...range(4100).map(i => add(`n${i}`))]]); // It takes two requests.
  await inBatches(size, ids => commit(from, 'faults', ids.map(id => task(id, 1e12))));

  const sources = [], targets = [];
  const ways = {
    datastore: [['--changed', 'updated', '--ramp', '100000'], () => commit(from, 'faults', range(20).map(i => task(i + 1, Date.now())))],
    bigtable: [['--from-app-profile', 'single', '--to-app-profile', 'single'], () => mutate(from, sums, range(20).map(i => [`row${i + 1}`, add()]))],
  };
  await Promise.all(Object.entries(ways).map(async ([api, [flags, change]]) => {
    const source = await standIn(from, { faults: true }), target = await standIn(to, { faults: true });
    sources.push(source);
    targets.push(target);
    await check(`${api}: a copy of ${size} under all faults on both sides catches up, and verifies as equal`, async () => {
      const copy = copier(api, source, target, 'faults'), equal = new RegExp(`^equal: ${size} `, 'm');
      const [copied] = new RegExp(`copied in .* ${size} \\w+ written`).exec(await copy.run(0, ...flags));
      await change();
      const caughtUp = await copy.run(0, ...flags, '--catch-up');
      assert.match(caughtUp, /20 \w+ written, 0 deleted/);
      assert.doesNotMatch(caughtUp, /all of it is compared/);
      assert.match(await copy.run(0, ...flags, '--verify'), equal);
      assert.match(await copier(api, from, to, 'faults').run(0, '--verify'), equal);
      return copied;
    });
  }));
  await check('every kind of fault has struck, and no rule was broken', () => {
    const all = [...sources, ...targets], sum = count => all.reduce((total, google) => total + count(google), 0);
    const missing = sides => ALL_FAULTS.filter(fault => !sides.some(google => google.met.has(fault)));
    assert.deepStrictEqual([missing(sources), missing(targets), all.flatMap(google => google.broken)], [['failed entry'], [], []]);
    return `${sum(google => google.struck)} of ${sum(google => google.calls)} calls failed, ${sum(google => google.tokens.size)} tokens`;
  });
}

async function resuming(from, to) {
  const source = await standIn(from), copy = copier('datastore', source, to, 'resumes');
  // Runs a command, whose page number `stopAt` fails or is interrupted. `afters` has the key before each page of the source.
  async function run(code, { stopAt, signal }, ...flags) {
    const command = copy.begin(...flags), afters = [];
    source.meddle = async (name, request) => {
      if (!isPage(name, request) || afters.push(afterOf(request)) !== stopAt) return;
      if (!signal) throw refusal(CODE.PERMISSION_DENIED, 'revoked');
      command.child.kill(signal);
      await command.ended;
    };
    assert.strictEqual(await command.ended, code, command.log);
    return { log: command.log, afters };
  }
  await commit(from, 'resumes', range(120).map(i => upsert(keyOf('Task', i + 1), {})));

  await check('a copy resumes where it failed', async () => {
    assert.match((await run(1, { stopAt: 2 })).log, /Task: the source: .*revoked/);
    const { log, afters } = await run(0, {});
    assert.match(log, /70 entities written/);
    assert.strictEqual(afters[0], '50');
  });
  await check('--verify finds a change to what an interrupted run has found equal', async () => {
    assert.match((await run(1, { stopAt: 2, signal: 'SIGINT' }, '--verify')).log, /interrupted\n/);
    await commit(to, 'resumes', [upsert(keyOf('Task', 7), { a: { integerValue: 1 } })]);
    assert.deepStrictEqual(differences((await run(1, {}, '--verify')).log), ['differs: Task/7']);
    await run(0, {}, '--overwrite');
  });
  await check('a source that returns keys out of order stops the copy before anything is deleted', async () => {
    source.meddle = (name, request, reply) => name === 'RunQuery' && reply.batch.entityResults?.reverse();
    assert.match(await copy.run(1, '--overwrite'), /keys out of order/);
    await copier('datastore', from, to, 'resumes').run(0, '--verify');
  });
  await check('a read resumes after its last whole row', async () => {
    const table = tableOf('resumes', 'rows'), starts = [];
    await from.call('CreateTable', { parent: instanceOf('resumes'), tableId: 'rows', table: { columnFamilies: { cf: {} } } });
    await mutate(from, table, ['a', 'b', 'c'].map(key => [key, setCell('cf', 'x', key), setCell('cf', 'y', key)]));
    source.meddle = (name, request, replies) => {
      if (name === 'SampleRowKeys') replies.length = 0;
      if (name !== 'ReadRows') return;
      starts.push(`${request.rows.rowRanges[0].startKeyOpen ?? ''}`);
      replies[0].chunks.splice(3);
    };
    assert.match(await copier('bigtable', source, to, 'resumes').run(0), /3 rows written/);
    assert.deepStrictEqual(starts, ['', 'a', 'b']);
  });
}

module.exports = async (from, to, size) => {
  await Promise.all([underAllFaults(from, to, size), resuming(from, to)]);
};
