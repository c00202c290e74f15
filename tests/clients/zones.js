// Google's client writes in three zones at once while the zone that leads is killed, paused, cut off, and cut off one way; prints how
// long writes stopped in the other two. What all clients did is a history, which check_history judges: strictly serializable, with
// every acknowledged append in it once. ROUNDS=20 repeats each way; GAP_MS_MAX is what no gap may exceed.
const { Datastore } = require('@google-cloud/datastore');
const fs = require('fs');
const { assert, check, script, sleep, strata } = require('./check');
const { appender, bad, judge, retryable } = require('./lists');

const rounds = Number(process.env.ROUNDS || 1), gapMax = Number(process.env.GAP_MS_MAX || 10000);
const dir = process.env.STRATA_DIR, names = ['zone-a', 'zone-b', 'zone-c'];
const WRITERS = 2, APPENDERS = 3;
let running = true;

async function zone(name) {
  const [, apiEndpoint] = /DATASTORE_EMULATOR_HOST=(\S+)/.exec(await strata('env', '--zone', name));
  return { name, datastore: new Datastore({ projectId: 'zones', apiEndpoint }), acked: new Array(WRITERS).fill(0) };
}

// Writes an entity of its own again and again; remembers when the last acknowledged write was begun.
async function writer(zone, index) {
  for (let serial = 1; running; serial++) {
    const began = Date.now();
    try {
      await zone.datastore.save({ key: zone.datastore.key(['Own', `${zone.name}-${index}`]), data: { serial } });
      zone.acked[index] = began;
    } catch (error) {
      if (!retryable.includes(error.code)) bad.add(`save in ${zone.name}: ${error.code} ${error.message}`);
    }
    await sleep(10);
  }
}

// Every process of a zone: they all know its folder.
function signal(name, which) {
  for (const pid of fs.readdirSync('/proc').filter(entry => /^\d+$/.test(entry) && Number(entry) !== process.pid)) {
    try {
      if (fs.readFileSync(`/proc/${pid}/environ`, 'latin1').split('\0').includes(`STRATA_CELL_DIR=${dir}/${name}`)) process.kill(Number(pid), which);
    } catch (error) {
      assert(['ENOENT', 'ESRCH', 'EACCES'].includes(error.code), String(error)); // it has ended
    }
  }
}

const ways = {
  killed: [name => strata('zone', 'stop', name, '-9'), name => strata('zone', 'start', name)],
  paused: [name => signal(name, 'SIGSTOP'), name => signal(name, 'SIGCONT')],
  'cut off': [name => strata('zone', 'partition', name), name => strata('zone', 'heal', name)],
  'cut off, inwards': [name => strata('zone', 'partition', name, 'in'), name => strata('zone', 'heal', name)],
  'cut off, outwards': [name => strata('zone', 'partition', name, 'out'), name => strata('zone', 'heal', name)],
};

// The zone whose loss hurts: the one that leads what is written here. All writes are of one database, so of one shard; it is the shard
// with the longest log.
async function leading() {
  for (const start = Date.now();; await sleep(100)) {
    const rows = (await strata('shards')).split('\n').slice(1).map(row => row.split(/\s+/)).filter(row => row[0]);
    rows.sort((a, b) => Number(b[4]) - Number(a[4]));
    const found = rows.length && /^(zone-[abc])\//.exec(rows[0][1]);
    if (found) return found[1];
    assert(Date.now() - start < 30000, `the shards have leaders: ${rows}`);
  }
}

async function settled(zones) {
  for (const start = Date.now(), from = Date.now();; await sleep(50)) {
    if (zones.every(zone => zone.acked.every(at => at > from))) return;
    assert(Date.now() - start < 60000, `all zones write again: ${zones.map(zone => `${zone.name} ${zone.acked}`)}`);
  }
}

async function round([lose, restore], zones) {
  await settled(zones);
  await sleep(500 + Math.random() * 500);
  const lost = await leading(), others = zones.filter(zone => zone.name !== lost), start = Date.now();
  await lose(lost);
  const gone = Date.now(); // a write that began earlier may have got through before the loss
  while (!others.every(zone => zone.acked.every(at => at >= gone))) {
    assert(Date.now() - start < 60000, `writes go on without ${lost}`);
    await sleep(2);
  }
  const gap = Date.now() - start;
  await sleep(1000);
  await restore(lost);
  return gap;
}

async function main() {
  const zones = await Promise.all(names.map(zone));
  const workers = zones.flatMap(zone => [
    ...Array.from({ length: WRITERS }, (_, i) => writer(zone, i)), ...Array.from({ length: APPENDERS }, () => appender(zone.datastore, () => running, 20))]);
  for (const [way, actions] of Object.entries(ways)) {
    if (process.env.WAYS && !process.env.WAYS.split(',').includes(way)) continue;
    await check(`the leading zone is ${way}`, async () => {
      const gaps = [];
      for (let i = 0; i < rounds; i++) {
        gaps.push(await round(actions, zones));
        if (process.env.VERBOSE) console.log(`     ${new Date().toISOString()} ${gaps[i]} ms`);
      }
      gaps.sort((a, b) => a - b);
      const at = share => gaps[Math.ceil(gaps.length * share) - 1];
      assert(at(1) <= gapMax, `writes stopped for ${at(1)} ms`);
      return `${rounds} times; elsewhere writes stop for p50 ${at(0.5)} ms, p99 ${at(0.99)} ms`;
    });
  }
  await check('all zones write again', () => settled(zones));
  running = false;
  await Promise.all(workers);
  await check('no write failed in a way it must not', () => assert.deepStrictEqual([...bad], []));
  await check('the history is strictly serializable, and all that was acknowledged is there', () => judge(zones[2].datastore));
  await check("one bill has all zones' usage, and a quota is set in each", async () => {
    for (const { name, datastore } of zones) {
      const billed = new Datastore({ projectId: 'billed', apiEndpoint: datastore.options.apiEndpoint });
      await billed.save({ key: billed.key('Zone'), data: {} });
      await strata('usage', '--zone', name);
    }
    const { rows } = JSON.parse(await strata('usage', '--project', 'billed', '--from', '2020-01', '--json'));
    assert.strictEqual(rows.reduce((all, row) => all + row.amounts.writes, 0), zones.length);
    await strata('quota', 'set', 'billed', '--stored-bytes', '1GiB');
    assert.match(await strata('quota', 'list', '--zone', 'zone-c'), /billed +stored_bytes +1.0 GiB/);
  });
}

script(main);
