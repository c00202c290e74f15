// entities.js: google.datastore.v1 without queries: entities, keys, values, reads by key, commits, transactions.
const {
  PROJECT, assert, begin, call, commit, dbl, ent, get, int, key, kind, list, lookup, names, nul, put, refused, results, row, run, section, str, unindexed, upsert, where,
} = require('./api');

const methods = ['Lookup', 'RunQuery', 'RunAggregationQuery', 'BeginTransaction', 'Commit', 'Rollback', 'AllocateIds', 'ReserveIds'];

section('Every request');
row('project_id', 'Required: letters, digits, dots, hyphens and underscores. A project exists without being created.', async () => {
  for (const method of [...methods, 'CreateIndex', 'GetIndex', 'ListIndexes', 'DeleteIndex'])
    await refused('INVALID_ARGUMENT', 'project_id is empty', method, { project_id: '' });
  assert.strictEqual((await lookup(key('K', 'a'), { project_id: 'never-seen' })).missing.length, 1);
}, 'answers PERMISSION_DENIED or NOT_FOUND for an unknown name');
row('request_options RequestOptions.request_tags', 'Accepted. Tags only label requests in Google\'s monitoring, and Strata does not keep them.', async () => {
  const request_options = { request_tags: ['tag'] };
  for (const method of methods) await refused('INVALID_ARGUMENT', 'project_id is empty', method, { project_id: '', request_options });
  assert.strictEqual((await lookup(key('K', 'never'), { request_options })).missing.length, 1);
});
row('database_id', 'Empty for the default database. A named database exists without being created.', async () => {
  for (const method of methods) await refused('INVALID_ARGUMENT', '"(default)" is an invalid database id.', method, { database_id: '(default)' });
  await commit(upsert(key('Db', 'a')), { mode: 'NON_TRANSACTIONAL', database_id: 'other' });
  assert.strictEqual((await lookup(key('Db', 'a'), { database_id: 'other' })).found.length, 1);
  assert.strictEqual((await lookup(key('Db', 'a'))).missing.length, 1);
}, 'answers NOT_FOUND for an unknown name');

section('Keys and entities');
row('Entity.key Entity.properties', 'Properties are unordered, and optional.', async () => {
  await put(key('Entity', 'empty'), {});
  assert.deepStrictEqual(await get(key('Entity', 'empty')), {});
  await refused('INVALID_ARGUMENT', 'The entity has no key.', 'Commit', { mode: 'NON_TRANSACTIONAL', mutations: [{ upsert: {} }] });
});
row('Key.partition_id PartitionId.project_id PartitionId.database_id', 'Project and database default to the request\'s, and must match it.', async () => {
  await put(key('Part', 'a'));
  const [found] = (await lookup(key('Part', 'a'))).found;
  assert.strictEqual(found.entity.key.partition_id.project_id, PROJECT);
  await refused('INVALID_ARGUMENT', 'mismatched projects', 'Lookup', { keys: [{ partition_id: { project_id: 'other' }, ...key('Part', 'a') }] });
  await refused('INVALID_ARGUMENT', 'mismatched databases', 'Lookup', { keys: [{ partition_id: { database_id: 'other' }, ...key('Part', 'a') }] });
});
row('PartitionId.namespace_id', 'Isolates entities. Empty is the default namespace.', async () => {
  const inside = { partition_id: { namespace_id: 'n' }, ...key('Space', 'a') };
  await put(inside);
  assert.strictEqual((await lookup([inside, key('Space', 'a')])).found.length, 1);
});
row('Key.path Key.PathElement.kind', 'Ancestors need not exist.', async () => {
  await put(key('Root', 1, 'Leaf', 'a'));
  assert.strictEqual(await names({ kind: kind('Leaf') }), 'a');
  assert.strictEqual(await names({ kind: kind('Root') }), '');
  await refused('INVALID_ARGUMENT', 'The key path is empty.', 'Lookup', { keys: [{}] });
  await refused('INVALID_ARGUMENT', 'The kind "__x__" is reserved.', 'Commit', { mode: 'NON_TRANSACTIONAL', mutations: [upsert(key('__x__', 'a'))] });
});
row('Key.PathElement.id Key.PathElement.name', 'An id is any integer but 0. An insert or upsert of an incomplete key gets an id.', async () => {
  await refused('INVALID_ARGUMENT', 'Must not be zero', 'Lookup', { keys: [key('Id', 0)] });
  await put(key('Id', -5));
  const made = (await put(key('Id'))).mutation_results[0].key;
  assert(Number(made.path[0].id) > 0);
  await refused('INVALID_ARGUMENT', 'must not be incomplete', 'Lookup', { keys: [key('Id')] });
});

section('Values');
const keeps = async (name, value) => {
  await put(key('Value', name), { v: value });
  return (await get(key('Value', name))).v;
};
row('Value.null_value Value.boolean_value Value.integer_value Value.double_value Value.string_value', 'The sort order is null, integers, booleans, strings, doubles. An integer never equals a double.', async () => {
  const values = { a: nul, b: int(3), c: { boolean_value: false }, d: str('x'), e: dbl(-1) };
  for (const [name, v] of Object.entries(values)) await put(key('Sorted', name), { v });
  assert.strictEqual(await names({ kind: kind('Sorted'), order: [{ property: { name: 'v' } }] }), 'a b c d e');
  assert.strictEqual(await names({ kind: kind('Sorted'), filter: where('v', 'EQUAL', dbl(3)) }), '');
  assert.strictEqual((await keeps('nan', dbl(NaN))).double_value, NaN);
});
row('Value.timestamp_value', 'Truncated to microseconds, and sorted among the integers.', async () => {
  assert.strictEqual((await keeps('time', { timestamp_value: { seconds: 5, nanos: 1999 } })).timestamp_value.nanos, 1000);
});
row('Value.blob_value Value.geo_point_value Value.key_value', 'Blobs sort among the strings. Points and keys come last. A key may name another project or database, or a reserved kind. Keys of the entity\'s own database sort first, and then [the others](../guide/datastore.md#keys-of-other-databases) by project and database.', async () => {
  assert.deepStrictEqual((await keeps('blob', { blob_value: Buffer.from([0, 255]) })).blob_value, Buffer.from([0, 255]));
  assert.strictEqual((await keeps('point', { geo_point_value: { latitude: 1, longitude: 2 } })).geo_point_value.longitude, 2);
  const other = { key_value: { partition_id: { project_id: 'other' }, ...key('K', 'a') } };
  assert.strictEqual((await keeps('key', other)).key_value.partition_id.project_id, 'other');
  await commit([upsert(key('Reference', 'a'), { v: other }), upsert(key('Reference', 'b'), { v: { key_value: key('K', 'a') } })]);
  assert.strictEqual(await names({ kind: kind('Reference'), filter: where('v', 'EQUAL', other) }), 'a');
  assert.strictEqual(await names({ kind: kind('Reference'), order: [{ property: { name: 'v' } }] }), 'b a');
});
row('Value.entity_value', 'Properties are indexed as `outer.inner`. Only an [App Engine user](../guide/datastore.md#queries) can also be compared as a whole. A key without a project gets the request\'s. A complete key is indexed as [`outer.__key__`](../guide/datastore.md#keys-inside-entity-values).', async () => {
  await put(key('Nested', 'a'), { v: ent({ q: int(1) }) });
  await put(key('Nested', 'b'), { v: { entity_value: { key: { path: [{ kind: 'Inner', name: 'i' }] } } } });
  const { found } = await call('Lookup', { keys: [key('Nested', 'b')] });
  assert.strictEqual(found[0].entity.properties.v.entity_value.key.partition_id.project_id, found[0].entity.key.partition_id.project_id);
  assert.strictEqual(await names({ kind: kind('Nested'), filter: where('v.q', 'EQUAL', int(1)) }), 'a');
  const user = { ...ent({ email: unindexed(str('a@x')), auth_domain: unindexed(str('x')) }), meaning: 20 };
  await put(key('Nested', 'c'), { v: user });
  assert.strictEqual(await names({ kind: kind('Nested'), filter: where('v', 'EQUAL', user) }), 'c');
  await refused('INVALID_ARGUMENT', 'An entity value is not allowed', 'RunQuery', { query: { kind: kind('Nested'), filter: where('v', 'EQUAL', ent({})) } });
  assert.strictEqual(await names({ kind: kind('Nested'), filter: where('v.__key__', 'EQUAL', { key_value: key('Inner', 'i') }) }), 'b');
});
row('Value.array_value ArrayValue.values', 'Each element is indexed. Arrays do not nest. An empty array is indexed as null.', async () => {
  await put(key('Array', 'a'), { v: list(int(1), int(9)) });
  await put(key('Array', 'b'), { v: list(int(5)) });
  assert.strictEqual(await names({ kind: kind('Array'), order: [{ property: { name: 'v' } }] }), 'a b');
  assert.strictEqual(await names({ kind: kind('Array'), order: [{ property: { name: 'v' }, direction: 'DESCENDING' }] }), 'a b');
  await refused('INVALID_ARGUMENT', 'another list_value', 'Commit', { mode: 'NON_TRANSACTIONAL', mutations: [upsert(key('Array', 'c'), { v: list(list()) })] });
});
row('Value.exclude_from_indexes', 'No query finds the value. For an array, set the flag on each element. Only a vector (meaning 31) may have it on the array itself.', async () => {
  assert((await keeps('vector', { ...unindexed(list(dbl(1))), meaning: 31 })).exclude_from_indexes);
  await put(key('Hidden', 'a'), { v: unindexed(int(1)) });
  assert.strictEqual(await names({ kind: kind('Hidden'), filter: where('v', 'EQUAL', int(1)) }), '');
  await refused('INVALID_ARGUMENT', 'set it on its elements', 'Commit', { mode: 'NON_TRANSACTIONAL', mutations: [upsert(key('Hidden', 'b'), { v: unindexed(list()) })] });
});
row('Value.meaning', 'Stored as sent. Writing a projected value (meaning 18) is INVALID_ARGUMENT.', async () => {
  assert.strictEqual((await keeps('meaning', { ...int(1), meaning: 7 })).meaning, 7);
  await assert.rejects(keeps('meaning', { ...int(1), meaning: 18 }), /from a projection/);
});

section('Lookup');
row('Datastore.Lookup LookupRequest.keys LookupResponse.found LookupResponse.missing', 'Results are unordered. A repeated key is answered once. Metadata kinds are refused.', async () => {
  await refused('INVALID_ARGUMENT', 'cannot be looked up', 'Lookup', { keys: [key('__kind__', 'K')] });
  await put(key('Look', 'a'));
  const reply = await lookup([key('Look', 'b'), key('Look', 'a'), key('Look', 'a')]);
  assert.deepStrictEqual([reply.found.length, reply.missing.length], [1, 1]);
  assert(Number(reply.missing[0].version) > 0);
});
row('LookupResponse.deferred', 'A response holds about 3 MiB. Ask again for the deferred keys. A Lookup that begins a transaction defers none, so its response can be [larger](limits.md#datastore).', async () => {
  const keys = [1, 2, 3, 4, 5].map(id => key('Large', id));
  for (const one of keys) await put(one, { v: unindexed(str('x'.repeat(1000000))) });
  const reply = await lookup(keys);
  assert(reply.deferred.length >= 2 && reply.deferred.length + reply.found.length === 5);
  assert.strictEqual((await lookup(keys.slice(0, 4), { read_options: { new_transaction: {} } })).found.length, 4);
});
row('LookupResponse.read_time', 'The time of the snapshot.', async () => {
  const written = (await put(key('Look', 'a'))).mutation_results[0];
  assert(Number((await lookup(key('Look', 'a'))).read_time.seconds) >= Number(written.update_time.seconds));
});
row('EntityResult.entity EntityResult.version EntityResult.create_time EntityResult.update_time EntityResult.cursor', 'A version is the time of the write in microseconds. A cursor points after its result.', async () => {
  await put(key('Result', 'a'));
  await put(key('Result', 'a'), { v: int(1) });
  const [found] = (await lookup(key('Result', 'a'))).found;
  const us = time => Number(time.seconds) * 1e6 + time.nanos / 1000;
  assert.strictEqual(us(found.update_time), Number(found.version));
  assert(us(found.create_time) < us(found.update_time));
  assert(results(await run({ kind: kind('Result') }))[0].cursor.length > 0);
});
row('LookupRequest.property_mask RunQueryRequest.property_mask PropertyMask.paths', 'Returns these properties and the key. `a.b` is inside the entity value `a`. A backslash escapes the dot.', async () => {
  await put(key('Mask', 'a'), { v: int(1), w: ent({ x: int(2), y: int(3) }), 'w.x': int(4) });
  const property_mask = { paths: ['w.x', 'missing'] };
  assert.deepStrictEqual(Object.keys((await get(key('Mask', 'a'), { property_mask })).w.entity_value.properties), ['x']);
  assert.deepStrictEqual(Object.keys(await get(key('Mask', 'a'), { property_mask: { paths: ['w\\.x'] } })), ['w.x']);
  assert.deepStrictEqual(Object.keys(results(await run({ kind: kind('Mask') }, { property_mask }))[0].entity.properties), ['w']);
});

section('Consistency of reads');
row('LookupRequest.read_options RunQueryRequest.read_options RunAggregationQueryRequest.read_options ReadOptions.read_consistency', 'Reads are strongly consistent, also with `EVENTUAL`.', async () => {
  for (const read_consistency of ['STRONG', 'EVENTUAL']) {
    await put(key('Strong', read_consistency));
    const read_options = { read_consistency };
    assert.strictEqual((await lookup(key('Strong', read_consistency), { read_options })).found.length, 1);
    assert((await names({ kind: kind('Strong') }, { read_options })).includes(read_consistency));
  }
  await refused('INVALID_ARGUMENT', 'ReadConsistency must be specified.', 'Lookup', { keys: [key('K', 'a')], read_options: { read_consistency: 0 } });
}, 'may answer `EVENTUAL` from an older state');
row('ReadOptions.read_time', 'Any microsecond of the last hour, or of seven days with point-in-time recovery. Queries use the indexes of that time. A time before the database\'s deletion is NOT_FOUND.', async () => {
  const old = (await put(key('Past', 'a'), { v: int(1) })).mutation_results[0].update_time;
  await put(key('Past', 'a'), { v: int(2) });
  assert.strictEqual((await get(key('Past', 'a'), { read_options: { read_time: old } })).v.integer_value, '1');
  await refused('INVALID_ARGUMENT', 'cannot be in the future', 'Lookup', { keys: [key('K', 'a')], read_options: { read_time: { seconds: 4e9 } } });
  await refused('INVALID_ARGUMENT', 'too old to be kept', 'Lookup', { keys: [key('K', 'a')], read_options: { read_time: { seconds: 5 } } });
  await refused('INVALID_ARGUMENT', 'whole microseconds', 'Lookup', { keys: [key('K', 'a')], read_options: { read_time: { seconds: 5, nanos: 1 } } });
}, 'takes only whole minutes beyond the last hour');
row('ReadOptions.transaction TransactionOptions.read_only', 'A transaction reads one snapshot. A read-only transaction never waits or conflicts.', async () => {
  await put(key('Snap', 'a'), { v: int(1) });
  const transaction = await begin({ read_only: {} });
  await put(key('Snap', 'a'), { v: int(2) });
  assert.strictEqual((await get(key('Snap', 'a'), { read_options: { transaction } })).v.integer_value, '1');
  await refused('INVALID_ARGUMENT', 'Cannot modify entities in a read-only transaction.', 'Commit', { transaction, mutations: [upsert(key('Snap', 'a'))] });
});
row('ReadOptions.new_transaction LookupResponse.transaction RunQueryResponse.transaction RunAggregationQueryResponse.transaction', 'Begins a transaction. One that begins at the cursor of an unfinished batch [inherits the earlier reads](../guide/datastore.md#transactions-that-begin-with-a-read).', async () => {
  const read_options = { new_transaction: { read_only: {} } }, query = { kind: kind('Snap') };
  const replies = [await lookup(key('Snap', 'a'), { read_options }), await run(query, { read_options }),
    await call('RunAggregationQuery', { read_options, aggregation_query: { nested_query: query, aggregations: [{ count: {} }] } })];
  for (const { transaction } of replies) assert.strictEqual((await lookup(key('Snap', 'a'), { read_options: { transaction } })).found.length, 1);
});
row('TransactionOptions.ReadOnly.read_time', 'Works like `ReadOptions.read_time`.', async () => {
  const read_time = (await put(key('Then', 'a'), { v: int(1) })).mutation_results[0].update_time;
  await put(key('Then', 'a'), { v: int(2) });
  const transaction = await begin({ read_only: { read_time } });
  assert.strictEqual((await get(key('Then', 'a'), { read_options: { transaction } })).v.integer_value, '1');
});

section('Transactions');
row('Datastore.BeginTransaction BeginTransactionRequest.transaction_options BeginTransactionResponse.transaction TransactionOptions.read_write', 'The default is read-write.', async () => {
  for (const options of [undefined, { read_write: {} }]) {
    const transaction = await begin(options);
    assert.strictEqual((await lookup(key('Begin', 'none'), { read_options: { transaction } })).missing.length, 1);
    await commit(upsert(key('Begin', 'a')), { transaction });
  }
});
row('TransactionOptions.ReadWrite.previous_transaction', 'A retry inherits that transaction\'s age. In a pessimistic database the older transaction wins, so retries do not starve.', async () => {
  const first = await begin();
  await call('Rollback', { transaction: first });
  const transaction = await begin({ read_write: { previous_transaction: first } });
  await commit(upsert(key('Begin', 'again')), { transaction });
});
row('Datastore.Rollback RollbackRequest.transaction', 'Ends the transaction, and is idempotent.', async () => {
  const transaction = await begin();
  await call('Rollback', { transaction });
  await call('Rollback', { transaction });
  await refused('INVALID_ARGUMENT', 'has expired or is no longer valid', 'Commit', { transaction, mutations: [upsert(key('Begin', 'late'))] });
  await refused('INVALID_ARGUMENT', 'Invalid transaction.', 'Rollback', { transaction: Buffer.from('garbage') });
});
row('Datastore.Commit CommitRequest.mode CommitRequest.transaction CommitRequest.single_use_transaction', 'The default mode is `TRANSACTIONAL`. Commits are atomic in both modes.', async () => {
  await commit(upsert(key('Mode', 'a')), { single_use_transaction: {} });
  const both = [upsert(key('Mode', 'b')), { update: { key: key('Mode', 'missing') } }];
  for (const mode of [{ mode: 'NON_TRANSACTIONAL' }, { single_use_transaction: {} }]) await refused('NOT_FOUND', 'no entity to update', 'Commit', { ...mode, mutations: both });
  assert.strictEqual(await get(key('Mode', 'b')), undefined);
  await refused('INVALID_ARGUMENT', 'needs a transaction', 'Commit', { mode: 'TRANSACTIONAL' });
  await refused('INVALID_ARGUMENT', 'cannot name a transaction', 'Commit', { mode: 'NON_TRANSACTIONAL', single_use_transaction: {} });
}, 'may apply a `NON_TRANSACTIONAL` commit in part');
row('CommitResponse.commit_time CommitResponse.index_updates', 'Only transactions have a commit time. `index_updates` counts entries written and removed.', async () => {
  const alone = await put(key('Times', 'a'), { v: int(1) });
  const transactional = await commit(upsert(key('Times', 'a'), { v: int(2) }), { single_use_transaction: {} });
  assert(!alone.commit_time && transactional.commit_time.seconds > 0);
  assert(alone.index_updates > 0 && transactional.index_updates > 0);
});

section('Mutations');
row('CommitRequest.mutations Mutation.insert Mutation.update Mutation.upsert Mutation.delete', 'Only a transaction may change an entity more than once.', async () => {
  const at = key('Mut', 'a'), entity = { key: at };
  await commit([{ insert: entity }, { update: entity }, { delete: at }, { insert: entity }], { single_use_transaction: {} });
  await refused('INVALID_ARGUMENT', 'Cannot insert then insert', 'Commit', { single_use_transaction: {}, mutations: [{ insert: entity }, { insert: entity }] });
  await refused('INVALID_ARGUMENT', 'multiple mutations affecting the same entity', 'Commit', { mode: 'NON_TRANSACTIONAL', mutations: [upsert(at), { delete: at }] });
  await commit({ delete: at });
  await commit({ delete: at });
  assert.strictEqual(await get(at), undefined);
});
row('Mutation.base_version Mutation.update_time Mutation.conflict_resolution_strategy MutationResult.conflict_detected', 'On a mismatch, `SERVER_VALUE` (the default) keeps the stored entity and reports a conflict. `FAIL` refuses the commit. If the entity does not exist, the only matching version is one that a Lookup of the last hour returned for the missing entity.', async () => {
  const at = key('Base', 'a'), first = (await put(at, { v: int(1) })).mutation_results[0];
  await put(at, { v: int(2) }, { base_version: first.version });
  for (const stale of [{ base_version: first.version }, { update_time: first.update_time }]) {
    assert((await put(at, { v: int(3) }, stale)).mutation_results[0].conflict_detected);
    await refused('FAILED_PRECONDITION', 'does not match the required base version', 'Commit',
      { mode: 'NON_TRANSACTIONAL', mutations: [{ ...upsert(at, { v: int(3) }), ...stale, conflict_resolution_strategy: 'FAIL' }] });
  }
  assert.strictEqual((await get(at)).v.integer_value, '2');
  const gone = key('Base', 'gone'), { missing } = await call('Lookup', { keys: [gone] });
  for (const stale of [{ base_version: String(first.version - 3700e6) }, { update_time: first.update_time }])
    assert((await put(gone, {}, stale)).mutation_results[0].conflict_detected);
  assert(!(await put(gone, {}, { base_version: missing[0].version })).mutation_results[0].conflict_detected);
  await refused('INVALID_ARGUMENT', 'needs a base_version or an update_time', 'Commit', { mode: 'NON_TRANSACTIONAL', mutations: [{ ...upsert(at), conflict_resolution_strategy: 'FAIL' }] });
});
row('Mutation.property_mask', 'Writes only these properties. A property that is in the mask but not in the sent entity is removed.', async () => {
  await put(key('Merge', 'a'), { v: int(1), w: int(1), x: int(1) });
  await put(key('Merge', 'a'), { v: int(2), x: int(2) }, { property_mask: { paths: ['v', 'w'] } });
  assert.deepStrictEqual(Object.entries(await get(key('Merge', 'a'))).map(([k, v]) => k + v.integer_value).sort(), ['v2', 'x1']);
  await put(key('Merge', 'a'), { e: { ...ent({ q: int(1) }), exclude_from_indexes: true } }, { property_mask: { paths: ['e.q'] } });
  assert((await get(key('Merge', 'a'))).e.exclude_from_indexes);
});
row('Mutation.property_transforms PropertyTransform.property PropertyTransform.increment PropertyTransform.maximum PropertyTransform.minimum MutationResult.transform_results', 'Applied in order after the write, regardless of the mask. An integer sum that would overflow stops at the largest or smallest integer. A number stays indexed or unindexed. A value that is not a number is replaced.', async () => {
  await put(key('Trans', 'a'), { v: int(5) });
  const property_transforms = [{ increment: int(2) }, { maximum: int(9) }, { minimum: dbl(1.5) }, { increment: int('9223372036854775807') }].map(t => ({ property: 'v', ...t }));
  const reply = await commit({ ...upsert(key('Trans', 'a'), { v: int(5) }), property_transforms });
  assert.deepStrictEqual(reply.mutation_results[0].transform_results.slice(0, 3).map(v => v.integer_value || v.double_value), ['7', '9', 1.5]);
  await commit({ ...upsert(key('Trans', 'a'), { v: { ...int(5), exclude_from_indexes: true } }), property_transforms });
  assert((await get(key('Trans', 'a'))).v.exclude_from_indexes);
});
row('PropertyTransform.set_to_server_value', '`REQUEST_TIME` is the same for the whole commit, in milliseconds.', async () => {
  const transform = name => ({ ...upsert(key('Trans', name)), property_transforms: [{ property: 'v', set_to_server_value: 'REQUEST_TIME' }] });
  const [a, b] = (await commit([transform('b'), transform('c')])).mutation_results.map(r => r.transform_results[0].timestamp_value);
  assert.deepStrictEqual(a, b);
  assert.strictEqual((a.nanos || 0) % 1000000, 0);
});
row('PropertyTransform.append_missing_elements PropertyTransform.remove_all_from_array', 'Numbers are compared by value, so 1 equals 1.0. The result of the transform in the response is null.', async () => {
  const property_transforms = [{ property: 'v', append_missing_elements: { values: [dbl(1), int(3)] } }, { property: 'v', remove_all_from_array: { values: [int(2)] } }];
  const reply = await commit({ ...upsert(key('Trans', 'd'), { v: list(int(1), int(2)) }), property_transforms });
  assert.strictEqual(reply.mutation_results[0].transform_results[0].null_value, 'NULL_VALUE');
  assert.deepStrictEqual((await get(key('Trans', 'd'))).v.array_value.values.map(v => v.integer_value), ['1', '3']);
});
row('CommitResponse.mutation_results MutationResult.key MutationResult.version MutationResult.create_time MutationResult.update_time', 'A result has the key only if the server chose its id. A delete has a version and no times.', async () => {
  const reply = await commit([upsert(key('Made', 'a')), upsert(key('Made')), { delete: key('Made', 'b') }]);
  const [named, given, deleted] = reply.mutation_results;
  assert(!named.key && given.key.path[0].id && Number(named.version) > 0 && Number(deleted.version) > 0);
  assert(named.create_time && named.update_time && !deleted.update_time);
});

section('Ids');
row('Datastore.AllocateIds AllocateIdsRequest.keys AllocateIdsResponse.keys', 'Returns scattered ids that [never repeat](../guide/datastore.md#ids), in the order of the keys.', async () => {
  const { keys } = await call('AllocateIds', { keys: [key('X'), key('Y')] });
  assert.deepStrictEqual(keys.map(k => k.path[0].kind), ['X', 'Y']);
  assert.notStrictEqual(keys[0].path[0].id, keys[1].path[0].id);
  assert(keys.every(k => BigInt(k.path[0].id) >> 51n === 3n));
  await refused('INVALID_ARGUMENT', 'Key must be incomplete', 'AllocateIds', { keys: [key('X', 1)] });
});
row('Datastore.ReserveIds ReserveIdsRequest.keys', 'Only validates the keys. Nothing is reserved. An insert whose generated id is taken gets another, and AllocateIds has [a range of its own](../guide/datastore.md#ids).', async () => {
  await call('ReserveIds', { keys: [key('X', 1), key('X', 'name')] });
  await refused('INVALID_ARGUMENT', 'must not be incomplete', 'ReserveIds', { keys: [key('X')] });
}, 'never allocates a reserved id');
