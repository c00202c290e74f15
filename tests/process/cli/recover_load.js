// Google's clients for recover_cluster.sh. A secured cluster is named by DATASTORE and BIGTABLE, a local one by `strata env`.
//   node recover_load.js write LOG          writes until it is killed; LOG gets "API KEY TIME" for each acknowledged write
//   node recover_load.js check LOG          no write is missing, and queries and lookups agree
//   node recover_load.js check LOG SAID FAULT  the same, but a write from the time FAULT on may be missing if the output SAID warned of it; it leaves LOG
const assert = require('assert');
const crypto = require('crypto');
const fs = require('fs');
const { setTimeout: pause } = require('timers/promises');
const { Bigtable } = require('@google-cloud/bigtable');
const { Datastore } = require('@google-cloud/datastore');
const { byAddress } = require('../../clients/tls');

const [verb, log, said, fault = Infinity] = process.argv.slice(2), { DATASTORE, BIGTABLE } = process.env;
const at = apiEndpoint => ({ apiEndpoint, ...byAddress(apiEndpoint.split(':')[0]) });
const datastore = new Datastore({ projectId: 'shop', ...DATASTORE && at(DATASTORE) });
const table = new Bigtable({ projectId: 'shop', metricsEnabled: false, ...BIGTABLE && { ...at(BIGTABLE), sslCreds: undefined } }).instance('i').table('rows');
const textOf = key => crypto.createHash('sha256').update(key).digest('hex');
const keyOf = name => datastore.key(['Written', name]);
const puts = {
  datastore: key => datastore.save({ key: keyOf(key), data: { text: textOf(key) } }),
  bigtable: key => table.insert({ key, data: { f: { text: textOf(key) } } }),
};

async function write(api) {
  for (;; await pause(40)) {
    const key = crypto.randomUUID();
    await puts[api](key).then(() => fs.appendFileSync(log, `${api} ${key} ${Date.now()}\n`), () => {});
  }
}

async function check() {
  const lines = fs.readFileSync(log, 'utf8').trim().split('\n').map(line => line.split(' '));
  const textsOf = entities => new Map(entities.map(entity => [entity[Datastore.KEY].name, entity.text]));
  const byKind = textsOf((await datastore.createQuery('Written').run())[0]);
  const byIndex = textsOf((await datastore.createQuery('Written').order('text').run())[0]);
  const names = [...new Set([...byKind.keys(), ...byIndex.keys(), ...lines.filter(([api]) => api === 'datastore').map(line => line[1])])];
  const found = [];
  while (names.length) found.push(...(await datastore.get(names.splice(0, 500).map(keyOf)))[0]);
  const there = { datastore: textsOf(found), bigtable: new Map((await table.getRows())[0].map(row => [row.id, row.data.f.text[0].value])) };
  assert.deepStrictEqual(byKind, there.datastore, 'a query by kind and lookups disagree');
  assert.deepStrictEqual(byIndex, there.datastore, 'a query by index and lookups disagree');
  for (const [key, text] of [...there.datastore, ...there.bigtable]) assert.strictEqual(text, textOf(key));

  const text = said ? fs.readFileSync(said, 'utf8') : '', [, time] = /acknowledged before (\S+) survive/.exec(text) || [];
  const bound = time ? Date.parse(time) : /of any age may be lost/.test(text) ? 0 : Infinity;
  const shard = text.split(/^Shard \d+ has no leader/m).slice(1).find(part => /Its databases.* shop\//.test(part));
  const [, shardTime] = /commit time up to (\S+) survive/.exec(shard) || [];
  const shardBound = shardTime ? Date.parse(shardTime) : shard ? 0 : Infinity;
  assert(!Number.isNaN(bound) && !Number.isNaN(shardBound), `${time} and ${shardTime} must be times`);
  const promised = ([api, , acked]) => acked < bound && (api === 'bigtable' || acked < shardBound);
  const missing = lines.filter(([api, key]) => !there[api].has(key));
  const isOld = ([, , acked]) => acked < Number(fault);
  assert.deepStrictEqual(missing.filter(isOld), [], 'these writes are older than the fault');
  assert(lines.filter(isOld).length > lines.length / 10, 'nearly all writes are excused');
  assert.deepStrictEqual(missing.filter(promised), [], 'these writes are lost without a warning');
  fs.writeFileSync(log, lines.filter(line => !missing.includes(line)).map(line => `${line.join(' ')}\n`).join(''));
  console.log(`${lines.length} acknowledged, ${lines.filter(isOld).length} before the fault, ${missing.length} missing`);
}

async function main() {
  if (verb === 'check') return check();
  await table.create({ families: ['f'] }).catch(error => assert.strictEqual(error.code, 6, error.message));
  return Promise.all(Object.keys(puts).map(write));
}
main().then(() => process.exit(0), error => { console.error(error.message); process.exit(1); });
