// The bill must agree with measures that the cell has no part in: the kernel's CPU time of its processes, and the clients' own counts.
// It must stay so over a kill and a restart. Quotas must hold for Google's clients at both front doors together.
const crypto = require('crypto');
const fs = require('fs');
const { Datastore, PropertyFilter } = require('@google-cloud/datastore');
const { Bigtable } = require('@google-cloud/bigtable');
const { assert, check, parallel, range, refuses, script, sleep, strata, until } = require('./check');
const api = require('./bigtable/api');

const sum = numbers => numbers.reduce((all, n) => all + n, 0);
const noise = bytes => crypto.randomBytes(bytes);
const EXHAUSTED = 8, RETRY_INFO = /google\.rpc\.RetryInfo/, once = { gaxOptions: { retry: null } };
const refusal = fn => until(() => fn().then(() => null, error => error));
const passes = fn => until(() => fn().then(() => true, () => false));
const details = error => String(error.metadata.get('grpc-status-details-bin'));

// Returns a function that sums a measure, over all rows or those of a project and database.
async function bill() {
  const { rows } = await until(() => strata('usage', '--from', '2020-01', '--json').then(JSON.parse).then(u => !u.incomplete && u, () => null));
  return (measure, project, database) =>
    sum(rows.filter(row => (!project || row.project === project) && (!database || row.database === database)).map(row => row.amounts[measure]));
}
const counts = (used, ...tenant) => ['reads', 'writes', 'deletes'].map(measure => used(measure, ...tenant));

async function rest(project, method, request) {
  const body = JSON.stringify(request);
  const reply = await fetch(`http://${process.env.DATASTORE_EMULATOR_HOST}/v1/projects/${project}:${method}`,
    { method: 'POST', body, headers: { 'content-type': 'application/json', 'x-strata-tenant': 'victim' } });
  return { code: reply.status, body, text: await reply.text() };
}
const key = { path: [{ kind: 'T', name: 'a' }] }, upsert = { mode: 'NON_TRANSACTIONAL', mutations: [{ upsert: { key } }] };

// The table has a tablet on each tabletserver, so most of its requests are passed on.
async function connect(projectId) {
  const table = new Bigtable({ projectId, metricsEnabled: false }).instance('wide').table('t');
  await table.create({ families: ['f'], splits: [Buffer.from('3'), Buffer.from('6')] });
  return { store: new Datastore({ projectId }), table };
}

// The seconds that all threads of the cell's processes have run. A thread that has ended keeps its last figure.
const threads = new Map(), read = file => { try { return fs.readFileSync(file, 'latin1'); } catch { return ''; } };
const pids = fs.readdirSync('/proc').filter(pid => /^\d+$/.test(pid) && read(`/proc/${pid}/cmdline`).includes(process.env.STRATA_DIR));
function kernelSeconds() {
  for (const pid of pids)
    for (const tid of fs.readdirSync(`/proc/${pid}/task`))
      threads.set(tid, parseInt(read(`/proc/${pid}/task/${tid}/schedstat`)) || threads.get(tid) || 0);
  return sum([...threads.values()]) / 1e9;
}
// The processes report at some moment between the two readings.
async function bothMeasures() {
  const before = kernelSeconds(), used = await bill();
  return { used, kernel: (before + kernelSeconds()) / 2 };
}

const indexUpdates = { big: 0, small: 0 };
async function turn({ store, table }, n) {
  const keys = range(10).map(i => store.key(['Item', `${n}.${i}`])), rows = range(10).map(i => `${i}.${n}`);
  const [saved] = await store.save(keys.map(key => ({ key, data: { n, tags: range(20) } })));
  await Promise.all(keys.slice(0, 3).map(key => store.get(key)));
  assert.strictEqual((await store.createQuery('Item').filter(new PropertyFilter('n', '=', n)).run())[0].length, 10);
  const [deleted] = await store.delete(keys.slice(0, 2));
  indexUpdates[store.options.projectId] += saved.indexUpdates + deleted.indexUpdates;
  await table.insert(rows.map(key => ({ key, data: { f: { c: 'x' } } })));
  assert.strictEqual((await table.getRows({ keys: rows.slice(0, 7) }))[0].length, 7);
  await table.row(rows[9]).delete();
}

async function conservation() {
  const big = await connect('big'), small = await connect('small'), TURNS = 100;
  const first = await bothMeasures();
  await parallel(range(4 * TURNS), 16, n => turn(n % 4 ? big : small, n));
  const last = await bothMeasures(), cpu = project => last.used('cpu', project) - first.used('cpu', project);
  await check('projects and system together used the CPU that the kernel counted, within 1 %', () => {
    const kernel = last.kernel - first.kernel, text = `${cpu().toFixed(3)} s billed, ${kernel.toFixed(3)} s in ${pids.length} processes`;
    assert(Math.abs(cpu() / kernel - 1) <= 0.01, text);
    return text;
  });
  await check('the projects get most of it, and three times the load costs about three times as much', () => {
    const part = (cpu('big') + cpu('small')) / cpu(), ratio = cpu('big') / cpu('small'), text = `${Math.round(100 * part)} %, ${ratio.toFixed(2)} times`;
    assert(part > 0.5 && ratio > 1.8 && ratio < 5, text);
    return text;
  });
  await check("reads, writes and deletes are exactly the clients' own counts, and nothing counts twice", () => {
    for (const [project, turns] of [['big', 3 * TURNS], ['small', TURNS]]) {
      assert.deepStrictEqual(counts(last.used, project, '(default)'), [13, 10, 2].map(n => n * turns));
      assert.deepStrictEqual(counts(last.used, project, 'wide'), [7, 10, 1].map(n => n * turns));
      assert.strictEqual(last.used('index_entries', project), indexUpdates[project] + 10 * turns);
      assert(['bytes_received', 'bytes_sent', 'peak_stored'].every(m => last.used(m, project, 'wide') && last.used(m, project, '(default)')));
    }
    assert.deepStrictEqual(counts(last.used), [20, 20, 3].map(n => n * 4 * TURNS));
    assert.strictEqual(last.used('peak_stored', 'strata'), 0);
  });
}

async function tenants() {
  await check('REST is billed to its project and database by the byte, also beyond the 100th project', async () => {
    const replies = [];
    await parallel(range(150), 8, async i => { replies[i] = await rest(`p${i}`, 'lookup', { databaseId: 'second', keys: [key] }); });
    const used = await bill();
    for (const [i, { body, text }] of replies.entries())
      assert.deepStrictEqual(['reads', 'bytes_received', 'bytes_sent'].map(m => used(m, `p${i}`, 'second')), [1, body.length, text.length]);
    assert.strictEqual(used('cpu', 'victim'), 0);
    assert((await strata('page', 'queryserver/0', 'metrics')).match(/^strata_usage_reads_total/gm).length <= 101);
  });
  await check('an index build is billed to its project', async () => {
    const file = `${process.env.STRATA_DIR}/index.yaml`, before = await bill();
    fs.writeFileSync(file, 'indexes:\n- kind: Item\n  ancestor: yes\n  properties:\n  - name: n\n');
    await strata('index', 'load', file, '--project', 'small');
    assert.strictEqual((await bill())('index_entries', 'small') - before('index_entries', 'small'), 800);
  });
  await check('a price list is checked, and prices the table and the CSV', async () => {
    const file = `${process.env.STRATA_DIR}/prices.json`, flags = ['--by', 'month', '--from', '2020-01', '--project', 'p7'];
    const load = measure => (fs.writeFileSync(file, JSON.stringify({ currency: 'EUR', prices: [{ measure, price: 5, per: 2 }] })), strata('prices', 'load', file));
    await refuses(1, /"raeds" cannot have a price/, () => load('raeds'));
    await load('reads');
    assert.match(await strata('usage', ...flags), /^2\.5000 EUR in all/m);
    assert.match(await strata('usage', '--csv', ...flags), /^period,project,database,reads,.*\n\d{4}-\d\d,p7,second,1,0,0,.*,2\.50*,EUR\n/);
    await refuses(1, /neither a day/, () => strata('usage', '--from', '2026-02-30'));
  });
  await check('a process with usage=false counts nothing', async () => {
    for (const on of [false, true]) {
      await strata('page', 'queryserver/0', 'configz', `usage=${on}`);
      await bill();
      await rest('switched', 'lookup', { keys: [key] });
      assert.strictEqual((await bill())('reads', 'switched'), Number(on));
    }
  });
}

async function rates() {
  const { store, table } = await connect('greedy'), LIMIT = 20;
  const writes = [() => store.save({ key: store.key('T'), data: {} }), () => table.row('r').increment('f:n', 1)];
  await strata('quota', 'set', 'greedy', '--writes-per-second', LIMIT, '--reads-per-second', 1);
  await check('a rate is refused with RetryInfo, by both APIs and by REST; other projects go on', async () => {
    for (const call of [() => store.get(store.key(['T', 'a'])), () => store.createQuery('T').run(), ...writes]) {
      const error = await refusal(() => Promise.all(range(30).map(call)));
      assert.strictEqual(error.code, EXHAUSTED);
      assert.match(error.message, /Project greedy is over its quota of (20 writes|1 reads) a second/);
      assert.match(details(error), RETRY_INFO);
    }
    table.maxRetries = 0;
    assert.match((await refusal(() => table.getRows(once))).message, /quota of 1 reads/);
    assert.match(await until(() => rest('greedy', 'lookup', { keys: [key] }).then(reply => reply.code === 429 && reply.text)), RETRY_INFO);
    assert.strictEqual((await rest('modest', 'commit', upsert)).code, 200);
    assert.match(await strata('page', 'queryserver/0', 'metrics'), /strata_quota_refused_total\{project="greedy",quota="reads_per_second"\} [1-9]/);
  });
  await check('two front servers share one rate', async () => {
    let taken = 0, over = false;
    const clients = [...writes, ...writes].map(async write => { while (!over) await write().then(() => taken++, () => sleep(20)); });
    const rate = await until(async () => {
      const from = taken, began = Date.now();
      await until(() => taken >= from + 2 * LIMIT);
      const rate = (taken - from) * 1000 / (Date.now() - began);
      return Math.abs(rate / LIMIT - 1) < 0.15 && rate;
    }).finally(() => { over = true; });
    await Promise.all(clients);
    assert.match(await strata('quota', 'list'), /greedy +writes_per_second +20 /);
    await strata('quota', 'delete', 'greedy');
    await passes(() => Promise.all(range(3 * LIMIT).map(writes[0])));
    return `${rate.toFixed(1)} of ${LIMIT} writes a second`;
  });
}

async function storage(project, fill, empty) {
  const client = await connect(project), { store, table } = client;
  const writes = [() => store.save({ key: store.key(['T', 'a']), data: {} }), () => table.row('r').increment('f:n', 1)];
  await strata('quota', 'set', project, '--stored-bytes', '1MiB');
  await check(`a project full of ${project} is refused without RetryInfo, until deletes make room`, async () => {
    await fill(client);
    for (const write of writes) {
      const error = await refusal(write), bytes = /stores (\d+) bytes, and its quota is 1048576/.exec(error.message)[1];
      assert(error.code === EXHAUSTED && bytes >= 2e6 && bytes < 3e6, error.message);
      assert.doesNotMatch(details(error), RETRY_INFO);
    }
    const reply = await rest(project, 'commit', upsert);
    assert(reply.code === 429 && !RETRY_INFO.test(reply.text), reply.text);
    await empty(client);
    for (const write of writes) await passes(write);
  });
}

async function views() {
  const { table } = await connect('viewed'), parent = 'projects/viewed/instances/wide';
  await check("a materialized view's bytes and its clients' reads are billed to its project, and its upkeep is no read or write", async () => {
    await table.insert(range(4).map(i => ({ key: `${i}`, data: { f: { b: noise(1e5) } } })));
    await api.operate('CreateMaterializedView', { parent, materialized_view_id: 'v', materialized_view: { query: "SELECT _key AS k, f['b'] AS b FROM t ORDER BY k" } });
    await api.call('ReadRows', { materialized_view_name: `${parent}/materializedViews/v`, rows_limit: 3 });
    await until(async () => (await bill())('peak_stored', 'viewed', 'wide') >= 8e5);
    assert.deepStrictEqual(counts(await bill(), 'viewed', 'wide'), [3, 4, 0]);
  });
  await check('over the storage quota a view takes no changed row, until the quota is removed', async () => {
    const bytes = async () => (await api.call('ReadRows', { materialized_view_name: `${parent}/materializedViews/v` }))
      .flatMap(reply => reply.chunks).reduce((all, chunk) => all + (chunk.value?.length ?? 0), 0);
    await table.row('0').save({ f: { c: 'c' } });
    await strata('quota', 'set', 'viewed', '--stored-bytes', '100KiB');
    await until(async () => {
      await table.row('0').deleteCells(['f:none']);
      return /storage quota/.test(JSON.parse(await strata('status', '--json')).views[0].problem);
    });
    await table.row('0').deleteCells(['f:b']);
    await table.row('1').delete();
    await until(async () => await bytes() < 4e5);
    assert(await bytes() >= 3e5);
    await strata('quota', 'delete', 'viewed');
    await until(async () => await bytes() < 3e5);
  });
}

async function failures() {
  const write = count => parallel(range(count), 1, async () => assert.strictEqual((await rest('lasting', 'commit', upsert)).code, 200));
  await check('a killed collector counts nothing twice, and a cell that stops in order loses nothing', async () => {
    await write(5);
    const before = await bill();
    await strata('kill', 'queryserver/0', '-9');
    assert.deepStrictEqual(counts(await bill()), counts(before));
    const { table } = await connect('lasting');
    await write(7);
    await table.row('r').increment('f:n', 1);
    await strata('down');
    await strata('up');
    for (const used of await Promise.all([bill(), bill()])) assert.strictEqual(used('writes', 'lasting'), 13);
    assert.doesNotMatch(await strata('names'), /last-reports/);
  });
}

script(async () => {
  const blobs = store => range(4).map(i => store.key(['Blob', i + 1]));
  await conservation();
  await tenants();
  await Promise.all([
    rates(),
    views(),
    storage('entities', ({ store }) => store.save(blobs(store).map(key => ({ key, data: { b: noise(5e5) }, excludeFromIndexes: ['b'] }))),
      ({ store }) => store.delete(blobs(store))),
    storage('rows', ({ table }) => table.row('4').save({ f: { b: noise(2e6) } }), ({ table }) => table.row('4').delete()),
  ]);
  await failures();
});
