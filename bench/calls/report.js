// report.js: turns the generator's reports into figures, and prints them as tables.
'use strict';
const fs = require('fs');

const SERVERS = ['queryserver', 'txserver', 'tabletserver', 'blockserver'];

const sum = values => values.reduce((a, b) => a + b, 0);
const column = (rounds, name) => rounds.map(round => round[name]);

function show(value) {
  if (Number.isNaN(value)) return '-';
  return value >= 100 ? Math.round(value).toLocaleString('en-US') : value.toFixed(value >= 10 ? 1 : 2);
}

const showMiB = bytes => `${show(bytes / 2 ** 20)} MiB`;

function median(values) {
  const sorted = [...values].sort((a, b) => a - b), middle = (sorted.length - 1) / 2;
  return (sorted[Math.floor(middle)] + sorted[Math.ceil(middle)]) / 2;
}

const spread = values => `${show(median(values))} (${show(Math.min(...values))}-${show(Math.max(...values))})`;
// The turns of one round ran close in time, so their ratios vary less than their values.
const ratios = (values, base) => values.map((value, round) => value / base[round]);

// Keeps one round's figures for the performance page, if ../run has named a file for them.
function save(name, figures) {
  if (!process.env.BENCH_RESULTS) return;
  const line = JSON.stringify({ name, ...figures }, (_, value) => value === Infinity ? 'Infinity' : value);
  fs.appendFileSync(process.env.BENCH_RESULTS, `${line}\n`);
}

// Each row is an object from headings to texts.
function printTable(title, rows) {
  const headings = [...new Set(rows.flatMap(Object.keys))].filter(heading => rows.some(row => row[heading]));
  const lines = [headings, ...rows.map(row => headings.map(heading => row[heading] || ''))];
  const widths = headings.map((_, index) => Math.max(...lines.map(line => line[index].length)));
  console.log(`\n${title}`);
  for (const line of lines) console.log(`  ${line.map((text, index) => text.padEnd(widths[index])).join('  ')}`.trimEnd());
}

// What the chosen processes used for each call. NaN: it was not counted.
const perCall = (result, name, chosen = () => true) => sum(column(result.processes.filter(chosen), name)) / result.done;

const FIGURES = {
  rate: result => result.done / result.seconds,
  p50: result => result.p50_us,
  p99: result => result.p99_us,
  cpu: result => perCall(result, 'cpu_s') * 1e6,
  port: result => perCall(result, 'cpu_s', process => process.hasPort) * 1e6,
  generator: result => result.cpu_s * 1e6 / result.done,
};

const saveRound = (name, result) => save(name, {
  ...Object.fromEntries(Object.entries(FIGURES).map(([figure, of]) => [figure, of(result)])), done: result.done, 'gave up': result.gave_up });

// One figure in each round.
const series = (side, load, figure) => side.results.get(load).rounds.map(FIGURES[figure]);
const titleOf = ({ operation, outstanding }) => `${operation}, ${outstanding} outstanding`;

function printLoad(sides, load) {
  const able = sides.filter(side => side.results.has(load)), clusters = able.filter(side => side.build);
  if (!able.length) return;
  printTable(`${titleOf(load)}; times in us`, able.map(side => {
    const of = figure => series(side, load, figure);
    const first = side.build && clusters.find(other => other.secured === side.secured);
    const plain = side.secured && clusters.find(other => other.build === side.build && !other.secured);
    return {
      '': side.name, 'calls/s': spread(of('rate')), p50: show(median(of('p50'))), p99: spread(of('p99')),
      "servers' CPU": spread(of('cpu')), "generator's": show(median(of('generator'))), "port's": spread(of('port')),
      'port: first/this': first && show(median(ratios(series(first, load, 'port'), of('port')))),
      'port: tls/plain': plain && show(median(ratios(of('port'), series(plain, load, 'port')))),
    };
  }));
}

function usageRow(side, load) {
  const { rounds, traced } = side.results.get(load), row = { '': `${load.operation}, ${load.outstanding}`, side: side.name };
  const cell = chosen => {
    const usual = name => median(rounds.map(result => perCall(result, name, chosen)));
    return [usual('cpu_s') * 1e6, usual('switches'), perCall(traced, 'syscalls', chosen), perCall(traced, 'sends', chosen)].map(show).join(' / ');
  };
  row.all = cell();
  if (!side.build) return row;
  for (const server of SERVERS) row[server] = cell(({ kind }) => kind === server);
  return { ...row, others: cell(({ kind }) => !SERVERS.includes(kind)) };
}

function printMemory(sides) {
  const kinds = [...new Set(sides.flatMap(side => [...side.memory.keys()].sort()))];
  printTable("the largest process's peak memory in MiB / what its job reserves / its limit", kinds.map(kind => ({
    '': kind,
    ...Object.fromEntries(sides.map(({ name, memory }) =>
      [name, memory.has(kind) && Object.values(memory.get(kind)).filter(Boolean).map(show).join(' / ')])),
  })));
}

// Prints what `compare` of turns.js has measured.
function printComparison(sides, loads) {
  for (const load of loads) printLoad(sides, load);
  const rows = loads.flatMap(load => sides.filter(side => side.results.has(load)).map(side => usageRow(side, load)));
  printTable("the servers' CPU in us / context switches / system calls / sends, for each call", rows);
  if (rows.some(row => row.all.endsWith('-'))) console.log('  -: counting needs root and tracefs at /sys/kernel/tracing, and for sends Linux 6.3');
  printMemory(sides);
}

module.exports = {
  FIGURES, SERVERS, perCall, sum, column, show, showMiB, median, spread, ratios, series, titleOf, save, saveRound,
  printTable, printMemory, printComparison };
