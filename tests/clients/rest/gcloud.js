// Google's manual manages views with gcloud, which calls the admin API by REST and reads its results from operations.
// So each of its commands for logical and materialized views must work, with the settings that docs/guide/connect.md gives.
// The script `gcloud` beside this one runs it.
const { execFile } = require('child_process');
const fs = require('fs');
const os = require('os');
const path = require('path');
const { promisify } = require('util');
const { assert, check, script, strata } = require('../check');

const same = assert.deepStrictEqual;
const guide = fs.readFileSync(path.join(__dirname, '../../../docs/guide/connect.md'), 'utf8');
const settings = guide.match(/^ {4}export CLOUDSDK_.*$/gm).join('\n');
const env = { PATH: process.env.PATH, HOME: process.env.STRATA_DIR, BIGTABLE_EMULATOR_HOST: process.env.BIGTABLE_EMULATOR_HOST, CLOUDSDK_CONFIG: `${process.env.STRATA_DIR}/gcloud` };
const KINDS = [
  { group: 'logical-views', collection: 'logicalViews', id: 'keys', query: 'SELECT _key FROM orders', changed: 'SELECT _key AS id FROM orders' },
  { group: 'materialized-views', collection: 'materializedViews', id: 'counts', query: 'SELECT _key, COUNT(*) AS n FROM orders GROUP BY _key' },
];

async function run(...args) {
  const command = `${settings}\nexport CLOUDSDK_API_ENDPOINT_OVERRIDES_DATASTORE=http://${process.env.DATASTORE_EMULATOR_HOST}/\nexec gcloud "$@" --project shop --format json --quiet`;
  const { stdout } = await promisify(execFile)('bash', ['-c', command, 'bash', ...args], { env, timeout: 120000 });
  return JSON.parse(stdout || '{}');
}
const gcloud = (...args) => run('bigtable', ...args, '--instance', 'main');

async function story({ group, collection, id, query, changed }) {
  const name = `projects/shop/instances/main/${collection}/${id}`, fields = view => [view.name, view.query, view.deletionProtection ?? false];
  await check(`gcloud bigtable ${group} create, describe`, async () => {
    await gcloud(group, 'create', id, '--query', query, '--deletion-protection=true');
    same(fields(await gcloud(group, 'describe', id)), [name, query, true]);
  });
  await check(`gcloud bigtable ${group} update, list`, async () => {
    await gcloud(group, 'update', id, '--deletion-protection=false', ...changed ? ['--query', changed] : []);
    same((await gcloud(group, 'list')).map(fields), [[name, changed ?? query, false]]);
  });
  await check(`gcloud bigtable ${group} delete`, async () => {
    await gcloud(group, 'delete', id);
    await assert.rejects(gcloud(group, 'describe', id), /NOT_FOUND/);
  });
}

async function filters() {
  const exported = label => fetch(`http://${process.env.DATASTORE_EMULATOR_HOST}/v1/projects/shop:export`, { method: 'POST', headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ outputUrlPrefix: `gs://b/${label}`, labels: { run: label }, entityFilter: { kinds: [`Of-${label}`], namespaceIds: [''] } }) }).then(reply => reply.json());
  await check('gcloud datastore operations list leaves its filter to the server', async () => {
    const [daily] = [await exported('daily'), await exported('weekly')];
    const listed = await run('datastore', 'operations', 'list', '--filter', 'type:export_entities AND kind:(Of-daily Of-weekly) AND namespace:"(default)" AND -labels.run=weekly');
    same(listed.map(one => one.name), [daily.name]);
  });
}

script(async () => {
  same(Object.keys(os.networkInterfaces()), ['lo'], 'gcloud may only run in a network namespace with nothing but loopback');
  await strata('table', 'create', 'orders', '--families', 'cf', '--project', 'shop');
  await Promise.all([...KINDS.map(story), filters()]);
});
