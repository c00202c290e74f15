// cluster.js: the command that the tests of stored data run, the folders of their clusters, and the archives in ../released.
const { execFile, execFileSync, spawnSync } = require('child_process');
const fs = require('fs');
const os = require('os');
const path = require('path');
const { promisify } = require('util');
const { assert, until } = require('../check');

const RELEASED = path.join(__dirname, '../released');
// A local cluster with zones records the path of its directory in its jobs, so its archive opens only where it was made.
const ZONES_FOLDER = '/tmp/strata-archive-zones';
const NOT_ARCHIVED = ['sockets', 'agent/logs', 'init.log', 'agent.log', 'master.log', 'relay.log', 'command.log'];

let bin, version;
const run = (program, ...args) => execFileSync(program, args, { encoding: 'utf8', stdio: 'pipe' });
const command = () => `${bin}/strata`;
const strata = (...args) => run(command(), ...args);
const attempt = (...args) => spawnSync(command(), args, { encoding: 'utf8' });
// The script's clients run meanwhile, and so see their connections end.
const down = (...flags) => promisify(execFile)(command(), ['down', ...flags]);

// All further commands are those of this directory of programs. Returns their version.
function use(programs) {
  bin = path.resolve(programs);
  return version = strata('--version').match(/ ([\d.]+)/)[1];
}
const isAtLeast = release => version.localeCompare(release, 'en', { numeric: true }) >= 0;

// Both take the output of `strata upgrade status`. A process hears of a new level a moment after the clustermasters have stored it.
const isNewestLevel = status => status.match(/ \d+ of \d+ /g)?.every(text => / (\d+) of \1 /.test(text));
const untilNewestLevel = (ask = () => strata('upgrade', 'status')) => until('every process has the newest level', async () => isNewestLevel(await ask()));

function removeFolder(folder) {
  attempt('down', '--kill', '--dir', `${folder}/cell`);
  fs.rmSync(folder, { recursive: true, force: true });
}

// Runs `work` with a new folder, whose directory `cell` is the cluster of all commands meanwhile.
async function inFolder(work, folder = fs.mkdtempSync(path.join(os.tmpdir(), 'strata-formats-'))) {
  const outer = process.env.STRATA_DIR;
  process.env.STRATA_DIR = `${folder}/cell`;
  try {
    return await work(folder);
  } finally {
    removeFolder(folder);
    if (outer) process.env.STRATA_DIR = outer;
    else delete process.env.STRATA_DIR;
  }
}

function inZonesFolder(work) {
  removeFolder(ZONES_FOLDER); // A test that was killed has left it behind.
  fs.mkdirSync(ZONES_FOLDER, 0o700);
  return inFolder(work, ZONES_FOLDER);
}

const archivePath = name => `${RELEASED}/${name}.tar.xz`;
const archivesIn = directory => fs.readdirSync(`${RELEASED}/${directory}`).filter(file => file.endsWith('.tar.xz')).map(file => path.join(directory, path.basename(file, '.tar.xz')));
const assertUnwritten = name => assert(!fs.existsSync(archivePath(name)), `${archivePath(name)} is there already, and an archive is never made again`);

// Returns the answers that the archive's release gave.
function unpack(folder, name) {
  run('tar', '-xf', archivePath(name), '-C', folder);
  return JSON.parse(fs.readFileSync(`${folder}/answers.json`));
}

function pack(folder, name, answers, members = ['cell']) {
  const archive = archivePath(name);
  assertUnwritten(name);
  fs.writeFileSync(`${folder}/answers.json`, JSON.stringify(answers));
  run('find', ...members.map(member => `${folder}/${member}`), '-type', 'f', '-size', '+64k', '-exec', 'fallocate', '--dig-holes', '{}', ';');
  fs.mkdirSync(path.dirname(archive), { recursive: true });
  run('tar', '-cJSf', archive, '-C', folder, '--owner=0', '--group=0', ...NOT_ARCHIVED.map(file => `--exclude=${file}`), ...members, 'answers.json');
  return `${archive}: ${fs.statSync(archive).size} bytes`;
}

module.exports = { archivesIn, assertUnwritten, attempt, command, down, inFolder, inZonesFolder, isAtLeast, isNewestLevel, pack, run, strata, unpack, untilNewestLevel, use };
