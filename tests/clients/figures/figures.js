// A cell's figures must say what its clients did, whether they come from the agents or from a real Prometheus. The rules and the dashboard
// must fit the metrics that a cell really has.
const { Datastore } = require('@google-cloud/datastore');
const fs = require('fs');
const { assert, check, script, strata } = require('../check');
const { eventually, monitoring, start } = require('./prometheus');

const figures = async line => JSON.parse(await strata('metrics', ...line.split(' '), '--json'));
const edge = async (from, to) => JSON.parse(await strata('map', '--last', '1h', '--json')).edges.find(one => one.from === from && one.to === to);
const near = (value, wanted, factor) => assert(value <= wanted * factor && value >= wanted / factor, `${value} is not near ${wanted}`);
const datastore = new Datastore({ projectId: 'figures' }), key = datastore.key(['Thing', 'a']);
const LOOKUP = 'google.datastore.v1.Datastore/Lookup', MACHINES = ['m1', 'm2', 'm3'], HOUR = 3600, LOOKUPS = 201;

const restLookup = async keys => (await fetch(`http://${process.env.DATASTORE_EMULATOR_HOST}/v1/projects/figures:lookup`,
  { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ keys }) })).json();

async function lookups(hours) {
  const { series: [{ values, p50 }], observedSeconds } = await figures(`strata_front_latency_ns --where method=${LOOKUP} --last ${hours}h`);
  return { count: Math.round(values[0] * observedSeconds[0]), median: p50[0] };
}

// From 12 to 10 hours ago, the cell took 5 lookups a second.
function past() {
  const times = Array.from({ length: 121 }, (_, minute) => Math.floor(Date.now() / 1000) - 12 * HOUR + 60 * minute);
  return [...times.map(time => `up{cell="local"} 1 ${time}`),
    ...times.map(time => `strata_front_calls_total{cell="local",method="${LOOKUP}"} ${5 * time} ${time}`)];
}

async function agents() {
  await check('every lookup is counted, by gRPC or REST, good or bad', async () => {
    for (let i = 0; i < 100; i++) await Promise.all([datastore.get(key), restLookup([{ path: i % 2 ? [{ kind: 'Thing', name: 'a' }] : [] }])]);
    await eventually(async () => assert.strictEqual((await lookups(1)).count, LOOKUPS));
  });
  await check('the map leads from the clients to the disks', async () => {
    const jobs = ['clients', 'queryserver', 'txserver', 'tabletserver', 'blockserver'];
    for (let i = 1; i < jobs.length; i++) {
      const found = await edge(jobs[i - 1], jobs[i]);
      assert(found.rate > 0 && found.p50Ns > 0 && found.p99Ns >= found.p50Ns, JSON.stringify(found));
    }
    const method = async (from, to, name) => (await edge(from, to)).methods.find(one => one.method.endsWith(name));
    const { edges, observedSeconds } = JSON.parse(await strata('map', '--last', '1h', '--json'));
    const lookup = edges.find(({ from, to }) => from === 'clients' && to === 'queryserver').methods.find(one => one.method === LOOKUP);
    const watch = await method('clusteragent', 'clustermaster', '/WatchAssignments');
    assert(observedSeconds < HOUR / 2, 'the cluster is younger');
    assert.deepStrictEqual([Math.round(lookup.rate * observedSeconds), lookup.errors], [LOOKUPS, undefined]);
    assert(watch.rate > 0 && !watch.p50Ns);
    assert((await method('txserver', 'txserver', '/Deliver')).rate > 0);
    assert((await figures('strata_rpc_client_calls_total --where code=NOT_LEADER --last 1h')).series);
  });
  await check('gauges are above 0 and below their limits', () => eventually(async () => {
    for (const pair of ['strata_machine_disk_used strata_machine_disk_limit', 'strata_machine_memory_used strata_machine_memory_limit',
      'process_resident_memory strata_process_memory_limit', 'strata_tablet_memtable strata_tablet_memtable_limit', 'strata_txlayer_cache strata_txlayer_cache_limit']) {
      const [used, limit] = await Promise.all(pair.split(' ').map(async name => (await figures(`${name}_bytes`)).series[0].values[0]));
      assert(used > 0 && used < limit, `${pair}: ${used} of ${limit}`);
    }
  }));
  await check('a bad question gets a clear error', async () => {
    await assert.rejects(figures('up{}'), /no name of a metric/);
    await assert.rejects(figures('up --by a)'), /no name of a label/);
    await assert.rejects(figures('up --last 999d'), /400 days/);
    await assert.rejects(strata('prometheus', 'set', 'file:///etc/passwd'), /Prometheus gave no figures/);
  });
}

async function expressions(prometheus) {
  const panels = JSON.parse(fs.readFileSync(`${monitoring}/dashboard.json`)).panels.flatMap(panel => panel.targets ?? [])
    .map(({ expr }) => expr.replaceAll('$cell', 'local').replaceAll('$__rate_interval', '5m'));
  const rules = (await prometheus.api('rules')).groups.flatMap(group => group.rules), names = await prometheus.api('label/__name__/values');
  for (const rule of rules) assert.strictEqual(rule.health, 'ok', `${rule.name}: ${rule.lastError}`);
  const named = new Set(rules.flatMap(rule => rule.query.match(/\b(strata_|process[_:]|cell:)[\w:]+/g) ?? []));
  assert.deepStrictEqual([...named].filter(name => !names.includes(name)), []);
  for (const expression of [...panels, ...rules.filter(rule => rule.type === 'recording').map(rule => rule.query)])
    assert((await prometheus.query(expression)).length > 0, `no data for ${expression}`);
  return `${rules.length} rules, ${panels.length} panels`;
}

async function older(prometheus) {
  const halfDay = () => figures(`strata_front_calls_total --where method=${LOOKUP} --last 12h --points 12`);
  await check('older steps come from Prometheus, newer ones from the agents', async () => {
    assert.match((await halfDay()).gap, /strata prometheus/);
    await strata('prometheus', 'set', `${prometheus.url}/`);
    const { series: [{ values }], gap, observedSeconds } = await halfDay();
    const counts = values.map((value, i) => Math.round(value * observedSeconds[i]));
    assert.deepStrictEqual([gap, counts[0], ...counts.slice(3)], [undefined, 5 * HOUR, ...Array(8).fill(NaN), LOOKUPS]);
    assert.strictEqual((await figures('up --where job="}\\ --last 7h')).gap, undefined);
  });
  await check('Prometheus agrees with the agents', () => eventually(async () => {
    const ours = await lookups(1), theirs = await lookups(7); // a step of seven hours is Prometheus' alone
    near(theirs.count, ours.count, 1.15); // it extrapolates
    near(theirs.median, ours.median, 2); // its buckets double
    const limits = async last => (await figures(`strata_machine_disk_limit_bytes --by machine,job,process,disk --last ${last}`)).series;
    assert.deepStrictEqual(await limits('7h'), await limits('1m'));
    return `agents ${JSON.stringify(ours)}, Prometheus ${JSON.stringify(theirs)}`;
  }));
  await check('without Prometheus the agents still answer, and say what is missing', async () => {
    prometheus.stop();
    await eventually(async () => assert.match((await halfDay()).gap, /Prometheus gave no figures/));
    assert.strictEqual((await lookups(7)).count, LOOKUPS);
    assert.match(await strata('prometheus', 'unset'), /prometheus set URL/);
  });
}

async function failures() {
  await check('the figures outlive all processes', async () => {
    await strata('down');
    await strata('up');
    await eventually(async () => assert.strictEqual((await lookups(1)).count, LOOKUPS));
  });
  await check('a dead machine is named, and calls to it show as failed connections', async () => {
    const before = (await edge('clustermaster', 'clustermaster')).failedConnections ?? 0;
    await strata('machine', 'stop', 'm3', '-9');
    await eventually(async () => assert.deepStrictEqual((await figures('strata_chassis_fibers')).silent, ['m3']));
    assert.match(await strata('map'), /the part of machine m3 is missing/);
    await eventually(async () => assert((await edge('clustermaster', 'clustermaster')).failedConnections > before));
  });
}

async function main() {
  await strata('backup', 'schedule', `${process.env.STRATA_DIR}-backups`); // its job has metrics too
  process.on('exit', () => fs.rmSync(`${process.env.STRATA_DIR}-backups`, { recursive: true, force: true }));
  await datastore.save({ key, data: { n: 1 } });
  await datastore.get(key);
  const prometheus = await start(`${/http:\/\/[\d.:]+/.exec(await strata('up', '--enforce-indexes'))[0]}/targets`, { past: past() });
  await check('Prometheus finds every process', async () => prometheus.scrapes(await strata('ps'), MACHINES));
  await agents();
  await check('the rules and the dashboard have data', () => eventually(() => expressions(prometheus)));
  await older(prometheus);
  await failures();
}

script(main);
