// A developer who follows docs/internals/new-service.md, or the README that it generates, must get a service that runs.
//   node new_service.js BUILD_DIR [CMAKE FLAGS…]
// The page's commands run in a copy of the checkout. Only `./dev run` is replaced: it configures the layers that a service needs,
// takes the cluster's own binaries from BUILD_DIR, and starts three machines without Strata's jobs.
const fs = require('fs');
const os = require('os');
const path = require('path');
const { assert, check, script } = require('./check');
const { shellIn } = require('./session');

const [build, ...flags] = process.argv.slice(2);
const LAYERS = ['base', 'proto', 'chassis', 'consensus', 'clustermgr'];
// With the build directory's own name, ccache has all objects but the service's.
const tree = `build/${path.basename(path.resolve(build))}`;
const functions = `
./dev() {
  [ "$*" = run ]
  cmake --preset dev -B '${tree}' '-DSTRATA_LAYERS=${LAYERS.join(';')}' ${flags.map(flag => `'${flag}'`).join(' ')}
  [ -e build/dev ] || ln -s '${path.basename(tree)}' build/dev
  mkdir -p build/dev/bin no-jobs
  cp -r '${path.resolve(build)}'/bin/{strata,clusterinit,clusteragent,clustermaster,new-service} build/dev/bin
  build/dev/bin/strata up --jobs no-jobs --datastore-port 0 --bigtable-port 0 --console-port 0
}`;
const indented = text => text.match(/^ {2,}\S.*/gm).map(line => line.trim());

async function namesCheck({ run }, checkout) {
  await check('a name that is no identifier is refused', () => {
    for (const name of ['', 'Guest', 'guest-book', '1guest', 'guest_', 'guest__book', 'g.b', 'a'.repeat(33)])
      assert.strictEqual(run(`strata new-service '${name}' --dir bad`).status, 2, name);
    assert(!fs.existsSync(`${checkout}/bad`));
  });
  await check('a service outside services/ is told to move there, and is not overwritten', () => {
    assert.match(run('strata new-service guest_book --dir other').stdout, /move it to services\/guest_book there/);
    assert.strictEqual(run("grep -r '@[A-Za-z]*@' other").status, 1, 'a placeholder is left');
    const again = run('strata new-service guest_book --dir other');
    assert.strictEqual(again.status, 1);
    assert.match(again.stdout, /there already/);
  });
}

// The page has removed its service and stopped the cluster.
async function readmeCheck({ run, step }, checkout) {
  const { stdout } = run('strata new-service guest_book');
  const readme = fs.readFileSync(`${checkout}/services/guest_book/README.md`, 'utf8');
  const [inCluster, alone] = readme.split('\n\n').filter(text => text.startsWith('    ')).map(indented);

  await check('the README has the steps that the command prints', () => assert.deepStrictEqual(inCluster, indented(stdout)));
  await check('the daemon serves by itself on TCP, counts, and ends well at SIGTERM', () => {
    // A loopback address of its own keeps the README's ports apart from all others on this host.
    const host = `127.77.${process.pid >> 8 & 255}.${process.pid % 250 + 1}`;
    const commands = [inCluster[0], "trap 'kill $! 2>/dev/null || true' EXIT", ...alone, 'wait $!'];
    return step({
      command: commands.join('\n').replaceAll('127.0.0.1', host),
      output: `…listens on ${host}:7900,…Hello, Ada!…guest_book_greeted_total 1\n…`,
    });
  });
}

script(async () => {
  const home = fs.mkdtempSync(path.join(os.tmpdir(), 'strata-service-')), checkout = `${home}/strata`;
  const shell = shellIn(home, checkout, {
    functions,
    varying: /^strata (ps|names|logs|page) /,
    repeated: /^strata (ps|names|logs) /,
  });
  try {
    for (const name of [...LAYERS, 'cmake', 'tools/protoc-gen-strata', 'tests/support', 'packages/programs.txt', 'CMakeLists.txt', 'CMakePresets.json'])
      fs.cpSync(path.join(__dirname, '../..', name), `${checkout}/${name}`, { recursive: true });
    await shell.follow('internals/new-service.md');
    await namesCheck(shell, checkout);
    await readmeCheck(shell, checkout);
  } finally {
    shell.run('build/dev/bin/strata down --kill --dir .strata');
    fs.rmSync(home, { recursive: true });
  }
});
