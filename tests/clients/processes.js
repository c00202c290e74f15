// processes.js: the processes of the cluster that this test started, as the kernel knows them, so that a test need not believe `strata`.
const fs = require('fs');

// Each has its id, its machine, the path of its binary, and a name: "txserver/0", "master:m1", "agent:m1".
const processes = (dir = process.env.STRATA_DIR) => fs.readdirSync('/proc').filter(entry => /^\d+$/.test(entry)).flatMap(pid => {
  try {
    const env = Object.fromEntries(fs.readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0').map(item => item.split('=')));
    if (env.STRATA_CELL_DIR !== dir) return [];
    const name = env.STRATA_TASK || `${env.STRATA_ROLE}:${env.STRATA_MACHINE}`;
    return [{ pid: Number(pid), machine: env.STRATA_MACHINE, binary: fs.readlinkSync(`/proc/${pid}/exe`), name }];
  } catch {
    return []; // it has ended, or belongs to another user
  }
});

module.exports = { processes };
