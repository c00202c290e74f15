// Google's unmodified Datastore client where sizes and places matter: one commit of tens of thousands of entities while others read, a queue
// of which nearly all was deleted, a transaction begun at one queryserver and ended at another, an index that an entity makes impossible.
const { Worker, isMainThread, parentPort } = require('worker_threads');
const { Datastore, PropertyFilter, and } = require('@google-cloud/datastore');
const { assert, check, parallel, refuses, script, strataSync, until } = require('./check');

const projectId = 'size', tasks = Number(process.env.STRATA_TASKS || 20000);
const datastore = new Datastore({ projectId });

const indexes = () => strataSync('index', 'list', '--project', projectId).trim().split('\n').slice(1).map(line => line.split(/\s{2,}/));

// In a thread of its own: reads one entity again and again until it is told to stop, then tells the slowest.
async function read() {
  const key = datastore.key(['Other', 'one']);
  let worst = 0, done = false;
  parentPort.once('message', () => (done = true));
  while (!done) {
    const begin = Date.now();
    await datastore.get(key);
    worst = Math.max(worst, Date.now() - begin);
  }
  parentPort.postMessage(worst);
}

async function largeCommit() {
  const entities = Array.from({ length: 25000 }, (_, i) => ({ key: datastore.key(['Row', i + 1]), data: { n: i % 7 } }));
  const reader = new Worker(__filename), begin = Date.now();
  await datastore.save(entities);
  const took = Date.now() - begin;
  const worst = await new Promise((tell, fail) => reader.once('message', tell).once('error', fail).postMessage('stop'));
  const [[{ n }]] = await datastore.runAggregationQuery(datastore.createAggregationQuery(datastore.createQuery('Row')).count('n'));
  assert.strictEqual(n, entities.length);
  await datastore.delete(entities.map(entity => entity.key));
  return `${took} ms; the slowest read beside it took ${worst} ms`;
}

async function queue() {
  const keys = Array.from({ length: tasks }, (_, i) => datastore.key(['Task', i + 1]));
  const chunks = [];
  for (let i = 0; i < tasks; i += 500) chunks.push(keys.slice(i, i + 500));
  await parallel(chunks, 4, part => datastore.save(part.map(key => ({ key, data: { due: Number(key.id) } }))));
  await parallel(chunks, 4, part => datastore.delete(part.filter(key => Number(key.id) !== tasks)));
  const next = datastore.createQuery('Task').order('due').limit(1);
  const begin = Date.now(), [found] = await datastore.runQuery(next);
  assert.deepStrictEqual(found.map(task => task.due), [tasks]);
  const none = datastore.createQuery('Task').filter(new PropertyFilter('due', '<', tasks));
  assert.deepStrictEqual((await datastore.runQuery(none))[0], []);
  return `${tasks} tasks, the last one found in ${Date.now() - begin} ms`;
}

async function twoServers() {
  strataSync('job', 'scale', 'queryserver', '2');
  let addresses = [];
  await until('two queryservers', () => {
    addresses = strataSync('names', '/local/queryserver').split('\n').map(line => (line.match(/^\/local\/queryserver\/\d+\s+(\S+)/) || [])[1]).filter(Boolean);
    return addresses.length === 2;
  });
  const [first, second] = addresses.map(address => new Datastore({ projectId, apiEndpoint: `unix:${process.env.STRATA_DIR}/sockets/${address}` }));
  const key = datastore.key(['Account', 'a']);
  await first.save({ key, data: { money: 1 } });
  const begun = first.transaction();
  await begun.run();
  const elsewhere = second.transaction({ id: begun.id });
  elsewhere.id = begun.id;
  elsewhere.state = begun.state;
  const [account] = await elsewhere.get(key);
  assert.strictEqual(account.money, 1);
  elsewhere.save({ key, data: { money: 2 } });
  await elsewhere.commit();
  assert.strictEqual((await first.get(key))[0].money, 2);
  const lost = second.transaction();
  await lost.run();
  await lost.get(key);
  strataSync('kill', 'queryserver/1', '-9');
  const left = first.transaction({ id: lost.id });
  left.id = lost.id;
  left.state = lost.state;
  await refuses(10, /begin it again/, () => left.get(key));
  strataSync('job', 'scale', 'queryserver', '1');
}

async function impossibleIndex() {
  const list = length => Array.from({ length }, (_, i) => i);
  const key = datastore.key(['Shape', 'large']);
  await datastore.save([{ key, data: { a: list(150), b: list(150) } }, { key: datastore.key(['Shape', 'small']), data: { a: 1, b: 1 } }]);
  let said = '';
  try {
    strataSync('index', 'load', 'impossible.yaml', '--project', projectId);
  } catch (error) {
    said = error.stderr;
  }
  assert.match(said, /Shape: "large".*more than 20000 index entries/);
  const states = indexes();
  assert.ok(states.some(row => row[4] === 'failed') && states.some(row => row[4] === 'ready'), JSON.stringify(states));
  const byBoth = datastore.createQuery('Shape').filter(and([new PropertyFilter('a', '=', 1), new PropertyFilter('b', '=', 1)]));
  assert.strictEqual((await datastore.runQuery(byBoth))[0].length, 2);
  await datastore.save({ key, data: { a: list(151), b: list(150) } });
  await datastore.delete(key);
  strataSync('index', 'load', 'impossible.yaml', '--project', projectId);
  const ordered = datastore.createQuery('Shape').order('a').order('b', { descending: true });
  assert.strictEqual((await datastore.runQuery(ordered))[0].length, 1);
  for (const row of indexes()) if (row[4] !== 'deleting') strataSync('index', 'delete', row[0], '--project', projectId);
  await refuses(9, /no matching index found/, () => datastore.runQuery(ordered));
  await until('no index left', () => indexes().length === 0);
}

async function main() {
  process.chdir(__dirname);
  await check('25,000 entities in one commit, while others read', largeCommit);
  await check('the next task of a queue, behind all that were deleted', queue);
  await check('a transaction goes on at another queryserver; lost with its own it is ABORTED', twoServers);
  await check('an entity makes an index impossible: the index says so, nothing else suffers; indexes are deleted', impossibleIndex);
}
isMainThread ? script(main) : read();
