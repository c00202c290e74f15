// timeline.js: runs generators of lookups and updates, and adds up their reports (../calls/timeline.h) by stage.
'use strict';
const { spawn } = require('child_process');
const { once } = require('events');
const readline = require('readline');
const { sum, show, printTable } = require('../calls/report');

const PROGRESS_S = 10;

const now = () => Date.now() / 1000;
const clock = seconds => new Date(seconds * 1000).toISOString().slice(11, 21);
const say = text => console.log(`${clock(now())}  ${text}`);

class Timeline {
  reports = []; // each has the calls that one generator ended between `from` and `to`
  errors = [];
  stages = [];
  stops = [];
  begun = Math.floor(now()) - 1; // All updates of the generators come after this, even by their coarser clock.

  constructor(cluster) {
    this.cluster = cluster;
  }

  // `role` is "probe", "load" or "spike". The latency of a spike is not shown, because it is mostly its own backlog.
  // Returns a function that stops the generator, and waits for its open calls.
  start(role, flags) {
    const mixed = { operation: 'steady-mixed', timeline: true, retry: true, 'repriced-since': this.begun };
    const child = spawn(...this.cluster.generator({ ...mixed, ...flags }), { stdio: ['ignore', 'pipe', 'inherit'] });
    let from = now();
    readline.createInterface(child.stdout).on('line', line => {
      const [kind, ...words] = line.split(' '), to = now(), [done, slowest, ago] = words.map(Number);
      if (kind === 'error') return this.errors.push({ to, code: words[0], count: Number(words[1]), text: words.slice(2).join(' ') });
      this.reports.push({ role, from, to, done, slowest, begun: to - ago });
      from = to;
    });
    const closed = once(child, 'close').then(([code, signal]) => {
      if (code !== 0) this.errors.push({ to: now(), code: 'GENERATOR_ENDED', count: 1, text: `the ${role} ended with ${signal ?? code}` });
    });
    this.stops.push(() => {
      child.kill();
      return closed;
    });
    return this.stops.at(-1);
  }

  // Successful calls a second, in the time that the reports cover. A report counts by its share of that time.
  rate(from, to = now()) {
    const end = Math.min(to, this.reports.findLast(({ role }) => role === 'load')?.to);
    const share = report => Math.max(0, Math.min(end, report.to) - Math.max(from, report.from)) / (report.to - report.from) || 0;
    return sum(this.reports.map(report => report.done * share(report))) / (end - from);
  }

  figures(from, to) {
    const isWithin = report => report.to > from && report.to <= to, counts = {};
    for (const { code, count } of this.errors.filter(isWithin)) counts[code] = (counts[code] ?? 0) + count;
    const slowest = role => {
      const [report] = this.reports.filter(report => report.role === role && report.slowest && isWithin(report)).sort((a, b) => b.slowest - a.slowest);
      return report ? `${report.slowest.toFixed(2)} s from ${clock(report.begun)}` : '-';
    };
    return {
      'calls/s': show(this.rate(from, to)), 'slowest probe': slowest('probe'), 'slowest of the load': slowest('load'),
      errors: Object.entries(counts).map(([code, count]) => `${count} ${code}`).join(', ') || 'none',
    };
  }

  // A stage lasts until the next one begins, so no report is left out.
  begin(name) {
    const from = now();
    say(`-- ${name}`);
    this.stages.push({ name, from });
    clearInterval(this.progress);
    this.progress = setInterval(() => {
      const figures = Object.entries(this.figures(now() - PROGRESS_S, now()));
      say(`${(now() - from).toFixed(0).padStart(3)} s  ${figures.map(figure => figure.join(' ')).join('; ')}`);
    }, PROGRESS_S * 1000);
  }

  async finish(title) {
    await Promise.all(this.stops.map(stop => stop()));
    clearInterval(this.progress);
    const stages = this.stages.map((stage, index) => ({ ...stage, to: this.stages[index + 1]?.from ?? now() }));
    if (stages.length) printTable(title, stages.map(({ name, from, to }) => ({ '': name, from: clock(from), seconds: show(to - from), ...this.figures(from, to) })));
    const seen = new Set();
    for (const { to, code, text } of this.errors) {
      const kind = stages.findLastIndex(({ from }) => from < to) + code + text.replace(/\d+/g, '');
      if (!seen.has(kind)) console.log(`  ${clock(to)}  ${code}: ${text}`);
      seen.add(kind);
    }
  }
}

module.exports = { Timeline, now, say };
