// Google's unmodified Bigtable client makes, lists and restores backups, and reads a change stream.
const crypto = require('crypto');
const { Bigtable, v2 } = require('@google-cloud/bigtable');
const protos = require('@google-cloud/bigtable-api/build/protos/protos');
const { assert, check, refuses, script, strataSync } = require('./check');

const bigtable = new Bigtable({ projectId: 'copies', metricsEnabled: false });
const admin = new v2.BigtableTableAdminClient(bigtable.options.BigtableTableAdminClient);
const data = new v2.BigtableClient(bigtable.options.BigtableClient);
const instance = bigtable.instance('copies'), cluster = instance.cluster('cluster-a'), table = instance.table('t');
const parent = 'projects/copies/instances/copies', tableName = `${parent}/tables/t`, clusterName = `${parent}/clusters/cluster-a`;

const bytes = text => Buffer.from(text);
const at = ms => ({ seconds: Math.floor(ms / 1000), nanos: ms % 1000 * 1e6 });
const inHours = hours => at(Date.now() + hours * 3600e3);
const micros = time => Number(time.seconds) * 1e6 + time.nanos / 1000;
const done = async call => (await (await call)[0].promise())[0];
const ids = list => list.map(one => one.name.split('/').pop()).join(' ');
const keysOf = async id => (await instance.table(id).getRows())[0].map(row => row.id).join(' ');
const backUp = (backupId, backup, where = clusterName) =>
  done(admin.createBackup({ parent: where, backupId, backup: { sourceTable: tableName, expireTime: inHours(8), ...backup } }));
const all = stream => new Promise((resolve, reject) => {
  const messages = [];
  stream.on('data', m => messages.push(m)).on('error', reject).on('end', () => resolve(messages));
});

async function backups() {
  await check('a backup is made, copied and restored, without later writes', async () => {
    const [backup, made] = await table.createBackup('first', { expireTime: new Date(Date.now() + 7 * 3600e3) });
    const [shown] = await made.promise();
    assert(shown.state === 2 && shown.sizeBytes > 0 && micros(shown.startTime) <= micros(shown.endTime));
    await table.insert({ key: 'later', data: { f: { q: 'x' } } });
    await done(admin.copyBackup({ parent: clusterName, backupId: 'copy', sourceBackup: shown.name, expireTime: inHours(9) }));
    for (const [from, id] of [[backup, 'one'], [cluster.backup('copy'), 'two']]) {
      const [restored] = await (await from.restore(id))[1].promise();
      assert.strictEqual(restored.restoreInfo.backupInfo.sourceTable, tableName);
      assert.strictEqual(await keysOf(id), 'a z');
    }
    await refuses(6, /exists/, () => backup.restore('one'));
  });

  await check('a restore names an optimize operation, which ends with it', async () => {
    const [restore] = await admin.restoreTable({ parent, tableId: 'optimized', backup: `${clusterName}/backups/first` });
    const [, { optimizeTableOperationName: name }] = await restore.promise();
    const [optimize] = await admin.operationsClient.getOperation({ name });
    assert(optimize.done && name !== restore.name && optimize.metadata.type_url.endsWith('.OptimizeRestoredTableMetadata'));
  });

  await check('backups are filtered, ordered and paged', async () => {
    await backUp('second');
    const list = async options => ids((await admin.listBackups({ parent: `${parent}/clusters/-`, ...options }))[0]);
    assert.strictEqual(await list({}), 'second copy first');
    assert.strictEqual(await list({ parent: parent.replace(/[^/]+$/, '-/clusters/-') }), 'second copy first');
    assert.strictEqual(await list({ parent: 'projects/another/instances/-/clusters/-' }), '');
    assert.strictEqual(await list({ orderBy: 'size_bytes, name desc' }), 'first copy second');
    assert.strictEqual(await list({ filter: 'state:READY AND (name:FIRST OR NOT name:"second") size_bytes > 0' }), 'copy first');
    assert.strictEqual(await list({ filter: `expire_time < "${new Date(Date.now() + 7.5 * 3600e3).toISOString()}"` }), 'first');
    const [page, next] = await admin.listBackups({ parent: clusterName, orderBy: 'expire_time desc', pageSize: 2 }, { autoPaginate: false });
    assert.strictEqual(ids(page), 'copy second');
    await cluster.backup('second').delete();
    assert.strictEqual(ids((await admin.listBackups(next, { autoPaginate: false }))[0]), 'first');
    await refuses(3, /'filter' : expected a known field before "colour/, () => list({ filter: 'colour = red' }));
    await refuses(3, /'order_by'/, () => list({ orderBy: 'name up' }));
  });

  await check('a backup has an expiry and a policy, which goes with it', async () => {
    const backup = cluster.backup('first'), expireTime = inHours(100);
    await backup.setMetadata({ expireTime });
    assert.strictEqual(micros((await backup.getMetadata())[0].expireTime), micros(expireTime));
    await backup.setIamPolicy({ bindings: [{ role: 'roles/bigtable.viewer', members: ['user:a@example.com'] }] });
    assert.strictEqual((await backup.getIamPolicy())[0].bindings.length, 1);
    await backup.delete();
    await refuses(5, /Backup not found/, () => backup.getIamPolicy());
    await backUp('first');
    assert.strictEqual((await backup.getIamPolicy())[0].bindings.length, 0);
  });

  await check('snapshots are backups', async () => {
    const { name } = await done(admin.snapshotTable({ name: tableName, cluster: clusterName, snapshotId: 'old', description: 'mine' }));
    assert.strictEqual((await admin.getSnapshot({ name }))[0].description, 'mine');
    assert.strictEqual((await admin.listSnapshots({ parent: clusterName }))[0][0].name, `${clusterName}/snapshots/old`);
    await done(admin.createTableFromSnapshot({ parent, tableId: 'three', sourceSnapshot: name }));
    assert.strictEqual(await keysOf('three'), 'a later z');
    await admin.deleteSnapshot({ name });
    await refuses(5, /not found/, () => admin.getSnapshot({ name }));
  });

  await check('bad requests about backups are refused', async () => {
    await refuses(6, /exists/, () => backUp('first'));
    await refuses(3, /expire_time/, () => backUp('x', { expireTime: inHours(1) }));
    await refuses(3, /source_table/, () => backUp('x', { sourceTable: 'projects/other/instances/copies/tables/t' }));
    await refuses(7, /./, () => backUp('x', { sourceTable: 'projects/strata/instances/strata/tables/t' }));
    await refuses(5, /Cluster/, () => backUp('x', {}, `${parent}/clusters/nowhere`));
    await refuses(9, /has backups/, () => instance.delete());
  });
}

async function changes() {
  const keep = seconds => done(admin.updateTable({
    table: { name: tableName, changeStreamConfig: seconds ? { retentionPeriod: { seconds } } : null }, updateMask: { paths: ['change_stream_config'] } }));
  const mutate = (row, ...mutations) => data.mutateRow({ tableName, rowKey: bytes(row), mutations });
  const set = value => ({ setCell: { familyName: 'f', columnQualifier: bytes('q\0'), timestampMicros: 1000, value } });
  let partition, token;
  const from = () => ({ continuationTokens: { tokens: [{ partition, token }] } });
  const read = options => all(data.readChangeStream({ tableName, partition, endTime: at(Date.now() + 1), ...options }));
  async function news() {
    const messages = await read(from()), found = messages.map(m => m.dataChange).filter(Boolean);
    assert.strictEqual(messages.at(-1).closeStream.status.code, 0);
    token = found.at(-1).token;
    return found;
  }

  await check('a stream is turned on, and has a partition for each tablet', async () => {
    await refuses(9, /not enabled/, () => read({}));
    await refuses(3, /retention_period/, () => keep(60));
    assert.strictEqual(Number((await keep(86400)).changeStreamConfig.retentionPeriod.seconds), 86400);
    const partitions = (await all(data.generateInitialChangeStreamPartitions({ tableName }))).map(m => m.partition);
    assert.deepStrictEqual(partitions.map(p => `${p.rowRange.startKeyClosed}-${p.rowRange.endKeyOpen}`), ['-m', 'm-']);
    const { closeStream } = (await read({})).at(-1);
    assert.deepStrictEqual([closeStream.status.code, closeStream.newPartitions], [11, partitions]);
    ({ partition, token } = closeStream.continuationTokens[0]);
  });

  await check('every kind of write appears, in order', async () => {
    await mutate('b', set(bytes('v')), { deleteFromColumn: { familyName: 'f', columnQualifier: bytes('r'), timeRange: { endTimestampMicros: 5000 } } });
    await mutate('y', set(bytes('of the other partition')));
    await table.row('c').increment('f:n', 3);
    await table.insert({ key: 'd', data: { f: { q: 'x' } } });
    await data.checkAndMutateRow({ tableName, rowKey: bytes('d'), trueMutations: [{ deleteFromRow: {} }] });
    await mutate('e', { addToCell: { familyName: 'sum', columnQualifier: { rawValue: bytes('n') }, timestamp: { rawTimestampMicros: 0 }, input: { intValue: -4 } } });
    await table.deleteRows('la');
    const found = await news();
    assert.deepStrictEqual(found.map(c => `${c.rowKey} ${c.chunks.map(k => k.mutation.mutation)}`), [
      'b setCell,deleteFromColumn', 'c setCell', 'd setCell', 'd deleteFromFamily,deleteFromFamily', 'e addToCell', 'later deleteFromFamily,deleteFromFamily']);
    assert.deepStrictEqual(found[0].chunks[0].mutation.setCell, { ...set(bytes('v')).setCell, timestampMicros: '1000' });
    assert.strictEqual(found[0].chunks[1].mutation.deleteFromColumn.timeRange.endTimestampMicros, '5000');
    assert.strictEqual(found[4].chunks[0].mutation.addToCell.input.intValue, '-4');
    assert.strictEqual(await keysOf('t'), 'a b c e y z');
    const between = await read({ startTime: found[1].commitTimestamp, endTime: found[2].commitTimestamp });
    assert.deepStrictEqual(between.map(m => m.dataChange).filter(Boolean), found.slice(1, 3));
  });

  await check('a large value comes in chunks', async () => {
    const value = crypto.randomBytes(2500000);
    await mutate('big', set(value));
    const found = await news(), chunks = found.flatMap(c => c.chunks);
    assert.deepStrictEqual(found.map(c => [c.type, c.done]), [['USER', false], ['CONTINUATION', false], ['CONTINUATION', true]]);
    assert.deepStrictEqual(chunks[2].chunkInfo, { chunkedValueSize: value.length, chunkedValueOffset: 2 << 20, lastChunk: true });
    assert(Buffer.concat(chunks.map(k => k.mutation.setCell.value)).equals(value));
  });

  await check('the watermark of a quiet stream moves on, and the stream ends when it is turned off', async () => {
    const stream = data.readChangeStream({ tableName, partition, heartbeatDuration: { nanos: 1e8 }, ...from() }), now = Date.now() * 1000;
    const ended = refuses(9, /not enabled/, () => all(stream));
    await new Promise(resolve => stream.on('data', m => micros(m.heartbeat.estimatedLowWatermark) > now && resolve()));
    await refuses(3, /cover exactly/, () => read({ ...from(), partition: null }));
    await keep(0);
    await ended;
    await keep(86400);
    await refuses(3, /turned off/, () => read(from()));
  });
}

// The table has 2.5 MB of rows, and at most as much of changes.
async function quota() {
  await check('backups count as stored bytes, and a full project gets no more of them', async () => {
    for (const id of ['x', 'y', 'z']) await backUp(id);
    strataSync('quota', 'set', 'copies', '--stored-bytes', '9MiB');
    for (const end = Date.now() + 90000; Date.now() < end && await backUp('x').catch(error => error.code === 6);)
      strataSync('usage'); // has the sizes collected now, not within a minute
    await refuses(8, /quota/, () => backUp('more'));
    await refuses(8, /quota/, () => cluster.backup('x').restore('more'));
  });
}

async function clusters() {
  const instances = new v2.BigtableInstanceAdminClient(bigtable.options.BigtableInstanceAdminClient), other = 'projects/copies/instances/unmade';
  const listed = async () => ids((await instances.listClusters({ parent: other }))[0].clusters);
  const named = () => new Promise((resolve, reject) => data.sampleRowKeys({ tableName: `${other}/tables/t` }).on('error', reject).resume().on('status', status => {
    const { clusterId, zoneId } = protos.google.bigtable.v2.ResponseParams.decode(status.metadata.get('x-goog-ext-425905942-bin')[0]);
    resolve([clusterId, zoneId]);
  }));
  await check('replies name a cluster that is listed', async () => {
    assert.strictEqual(await listed(), '');
    await admin.createTable({ parent: other, tableId: 't', table: {} });
    assert.strictEqual((await named())[0], await listed());
    await instances.getCluster({ name: `${other}/clusters/${await listed()}` });
    const place = zone => ({ location: `projects/copies/locations/${zone}` });
    await done(instances.createInstance({ parent: 'projects/copies', instanceId: 'unmade', clusters: { 'cluster-a': place('east'), 'cluster-b': place('west') } }));
    assert.deepStrictEqual(await named(), ['cluster-a', 'east']);
    await instances.deleteCluster({ name: `${other}/clusters/cluster-a` });
    assert.deepStrictEqual([await listed(), await named()], ['cluster-b', ['cluster-b', 'west']]);
    await admin.deleteTable({ name: `${other}/tables/t` });
    await admin.createTable({ parent: other, tableId: 't', table: {} });
    assert.deepStrictEqual(await named(), ['cluster-b', 'west']);
  });
}

async function main() {
  await (await instance.create({ clusters: [{ id: cluster.id, location: 'us-east1-b', nodes: 1 }] }))[1].promise();
  const sum = { valueType: { aggregateType: { inputType: { int64Type: { encoding: { bigEndianBytes: {} } } }, sum: {} } } };
  await admin.createTable({ parent, tableId: 't', table: { columnFamilies: { f: {}, sum } }, initialSplits: [{ key: bytes('m') }] });
  await table.insert(['a', 'z'].map(key => ({ key, data: { f: { q: key } } })));
  await backups();
  await clusters();
  await changes();
  await quota();
}

script(main);
