// disk.js: a file system on its own loop device, which can hang or be slow without affecting any other.
'use strict';
const { execFileSync } = require('child_process');
const fs = require('fs');

const SPARSE_SIZE = '32G';
// A durable append needs three writes. It then takes 50 ms, instead of about 0.5 ms.
const SLOW_WRITES_PER_S = 60;
const EXIT_POLLS_MAX = 100;
const CGROUPS = fs.existsSync('/sys/fs/cgroup/blkio')
  ? { root: '/sys/fs/cgroup/blkio', file: 'blkio.throttle.write_iops_device', slow: SLOW_WRITES_PER_S, fast: 0 }
  : { root: '/sys/fs/cgroup', file: 'io.max', slow: `wiops=${SLOW_WRITES_PER_S}`, fast: 'wiops=max' };

/** @type {(program: string, ...args: string[]) => string} */
const run = (program, ...args) => execFileSync(program, args, { encoding: 'utf8', stdio: 'pipe' }).trim();

class Disk {
  /** @param {string} dir The mount point to create. */
  constructor(dir) {
    this.dir = dir;
    fs.mkdirSync(dir);
    // A kernel thread would write the journal, and so escape the throttle.
    run('mkfs.ext4', '-q', '-O', '^has_journal', '-N', '16384', `${dir}.img`, SPARSE_SIZE);
    run('mount', '-o', 'loop,noatime,noinit_itable', `${dir}.img`, dir);
    this.device = run('mountpoint', '--fs-devno', dir);
  }

  freeze() {
    run('fsfreeze', '--freeze', this.dir);
    this.undo = () => run('fsfreeze', '--unfreeze', this.dir);
  }

  /** @param {number[]} pids The processes that use the disk. Their later children are throttled too. */
  throttle(pids) {
    this.cgroup = fs.mkdtempSync(`${CGROUPS.root}/strata-disk-`);
    for (const pid of pids) fs.writeFileSync(`${this.cgroup}/cgroup.procs`, String(pid));
    const limit = value => fs.writeFileSync(`${this.cgroup}/${CGROUPS.file}`, `${this.device} ${value}`);
    limit(CGROUPS.slow);
    this.undo = () => limit(CGROUPS.fast);
  }

  heal() {
    this.undo?.();
    this.undo = undefined;
  }

  /** The disk must be healed, and its processes must have been killed. */
  remove() {
    run('umount', '--lazy', this.dir);
    if (!this.cgroup) return;
    // A killed process leaves its namespace before its last thread leaves the cgroup.
    for (let tries = 0; tries < EXIT_POLLS_MAX && fs.readFileSync(`${this.cgroup}/cgroup.procs`).length; tries++) run('sleep', '0.1');
    fs.rmdirSync(this.cgroup);
  }
}

module.exports = { Disk };
