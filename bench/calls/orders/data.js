// data.js: the files of one side. Its servers use the directory `work`. Before they first change the
// loaded data it is copied, and each later turn begins by undoing the changes from that copy. So no turn
// meets the index, the tombstones or the old versions of an earlier one.
'use strict';
const { execFileSync } = require('child_process');
const fs = require('fs');
const { makeDirectory, removeDirectory } = require('../host');
const options = require('../options');

const remove = path => fs.rmSync(path, { recursive: true, force: true });

function removeChanged(dir, original) {
  for (const name of fs.readdirSync(dir)) {
    const [now, then] = [dir, original].map(parent => fs.lstatSync(`${parent}/${name}`, { bigint: true, throwIfNoEntry: false }));
    if (now.isDirectory() && then?.isDirectory()) removeChanged(`${dir}/${name}`, `${original}/${name}`);
    else if (now.mtimeNs !== then?.mtimeNs || now.size !== then.size) remove(`${dir}/${name}`);
  }
}

// Without the sync, the kernel would write the copy during the measurements.
function copyMissing(from, to) {
  execFileSync('cp', ['--archive', '--update', '--no-target-directory', from, to]);
  execFileSync('sync', ['--file-system', to]);
}

class Data {
  constructor(name) {
    const dir = options.data ? `${options.data}/${name.replace(/[^\w.-]/g, '_')}` : makeDirectory();
    fs.mkdirSync(`${dir}/work`, { recursive: true });
    fs.chmodSync(dir, 0o711); // PostgreSQL may run as another user
    this.dir = fs.realpathSync(dir);
    Object.assign(this, { work: `${this.dir}/work`, copy: `${this.dir}/copy`, mark: `${this.dir}/loaded` });
    if (!options.data) process.on('exit', () => removeDirectory(dir));
  }

  isLoaded() {
    return fs.existsSync(this.mark);
  }

  markLoaded() {
    fs.writeFileSync(this.mark, '');
  }

  clear() {
    [this.mark, this.copy, this.work].forEach(remove);
    fs.mkdirSync(this.work, 0o700);
  }

  reset(needsCopy) {
    if (fs.existsSync(this.copy)) {
      removeChanged(this.work, this.copy);
      copyMissing(this.copy, this.work);
    } else if (needsCopy) {
      remove(`${this.copy}.new`);
      copyMissing(this.work, `${this.copy}.new`);
      fs.renameSync(`${this.copy}.new`, this.copy);
    }
  }
}

module.exports = { Data };
