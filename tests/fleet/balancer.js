// Google's clients write and read through the load balancer of balancer.sh.
const { Bigtable } = require('@google-cloud/bigtable');
const { Datastore } = require('@google-cloud/datastore');
const { assert, check, script } = require('../clients/check');

script(async () => {
  await check('Datastore', async () => {
    // This client would not use TLS for an endpoint named localhost.
    const datastore = new Datastore({ apiEndpoint: '127.0.0.2:8081', projectId: 'shop', 'grpc.ssl_target_name_override': 'localhost' });
    const key = datastore.key(['Task', 'a']);
    await datastore.save({ key, data: { n: 'one' } });
    assert.strictEqual((await datastore.get(key))[0].n, 'one');
  });
  await check('Bigtable', async () => {
    const bigtable = new Bigtable({ apiEndpoint: 'localhost:8086', projectId: 'shop', sslCreds: undefined, metricsEnabled: false });
    const [table] = await bigtable.instance('main').createTable('t', { families: ['f'] });
    await table.insert({ key: 'a', data: { f: { n: 'one' } } });
    assert.strictEqual((await table.getRows())[0][0].data.f.n[0].value, 'one');
  });
});
