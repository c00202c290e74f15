// The order of keys and the numbers of index entries that docs/guide/schema-design.md shows must be Strata's, because readers
// design by them. The counter that it advises must keep the entity's other properties.   node schema_design.js STRATA
const fs = require('fs');
const os = require('os');
const path = require('path');
const { script } = require('./check');
const { shellIn } = require('./session');

script(async () => {
  const home = fs.mkdtempSync(`${os.tmpdir()}/strata-schema-`);
  const env = { PATH: `${path.dirname(path.resolve(process.argv[2]))}:${process.env.PATH}`, STRATA_DIR: `${home}/cluster` };
  const shell = shellIn(home, home, { env });
  try {
    await shell.step({ command: 'strata up --machines 1 --enforce-indexes --datastore-port 0 --bigtable-port 0', output: '…' });
    await shell.follow('guide/schema-design.md');
    fs.symlinkSync(`${__dirname}/node_modules`, `${home}/node_modules`);
    await shell.follow('guide/datastore.md', page => /^### Counters\n.*?(?=^##)/ms.exec(page)[0]);
    await shell.step({ command: 'strata delete Page/home && node count.mjs', output: '1' });
  } finally {
    shell.run('strata down --kill');
    fs.rmSync(home, { recursive: true });
  }
});
