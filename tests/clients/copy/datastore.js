// `strata copy datastore` must leave the target equal to the source, also after kills and under a writer, because a team then deletes the source.
// The source is a secured cluster whose key may only read, and the target is a local cluster.
const fs = require('fs');
const { assert, check, range, until } = require('../check');
const { commit, copier, differences, dir, keyOf, killAfterSaves, program, start, timeOf, upsert, writer } = require('./sides');

const text = stringValue => ({ stringValue }), integer = integerValue => ({ integerValue });
const EVERY_TYPE = {
  null: { nullValue: 'NULL_VALUE' }, yes: { booleanValue: true }, least: integer('-9223372036854775808'), nan: { doubleValue: NaN },
  zero: { doubleValue: -0 }, time: { timestampValue: { seconds: 1, nanos: 123456000 } }, key: { keyValue: keyOf('Other', 'a\0b', 'far') },
  long: { ...text('é'.repeat(2000)), excludeFromIndexes: true, meaning: 15 }, blob: { blobValue: Buffer.from([0, 255]), meaning: 16 },
  point: { geoPointValue: { latitude: 1, longitude: 2 } }, empty: { arrayValue: {} },
  list: { arrayValue: { values: [integer(1), { ...text('b'), excludeFromIndexes: true }, { entityValue: { properties: { z: integer(1), a: text('') } } }] } },
};
const ODD_KEYS = [keyOf('Odd', -5), keyOf('Odd', '5'), keyOf('Odd', 5), keyOf('Odd', '\x1b[2J'), keyOf('Odd', 1, 'tenant'),
  { path: [{ kind: 'Parent', name: 'p' }, { kind: 'Odd', id: '9007199254740993' }] }];
const tasks = (count, from = 1) => range(count).map(i => upsert(keyOf('Task', from + i), { n: integer(i), updated: timeOf(1e12) }));

async function allOf(at, projectId, kind, namespaceId) {
  const entities = [];
  for (let batch; !batch || batch.moreResults === 'NOT_FINISHED';) {
    ({ batch } = await at.call('RunQuery', { projectId, partitionId: { namespaceId }, query: { kind: [{ name: kind }], startCursor: batch?.endCursor } }));
    entities.push(...(batch.entityResults ?? []).map(result => result.entity));
  }
  return entities;
}

async function schemaAndValues(from, to, source) {
  const copy = copier('datastore', source, to, 'shop'), database = 'projects/shop/databases/(default)', kinds = `${database}/collectionGroups`;
  const verified = () => until(async () => !await copy.begin('--verify').ended); // The index is built in the background.
  await commit(from, 'shop', [...ODD_KEYS.map(key => upsert(key, EVERY_TYPE)), ...tasks(1500), upsert(keyOf('Session', 1), { expires: timeOf(4e12) })]);
  await commit(from, 'shop', range(5).map(i => upsert(keyOf('Large', i + 1), { blob: { blobValue: Buffer.alloc(1e6, i), excludeFromIndexes: true } })));
  await commit(from, 'shop', tasks(3), 'second');
  await from.call('UpdateDatabase', { database: { name: database, concurrencyMode: 'PESSIMISTIC' }, updateMask: { paths: ['concurrency_mode'] } });
  await from.call('UpdateField', { field: { name: `${kinds}/Session/fields/expires`, ttlConfig: {} }, updateMask: { paths: ['ttl_config'] } });
  await commit(from, 'shop', [upsert(keyOf('Session', 2), { expires: timeOf(1e12) })]);
  await from.call('CreateIndex', { parent: `${kinds}/Task`, index: { apiScope: 'DATASTORE_MODE_API', queryScope: 'COLLECTION_RECURSIVE',
    fields: [{ fieldPath: 'n', order: 'ASCENDING' }, { fieldPath: 'updated', order: 'DESCENDING' }] } });

  await check('--check names what is left out, and changes nothing', async () => {
    const log = await copy.run(0, '--check');
    for (const part of ['databases/second needs a copy of its own', 'expired entities of Session', 'would copy the ancestor index Task(n, updated desc)'])
      assert(log.includes(part), log);
    assert.deepStrictEqual(await allOf(to, 'shop', '__kind__'), []);
    assert.strictEqual((await to.call('GetDatabase', { name: database })).concurrencyMode, 'OPTIMISTIC');
  });
  await check('keys, values and the schema arrive as they are', async () => {
    assert.match(await copy.run(0), /1512 entities written, 0 deleted/);
    for (const [kind, space] of [['Odd'], ['Odd', 'tenant'], ['Task'], ['Large']])
      assert.deepStrictEqual(await allOf(to, 'shop', kind, space), await allOf(from, 'shop', kind, space));
    assert.strictEqual((await to.call('GetDatabase', { name: database })).concurrencyMode, 'PESSIMISTIC');
    assert((await to.call('GetField', { name: `${kinds}/Session/fields/expires` })).ttlConfig);
    assert.strictEqual((await to.call('ListIndexes', { parent: `${kinds}/Task` })).indexes[0].fields[1].order, 'DESCENDING');
    await verified();
  });
  await check('--database and --kinds choose a part', async () => {
    assert.match(await copy.run(0, '--database', 'second', '--kinds', 'Task,None'), /3 entities written/);
    assert.match(await copy.run(0, '--database', 'second', '--verify'), /equal: 3 entities/);
  });
  await check('--verify names each difference, and only --overwrite removes them', async () => {
    await commit(to, 'shop', [{ delete: keyOf('Task', 700) }, { delete: ODD_KEYS[3] }, upsert(keyOf('Task', 9999), {}), upsert(keyOf('Extra', 'x', 'more'), {}),
      upsert(keyOf('Task', 1), { n: { ...integer(0), excludeFromIndexes: true }, updated: timeOf(1e12) }),
      upsert(ODD_KEYS[4], { ...EVERY_TYPE, blob: { ...EVERY_TYPE.blob, meaning: 14 } })]);
    await to.call('UpdateDatabase', { database: { name: database, concurrencyMode: 'OPTIMISTIC' }, updateMask: { paths: ['concurrency_mode'] } });
    const planted = ['differs: Odd/1 in the namespace tenant', 'differs: Task/1', 'only in the source: Odd/\\u001b[2J', 'only in the source: Task/700',
      'only in the source: the concurrency mode PESSIMISTIC', 'only in the target: Extra/x in the namespace more', 'only in the target: Task/9999'];
    assert.match(await copy.run(1), /the target has data in .*--overwrite/);
    assert.deepStrictEqual(differences(await copy.run(1, '--verify')), planted);
    assert.match(await copy.run(0, '--overwrite'), /4 entities written, 2 deleted/);
    await copy.run(0, '--verify');
  });
}

async function catchingUp(from, to, source) {
  const copy = copier('datastore', source, to, 'busy'), now = () => ({ updated: timeOf(Date.now()) });
  await commit(from, 'busy', [...tasks(3000), upsert(keyOf('Plain', 1), {}), upsert(keyOf('Gone', 1), now())]);
  await check('a copy that is killed twice under a writer resumes, and catches up', async () => {
    const stop = writer(i => commit(from, 'busy', [upsert(keyOf('Task', i * 37 % 1500 * 2 + 1), { n: integer(-i), ...now() }), { delete: keyOf('Task', i * 14 + 2) }]));
    await killAfterSaves(copy.begin('--rate', '100'), 3);
    assert.match(await killAfterSaves(copy.begin('--rate', '100'), 3), /resuming from/);
    const following = copy.begin('--follow', '--changed', 'updated');
    await following.says(/caught up with a lag of/);
    await stop();
    following.child.kill('SIGINT');
    assert.strictEqual(await following.ended, 1);
    await copy.run(0, '--catch-up', '--changed', 'updated');
    assert.deepStrictEqual(await allOf(to, 'busy', 'Task'), await allOf(from, 'busy', 'Task'));
  });
  await check('catching up finds new kinds, emptied kinds, and entities without the timestamp', async () => {
    await commit(from, 'busy', [upsert(keyOf('Task', 'new'), {}), upsert(keyOf('Plain', 1), { a: integer(1) }), { delete: keyOf('Gone', 1) }, upsert(keyOf('New', 1), {})]);
    const log = await copy.run(0, '--catch-up', '--changed', 'updated');
    assert.match(log, /3 entities written, 1 deleted/);
    assert.match(log, /changed in Plain, so all of it is compared/);
    assert.doesNotMatch(log, /changed in Task/);
    await copy.run(0, '--verify');
  });
  await check('a damaged state file is named', async () => {
    const file = /resuming from (\S+)/.exec(await copy.run(0, '--catch-up'))[1];
    fs.truncateSync(file, fs.statSync(file).size - 1);
    assert.match(await copy.run(1, '--catch-up'), new RegExp(`${file} is damaged`));
  });
}

async function refusals(from, to, source) {
  const fails = async (code, pattern, ...flags) => {
    const command = start([program, 'copy', 'datastore', '--project', 'shop', '--to', to.datastore, '--from', ...flags]);
    assert.strictEqual(await command.ended, code, command.log);
    assert.match(command.log, pattern);
  };
  await check('a source without entities never empties the target', async () => {
    await commit(to, 'swapped', tasks(1));
    assert.match(await copier('datastore', source, to, 'swapped').run(1, '--overwrite'), /would only empty the target/);
    assert.match(await copier('datastore', source, to, 'misspelt').run(1, '--verify'), /has no entities in the project misspelt/);
    assert.strictEqual((await allOf(to, 'swapped', 'Task')).length, 1);
  });
  await check('bad addresses, keys and certificates are refused', async () => {
    await fails(2, /are the same/, to.datastore);
    await fails(2, /HOST:PORT/, `http://${from.datastore}`);
    await fails(1, /--from-key/, from.datastore, '--from-ca', from.ca);
    await fails(1, /the source: .*failed to connect/, from.datastore, '--from-key', from.key); // The system does not trust the cluster's CA.
    await fails(1, /is not a service-account key/, from.datastore, '--from-key', from.ca);
    await fails(1, /has no certificate/, from.datastore, '--from-ca', from.key);
  });
}

module.exports = async (from, to) => {
  await from.strata('credentials', 'create', '--project', '*', '--role', 'reader', 'reader');
  const source = { as: () => ['--from', from.datastore, '--from-ca', from.ca, '--from-key', `${dir}/reader.json`] };
  for (const part of [schemaAndValues, catchingUp, refusals]) await part(from, to, source);
};
