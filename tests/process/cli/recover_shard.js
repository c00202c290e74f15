// Google's client for recover_shard.sh.
//   node recover_shard.js write LOG          writes until it is killed; LOG gets "KEY COMMIT_TIME" for each acknowledged write
//   node recover_shard.js check LOG [SAID]   each missing write is one that the output SAID warned of, and leaves LOG; queries and lookups agree
const assert = require('assert');
const crypto = require('crypto');
const fs = require('fs');
const { setTimeout: pause } = require('timers/promises');
const { Datastore } = require('@google-cloud/datastore');

const [verb, log, said] = process.argv.slice(2);
const datastore = new Datastore({ projectId: 'shop' });
const keyOf = name => datastore.key(['Written', name]);
const timeText = ({ seconds, nanos }) => `${new Date(seconds * 1000).toISOString().slice(0, 19)}.${String(nanos / 1000).padStart(6, '0')}Z`;

// An entity has 50 index rows, so that the data table alone soon gives a bound.
async function write() {
  for (;; await pause(30)) {
    const name = crypto.randomUUID(), tags = Array.from({ length: 25 }, (_, i) => i);
    await datastore.save({ key: keyOf(name), data: { name, tags } }).then(
      ([reply]) => fs.appendFileSync(log, `${name} ${timeText(reply.mutationResults[0].updateTime)}\n`), () => {});
  }
}

async function check() {
  const lines = fs.readFileSync(log, 'utf8').trim().split('\n').map(line => line.split(' '));
  const namesOf = ([entities]) => entities.map(entity => entity[Datastore.KEY].name).sort();
  const byKind = namesOf(await datastore.createQuery('Written').run());
  const byIndex = namesOf(await datastore.createQuery('Written').filter('tags', 24).run());
  const names = [...new Set([...byKind, ...byIndex, ...lines.map(([name]) => name)])], found = [];
  while (names.length) found.push(...namesOf(await datastore.get(names.splice(0, 500).map(keyOf))));
  assert.deepStrictEqual(byKind, found.sort(), 'a query by kind and lookups disagree');
  assert.deepStrictEqual(byIndex, found, 'a query by index and lookups disagree');

  const bound = said ? /commit time up to (\S+) survive/.exec(fs.readFileSync(said, 'utf8'))[1] : '9999';
  const promised = lines.filter(([, time]) => time <= bound), kept = lines.filter(([name]) => found.includes(name));
  assert.deepStrictEqual(promised.filter(line => !kept.includes(line)), [], 'these writes are lost without a warning');
  assert(promised.length > 0, 'nothing was promised');
  assert(lines.every(([, time], i) => i === 0 || time > lines[i - 1][1]), 'commit times went back');
  fs.writeFileSync(log, kept.map(line => `${line.join(' ')}\n`).join(''));
  console.log(`${lines.length} acknowledged, ${promised.length} promised, ${lines.length - kept.length} missing`);
}

(verb === 'check' ? check() : write()).then(() => process.exit(0), error => { console.error(error.message); process.exit(1); });
