// Every backup and export that a release has stored gives today's cluster the data that the release had. Each goes into a new cluster, as
// after a disaster.   node backups.js BUILD [VERSION…]
const fs = require('fs');
const { assert, check, script } = require('../check');
const { archivesIn, inFolder, strata, unpack, use } = require('./cluster');
const data = require('./data');

use(`${process.argv[2]}/bin`);
// An export has only entities. These questions need neither a table nor a composite index.
const IN_EXPORT = ['entities', 'byProperty', 'links', 'byUser', 'byInnerKey', 'byForeignKey', 'accounts'];

const inNewCluster = (then, fill) => inFolder(async () => {
  data.up('--machines', '1');
  fill();
  await data.awaitBackfills();
  await data.answersAre(then);
  data.assertSound();
});

const restores = (then, ...target) => inNewCluster(then, () => {
  assert.match(strata('backup', 'verify', ...target), /^whole/);
  strata('backup', 'restore', ...target);
});

function asExported(then) {
  const exported = structuredClone(data.only(then, question => IN_EXPORT.includes(question)));
  for (const { key, properties: { user, target } } of exported.links) {
    // Google's format has a type of its own for App Engine's users, whose fields have no flag for indexing.
    for (const field of Object.values(user?.entityValue.properties ?? {})) delete field.excludeFromIndexes;
    // 0.2.0 stored a key inside an entity value without its project. An import fills that in, as a commit does.
    if (target) target.entityValue.key.partitionId ??= key.partitionId;
  }
  return exported;
}

const imports = (then, exports) => inNewCluster(asExported(then), () => {
  for (const project of fs.readdirSync(exports)) strata('import', `${exports}/${project}`, '--project', project);
});

script(async () => {
  const names = process.argv.length > 3 ? process.argv.slice(3).map(version => `backups/${version}`) : archivesIn('backups');
  for (const name of names) await inFolder(async folder => {
    const then = unpack(folder, name);
    await check(`${name}: the backup restores`, () => restores(then, `${folder}/plain`));
    if (fs.existsSync(`${folder}/encrypted`))
      await check(`${name}: the encrypted backup restores`, () => restores(then, `${folder}/encrypted`, '--key-file', `${folder}/backup.key`));
    await check(`${name}: the exports import`, () => imports(then, `${folder}/exports`));
  });
});
