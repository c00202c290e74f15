// report.js: prints the results of the suites orders and table.
'use strict';
const { sum, show, median, spread, save, printTable } = require('../report');

const KINDS = ['queryserver', 'txserver', 'tabletserver', 'compactor', 'blockserver', 'primary', 'standby'];
const isWhole = operation => ['load', 'count', 'sum', 'export', 'index'].includes(operation);
const unitOf = operation => `CPU in us for each ${isWhole(operation) ? 'row' : 'call'}`;
const COMPARED = ['ms', 'settled, ms', 'calls/s', "servers' CPU"];

function figuresOf(side, operation, result) {
  const times = operation === 'load' ? 1 : result.done, us = seconds => seconds * 1e6 / times / (isWhole(operation) ? side.rows : 1);
  const all = sum(Object.values(result.kinds)), kinds = KINDS.filter(kind => kind in result.kinds);
  const figures = {
    ...isWhole(operation) ? { ms: result.seconds * 1000 / times, 'settled, ms': result.settled_s * 1000 }
      : { 'calls/s': times / result.seconds, 'p50, us': result.p50_us, 'p99, us': result.p99_us },
    "servers' CPU": us(all),
    ...Object.fromEntries(kinds.map(kind => [kind, us(result.kinds[kind])])),
    others: side.build && us(Math.max(0, all - sum(kinds.map(kind => result.kinds[kind])))),
    client: us(result.cpu_s),
    retries: result.retried || undefined,
  };
  return Object.fromEntries(Object.entries(figures).filter(([, value]) => Number.isFinite(value)));
}

function printResult(side, operation, result) {
  save(`${side.name}: ${operation}`, figuresOf(side, operation, result));
  const figures = Object.entries(figuresOf(side, operation, result)).map(([name, value]) => `${name} ${show(value)}`);
  console.log(`${side.name}: ${operation}, at ${Math.round(process.uptime())} s: ${figures.join('; ')}`);
}

function printOperation(sides, operation) {
  const roundsOf = side => side.results[operation].map(result => figuresOf(side, operation, result));
  const series = (side, name) => roundsOf(side).map(figures => figures[name] ?? 0);
  const cell = (side, name) => {
    const values = series(side, name), ratio = median(values) / median(series(sides[0], name));
    if (!COMPARED.includes(name)) return show(median(values));
    return (values.length > 1 ? spread(values) : show(values[0])) + (side === sides[0] ? '' : ` x${Number(ratio.toPrecision(3))}`);
  };
  printTable(`${operation}; ${unitOf(operation)}`, sides.map(side => ({
    '': side.name, ...Object.fromEntries(roundsOf(side).flatMap(Object.keys).map(name => [name, cell(side, name)])) })));
}

function printSummary(sides, operations) {
  console.log(`\n== Summary, after ${Math.round(process.uptime())} s. "x" is the ratio to the first row. "settled" and CPU times include deferred work.`);
  for (const operation of operations) {
    const measured = sides.filter(side => side.results[operation]);
    if (measured.length) printOperation(measured, operation);
  }
  printTable('after the warm-up', sides.map(side => ({ '': side.name, 'one copy of the data, and the caches': side.description })));
}

module.exports = { KINDS, printResult, printSummary };
