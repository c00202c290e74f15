// report.js: keeps and prints the results of the suite steady. A result maps headings to numbers.
'use strict';
const options = require('../options');
const { column, show, median, spread, save, printTable } = require('../report');

const READ_FIGURES = {
  'CPU, us': "the servers' CPU in us for a read at saturation; beside the writers it includes theirs",
  'time, us': 'elapsed us for a read at saturation',
};
const COMPARED = ['orders/s', 'p50, us', 'CPU, us', 'logs, B', 'device, B'];

const cells = (headings, cell) => Object.fromEntries(headings.map(heading => [heading, cell(heading)]));
const valuesOf = (side, name, heading) => column(side.results[name] ?? [], heading).filter(Number.isFinite);

function record(side, name, result) {
  const figures = Object.entries(result).filter(([, value]) => Number.isFinite(value));
  (side.results[name] ??= []).push(Object.fromEntries(figures));
  save(`${side.name}: ${name}`, Object.fromEntries(figures));
  console.log(`${side.name}: ${name}, at ${Math.round(process.uptime())} s: ${figures.map(([heading, value]) => `${heading} ${show(value)}`).join('; ')}`);
}

// The median of a figure, or with `base` its ratio to the median there.
function cellOf(side, name, heading, base) {
  const values = valuesOf(side, name, heading), unit = median(valuesOf(side, base, heading));
  if (!values.length) return '';
  return unit ? `x${show(median(values) / unit)} (${show(values[0] / unit)})` : show(median(values));
}

function printRows(title, rows) {
  const filled = rows.filter(row => Object.entries(row).some(([heading, text]) => heading && text));
  if (filled.length) printTable(title, filled);
}

const rowOf = (side, label, name, base) =>
  ({ '': label, ...cells(Object.keys(side.results[name]?.[0] ?? {}), heading => cellOf(side, name, heading, base)) });

function printWrites(sides) {
  console.log(`\n== Summary, after ${Math.round(process.uptime())} s. CPU times and bytes are for each order, on all replicas. "x" is the ratio to the first row.`);
  const cell = (side, name, heading) => {
    const values = valuesOf(side, name, heading), ratio = median(values) / median(valuesOf(sides[0], name, heading));
    if (!COMPARED.includes(heading)) return show(median(values));
    return (values.length > 1 ? spread(values) : show(values[0])) + (side === sides[0] ? '' : ` x${show(ratio)}`);
  };
  for (const name of new Set(sides.flatMap(side => Object.keys(side.results))))
    printRows(name, sides.map(side => ({ '': side.name, ...cells(Object.keys(side.results[name]?.[0] ?? {}), heading => cell(side, name, heading)) })));
}

function printSummary(sides) {
  if (options.phases.includes('writes')) return printWrites(sides);
  console.log(`\n== Summary, after ${Math.round(process.uptime())} s. "x" is a median's ratio to the side's first row. The first round's ratio is in brackets.`);
  for (const [heading, title] of Object.entries(READ_FIGURES))
    printRows(title, sides.flatMap(side => ['fresh', 'beside', 'after'].map((phase, index) => ({
      '': `${side.name}, ${phase}`, ...cells(options.operations, read => cellOf(side, `${phase} ${read}`, heading, index && `fresh ${read}`)) }))));
  printRows('reads at the light rate', sides.flatMap(side =>
    Object.keys(side.results).filter(name => name.startsWith('light ')).map(name => rowOf(side, `${side.name}, ${name}`, name))));
  printRows('a poll, by the number of finished tasks', sides.flatMap(side => options.tasks.map((tasks, index) =>
    rowOf(side, `${side.name}, ${tasks}`, `poll after ${tasks}`, index && `poll after ${options.tasks[0]}`))));
  for (const name of ['updates', 'updates with background work', 'writers beside the reads', 'sessions'])
    printRows(name, sides.map(side => rowOf(side, side.name, name)));
  for (const name of ['long', 'idle'])
    printRows(name, sides.flatMap(side => (side.results[name] ?? []).map(result =>
      ({ '': side.name, ...cells(Object.keys(result), heading => show(result[heading])) }))));
}

module.exports = { record, cellOf, printSummary };
