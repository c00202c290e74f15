// trial.js: one fault on one host of a new cluster. `hosts` runs this as a process, and receives its result.
'use strict';
const fs = require('fs');
const { setTimeout: sleep } = require('timers/promises');
const { retry } = require('../calls/host');
const { APIS, TABLE } = require('./apis');
const { FaultyCluster } = require('./cluster');
const { FAULTS } = require('./faults');
const { Load, now } = require('./load');
const { STEADY_S, measure, servingHosts } = require('./measure');
const { timeline } = require('./report');

/** @typedef {{programs: string, fault: string, host: number, seconds: number, keep: string}} Plan */
/** @typedef {import('./measure').Figures & {name: string, written: number, lost: number, unread: number}} ApiResult */
/** @typedef {{fault: string, host: number, apis: ApiResult[], status: string, statusLate: boolean, healthyAfter: number}} Result */

const HEALTHY_S_MAX = 120, POLL_S = 2, STATUS_AT = 0.6; // of the fault's duration, since an answer may take 10 s

/** @type {Plan} */
const { programs, fault, host, seconds, keep } = JSON.parse(process.argv[2]);
const cluster = new FaultyCluster(programs), loads = [], notes = [];
const [, observer] = cluster.peers(host); // It is at neither end of a cut link.
let began = now();

/** @returns {Promise<Result>} */
async function trial() {
  await prepare();
  began = note('the fault begins');
  await FAULTS[fault].apply(cluster, host);
  const asked = sleep(seconds * STATUS_AT * 1000).then(askStatus);
  await sleep(seconds * 1000);

  const healed = note('the fault ends');
  await FAULTS[fault].heal(cluster, host);
  const healthyAfter = await untilHealthy() - healed;
  await sleep(STEADY_S * 1000); // Work may now move back to the host.

  const apis = await Promise.all(loads.map(async load => ({ name: load.api.name, ...await load.finish(), ...measure(load, began, healed) })));
  const status = await asked;
  return { fault, host, apis, status: status.text, statusLate: status.time > healed, healthyAfter };
}

async function prepare() {
  await cluster.create();
  await retry(() => cluster.strata('status'));
  loads.push(...APIS.map(api => new Load(api, cluster)));
  for (const load of loads) await load.prepare();
  cluster.strata('setting', 'set', 'balance', 'false'); // The work must stay in place until the fault.
  await retry(() => cluster.placeWork(host, TABLE));
  for (const load of loads) load.start();
  if (await untilHealthy() === Infinity) throw new Error('the cluster does not serve steadily before the fault');
  await cluster.checkWork(host, TABLE);
  cluster.strata('setting', 'set', 'balance', 'true');
}

/** @returns {Promise<number>} When all endpoints serve, the status is healthy and no host is degraded, or Infinity. */
async function untilHealthy() {
  for (const end = now() + HEALTHY_S_MAX; now() < end;) {
    await sleep(POLL_S * 1000);
    const allServe = loads.every(load => servingHosts(load, now() - POLL_S, now()).length === cluster.machines);
    const status = allServe && await askStatus();
    if (status.ok && !status.text.includes('degraded')) return now();
  }
  await askStatus(); // for the timeline
  return Infinity;
}

/** @returns {Promise<{ok: boolean, text: string, time: number}>} */
async function askStatus() {
  const { ok, text } = await cluster.ask(observer, 'status');
  return { ok, text, time: note(`status at m${observer}: ${text.split('\n\n')[0].replaceAll('\n', '\n\t')}`) };
}

/** @type {(text: string) => number} */
function note(text) {
  const time = now();
  notes.push({ time, text });
  return time;
}

function cleanUp() {
  try {
    if (!keep) return;
    fs.mkdirSync(keep, { recursive: true });
    fs.writeFileSync(`${keep}/timeline.txt`, timeline(loads, notes, began));
    cluster.copyLogs(keep);
  } finally {
    cluster.remove();
  }
}

process.on('exit', cleanUp);
for (const event of ['SIGINT', 'SIGTERM', 'SIGHUP', 'disconnect']) process.on(event, () => process.exit(1));
trial().then(result => process.send(result, () => process.exit(0)), error => {
  console.error(`${fault} m${host}: ${error.message}`);
  process.exit(1);
});
