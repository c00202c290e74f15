// `strata copy bigtable` must leave the target equal to the source, also after kills, under a writer and across splits. It must never add to an
// aggregate twice. The source is a local cluster, and the target a secured one.
const { assert, check, range, until } = require('../check');
const { copier, differences, dir, instanceOf, killAfterSaves, mutate, program, setCell, start, tableOf, writer } = require('./sides');

const SUM = { valueType: { aggregateType: { inputType: { int64Type: { encoding: { bigEndianBytes: {} } } }, sum: {} } } };
const SKETCH = { valueType: { aggregateType: { inputType: { int64Type: { encoding: { bigEndianBytes: {} } } }, hllppUniqueCount: {} } } };
const add = (familyName, intValue) =>
  ({ addToCell: { familyName, columnQualifier: { rawValue: Buffer.from('n') }, timestamp: { rawTimestampMicros: 0 }, input: { intValue } } });
const DELETE = { deleteFromRow: {} }, rowKey = i => `row${String(i).padStart(5, '0')}`;
const chunksOf = async (at, tableName) => (await at.call('ReadRows', { tableName })).flatMap(reply => reply.chunks ?? []);

async function schemaAndCells(from, to) {
  const copy = copier('bigtable', from, to, 'shop'), orders = tableOf('shop', 'orders');
  const columnFamilies = { cf: {}, sum: SUM, seen: SKETCH,
    few: { gcRule: { union: { rules: [{ maxNumVersions: 2 }, { intersection: { rules: [{ maxAge: { seconds: 3600 } }, { maxNumVersions: 1 }] } }] } } } };
  await from.call('CreateTable', { parent: instanceOf('shop'), tableId: 'orders', table: { columnFamilies, deletionProtection: true },
    initialSplits: [{ key: Buffer.from(rowKey(300)) }] });
  await from.call('CreateTable', { parent: instanceOf('shop'), tableId: 'empty', table: {} });
  await mutate(from, orders, range(700).map(i => [rowKey(i), setCell('cf', 'a', `${i}`, 1000), setCell('cf', 'a', 'older', 0), add('sum', i)]));
  await mutate(from, orders, [[[0, 255, 27], setCell('cf', '', '', 0), add('seen', 7), add('seen', 8)], ['few', ...range(3).map(i => setCell('few', 'a', `${i}`, i * 1000))],
    ['wide', ...range(9000).map(i => setCell('cf', `q${i}`, 'v', 0)), add('sum', 1)], ['large', ...range(3).map(i => setCell('cf', `q${i}`, Buffer.alloc(3e6, i)))]]);

  await check('--check names what is left out, and changes nothing', async () => {
    assert.match(await copy.run(0, '--check'), /orders is copied without its deletion protection[^]*would copy the table orders/);
    assert.strictEqual((await to.call('ListTables', { parent: instanceOf('shop') })).tables, undefined);
  });
  await check('cells, families and splits arrive as they are', async () => {
    assert.match(await copy.run(0), /704 rows written/);
    assert.deepStrictEqual(await chunksOf(to, orders), await chunksOf(from, orders));
    assert.deepStrictEqual((await to.call('GetTable', { name: orders })).columnFamilies, (await from.call('GetTable', { name: orders })).columnFamilies);
    assert((await to.call('SampleRowKeys', { tableName: orders })).some(sample => `${sample.rowKey}` === rowKey(300)));
    assert.match(await copy.run(0, '--verify'), /equal: 704 rows/);
  });
  await check('--verify names each difference, and only --overwrite removes them', async () => {
    await mutate(to, orders, [[rowKey(1), add('sum', 1)], [rowKey(2), setCell('cf', 'a', '2', 2000)], [[0, 255, 27], DELETE], ['zz', setCell('cf', 'a', 'b')]]);
    await to.call('ModifyColumnFamilies', { name: orders, modifications: [{ id: 'few', update: { gcRule: { maxNumVersions: 9 } } }] });
    await to.call('DeleteTable', { name: tableOf('shop', 'empty') });
    assert.match(await copy.run(1), /the target has data in orders/);
    assert.deepStrictEqual(differences(await copy.run(1, '--verify')), ['differs: orders/row00001', 'differs: orders/row00002',
      'only in the source: orders/\\x00\\xff\\x1b', 'only in the source: the GC rule of the family few of orders', 'only in the source: the table empty',
      'only in the target: orders/zz']);
    assert.match(await copy.run(0, '--overwrite'), /3 rows written, 1 deleted/);
    await copy.run(0, '--verify');
  });
  await check('a table that only the target has is named, and never touched', async () => {
    await to.call('CreateTable', { parent: instanceOf('shop'), tableId: 'own', table: { columnFamilies: { cf: {} } } });
    await mutate(to, tableOf('shop', 'own'), [['a', setCell('cf', 'a', 'b')]]);
    assert.match(await copy.run(0, '--overwrite'), /0 rows written, 0 deleted/);
    assert.deepStrictEqual(differences(await copy.run(1, '--verify')), ['only in the target: the table own']);
    await copy.run(0, '--verify', '--tables', 'orders,empty');
  });
}

async function catchingUp(from, to) {
  const copy = copier('bigtable', from, to, 'busy'), events = tableOf('busy', 'events'), late = tableOf('busy', 'late');
  const changeStreamConfig = { retentionPeriod: { seconds: 86400 } }, columnFamilies = { cf: {}, sum: SUM };
  await from.call('CreateTable', { parent: instanceOf('busy'), tableId: 'events', table: { columnFamilies, changeStreamConfig } });
  await mutate(from, events, range(3000).map(i => [rowKey(i), setCell('cf', 'a', 'first')]));
  await check('a copy that is killed twice under a writer resumes, and follows the change stream across a split', async () => {
    // However fast the writer is, it deletes only every third row, because the copy stops if the source loses half of them.
    const stop = writer(i => mutate(from, events, [[rowKey(i * 37 % 4000), setCell('cf', 'b', `${i}`), add('sum', 1)], [rowKey(i * 21 % 3000), DELETE]]));
    await killAfterSaves(copy.begin('--rate', '100'), 3);
    assert.match(await killAfterSaves(copy.begin('--rate', '100'), 3), /resuming from/);
    const following = copy.begin('--follow');
    await following.says(/caught up with a lag of/);
    await from.strata('table', 'split', events, rowKey(1500));
    await stop();
    following.child.kill('SIGKILL');
    await following.ended;
    assert.doesNotMatch(following.log + await copy.run(0, '--catch-up'), /all of it/);
    assert.deepStrictEqual(await chunksOf(to, events), await chunksOf(from, events));
  });
  await check('a new table is copied, and changes from before its stream are not lost', async () => {
    await from.call('CreateTable', { parent: instanceOf('busy'), tableId: 'late', table: { columnFamilies } });
    await mutate(from, late, [['a', add('sum', 1)]]);
    assert.match(await copy.run(0, '--catch-up'), /copying the table late[^]*1 row written/);
    await mutate(from, late, [['a', add('sum', 1)]]);
    await from.call('UpdateTable', { table: { name: late, changeStreamConfig }, updateMask: { paths: ['change_stream_config'] } });
    assert.match(await copy.run(0, '--catch-up'), /1 row written/);
    await copy.run(0, '--verify');
  });
}

async function unfinishedSource(from, to) {
  const copy = copier('bigtable', from, to, 'back'), name = tableOf('back', 'orders'), restore = ['backup', 'restore', `${dir}/vault`, '--table', name];
  await from.call('CreateTable', { parent: instanceOf('back'), tableId: 'orders', table: { columnFamilies: { cf: {} } } });
  await mutate(from, name, range(300).map(i => [rowKey(i), setCell('cf', 'a', 'b')]));
  await from.strata('backup', 'create', `${dir}/vault`, '--table', name);
  await check('a table is not copied while a restore fills it, even if the copy began first', async () => {
    const first = copy.begin('--rate', '100');
    await first.says(/copying the table/);
    first.child.kill('SIGSTOP');
    await from.call('DeleteTable', { name });
    const slow = start([program, ...restore, '--rate', '1', '--dir', from.home]);
    while (!(await from.call('ListTables', { parent: instanceOf('back') })).tables) assert.strictEqual(slow.child.exitCode, null, slow.log);
    const [id] = await until(async () => JSON.stringify(await from.strata('operations')).match(/restore-\w+/));
    slow.child.kill('SIGKILL');
    await from.strata('operations', 'cancel', id);
    first.child.kill('SIGCONT');
    assert.strictEqual(await first.ended, 1, first.log);
    for (const flags of [[], ['--check'], ['--verify', '--tables', 'orders']]) assert.match(await copy.run(1, ...flags), /still restoring the table orders/);
    await assert.rejects(from.strata('table', 'export', name, `${dir}/orders.avro`), /which was cancelled, has not finished writing/);
    await from.strata(...restore, '--resume');
    await copy.run(0);
    assert.match(await copy.run(0, '--verify'), /equal: 300 rows/);
  });
}

module.exports = async (from, to) => {
  await schemaAndCells(from, to);
  await catchingUp(from, to);
  await unfinishedSource(from, to);
};
