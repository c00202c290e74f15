// Materialized views of 1.4.0 keep their NULLs through an upgrade, a rollback and a restore, while views of level 7 leave them out.
const { isDeepStrictEqual } = require('util');
const { Bigtable, v2 } = require('@google-cloud/bigtable');
const { assert } = require('../check');
const { strata, until } = require('./cell');

const bigtable = new Bigtable({ projectId: 'upgrade', metricsEnabled: false });
const admin = new v2.BigtableInstanceAdminClient(bigtable.options.BigtableInstanceAdminClient);
const table = bigtable.instance('views').table('pets'), VAULT = `${process.env.STRATA_DIR}/views`;
const QUERIES = {
  index: "SELECT cf['species'] AS k, _key AS v FROM pets ORDER BY k, v",
  sums: "SELECT SUBSTR(_key, 1, 1) AS k, SUM(LENGTH(cf['species'])) AS v FROM pets GROUP BY k",
};
const backups = [];
let round = 0;

async function create(age) {
  for (const [kind, query] of Object.entries(QUERIES)) {
    const [operation] = await admin.createMaterializedView({ parent: table.instance.name, materializedViewId: `${age}_${kind}`, materializedView: { query } });
    await operation.promise();
  }
}

async function rows(instance, from) {
  const [preparedStatement] = await instance.prepareStatement({ query: `SELECT k, v FROM ${from}` });
  return (await instance.executeQuery({ preparedStatement }))[0].map(row => row.values.map(String).join()).sort();
}

// Views of the age `newest` lack the results with NULL, and all others have them.
async function agree(instanceId, ages) {
  const instance = bigtable.instance(instanceId);
  for (const [kind, query] of Object.entries(QUERIES)) {
    const all = await rows(instance, `(${query})`), kept = all.filter(row => !row.includes('null'));
    assert(kept.length && kept.length < all.length, `the table has too few NULLs: ${all}`);
    for (const age of ages)
      await until(`${age}_${kind} of ${instanceId} follows its rules`,
        async () => isDeepStrictEqual(await rows(instance, `${age}_${kind}`).catch(() => null), age === 'newest' ? kept : all));
  }
}

// Each call adds a pet with a species and one without, and takes the species from the last call's pet.
async function change(...ages) {
  round++;
  await table.insert([{ key: `a${round}`, data: { cf: { species: 'cat', name: 'Ada' } } }, { key: `b${round}`, data: { cf: { name: 'Bo' } } }]);
  if (round > 1) await table.row(`a${round - 1}`).deleteCells(['cf:species']);
  await agree('views', ages);
}

async function backUp(ages) {
  backups.push({ ages, id: JSON.parse(await strata('backup', 'create', VAULT, '--table', table.name, '--json')).backup });
}

const OLDER = ['released', 'unfinished'];
module.exports = {
  async byRelease() {
    await table.create({ families: ['cf'] });
    await create('released');
    await change('released');
    await backUp(['released']);
  },
  async beforeRollback() {
    await create('unfinished');
    await change(...OLDER);
  },
  afterRollback: () => change(...OLDER),
  async afterFinish() {
    await create('newest');
    await change(...OLDER, 'newest');
    await backUp([...OLDER, 'newest']);
    for (const [i, { id, ages }] of backups.entries()) {
      await strata('backup', 'restore', VAULT, id, '--table', table.name, '--as', `projects/upgrade/instances/restored${i}/tables/pets`);
      await agree(`restored${i}`, ages);
    }
  },
};
