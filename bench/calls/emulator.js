// emulator.js: Google's Bigtable emulator as a side of a comparison (turns.js). It keeps one copy
// of the table, in memory.
'use strict';
const { spawn } = require('child_process');
const fs = require('fs');
const { generate, warmUpFlags } = require('./generator');
const { retry } = require('./host');

const PROGRAM = '/usr/lib/google-cloud-sdk/platform/bigtable-emulator/cbtemulator';

class Emulator {
  static missing = !fs.existsSync(PROGRAM) && "Google's emulator is left out: the package google-cloud-cli-bigtable-emulator is not installed";

  constructor(loads) {
    Object.assign(this, { name: "Google's emulator", loads });
  }

  async open() {
    const env = { ...process.env, METADATA_SERVER_DETECTION: 'none' };
    let output = '';
    this.child = spawn(PROGRAM, ['-host', '127.0.0.1', '-port', '0'], { env, stdio: ['ignore', 'pipe', 'ignore'] });
    this.child.stdout.on('data', text => output += text);
    this.address = await retry(() => {
      const [address] = /127\.0\.0\.1:\d+(?=\n)/.exec(output) ?? [];
      if (!address) throw new Error(`it names no address: ${output}`);
      return address;
    });
    this.measure({ operation: 'create-table' });
    this.measure({ operation: 'fill-rows', outstanding: 8 });
  }

  warm(operation) {
    const flags = warmUpFlags(operation);
    if (flags) this.measure(flags);
  }

  measure(flags) {
    return generate({ address: this.address, ...flags }, this.processes());
  }

  processes() {
    return [{ pid: this.child.pid, kind: 'emulator', hasPort: true }];
  }

  rest() {
    this.child.kill('SIGSTOP');
  }

  resume() {
    this.child.kill('SIGCONT');
  }

  close() {
    this.child?.kill('SIGKILL');
  }
}

module.exports = { Emulator };
