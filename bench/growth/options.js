// options.js: the command line of ./run.
'use strict';
const fs = require('fs');
const path = require('path');
const { parseArgs } = require('util');
const { parseBuild } = require('../calls/cluster');
const { LAYOUTS, LOADS } = require('./layouts');

const COUNT = '[1-9]\\d*', listOf = names => `(${names.join('|')})(,(${names.join('|')}))*`;
// Each has its default, its form and its meaning.
const FLAGS = {
  phases: ['threads,growth,shrink', listOf(['threads', 'growth', 'shrink']), 'The phase shrink has the spike too, and needs growth.'],
  layouts: [Object.keys(LAYOUTS).join(), listOf(Object.keys(LAYOUTS)), 'The clusters of the phase threads.'],
  loads: [Object.keys(LOADS).join(), listOf(Object.keys(LOADS)), 'Its loads.'],
  rounds: [5, COUNT, 'Its rounds of each load, after one that warms up.'],
  'round-seconds': [3, COUNT, 'The length of such a round.'],
  millicores: [250, COUNT, 'The CPU quota of each machine.'],
  'period-ms': [20, COUNT, 'The period of the quota.'],
  rows: [50000, `${COUNT}00`, 'The orders in the database, a multiple of 100.'],
  connections: [24, COUNT, 'The connections of a load in the phases growth and shrink.'],
  outstanding: [32, COUNT, 'The calls in flight on each connection, at most.'],
  'update-percent': [50, '\\d\\d?|100', 'The share of updates among lookups and updates.'],
  'before-seconds': [60, COUNT, 'The time at saturation on three machines.'],
  'growth-seconds': [180, COUNT, 'The time at saturation from the first join on.'],
  'paced-percent': [10, COUNT, 'The paced load, as a share of the rate of six machines.'],
  'stage-seconds': [20, COUNT, 'The length of the spike, and of each calm stage.'],
  drain: ['6,2,4', '[2-6](,[2-6]){0,2}', 'The machines that are drained, in this order.'],
  hold: ['no', 'yes|no', 'Keep the last cluster, or one that fails, running until Ctrl-C.'],
  generator: ['', '.*', 'The path of bench_calls. The default is that of the last DIR that has one.'],
};
const USAGE = `usage: bench/growth/run [NAME=]DIR... [FLAGS]
DIR is a build directory, or a directory of programs.
${Object.entries(FLAGS).map(([name, [value, , meaning]]) => `  --${name} ${value}  `.padEnd(34) + meaning).join('\n')}`;

function parse() {
  const { values, positionals } = parseArgs({
    options: Object.fromEntries(Object.keys(FLAGS).map(name => [name, { type: 'string' }])), allowPositionals: true });
  const options = { builds: positionals.map(parseBuild) };
  for (const [name, [preset, form]] of Object.entries(FLAGS)) {
    const value = values[name] ?? preset;
    if (!new RegExp(`^(${form})$`).test(value)) throw new Error(`--${name} cannot be "${value}"`);
    options[name] = typeof preset === 'number' ? Number(value) : value;
  }
  if (!options.builds.length) throw new Error('name at least one directory');
  if (options.phases.includes('shrink') && !options.phases.includes('growth')) throw new Error('the phase shrink needs growth');
  if (options.millicores * options['period-ms'] < 1000) throw new Error('the quota must be at least 1 ms in a period');
  const generator = options.generator || options.builds.map(build => `${build.programs}/bench_calls`).findLast(file => fs.existsSync(file));
  if (!generator) throw new Error('no directory has bench_calls: build it, or give --generator');
  if (process.getuid()) throw new Error('this benchmark needs root, for network namespaces and cgroups');
  return { ...options, generator: path.resolve(generator) };
}

try {
  module.exports = parse();
} catch (error) {
  console.error(`${error.message}\n${USAGE}`);
  process.exit(2);
}
