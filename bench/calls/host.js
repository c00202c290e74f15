// host.js: the processes and temporary directories of this host, and waiting for them.
'use strict';
const { execFile, execFileSync } = require('child_process');
const fs = require('fs');
const os = require('os');
const { setTimeout: sleep } = require('timers/promises');
const { promisify } = require('util');

const READY_MS_MAX = 180000, POLL_MS = 100, TICKS_PER_S = 100, SECTOR_BYTES = 512;

// Calls `attempt` until it does not throw.
async function retry(attempt) {
  for (const end = Date.now() + READY_MS_MAX; ; await sleep(POLL_MS)) {
    try {
      return attempt();
    } catch (error) {
      if (Date.now() > end) throw error;
    }
  }
}

// Empty if the process has exited, or belongs to another user.
function procEntry(pid, name, read = fs.readFileSync) {
  try {
    return read(`/proc/${pid}/${name}`, 'utf8');
  } catch {
    return '';
  }
}

const allPids = () => fs.readdirSync('/proc').filter(name => /^\d+$/.test(name)).map(Number);
const commandLine = pid => procEntry(pid, 'cmdline').split('\0');
const workingDirectory = pid => procEntry(pid, 'cwd', fs.readlinkSync);
// 0: the process has exited.
const memoryMiB = (pid, file, name) => (new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(procEntry(pid, file))?.[1] ?? 0) / 1024;
// The resident memory since the process began.
const peakMiB = pid => memoryMiB(pid, 'status', 'VmHWM');
// Shared pages count once in a sum over processes.
const proportionalMiB = pid => memoryMiB(pid, 'smaps_rollup', 'Pss');
// An agent tells each task its limit. NaN: the process is no task.
const limitMiB = pid => /(?:^|\0)STRATA_MEMORY_LIMIT=(\d+)/.exec(procEntry(pid, 'environ'))?.[1] / 2 ** 20;

// The CPU time of a process, and that of its children that have ended.
function cpuSeconds(pid) {
  const fields = procEntry(pid, 'stat').split(') ').at(-1).split(' ').map(Number);
  return [11, 13].map(user => (fields[user] + fields[user + 1]) / TICKS_PER_S || 0);
}

// Maps the id of each thread of these processes to its CPU time. That is exact, while the times above come in ticks.
const threadSeconds = processes => new Map(processes.flatMap(({ pid }) =>
  [...procEntry(pid, 'task', fs.readdirSync)].map(thread => [thread, parseInt(procEntry(pid, `task/${thread}/schedstat`)) / 1e9])));

// What all processes have written to the device of a directory. NaN: it has none, as in tmpfs.
// A process's own count, in /proc, is many times too high for small synced writes.
function deviceBytes(dir) {
  execFileSync('sync', ['--file-system', dir]);
  const file = `/sys/dev/block/${execFileSync('stat', ['--printf=%Hd:%Ld', dir])}/stat`;
  return fs.existsSync(file) ? fs.readFileSync(file, 'utf8').trim().split(/ +/)[6] * SECTOR_BYTES : NaN;
}

// Like execFile with a promise, but the child does not outlive this process.
function execute(...args) {
  const ended = promisify(execFile)(...args), kill = () => ended.child.kill('SIGKILL');
  process.prependListener('exit', kill);
  ended.child.on('exit', () => process.off('exit', kill));
  return ended;
}

function signalAll(processes, signal) {
  for (const { pid } of processes) {
    try {
      process.kill(pid, signal);
    } catch (error) {
      if (error.code !== 'ESRCH') throw error;
    }
  }
}

const makeDirectory = () => fs.realpathSync(fs.mkdtempSync(`${os.tmpdir()}/strata-calls-`));

function removeDirectory(dir) {
  if (process.env.KEEP) console.error(`kept ${dir}`);
  else fs.rmSync(dir, { recursive: true, maxRetries: 5 });
}

module.exports = {
  retry, procEntry, allPids, commandLine, workingDirectory, peakMiB, proportionalMiB, limitMiB, cpuSeconds, threadSeconds, deviceBytes,
  execute, signalAll, makeDirectory, removeDirectory };
