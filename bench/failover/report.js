// report.js: the text of a trial's result, of the final table, and of a timeline.
'use strict';
const { FAULTS } = require('./faults');

/** @typedef {import('./trial').Result} Result */

/** @type {(seconds: number) => string} */
const show = seconds => seconds === Infinity ? 'never' : `${seconds.toFixed(1)} s`;

/** @param {number[]} times Of two middle ones, the longer counts. */
function medianAndWorst(times) {
  const sorted = [...times].sort((a, b) => a - b);
  return `${show(sorted[sorted.length >> 1])} / ${show(sorted.at(-1))}`;
}

/** @param {import('./trial').ApiResult[]} apis */
function durability(apis) {
  const [written, lost, unread] = ['written', 'lost', 'unread'].map(name => apis.reduce((sum, api) => sum + api[name], 0));
  return lost || unread ? `of ${written} acknowledged writes, ${lost} are LOST and ${unread} UNREADABLE` : `all ${written} acknowledged writes are readable`;
}

/** @param {Result} result */
function printTrial({ fault, host, apis, status, statusLate, healthyAfter }) {
  const figures = apis.map(api => `${api.name} ${show(api.recovery)} (${api.serving} serve, ${api.announced} SERVING, pause after healing ${show(api.pause)})`);
  console.log(`${fault} m${host}: ${figures.join('; ')}; healthy again: ${show(healthyAfter)}; ${durability(apis)}`);
  if (statusLate) console.log('    (status answered only after the fault had ended)');
  for (const line of status.trim().split('\n').slice(0, 2)) console.log(`    ${line}`);
}

/** @param {Result[]} results */
function printTable(results) {
  const head = ['Fault', ...results[0].apis.flatMap(({ name }) => [`${name} serves again`, 'Fewest endpoints', 'Pause after healing']), 'Healthy again'];
  const rows = [head, head.map(() => '---')];
  for (const [fault, { title }] of Object.entries(FAULTS)) {
    const trials = results.filter(result => result.fault === fault);
    if (!trials.length) continue;
    const cells = trials[0].apis.flatMap((_, index) => {
      const all = name => trials.map(({ apis }) => apis[index][name]);
      return [medianAndWorst(all('recovery')), Math.min(...all('serving')), medianAndWorst(all('pause'))];
    });
    rows.push([title, ...cells, medianAndWorst(trials.map(trial => trial.healthyAfter))]);
  }
  console.log(`\n${rows.map(row => `|${row.join('|')}|`).join('\n')}\n`);
  console.log(`Times are median / worst. In total, ${durability(results.flatMap(result => result.apis))}.`);
}

/**
 * The notes, failed requests and changes of health, each with its time in UTC and its seconds since `began`.
 * @type {(loads: import('./load').Load[], notes: {time: number, text: string}[], began: number) => string}
 */
function timeline(loads, notes, began) {
  const events = [...notes];
  for (const { api, requests, checks, lost } of loads) {
    const health = {}, add = (time, text) => events.push({ time, text: `${api.name} ${text}` });
    for (const { host, what, start, end, error } of requests) if (error) add(start, `m${host} ${what} fails after ${show(end - start)}: ${error}`);
    for (const { host, end, error: answer = 'SERVING' } of checks) {
      if (answer !== health[host]) add(end, `m${host} health: ${answer}`);
      health[host] = answer;
    }
    for (const key of lost) add(Date.now() / 1000, `has lost ${key}`);
  }
  return events.sort((a, b) => a.time - b.time)
    .map(({ time, text }) => `${new Date(time * 1000).toISOString()} ${(time - began).toFixed(1).padStart(6)} ${text}\n`).join('');
}

module.exports = { printTrial, printTable, timeline };
