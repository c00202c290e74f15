// The programs of docs/guide/bigtable.md must print what the page shows, because readers paste
// them. ../bigtable_cells.js runs them on its cluster.
const { execFile } = require('child_process');
const fs = require('fs');
const os = require('os');
const path = require('path');
const { format, promisify } = require('util');
const { assert, check } = require('../check');
const { sectionsOf, stepsOf } = require('../transcript');

const EXAMPLES = ['Aggregates', 'Authorized views', 'Change streams'];
const PROGRAM = /Save this as `([^`]+)`:\n\n```js\n(.*?)^```$/ms;

// A program runs in this process, because loading Google's client again would take a second.
async function outputOf(command, cwd) {
  const program = /^node (\S+)$/.exec(command)?.[1];
  if (!program) {
    const line = `strata() { "$STRATA" "$@" 2>&1; }; ${command}`;
    return (await promisify(execFile)('bash', ['-c', line], { cwd })).stdout;
  }
  const { log } = console;
  let output = '';
  console.log = (...values) => { output += `${format(...values)}\n`; };
  await import(path.join(cwd, program)).finally(() => { console.log = log; });
  return output;
}

async function follow(cwd) {
  const sections = sectionsOf('bigtable.md');

  fs.symlinkSync(path.join(__dirname, '../node_modules'), `${cwd}/node_modules`);
  for (const title of ['Set up the examples', ...EXAMPLES]) {
    const [, name, program] = PROGRAM.exec(sections[title]);
    fs.writeFileSync(path.join(cwd, name), program);
  }
  for (const title of EXAMPLES)
    await check(`the guide's example: ${title}`, async () => {
      for (const { command, output } of stepsOf(sections[title]))
        assert.strictEqual(await outputOf(command, cwd), output);
    });
}

module.exports = async () => {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'strata-guide-'));
  await follow(directory).finally(() => fs.rmSync(directory, { recursive: true }));
};
