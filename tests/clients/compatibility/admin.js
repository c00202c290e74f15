// admin.js: google.datastore.admin.v1, google.firestore.admin.v1 and google.longrunning: composite indexes, exports and imports, settings of
// databases, and operations.
const { PROJECT, assert, begin, call, commit, get, int, key, kind, makeIndex, names, prop, put, refused, row, section, unpack, upsert } = require('./api');

const property = name => ({ name, direction: 'ASCENDING' });
const index = (of, ...properties) => ({ kind: of, ancestor: 'NONE', properties: properties.map(property) });
const create = (...args) => call('CreateIndex', { index: index(...args) });
const wait = operation => call('WaitOperation', { name: operation.name });
const idOf = operation => unpack(operation.metadata).index_id;

section('Composite indexes');
row('DatastoreAdmin.CreateIndex CreateIndexRequest.index Index.kind Index.properties Index.IndexedProperty.name Index.IndexedProperty.direction', 'An index needs two properties, or one with ancestors. `__key__` may be last. The index is for the default database.', async () => {
  await commit([upsert(key('Made', 1), { a: int(1), b: int(2) })]);
  const query = { kind: kind('IndexMade'), order: [prop('a'), prop('b')] };
  await refused('FAILED_PRECONDITION', 'no matching index found', 'RunQuery', { query });
  await wait(await create('IndexMade', 'a', 'b'));
  assert.strictEqual(await names(query), '');
  await refused('INVALID_ARGUMENT', 'needs no creating', 'CreateIndex', { index: index('IndexMade', 'a') });
  await refused('INVALID_ARGUMENT', 'needs a direction', 'CreateIndex', { index: { ...index('IndexMade'), properties: [property('a'), { name: 'c' }] } });
});
row('Index.ancestor', '`NONE` or `ALL_ANCESTORS`.', async () => {
  await makeIndex('WithAncestors', ['a'], 'ALL_ANCESTORS');
  await refused('INVALID_ARGUMENT', 'needs an ancestor mode', 'CreateIndex', { index: { ...index('WithAncestors', 'a', 'b'), ancestor: 0 } });
});
row('DatastoreAdmin.GetIndex GetIndexRequest.index_id Index.project_id Index.index_id Index.state', '`ERROR` means that an entity has too many index entries. The operation names the entity.', async () => {
  const made = await create('Got', 'a', 'b');
  await wait(made);
  const got = await call('GetIndex', { index_id: idOf(made) });
  assert.deepStrictEqual([got.project_id, got.kind, got.state, got.properties.length], ['compat', 'Got', 'READY', 2]);
  await refused('INVALID_ARGUMENT', 'is not an index id', 'GetIndex', { index_id: 'x' });
});
row('DatastoreAdmin.ListIndexes ListIndexesRequest.page_size ListIndexesRequest.page_token ListIndexesResponse.indexes ListIndexesResponse.next_page_token', 'Lists the indexes in the order of their ids. Without a page size, one response has them all.', async () => {
  await wait(await create('Listed', 'a', 'b'));
  await wait(await create('Listed', 'b', 'a'));
  const all = (await call('ListIndexes')).indexes.map(i => i.index_id), paged = [];
  for (let page_token = ''; page_token !== undefined;) {
    const page = await call('ListIndexes', { page_size: 1, page_token });
    paged.push(...page.indexes.map(i => i.index_id));
    page_token = page.next_page_token || undefined;
  }
  assert.deepStrictEqual(paged, all);
});
row('ListIndexesRequest.filter', 'A [filter](#filters-of-lists), such as `kind=Task AND state=READY`.', async () => {
  const first = await call('ListIndexes', { filter: 'kind=Listed state=READY', page_size: 1 });
  const last = await call('ListIndexes', { filter: 'kind=Listed state=READY', page_size: 1, page_token: first.next_page_token });
  assert.deepStrictEqual([first, last].map(page => [page.indexes[0].properties[0].name, !page.next_page_token]), [['a', false], ['b', true]]);
  await refused('INVALID_ARGUMENT', 'a known field', 'ListIndexes', { project_id: 'nothing-here', filter: 'colour=red' });
});
row('DatastoreAdmin.DeleteIndex DeleteIndexRequest.index_id', 'Queries stop using the index at once. Entries are removed in the background.', async () => {
  const made = await create('Gone', 'a', 'b');
  await wait(made);
  const index_id = idOf(made);
  await wait(await call('DeleteIndex', { index_id }));
  await refused('NOT_FOUND', `There is no index ${index_id}.`, 'GetIndex', { index_id });
});

section('Operations');
row('Operations.GetOperation GetOperationRequest.name Operation.name Operation.done Operation.response Operation.metadata IndexOperationMetadata.common IndexOperationMetadata.index_id CommonMetadata.operation_type CommonMetadata.state', 'Reports an index\'s build or removal, at any later time.', async () => {
  const made = await create('Operated', 'a', 'b');
  await wait(made);
  const now = await call('GetOperation', { name: made.name });
  assert(now.done && now.response.type_url.endsWith('/google.datastore.admin.v1.Index') && now.metadata.type_url.endsWith('.IndexOperationMetadata'));
  const { common, index_id } = unpack(now.metadata);
  assert.deepStrictEqual([common.operation_type, common.state, unpack(now.response).index_id], ['CREATE_INDEX', 'SUCCESSFUL', index_id]);
  await refused('NOT_FOUND', 'There is no operation', 'GetOperation', { name: 'projects/compat/operations/nothing' });
});
row('Operation.error', 'Says why an index build failed.', async () => {
  const values = { array_value: { values: Array.from({ length: 150 }, (_, i) => int(i)) } };
  await commit(upsert(key('Exploding', 'large'), { a: values, b: values }));
  const failed = await wait(await create('Exploding', 'a', 'b'));
  assert(failed.done && failed.error.code === 9 && failed.error.message.includes('[Exploding: "large"]'));
  await commit({ delete: key('Exploding', 'large') });
});
row('Operations.WaitOperation WaitOperationRequest.name WaitOperationRequest.timeout', 'Waits for at most 60 s.', async () => {
  const made = await create('Waited', 'a', 'b');
  assert((await wait(made)).done);
  assert((await call('WaitOperation', { name: made.name, timeout: { seconds: 1 } })).done);
});
row('Operations.ListOperations ListOperationsRequest.name ListOperationsResponse.operations ListOperationsRequest.page_size ListOperationsRequest.page_token ListOperationsResponse.next_page_token', 'Lists a project\'s exports, imports and bulk deletes of the last week, and its running index operations.', async () => {
  assert.deepStrictEqual((await call('ListOperations', { name: 'projects/nothing-here' })).operations || [], []);
  await commit(Array.from({ length: 3000 }, (_, i) => upsert(key('Listing', i + 1), { a: int(1), b: int(i) })));
  for (let listed, tries = 0; !listed; tries++) { // until one was quick enough to see the index being made
    assert(tries < 100, 'an index under way is never listed');
    const made = await create('Listing', 'a', 'b');
    listed = ((await call('ListOperations', { name: `projects/${PROJECT}` })).operations || []).find(operation => operation.name === made.name);
    await wait(made);
    await wait(await call('DeleteIndex', { index_id: idOf(made) }));
  }
  for (const folder of ['one', 'two']) await wait(await call('ExportEntities', { output_url_prefix: `gs://b/${folder}`, entity_filter: { kinds: ['Nothing'] } }));
  const first = await call('ListOperations', { name: `projects/${PROJECT}`, page_size: 1 });
  assert.strictEqual(first.operations.length, 1);
  const second = await call('ListOperations', { name: `projects/${PROJECT}`, page_size: 1, page_token: first.next_page_token });
  assert.notStrictEqual(second.operations[0].name, first.operations[0].name);
}, 'also lists finished index operations');
row('ListOperationsRequest.filter', 'A [filter](#filters-of-lists), such as `done=false` or `metadata.common.labels.run=daily`.', async () => {
  const list = async (filter, more) => call('ListOperations', { name: `projects/${PROJECT}`, filter, ...more });
  const { name } = await wait(await call('ExportEntities', { output_url_prefix: 'gs://b/daily', entity_filter: { kinds: ['Sought'] }, labels: { run: 'daily' } }));
  await wait(await call('ExportEntities', { output_url_prefix: 'gs://b/weekly', entity_filter: { kinds: ['Nothing'] }, labels: { run: 'weekly' } }));
  for (const filter of ['metadata.common.labels.run=daily', 'done=true AND metadata.entity_filter.kind=Sought AND metadata.common.operation_type=export_entities']) {
    const page = await list(filter, { page_size: 1 });
    assert.deepStrictEqual([page.operations.map(one => one.name), page.next_page_token], [[name], undefined]);
  }
  assert.strictEqual((await list('done=false')).operations, undefined);
  await refused('INVALID_ARGUMENT', 'a known field', 'ListOperations', { name: 'projects/nothing-here', filter: 'metadata.comon.state=FAILED' });
});
row('ListOperationsRequest.return_partial_success', 'The list is complete, or the call fails.', async () => {
  await call('ListOperations', { name: 'projects/nothing-here', return_partial_success: true });
});
row('Operations.CancelOperation CancelOperationRequest.name', 'Cancels a running export, import or bulk delete. For an index it is UNIMPLEMENTED: delete the index instead.', async () => {
  await refused('UNIMPLEMENTED', 'Only exports and imports can be cancelled', 'CancelOperation', { name: `projects/${PROJECT}/operations/create-index-1` });
  const done = await wait(await call('ExportEntities', { output_url_prefix: 'gs://b/cancelled', entity_filter: { kinds: ['Nothing'] } }));
  await call('CancelOperation', { name: done.name });
}, 'also cancels index builds');
row('Operations.DeleteOperation DeleteOperationRequest.name', 'Deletes the record of a finished export, import or bulk delete. It does nothing for an index operation.', async () => {
  const done = await wait(await call('ExportEntities', { output_url_prefix: 'gs://b/forgotten', entity_filter: { kinds: ['Nothing'] } }));
  await call('DeleteOperation', { name: done.name });
  await refused('NOT_FOUND', 'There is no operation', 'GetOperation', { name: done.name });
});
row('IndexOperationMetadata.progress_entities ListOperationsResponse.unreachable ListDatabasesResponse.unreachable', 'Never set.', async () => {
  const made = await create('Unset', 'a', 'b');
  assert.deepStrictEqual(Object.keys(unpack((await wait(made)).metadata)), ['common', 'index_id']);
}, 'reports progress');

section('Exports and imports');
const transfer = async (method, request) => {
  const done = await wait(await call(method, request));
  assert(done.done && !done.error, done.error && done.error.message);
  return done;
};
row('DatastoreAdmin.ExportEntities ExportEntitiesRequest.output_url_prefix ExportEntitiesResponse.output_url ExportEntitiesMetadata.output_url_prefix ExportEntitiesMetadata.common ExportEntitiesMetadata.progress_entities ExportEntitiesMetadata.progress_bytes CommonMetadata.start_time CommonMetadata.end_time Progress.work_completed Progress.work_estimated', 'Writes one snapshot of the default database in Google\'s format. `gs://BUCKET/PATH` is a local directory, or a place in S3. An export resumes after a restart of its server.', async () => {
  await commit([1, 2, 3].map(i => upsert(key('Exported', i), { n: int(i) })));
  const done = await transfer('ExportEntities', { output_url_prefix: 'gs://b/all' });
  const { common, progress_entities: progress } = unpack(done.metadata);
  assert(common.start_time && common.end_time && common.state === 'SUCCESSFUL' && progress.work_completed >= 3);
  assert.strictEqual(unpack(done.response).output_url, 'gs://b/all/all.overall_export_metadata');
  await refused('ALREADY_EXISTS', 'has files already', 'ExportEntities', { output_url_prefix: 'gs://b/all' });
}, 'writes to Cloud Storage');
row('DatastoreAdmin.ImportEntities ImportEntitiesRequest.input_url ImportEntitiesMetadata.input_url ImportEntitiesMetadata.common ImportEntitiesMetadata.progress_entities ImportEntitiesMetadata.progress_bytes', 'Always imports into the default database, and replaces entities with equal keys. An export that lacks files is refused. A failed import keeps what it stored, and can be repeated.', async () => {
  await commit({ delete: key('Exported', 1) });
  const done = await transfer('ImportEntities', { input_url: 'gs://b/all/all.overall_export_metadata' });
  assert.strictEqual(unpack(done.metadata).input_url, 'gs://b/all/all.overall_export_metadata');
  assert.strictEqual((await get(key('Exported', 1))).n.integer_value, '1');
  await refused('NOT_FOUND', 'nothing-there', 'ImportEntities', { input_url: 'gs://b/nothing-there' });
});
row('ExportEntitiesRequest.entity_filter ImportEntitiesRequest.entity_filter ExportEntitiesMetadata.entity_filter ImportEntitiesMetadata.entity_filter EntityFilter.kinds EntityFilter.namespace_ids', 'At most 100 pairs of kind and namespace. An empty list means all.', async () => {
  const entity_filter = { kinds: ['Exported'], namespace_ids: [''] };
  const done = await transfer('ExportEntities', { output_url_prefix: 'gs://b/some', entity_filter });
  assert.strictEqual(unpack(done.metadata).progress_entities.work_completed, '3');
  const back = await transfer('ImportEntities', { input_url: 'gs://b/some', entity_filter });
  assert.deepStrictEqual(unpack(back.metadata).entity_filter.kinds, ['Exported']);
});
row('ExportEntitiesRequest.labels ImportEntitiesRequest.labels CommonMetadata.labels', 'Kept with the operation.', async () => {
  const entity_filter = { kinds: ['Nothing'] }, labels = { why: 'test' };
  const done = await transfer('ExportEntities', { output_url_prefix: 'gs://b/labelled', entity_filter, labels });
  assert.deepStrictEqual(unpack(done.metadata).common.labels, labels);
  await transfer('ImportEntities', { input_url: 'gs://b/some', entity_filter, labels });
});

section('Settings of databases');
const DATABASE = `projects/${PROJECT}/databases/(default)`;
const setMode = concurrency_mode => call('UpdateDatabase', { database: { name: DATABASE, concurrency_mode }, update_mask: { paths: ['concurrency_mode'] } });
row('FirestoreAdmin.GetDatabase GetDatabaseRequest.name FirestoreAdmin.UpdateDatabase UpdateDatabaseRequest.database UpdateDatabaseRequest.update_mask Database.name Database.type Database.concurrency_mode', 'The concurrency mode `OPTIMISTIC` (the default) aborts a transaction whose reads have changed. With `PESSIMISTIC`, writers wait for it, and are ABORTED after 1.5 s. Of transactions that have read and then write one entity, the oldest commits and the others are ABORTED. Later ones queue for that entity.', async () => {
  assert.strictEqual((await call('GetDatabase', { name: DATABASE })).concurrency_mode, 'OPTIMISTIC');
  assert((await setMode('PESSIMISTIC')).done);
  await put(key('Locked', 'a'), { v: int(1) });
  const transaction = await begin({ read_write: {} });
  await get(key('Locked', 'a'), { read_options: { transaction } });
  await refused('ABORTED', 'contention', 'Commit', { mode: 'NON_TRANSACTIONAL', mutations: [upsert(key('Locked', 'a'), { v: int(2) })] });
  await call('Commit', { transaction, mutations: [upsert(key('Locked', 'a'), { v: int(3) })] });
  await refused('UNIMPLEMENTED', '', 'UpdateDatabase', { database: { name: DATABASE, concurrency_mode: 'OPTIMISTIC_WITH_ENTITY_GROUPS' }, update_mask: { paths: ['concurrency_mode'] } });
  await setMode('OPTIMISTIC');
}, 'defaults to `PESSIMISTIC` for most databases');
row('Database.point_in_time_recovery_enablement Database.version_retention_period Database.earliest_version_time', 'Off by default: old versions stay for an hour. When on, they stay for seven days, starting an hour before it was enabled. Earlier reads are refused.', async () => {
  const update = to => ({ database: { name: DATABASE, point_in_time_recovery_enablement: to }, update_mask: { paths: ['point_in_time_recovery_enablement'] } });
  const at = seconds => ({ keys: [key('K', 'a')], read_options: { read_time: { seconds } } });
  for (const [to, period] of [[null, '3600'], ['POINT_IN_TIME_RECOVERY_ENABLED', '604800'], ['POINT_IN_TIME_RECOVERY_DISABLED', '3600']]) {
    if (to) assert((await call('UpdateDatabase', update(to))).done);
    const database = await call('GetDatabase', { name: DATABASE }), earliest = Number(database.earliest_version_time.seconds);
    assert.deepStrictEqual([database.point_in_time_recovery_enablement, database.version_retention_period.seconds], [to || 'POINT_IN_TIME_RECOVERY_DISABLED', period]);
    assert(Math.abs(Date.now() / 1000 - 3600 - earliest) < 300, `${earliest}`);
    await call('Lookup', at(earliest + 300));
    await refused('INVALID_ARGUMENT', 'too old to be kept', 'Lookup', at(earliest - 1));
  }
  await refused('INVALID_ARGUMENT', 'is none of', 'UpdateDatabase', update(0));
});
row('FirestoreAdmin.ListDatabases ListDatabasesRequest.parent ListDatabasesRequest.show_deleted ListDatabasesResponse.databases', 'Lists the default database and those with entities or settings, unordered. `show_deleted` is UNIMPLEMENTED.', async () => {
  const { databases } = await call('ListDatabases', { parent: `projects/${PROJECT}` });
  assert(databases.some(database => database.name === DATABASE));
  await refused('UNIMPLEMENTED', 'audit log', 'ListDatabases', { parent: `projects/${PROJECT}`, show_deleted: true });
}, 'lists deleted databases');
const FIELD = `${DATABASE}/collectionGroups/Expiring/fields/until`;
row('FirestoreAdmin.GetField GetFieldRequest.name FirestoreAdmin.UpdateField UpdateFieldRequest.field UpdateFieldRequest.update_mask Field.name Field.ttl_config Field.TtlConfig.state Field.TtlConfig.expiration_offset FieldOperationMetadata.field FieldOperationMetadata.state FieldOperationMetadata.ttl_config_delta FieldOperationMetadata.TtlConfigDelta.change_type FieldOperationMetadata.TtlConfigDelta.expiration_offset', 'With `ttl_config`, entities are deleted by a search that runs every 5 minutes, after the property\'s timestamp plus the offset. With an unindexed property it may take an hour.', async () => {
  const set = ttl_config => call('UpdateField', { field: { name: FIELD, ttl_config }, update_mask: { paths: ['ttl_config'] } });
  const { field, ttl_config_delta: delta } = unpack((await set({ expiration_offset: { seconds: 3600 } })).metadata);
  assert.deepStrictEqual([field, delta.change_type, delta.expiration_offset.seconds], [FIELD, 'ADD', '3600']);
  const { ttl_config: config } = await call('GetField', { name: FIELD });
  assert.deepStrictEqual([config.state, config.expiration_offset.seconds], ['ACTIVE', '3600']);
}, 'deletes them within a day');
row('FirestoreAdmin.ListFields ListFieldsRequest.parent ListFieldsRequest.filter ListFieldsRequest.page_size ListFieldsRequest.page_token ListFieldsResponse.fields ListFieldsResponse.next_page_token', 'Lists the properties with a time to live or an `index_config` that pass the [filter](#filters-of-lists). The kind `-` means all kinds.', async () => {
  const of = more => call('ListFields', { parent: `${DATABASE}/collectionGroups/-`, filter: 'ttlConfig:*', ...more });
  await call('UpdateField', { field: { name: `${DATABASE}/collectionGroups/Other/fields/until`, ttl_config: {} }, update_mask: { paths: ['ttl_config'] } });
  assert.strictEqual((await of()).fields.length, 2);
  for (const filter of ['NOT ttlConfig:*', 'indexConfig.usesAncestorConfig:false']) assert.strictEqual((await of({ filter })).fields, undefined);
  const first = await of({ page_size: 1 });
  assert.strictEqual((await of({ page_size: 1, page_token: first.next_page_token })).fields.length, 1);
  for (const name of [FIELD, `${DATABASE}/collectionGroups/Other/fields/until`]) await call('UpdateField', { field: { name }, update_mask: { paths: ['ttl_config'] } });
  assert.strictEqual(((await of()).fields || []).length, 0);
});
