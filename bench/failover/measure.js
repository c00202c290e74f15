// measure.js: turns the record of a load into the figures that bench/README.md defines.
'use strict';

/** @typedef {import('./load').Call} Call */
/** @typedef {{requests: Call[], checks: Call[]}} History */
/** @typedef {{recovery: number, serving: number, announced: number, pause: number}} Figures Infinity means never. */

// Service counts as restored only if it has lasted this long when the fault ends.
const HOSTS = [1, 2, 3], STEADY_S = 5;

/** @type {(checks: Call[], time: number) => number[]} */
const announcedAt = (checks, time) => HOSTS.filter(host => !checks.findLast(check => check.host === host && check.end <= time)?.error);

/**
 * Whether a load balancer would use the host. It uses all if none says SERVING, so that an outage is not hidden.
 * @type {(checks: Call[], host: number, time: number) => boolean}
 */
function isUsed(checks, host, time) {
  const announced = announcedAt(checks, time);
  return announced.includes(host) || !announced.length;
}

/**
 * Returns `end`, or the earlier time at which a load balancer would stop using the request's host.
 * @type {(checks: Call[], request: Call, end: number) => number}
 */
const usedUntil = (checks, { host, start }, end) => checks.find(check => check.end > start && check.end < end && !isUsed(checks, host, check.end))?.end ?? end;

/**
 * The hosts that answered, and failed no request and no health check, in that time.
 * @type {(history: History, from: number, to: number) => number[]}
 */
function servingHosts({ requests, checks }, from, to) {
  return HOSTS.filter(host => [requests, checks].every(calls => {
    const ended = calls.filter(call => call.host === host && call.end >= from && call.end <= to);
    return ended.length && !ended.some(call => call.error);
  }));
}

/** @type {(history: History, began: number, healed: number) => Figures} */
function measure(history, began, healed) {
  const { requests, checks } = history, counted = requests.filter(({ host, start }) => isUsed(checks, host, start));
  const lastFailure = Math.max(began, ...counted.filter(({ error, end }) => error && end <= healed).map(call => usedUntil(checks, call, call.end)));
  const serving = servingHosts(history, healed - STEADY_S, healed).length;
  const pauses = counted.filter(({ start }) => start >= healed).map(call => {
    const success = requests.find(({ host, what, start, error }) => !error && start >= call.start && host === call.host && what === call.what);
    return usedUntil(checks, call, (success ?? requests.at(-1)).end) - call.start;
  });
  return {
    recovery: serving && lastFailure < healed - STEADY_S ? lastFailure - began : Infinity,
    serving, announced: announcedAt(checks, healed).length, pause: Math.max(0, ...pauses),
  };
}

module.exports = { STEADY_S, measure, servingHosts };
