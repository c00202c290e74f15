// chart.js: the chart of the steady state, which gnuplot draws. Each read has a panel with its own scale, and each bar has its figure.
'use strict';
const { execFileSync } = require('child_process');
const { time } = require('./markdown');
const { SIDES, READS, PHASES } = require('./tables');

const COLOURS = ['#1f6feb', '#b0b8c1'], COLUMNS = 3, LABEL_ROOM = 1.32;
const TITLES = { ...READS, lookup: 'Lookup of one order', query: 'Query for 10 orders', top: 'Top ten by total', count: 'Count of all orders', sum: 'Sum over all orders', export: 'Export of all orders' };

/** @type {(steady: import('./results').Results, read: string, place: number) => string} */
function panel(steady, read, place) {
  const phases = Object.keys(PHASES), bars = SIDES.map(side => phases.map(phase => steady.median(`${side}: ${phase} ${read}`, 'CPU, us')));
  const data = side => `${bars[side].map((us, row) => `${us} ${row + (side - 0.5) * 0.38} "${time(us)}"`).join('\n')}\ne`;
  const labels = phases.map((phase, row) => `"${place % COLUMNS ? '' : PHASES[phase]}" ${row}`);
  const plots = SIDES.map((side, index) => `'-' using 1:2:(0):1:($2-0.17):($2+0.17) with boxxyerror fill solid noborder linecolor '${COLOURS[index]}' ` +
    `${place ? 'notitle' : `title '${side}'`}, '-' using 1:2:3 with labels left offset 0.6,0 notitle`);
  return `set label 3 '${TITLES[read]}' at graph 0,1.08 font 'sans-serif:Bold,14'
set ytics (${labels}) scale 0
set xrange [0:${LABEL_ROOM * Math.max(...bars.flat())}]
plot ${plots}
${SIDES.flatMap((_, side) => [data(side), data(side)]).join('\n')}
unset label 1; unset label 2`;
}

/** @type {(steady: import('./results').Results) => string} */
const drawChart = steady => execFileSync('gnuplot', { encoding: 'utf8', input: `set encoding utf8
set terminal svg size 900,500 font 'sans-serif,13' background 'white' noenhanced
set label 1 "The servers' CPU time for one read, in a database of 200,000 orders" at screen 0.015,0.955 font 'sans-serif:Bold,17'
set label 2 "Shorter is better. Each panel has its own scale. Beside writers, a bar includes their CPU time too." at screen 0.015,0.905 textcolor '#57606a'
set key at screen 0.99,0.98 right top reverse Left samplen 1.5 spacing 1.1
set border 2 linecolor '#57606a'
unset xtics
set ytics nomirror
set yrange [2.5:-0.5]
set multiplot layout 2,${COLUMNS} margins 0.16,0.99,0.03,0.8 spacing 0.03,0.1
${Object.keys(READS).map((read, place) => panel(steady, read, place)).join('\n')}
unset multiplot
` });

module.exports = { drawChart };
