// names.js: no name leads a client to another project's data, to the cell's own tables, or to files of the host.
const fs = require('fs');
const { assert, check, refuses } = require('../check');
const c = require('./cell');

const { shop, rival, all } = c;

async function finished(key, method, request) {
  let operation = await c.datastore(key, method, request);
  await c.until(async () => (operation = await c.datastore(key, 'GetOperation', { name: operation.name })).done);
  assert.ifError(operation.error);
}

module.exports = async () => {
  await c.datastore(shop, 'Commit', c.commit('shop'));
  await c.bigtable(shop, 'CreateTable', c.table('shop', 'secret'));

  await check('tricks in the names of projects and databases', async () => {
    for (const project of ['rival/../shop', 'rival\0', 'rival/', '*', ''])
      await refuses(c.PERMISSION_DENIED, null, () => c.datastore(rival, 'Lookup', c.lookup(project)));
    for (const databaseId of ['../shop/', '/', 'a\0'])
      await refuses(c.INVALID_ARGUMENT, /database id/, () => c.datastore(rival, 'Lookup', { ...c.lookup('rival'), databaseId }));
    const key = { ...c.lookup('').keys[0], partitionId: { projectId: 'shop' } };
    await refuses(c.INVALID_ARGUMENT, /mismatched/, () => c.datastore(rival, 'Lookup', { projectId: 'rival', keys: [key] }));
    await refuses(c.INVALID_ARGUMENT, /mismatched/, () => c.datastore(rival, 'Commit', { ...c.commit('rival'), mutations: [{ delete: key }] }));
    for (const [project, code] of [['rival/../shop', 404], ['rival%2F..%2Fshop', 404], ['rival%00', 400], ['%73hop', 403]])
      assert.strictEqual((await c.restLookup(rival, project)).code, code, project);
    assert.throws(() => c.keyMake('-', 'reader', 'every'), /is no project/);
  });
  await check('tricks in the names of tables', async () => {
    await refuses(c.NOT_FOUND, null, () => c.bigtable(rival, 'GetTable', { name: 'projects/rival/../shop/instances/main/tables/secret' }));
    await refuses(c.PERMISSION_DENIED, null, () => c.bigtable(rival, 'ListTables', { parent: 'projects/-/instances/-' }));
    await refuses(c.INVALID_ARGUMENT, /table_id/, () => c.bigtable(rival, 'CreateTable', c.table('rival', '../../t')));
    for (const instance of ['../..', 'a\0', 'a'.repeat(5000)])
      await refuses(c.INVALID_ARGUMENT, /parent/, () => c.bigtable(rival, 'CreateTable', { parent: `projects/rival/instances/${instance}`, tableId: 't' }));
  });
  await check("SQL does not tell whether another project has a table", async () => {
    for (const method of ['PrepareQuery', 'ExecuteQuery']) {
      for (const id of ['secret', 'nowhere']) {
        const ask = project => c.bigtable(rival, method, { instanceName: `projects/${project}/instances/main`, query: `SELECT * FROM ${id}` });
        await refuses(c.PERMISSION_DENIED, /may not use project shop/, () => ask('shop'));
        await refuses(c.INVALID_ARGUMENT, new RegExp(`: Table not found: ${id}$`), () => ask('rival'));
      }
    }
  });
  await check("the caller's project in another field is no pass", async () => {
    await refuses(c.PERMISSION_DENIED, /names no project/, () => c.bigtable(rival, 'ListInstances', { parent: 'projects', pageToken: 'projects/rival' }));
    await refuses(c.PERMISSION_DENIED, /names no project/, () => c.bigtable(rival, 'MutateRow', { tableName: 'METADATA', appProfileId: 'projects/rival' }));
  });
  await check("no key opens Datastore's own tables", async () => {
    const own = 'projects/strata/instances/strata';
    await refuses(c.PERMISSION_DENIED, /cluster itself/, () => c.bigtable(all, 'MutateRow', { tableName: `${own}/tables/txdata` }));
    await refuses(c.PERMISSION_DENIED, /cluster itself/, () => c.bigtable(all, 'DeleteInstance', { name: `${own}\0` }));
  });
  await check('exports and imports reach no file of the host', async () => {
    for (const url of [`${c.dir}/credentials`, 'file:///etc', 'gs:///etc', 'gs://../project-shop', 'gs://b/../../../credentials', 'gs://..\0/b']) {
      await refuses(c.INVALID_ARGUMENT, /not a URL/, () => c.datastore(rival, 'ExportEntities', { projectId: 'rival', outputUrlPrefix: url }));
      await refuses(c.INVALID_ARGUMENT, /not a URL/, () => c.datastore(rival, 'ImportEntities', { projectId: 'rival', inputUrl: url }));
    }
    await finished(all, 'ExportEntities', { projectId: '..', outputUrlPrefix: 'gs://escaped/a', entityFilter: { kinds: ['/../../../../../../escaped'] } });
    assert(!fs.existsSync(`${c.dir}/escaped`) && !fs.existsSync(`${c.dir}/exports/escaped`));
  });
  await check("a project cannot import another one's export", async () => {
    await finished(shop, 'ExportEntities', { projectId: 'shop', outputUrlPrefix: 'gs://bucket/night' });
    await finished(shop, 'ImportEntities', { projectId: 'shop', inputUrl: 'gs://bucket/night' });
    for (const inputUrl of ['gs://bucket/night', 'gs://project-shop/bucket/night'])
      await refuses(c.NOT_FOUND, null, () => c.datastore(rival, 'ImportEntities', { projectId: 'rival', inputUrl }));
  });
};
