// descriptors.js: .proto files as trees, through protoc's text form of their descriptors. For the checkers of protocols.
// A message of that form is an array of [name, value], where a value is a text or another such array.
'use strict';
const fs = require('fs');
const os = require('os');
const path = require('path');
const { execFileSync } = require('child_process');

const all = (block, name) => block.filter((pair) => pair[0] === name).map((pair) => pair[1]);
const one = (block, name) => all(block, name)[0];

function protosUnder(dir, name) {
  if (!fs.existsSync(path.join(dir, name))) return [];
  return fs.readdirSync(path.join(dir, name), { withFileTypes: true }).flatMap((entry) => {
    const inner = path.posix.join(name, entry.name);
    if (entry.isDirectory()) return protosUnder(dir, inner);
    return inner.endsWith('.proto') ? [inner] : [];
  });
}

// The bytes of a FileDescriptorSet. `flags` are further flags of protoc.
function compile(includes, files, flags = []) {
  const tmp = fs.mkdtempSync(path.join(os.tmpdir(), 'descriptors-'));
  try {
    const set = path.join(tmp, 'set');
    execFileSync('protoc', [...includes.map((dir) => `-I${dir}`), `--descriptor_set_out=${set}`, ...flags, ...files], { stdio: 'pipe' });
    return fs.readFileSync(set);
  } finally {
    fs.rmSync(tmp, { recursive: true });
  }
}

// `lines` is an iterator, which inner messages move on.
function parseText(lines) {
  const block = [];
  for (let next; !(next = lines.next()).done;) {
    const line = next.value.trim();
    if (line === '}') break;
    const open = line.match(/^(\S+) \{$/);
    const scalar = line.match(/^([^:]+): (.*)$/);
    if (open) block.push([open[1], parseText(lines)]);
    else if (scalar) block.push([scalar[1], scalar[2].replace(/^"(.*)"$/, '$1')]);
  }
  return block;
}

// An option that one of the files `extensions` defines gets its name, such as "[google.api.http]". Other options have only a number.
function filesOf(set, includes = [], extensions = []) {
  const text = execFileSync('protoc',
    [...includes.map((dir) => `-I${dir}`), '--decode=google.protobuf.FileDescriptorSet', 'google/protobuf/descriptor.proto', ...extensions],
    { input: set, maxBuffer: 1 << 28, stdio: 'pipe' });
  return all(parseText(text.toString().split('\n').values()), 'file');
}

module.exports = { all, one, protosUnder, compile, filesOf };
