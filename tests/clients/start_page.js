// A newcomer who types what docs/start.md shows must see what it promises.
//   node start_page.js BUILD_DIR      follows the page from a checkout
//   node start_page.js --installed    follows it from the installed packages, and replaces nothing
// The page's sh blocks run in order in one shell. A js block is saved under the name that the text
// before it gives. A text block is all that the sh block before it prints, on stderr too.
//
// From a checkout, two commands would install software, so they are replaced. `./dev run` only starts
// one machine on free ports and loads the sample, and `npm install` links the other tests' package.
const { spawnSync } = require('child_process');
const fs = require('fs');
const os = require('os');
const path = require('path');
const { assert, check, script } = require('./check');
const { dependencies } = require('./package.json');

const installed = process.argv[2] === '--installed';
const bin = installed ? '/usr/bin' : path.resolve(process.argv[2], 'bin');
const page = installed
  ? fs.readFileSync('/usr/share/doc/strata/docs/start.md', 'utf8').replace(/^### From a checkout.*?(?=^##)/ms, '')
  : fs.readFileSync(`${__dirname}/../../docs/start.md`, 'utf8').replace(/^### From the packages.*?(?=^##)/ms, '');
const blocks = [...page.matchAll(/^```(\w*)\n(.*?)^```$/gms)];
const client = '@google-cloud/datastore';
const REPLACEMENTS = `
./dev() {
  [ "$*" = run ] || exit 1
  build/dev/bin/strata up --machines 1 --datastore-port 0 --bigtable-port 0 --console-port 0
  build/dev/bin/strata sample '${__dirname}/../../samples/cities.tsv'
}
npm() {
  [ "$*" = 'init -y' ] && return
  [ "$*" = 'install ${client}@${parseInt(dependencies[client])}' ] || exit 1
  ln -s '${__dirname}/node_modules' .
}`;

function shellOf({ 1: language, 2: body, index: offset }, number) {
  if (language === 'sh') return `{\n${body}} &>"$HOME/output-${number}"`;
  if (language === 'js') {
    const [, name] = /Save this as `([^`]+)`[^`]*$/.exec(page.slice(0, offset));
    return `cat >${name} <<'PROGRAM'\n${body}PROGRAM`;
  }
  assert.strictEqual(language, 'text');
  return '';
}

async function follow(home) {
  const checkout = path.join(home, 'strata');
  fs.mkdirSync(`${checkout}/build/dev`, { recursive: true });
  fs.symlinkSync(bin, `${checkout}/build/dev/bin`);
  // No variable may lead the page's commands to the developer's own cluster.
  const env = Object.fromEntries(Object.entries(process.env)
    .filter(([name]) => !/^(STRATA_(DIR|CONTEXT)|XDG_|DATASTORE_|BIGTABLE_|GOOGLE_)/.test(name)));
  const options = { cwd: checkout, env: { ...env, HOME: home }, encoding: 'utf8' };

  await check('every command succeeds', () => {
    const text = ['set -e', installed ? '' : REPLACEMENTS, ...blocks.map(shellOf)].join('\n');
    const shell = spawnSync('bash', ['-c', text], { ...options, timeout: installed ? 600000 : 100000 });
    if (shell.status === 0) return;
    spawnSync(`${bin}/strata`, ['down', '--kill', '--dir', `${checkout}/.strata`], options);
    for (const name of fs.readdirSync(home).filter(name => name.startsWith('output-')))
      console.log(fs.readFileSync(`${home}/${name}`, 'utf8'));
    console.log(shell.stderr);
    assert.fail(`the shell ended with ${shell.signal ?? shell.status}`);
  });
  const outputs = [...blocks.entries()].filter(([, block]) => block[1] === 'text');
  assert(outputs.length > 0, 'the page shows no output');
  for (const [number, block] of outputs)
    await check(`the output of ${blocks[number - 1][2].trim().split('\n').pop()}`, () => {
      const output = fs.readFileSync(`${home}/output-${number - 1}`, 'utf8');
      assert.strictEqual(output.replace(/ +$/gm, ''), block[2]);
    });
}

script(async () => {
  const home = fs.mkdtempSync(path.join(os.tmpdir(), 'strata-start-'));
  await follow(home).finally(() => fs.rmSync(home, { recursive: true }));
});
