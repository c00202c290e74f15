// generator.js: runs bench_calls, the load generator.
'use strict';
const { execFileSync } = require('child_process');
const options = require('./options');

const WARM_READS_S = 1, PASS_S_MAX = 600, QUERY_ROWS = 20;

const isBigtable = operation => ['read', 'write', 'scan', 'create-table', 'fill-rows'].includes(operation);

// `flags.address` is the server's. A flag that is true takes no value, and one that is false or missing is left out.
function generatorArguments({ address, ...flags }) {
  const table = isBigtable(flags.operation) ? 'table-' : '';
  const all = { rows: options[`${table}rows`], 'value-bytes': options[`${table}value-bytes`], seconds: options.seconds, ...flags };
  const words = Object.entries(all).flatMap(([name, value]) => value ? [`--${name}`, ...value === true ? [] : [String(value)]] : []);
  return address ? [address, ...words] : words;
}

// Returns the generator's report. Its list of processes has the members of `processes` too.
function generate(flags, processes = []) {
  let result;
  try {
    const words = generatorArguments({ ...flags, pids: processes.map(({ pid }) => pid).join() });
    result = JSON.parse(execFileSync(options.generator, words, { encoding: 'utf8', stdio: 'pipe' }));
  } catch (error) {
    // The error's own message has the whole command line, with the token.
    throw new Error(`${flags.operation ?? 'watching'}: ${error.stderr?.trim() || `the generator ended with ${error.signal ?? error.code}`}`, { cause: error });
  }
  return { ...result, processes: result.processes.map((used, index) => ({ ...processes[index], ...used })) };
}

// The flags of a run that fills the caches for an operation, or null if it needs none.
function warmUpFlags(operation) {
  const everyRow = calls => ({ operation, 'in-order': true, calls, seconds: PASS_S_MAX });
  if (operation === 'lookup' || operation === 'upsert') return everyRow(options.rows);
  if (operation === 'query') return everyRow(options.rows / QUERY_ROWS);
  return operation === 'read' ? { operation, seconds: Math.min(WARM_READS_S, 2 * options.seconds) } : null;
}

module.exports = { isBigtable, generatorArguments, generate, warmUpFlags };
