// firestore.js: what google.firestore.admin.v1 has beyond admin.js: indexes, exports and imports of any database, and settings that are only stored.
const { PROJECT, assert, call, commit, int, key, kind, lookup, names, prop, refused, row, section, unpack, upsert } = require('./api');

const same = assert.deepStrictEqual;
const database = id => `projects/${PROJECT}/databases/${id}`, NAMED = database('named'), parent = `${NAMED}/collectionGroups/Sorted`;
const of = (message, fields) => fields.split(' ').map(field => `${message}.${field}`).join(' ');
const by = field_path => ({ field_path, order: 'ASCENDING' });
const index = (fields, more) => ({ parent, index: { api_scope: 'DATASTORE_MODE_API', query_scope: 'COLLECTION_GROUP', fields, ...more } });
async function operate(method, request) {
  const done = await call('WaitOperation', { name: (await call(`FirestoreAdmin.${method}`, request)).name });
  assert(done.done && !done.error, done.error && done.error.message);
  return { ...unpack(done.metadata), response: done.response.value && unpack(done.response) };
}

section('FirestoreAdmin, in any database');
row([of('FirestoreAdmin', 'CreateIndex GetIndex ListIndexes DeleteIndex'), of('FirestoreCreateIndexRequest', 'parent index'),
  of('FirestoreListIndexesRequest', 'parent filter page_size page_token'), of('FirestoreListIndexesResponse', 'indexes next_page_token'),
  'FirestoreGetIndexRequest.name FirestoreDeleteIndexRequest.name', of('FirestoreIndexOperationMetadata', 'index state'),
  of('FirestoreIndex', 'name query_scope api_scope fields state'), of('FirestoreIndex.IndexField', 'field_path order')].join(' '),
'An index needs `DATASTORE_MODE_API`. ListIndexes takes a [filter](#filters-of-lists).', async () => {
  const made = await operate('CreateIndex', index([by('a'), by('b')]));
  await operate('CreateIndex', index([by('a')], { query_scope: 'COLLECTION_RECURSIVE' }));
  same([made.state, (await call('FirestoreAdmin.GetIndex', { name: made.index })).state], ['SUCCESSFUL', 'READY']);
  same(await names({ kind: kind('Sorted'), order: [prop('a'), prop('b')] }, { database_id: 'named' }), '');
  const { next_page_token: page_token } = await call('FirestoreAdmin.ListIndexes', { parent, page_size: 1 });
  same((await call('FirestoreAdmin.ListIndexes', { parent, page_token })).indexes.map(one => one.query_scope), ['COLLECTION_RECURSIVE']);
  same((await call('FirestoreAdmin.ListIndexes', { parent, filter: 'fields.fieldPath=b' })).indexes.map(one => one.name), [made.index]);
  await refused('INVALID_ARGUMENT', 'DATASTORE_MODE_API', 'FirestoreAdmin.CreateIndex', index([by('a'), by('c')], { api_scope: 'ANY_API' }));
  await call('FirestoreAdmin.DeleteIndex', { name: made.index });
  await refused('NOT_FOUND', 'There is no index', 'FirestoreAdmin.GetIndex', { name: made.index });
});
row([of('FirestoreAdmin', 'ExportDocuments ImportDocuments'), 'ExportDocumentsResponse.output_uri_prefix', of('FirestoreProgress', 'estimated_work completed_work'),
  of('ExportDocumentsRequest', 'name collection_ids namespace_ids output_uri_prefix snapshot_time'), of('ImportDocumentsRequest', 'name collection_ids namespace_ids input_uri_prefix'),
  ...['Export', 'Import'].map(verb => of(`${verb}DocumentsMetadata`, 'start_time end_time operation_state progress_documents progress_bytes collection_ids namespace_ids')),
  of('ExportDocumentsMetadata', 'output_uri_prefix snapshot_time'), 'ImportDocumentsMetadata.input_uri_prefix'].join(' '),
'As ExportEntities and ImportEntities.', async () => {
  const write = id => commit(upsert(key('Moved', id), { n: int(id) }), { mode: 'NON_TRANSACTIONAL', database_id: 'named' });
  const filter = { collection_ids: ['Moved'], namespace_ids: [''] };
  await write(1);
  const { read_time: snapshot_time } = await lookup(key('Moved', 1), { database_id: 'named' });
  await write(2);
  const { response } = await operate('ExportDocuments', { name: NAMED, output_uri_prefix: 'gs://named', snapshot_time, ...filter });
  const back = await operate('ImportDocuments', { name: database('imported'), input_uri_prefix: response.output_uri_prefix, ...filter });
  same([back.progress_documents.completed_work, await names({ kind: kind('Moved') }, { database_id: 'imported' })], ['1', '1']);
});
const stores = database => async () => {
  await operate('UpdateDatabase', { database: { name: NAMED, ...database } });
  const got = await call('GetDatabase', { name: NAMED });
  same({ ...got, ...database }, got);
};
const labels = { location_id: 'nam5', app_engine_integration_mode: 'ENABLED', tags: { a: 'b' }, database_edition: 'ENTERPRISE' };
row(of('Database', Object.keys(labels).join(' ')), 'Only stored. Every database is on the cluster\'s own machines, and has all of Strata\'s features.', stores(labels));
const modes = { realtime_updates_mode: 'REALTIME_UPDATES_MODE_DISABLED', firestore_data_access_mode: 'DATA_ACCESS_MODE_DISABLED' };
row(of('Database', Object.keys(modes).join(' ')), 'Only stored, like `type`. They are about Firestore\'s API for documents, whose calls are all UNIMPLEMENTED.', stores(modes));
row(`${of('Database', 'cmek_config mongodb_compatible_data_access_mode')} ${of('Database.CmekConfig', 'kms_key_name active_key_version')}`,
  'A secured cluster [refuses](#protections-that-strata-does-not-give) a key, and MongoDB\'s API.',
  stores({ cmek_config: { kms_key_name: 'key', active_key_version: ['1'] }, mongodb_compatible_data_access_mode: 'DATA_ACCESS_MODE_ENABLED' }));
row('Database.etag', 'An update with a stale etag is ABORTED.', async () => {
  const { etag } = await call('GetDatabase', { name: NAMED });
  await operate('UpdateDatabase', { database: { name: NAMED, etag, location_id: 'eur3' } });
  await refused('ABORTED', 'etag', 'UpdateDatabase', { database: { name: NAMED, etag, location_id: 'nam5' } });
});
row(['Field.index_config', of('Field.IndexConfig', 'indexes uses_ancestor_config ancestor_field')].join(' '), 'Only stored. A value is indexed unless it has `exclude_from_indexes`, so an exemption saves no space and fails no query.', async () => {
  const name = `${parent}/fields/text`;
  assert((await call('GetField', { name })).index_config.uses_ancestor_config);
  const { response } = await operate('UpdateField', { field: { name, index_config: { indexes: [{ fields: [by('text')] }] } } });
  same(response.index_config.indexes, [{ fields: [{ ...by('text') }], state: 'READY' }]);
});
row(['FirestoreIndex.IndexField.vector_config', of('FirestoreIndex.IndexField.VectorConfig', 'dimension flat')].join(' '),
  'An index has at most one such field, with 1 to 2,048 dimensions. It is always flat.', async () => {
    const vector = (field_path, dimension) => ({ field_path, vector_config: { dimension, flat: {} } });
    const request = index([by('a'), vector('w', 2048)]), { response } = await operate('CreateIndex', request);
    same(response.fields, request.index.fields);
    await refused('INVALID_ARGUMENT', 'dimension of 1 to 2048', 'FirestoreAdmin.CreateIndex', index([vector('w', 2049)]));
    await refused('INVALID_ARGUMENT', 'only one field', 'FirestoreAdmin.CreateIndex', index([vector('w', 2), vector('x', 2)]));
  });
row([of('FirestoreIndex', 'multikey shard_count search_index_options'),
  of('FirestoreIndex.SearchIndexOptions', 'text_language text_language_override_field_path')].join(' '), 'Only stored. They cannot change a result, because they are hints or belong to MongoDB\'s API.', async () => {
  const request = index([{ field_path: 'v', vector_config: { dimension: 3, flat: {} } }],
    { multikey: true, shard_count: 2, search_index_options: { text_language: 'en', text_language_override_field_path: 'l' } });
  const { response } = await operate('CreateIndex', request);
  same({ ...response, ...request.index }, response);
});
row([of('FirestoreIndex', 'unique density'), of('FirestoreIndex.IndexField', 'array_config search_config')].join(' '), 'Refused, except for the density `SPARSE_ALL`.', async () => {
  await refused('UNIMPLEMENTED', 'SPARSE_ALL', 'FirestoreAdmin.CreateIndex', index([by('a'), by('u')], { density: 'DENSE' }));
  await refused('UNIMPLEMENTED', 'Unique', 'UpdateField', { field: { name: `${parent}/fields/u`, index_config: { indexes: [{ fields: [by('u')], unique: true }] } } });
  await refused('UNIMPLEMENTED', 'Unique', 'FirestoreAdmin.CreateIndex', index([by('a'), by('u')], { unique: true }));
  for (const mode of [{ array_config: 'CONTAINS' }, { search_config: {} }])
    await refused('INVALID_ARGUMENT', 'an order or a vector_config', 'FirestoreAdmin.CreateIndex', index([{ field_path: 'a', ...mode }]));
});
row([of('Database', 'uid create_time update_time key_prefix previous_id source_info free_tier'), 'Field.IndexConfig.reverting',
  ...['FirestoreIndex', 'Field'].map(what => of(`${what}OperationMetadata`, 'start_time end_time progress_documents progress_bytes')),
  'FieldOperationMetadata.index_config_deltas BulkDeleteDocumentsMetadata.progress_bytes'].join(' '), 'Never set.', async () => {
  same(Object.keys(await operate('CreateIndex', index([by('a'), by('d')]))), ['index', 'state', 'response']);
});
