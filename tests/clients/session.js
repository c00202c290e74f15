// session.js: follows a page of the manual from top to bottom, as a reader does in one shell.
// - Each command of a console block must succeed, and print what the page shows, on stdout and stderr together.
//   "…" stands for any text. Spaces may differ, and so may the numbers in the output of the commands that `varying` matches.
// - A diff block changes the file that the text before it names last. Any other block is saved under that name.
const { spawnSync } = require('child_process');
const fs = require('fs');
const path = require('path');
const { assert, check, sleep } = require('./check');
const { stepsOf } = require('./transcript');

const REPEAT_MS = 60000;

function matches(output, shown, numbersVary) {
  const plain = text => text.replace(/ +/g, ' ').replace(/ ?\n ?/g, '\n').trim();
  const parts = plain(shown).split(/\s*…\s*/).map(part => part.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'));
  const pattern = parts.join('.*');
  return new RegExp(`^${numbersVary ? pattern.replace(/\d+/g, '\\d+') : pattern}$`, 's').test(plain(output));
}

function patch(file, diff) {
  let text = fs.readFileSync(file, 'utf8');
  for (const hunk of diff.split(/^@@\n/m)) {
    const side = other => hunk.replace(new RegExp(`^[${other}].*\n`, 'gm'), '').replace(/^./gm, '');
    assert(text.includes(side('+')), `${file} lacks these lines:\n${side('+')}`);
    text = text.replace(side('+'), () => side('-'));
  }
  fs.writeFileSync(file, text);
}

// `home` takes the shell's variables between two commands. `functions` is shell text that replaces commands.
// A command that `repeated` matches changes nothing, and is repeated until the cluster has caught up with the page.
function shellIn(home, cwd, { functions = '', varying = /$^/, repeated = /$^/, env = {} }) {
  // No variable may lead the page's commands to the developer's own cluster, or to a proxy.
  const inherited = Object.entries(process.env)
    .filter(([name]) => !/^(STRATA_(DIR|CONTEXT|SEED)|XDG_CONFIG|DATASTORE_|BIGTABLE_|GOOGLE_)|_proxy$/i.test(name));
  const options = { cwd, encoding: 'utf8', env: { ...Object.fromEntries(inherited), METADATA_SERVER_DETECTION: 'none', ...env } };
  const variables = path.join(home, 'variables');
  const run = command => spawnSync('bash', ['-c',
    `exec 2>&1; set -eo pipefail; . '${variables}'\n${functions}\n${command}\nexport -p >'${variables}'`], options);

  fs.writeFileSync(variables, '');
  async function step({ command, output }) {
    for (const end = Date.now() + REPEAT_MS; ; await sleep(200)) {
      const { status, stdout } = run(command);
      if (status === 0 && matches(stdout, output, varying.test(command))) return;
      if (repeated.test(command) && Date.now() < end) continue;
      console.log(`The page shows:\n${output}The command printed:\n${stdout}`);
      assert.fail(`the exit code is ${status}, and the output is above`);
    }
  }

  // Stops at the first command that fails, because the later ones depend on it. `adapt` puts the test's addresses into the page.
  async function follow(name, adapt = text => text) {
    const page = adapt(fs.readFileSync(path.join(__dirname, '../../docs', name), 'utf8'));
    const blocks = [...page.matchAll(/^```(\w+)\n(.*?)^```$/gms)];
    assert(blocks.some(block => block[1] === 'console'), `${name} shows no command`);
    for (const { 0: block, 1: language, 2: body, index } of blocks) {
      if (language !== 'console') {
        const file = path.join(cwd, /`([^`]+)`:\s*$/.exec(page.slice(0, index))[1]);
        (language === 'diff' ? patch : fs.writeFileSync)(file, body);
        continue;
      }
      for (const next of stepsOf(block)) {
        let passed = false;
        await check(next.command, async () => { await step(next); passed = true; });
        assert(passed, `the rest of ${name} is not followed`);
      }
    }
  }
  return { run, step, follow };
}

module.exports = { shellIn };
