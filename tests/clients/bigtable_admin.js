// Google's unmodified Bigtable client does what it and Terraform do before anything else: an instance with its clusters, application
// profiles, access policies. Then rows of every size, as strict clients read them.
const { Bigtable, v2 } = require('@google-cloud/bigtable');
const { assert, check, refuses, script } = require('./check');

const bigtable = new Bigtable({ projectId: 'admin', metricsEnabled: false });
const instance = bigtable.instance(`instance-${Date.now() % 1e9}`);
const table = instance.table('t');
const location = 'us-east1-b';

// The messages of a ReadRows call, as they come.
function readMessages(client, request) {
  return new Promise((resolve, reject) => {
    const messages = [];
    client.readRows(request).on('data', m => messages.push(m)).on('error', reject).on('end', () => resolve(messages));
  });
}

async function main() {
  await check('an instance is made, changed and found', async () => {
    const [, operation] = await instance.create({ clusters: [{ id: 'cluster-a', location, nodes: 3 }], displayName: 'Mine', labels: { a: 'b' } });
    await operation.promise();
    await instance.setMetadata({ displayName: 'Yours' });
    const [metadata] = await instance.getMetadata();
    assert.strictEqual(metadata.displayName, 'Yours');
    assert.deepStrictEqual(metadata.labels, { a: 'b' });
    const [instances] = await bigtable.getInstances();
    assert(instances.some(i => i.id === instance.id));
    await refuses(6, /exists/, () => instance.create({ clusters: [{ id: 'cluster-a', location, nodes: 1 }] }));
  });

  await check('clusters: a number of nodes, or limits', async () => {
    const cluster = instance.cluster('cluster-b');
    const [, made] = await cluster.create({ location, minServeNodes: 2, maxServeNodes: 4, cpuUtilizationPercent: 50 });
    await made.promise();
    const [scaled] = await cluster.getMetadata();
    assert.strictEqual(scaled.serveNodes, 2);
    assert.strictEqual(scaled.clusterConfig.clusterAutoscalingConfig.autoscalingLimits.maxServeNodes, 4);
    await cluster.setMetadata({ nodes: 5 });
    const [fixed] = await cluster.getMetadata();
    assert.strictEqual(fixed.serveNodes, 5);
    assert(!fixed.clusterConfig);
    const [clusters] = await instance.getClusters();
    assert.deepStrictEqual(clusters.map(c => c.id), ['cluster-a', 'cluster-b']);
  });

  await check('application profiles', async () => {
    const profile = instance.appProfile('web');
    await profile.create({ routing: instance.cluster('cluster-a'), allowTransactionalWrites: true, description: 'd' });
    await profile.setMetadata({ description: 'new', routing: 'any' });
    const [metadata] = await profile.getMetadata();
    assert.strictEqual(metadata.description, 'new');
    assert(metadata.multiClusterRoutingUseAny);
    const [profiles] = await instance.getAppProfiles();
    assert.deepStrictEqual(profiles.map(p => p.id), ['default', 'web']);
    await profile.delete({ ignoreWarnings: true });
    assert.strictEqual((await profile.exists())[0], false);
  });

  await check('access policies of instances and tables', async () => {
    await table.create({ families: ['cf'] });
    for (const resource of [instance, table]) {
      const [none] = await resource.getIamPolicy();
      const bindings = [{ role: 'roles/bigtable.viewer', members: ['user:somebody@example.com'], condition: null }];
      await resource.setIamPolicy({ bindings, etag: none.etag });
      assert.deepStrictEqual((await resource.getIamPolicy())[0].bindings, bindings);
      const [permissions] = await resource.testIamPermissions(['bigtable.tables.get']);
      assert.deepStrictEqual(permissions, ['bigtable.tables.get']);
    }
  });

  await check('a small table has a sample; its clusters have states', async () => {
    await table.insert(['a', 'b', 'c'].map(key => ({ key, data: { cf: { v: { value: 'x' } } } })));
    const [keys] = await table.sampleRowKeys();
    assert(keys.some(k => k.key.length > 0));
    const [states] = await table.getReplicationStates();
    assert.deepStrictEqual([...states.keys()].sort(), ['cluster-a', 'cluster-b']);
  });

  await check('each message ends where a row ends, up to rows of 30 MB', async () => {
    for (const [key, megabytes] of [['d', 1.5], ['e', 3.9], ['f', 30]])
      for (let i = 0, left = megabytes; left > 0; i++, left -= 6)
        await table.row(key).save({ cf: { [`c${i}`]: { value: Buffer.alloc(Math.min(left, 6) * 1e6, key) } } });
    const [apiEndpoint, port] = process.env.BIGTABLE_EMULATOR_HOST.split(':');
    const { credentials } = require('@grpc/grpc-js');
    const client = new v2.BigtableClient({ projectId: 'admin', servicePath: apiEndpoint, port: Number(port), sslCreds: credentials.createInsecure() });
    const tableName = (await table.getMetadata())[0].name;
    const messages = await readMessages(client, { tableName });
    const rows = new Map();
    for (const { chunks } of messages) {
      assert.strictEqual(chunks[chunks.length - 1].commitRow, true);
      let key;
      for (const chunk of chunks) {
        if (chunk.rowKey.length) key = chunk.rowKey.toString();
        rows.set(key, (rows.get(key) || 0) + chunk.value.length);
      }
    }
    assert.deepStrictEqual([...rows], [['a', 1], ['b', 1], ['c', 1], ['d', 1.5e6], ['e', 3.9e6], ['f', 30e6]]);
    await client.close();
    return `${messages.length} messages`;
  });

  await check('a table is made right after it was deleted, ten times', async () => {
    for (let i = 0; i < 10; i++) {
      await table.delete();
      await table.create({ families: ['cf'] });
    }
  });

  await check('the instance is deleted with its tables', async () => {
    await instance.delete();
    assert.strictEqual((await instance.exists())[0], false);
    assert.strictEqual((await table.exists())[0], false);
  });
}

script(main);
