// Google's Datastore and Bigtable clients write to a cluster of three machines while servers and then a whole machine are killed.
// Writes go on, the transactions' history is strictly serializable, and every acknowledged write is there.
const { Bigtable } = require('@google-cloud/bigtable');
const { Datastore } = require('@google-cloud/datastore');
const { assert, check, script, sleep, strata, until } = require('./check');
const { appender, bad, commits, judge, retryable } = require('./lists');

const datastore = new Datastore({ projectId: 'cities' });
const table = new Bigtable({ projectId: 'cities', metricsEnabled: false }).instance('load').table('rows');
const rowKey = number => String(number).padStart(8, '0');
let running = true, rows = 0;

// Writes row 0, 1, 2 and so on, and repeats each until it is acknowledged.
async function rowWriter() {
  while (running) {
    try {
      await table.insert([{ key: rowKey(rows), data: { f: { number: `${rows}` } } }]);
      rows++;
    } catch (error) {
      if (!retryable.includes(error.code) && error.name !== 'PartialFailureError') bad.add(`insert: ${error.code} ${error.message}`);
    }
    await sleep(10);
  }
}

// A failure ends the script, because the clients would repeat their calls for many minutes.
async function writesGoOnAfter(what, fault) {
  await fault();
  const commitsBefore = commits(), rowsBefore = rows;
  await until(`writes go on after ${what}`, () => commits() > commitsBefore + 30 && rows > rowsBefore + 30);
  console.log(`writes go on after ${what}`);
}

script(async () => {
  await table.create({ families: ['f'] });
  const writers = [rowWriter(), ...Array.from({ length: 3 }, () => appender(datastore, () => running, 10))];
  await writesGoOnAfter('the start', () => {});
  await writesGoOnAfter("kill -9 of the shard's leader and of the Datastore server", async () => {
    const [leader] = /txserver\/\d+/.exec(await strata('entity-groups', '--project', 'cities'));
    for (const task of [leader, 'queryserver/0']) await strata('kill', task, '-9');
  });
  await writesGoOnAfter('kill -9 of the machine that serves Bigtable', async () => {
    const [machine] = /\bm\d\b/.exec(await strata('ps', 'tabletserver/0'));
    await strata('machine', 'stop', machine, '-9');
  });
  running = false;
  await Promise.all(writers);
  await check('no write failed with an error that the kills do not explain', () => assert.deepStrictEqual([...bad], []));
  await check('the history is strictly serializable, and has every acknowledged commit', () => judge(datastore));
  await check('every acknowledged row is there', async () => {
    const [found] = await table.getRows({ limit: rows });
    assert.deepStrictEqual(found.map(row => [row.id, row.data.f.number[0].value]), Array.from({ length: rows }, (_, i) => [rowKey(i), `${i}`]));
    return `${rows} rows`;
  });
});
