// quota.js: the cgroup that limits one machine's CPU time. The agent makes its tasks' cgroups below it.
'use strict';
const { execFileSync } = require('child_process');
const fs = require('fs');

const IS_V2 = fs.existsSync('/sys/fs/cgroup/cgroup.controllers');

class Quota {
  constructor(host) {
    this.dir = `/sys/fs/cgroup${IS_V2 ? '' : '/cpu'}/strata-growth-${process.pid}-m${host}`;
    fs.mkdirSync(this.dir);
    // A command that follows these words runs in the cgroup.
    this.enter = ['sh', '-c', 'echo $$ >"$0" && exec "$@"', `${this.dir}/cgroup.procs`];
  }

  set(millicores, periodMs) {
    const quotaUs = millicores * periodMs, periodUs = 1000 * periodMs;
    const files = IS_V2 ? { 'cpu.max': `${quotaUs} ${periodUs}` } : { 'cpu.cfs_period_us': periodUs, 'cpu.cfs_quota_us': quotaUs };
    for (const [name, value] of Object.entries(files)) fs.writeFileSync(`${this.dir}/${name}`, String(value));
  }

  // `cgroups` is the text of /proc/PID/cgroup.
  isAmong(cgroups) {
    return cgroups.includes(this.dir.split('/').at(-1));
  }

  throttledPeriods() {
    return Number(/^nr_throttled (\d+)/m.exec(fs.readFileSync(`${this.dir}/cpu.stat`, 'utf8'))[1]);
  }

  // A killed process leaves its cgroup a moment later.
  remove() {
    execFileSync('sh', ['-c', 'for i in $(seq 100); do find "$0" -type d -delete && exit; sleep 0.1; done; exit 1', this.dir], { stdio: 'pipe' });
  }
}

module.exports = { Quota };
