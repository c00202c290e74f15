// lifecycle.js: creating, cloning and deleting databases, and deleting kinds and namespaces.
const { PROJECT, assert, call, commit, key, kind, lookup, names, refused, row, section, unpack, upsert } = require('./api');

const same = assert.deepStrictEqual;
const parent = `projects/${PROJECT}`, database = id => `${parent}/databases/${id}`;
const of = (message, fields) => fields.split(' ').map(field => `${message}.${field}`).join(' ');
const write = (database_id, ...path) => commit(upsert(key(...path)), { mode: 'NON_TRANSACTIONAL', database_id });
const found = (database_id, name) => names({ kind: kind(name) }, { database_id });
async function operate(method, request) {
  const done = await call('WaitOperation', { name: (await call(method, request)).name });
  assert(done.done && !done.error, done.error && done.error.message);
  return { ...unpack(done.metadata), response: unpack(done.response) };
}

section('Creating and deleting databases');
row(`FirestoreAdmin.CreateDatabase ${of('CreateDatabaseRequest', 'parent database database_id')}`,
  'Optional. A name that has entities or settings is ALREADY_EXISTS.', async () => {
    const request = { parent, database_id: 'created', database: { location_id: 'nam5' } };
    same((await operate('CreateDatabase', request)).response.location_id, 'nam5');
    await refused('ALREADY_EXISTS', 'exists already', 'CreateDatabase', request);
  });
row(`FirestoreAdmin.DeleteDatabase ${of('DeleteDatabaseRequest', 'name etag')} ${of('Database', 'delete_protection_state delete_time')}`,
  'Deletes a database of any size in one commit. Its name can be used again at once.', async () => {
    const name = database('deleted');
    const protect = state => operate('UpdateDatabase', { database: { name, delete_protection_state: `DELETE_PROTECTION_${state}` } });
    await write('deleted', 'Old', 'a');
    await protect('ENABLED');
    await refused('FAILED_PRECONDITION', 'delete protection', 'DeleteDatabase', { name });
    const { etag } = (await protect('DISABLED')).response;
    assert(unpack((await call('DeleteDatabase', { name, etag })).response).delete_time);
    await refused('NOT_FOUND', 'was deleted', 'GetDatabase', { name });
    assert(!(await call('ListDatabases', { parent })).databases.some(one => one.name === name));
    same(await found('deleted', 'Old'), '');
  });
row([`FirestoreAdmin.CloneDatabase ${of('CloneDatabaseRequest', 'parent database_id pitr_snapshot encryption_config tags')}`,
  of('PitrSnapshot', 'database database_uid snapshot_time'), 'Database.EncryptionConfig.CustomerManagedEncryptionOptions.kms_key_name',
  of('Database.EncryptionConfig', 'google_default_encryption use_source_encryption customer_managed_encryption'),
  of('CloneDatabaseMetadata', 'start_time end_time operation_state database pitr_snapshot progress_percentage')].join(' '),
'Copies a snapshot with its indexes and settings, also of a database that was deleted since. Databases have no `uid`, so the name and the time choose the source. A secured cluster [refuses](#protections-that-strata-does-not-give) encryption.', async () => {
  await operate('CreateDatabase', { parent, database_id: 'source', database: { cmek_config: { kms_key_name: 'old' } } });
  await write('source', 'Cloned', 'a');
  const { read_time: snapshot_time } = await lookup(key('Cloned', 'a'), { database_id: 'source' });
  await write('source', 'Cloned', 'b');
  await call('DeleteDatabase', { name: database('source') });
  const pitr_snapshot = { database: database('source'), database_uid: Buffer.from('x'), snapshot_time };
  const configs = [{ google_default_encryption: {} }, { use_source_encryption: {} }, { customer_managed_encryption: { kms_key_name: 'key' } }];
  for (const [i, encryption_config] of configs.entries()) {
    const { response } = await operate('CloneDatabase', { parent, database_id: `clone-${i}`, pitr_snapshot, encryption_config, tags: { a: 'b' } });
    same([await found(`clone-${i}`, 'Cloned'), response.tags, response.cmek_config?.kms_key_name], ['a', { a: 'b' }, [undefined, 'old', 'key'][i]]);
  }
});
row([`FirestoreAdmin.BulkDeleteDocuments ${of('BulkDeleteDocumentsRequest', 'name collection_ids namespace_ids')}`,
  of('BulkDeleteDocumentsMetadata', 'start_time end_time operation_state progress_documents collection_ids namespace_ids snapshot_time')].join(' '),
'Deletes the entities of the given kinds and namespaces. An entity that is written after the operation began stays.', async () => {
  for (const name of ['Gone', 'Kept']) await write('bulk', name, 'a');
  const done = await operate('BulkDeleteDocuments', { name: database('bulk'), collection_ids: ['Gone'], namespace_ids: [''] });
  same([done.progress_documents.completed_work, await found('bulk', 'Gone'), await found('bulk', 'Kept')], ['1', '', 'a']);
});
