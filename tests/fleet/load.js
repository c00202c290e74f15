// Google's client with TLS and a key file, against the front doors of several hosts.
//   node load.js write FILE HOST…   writes entities until it is stopped; FILE gets a line "NAME TIME" for each acknowledged one,
//                                   and FILE.failed a line for each call that failed. No call is retried
//   node load.js check FILE HOST…   all of those are there, with their content, also in an index
//   node load.js digest - HOST…     prints the number and a hash of all entities
const crypto = require('crypto');
const fs = require('fs');
const { Datastore } = require('@google-cloud/datastore');
const { byAddress } = require('../clients/tls');

const [verb, file, ...hosts] = process.argv.slice(2);
const WRITERS = 3, PAUSE_MS = 100, ROUNDS = 20;
const doors = hosts.map(host => new Datastore({
  servicePath: host, port: 8081, projectId: 'shop', 'grpc.max_reconnect_backoff_ms': 1000, ...byAddress(host),
}));
const textOf = name => crypto.createHash('sha512').update(name).digest('hex').repeat(8);
const pause = ms => new Promise(done => setTimeout(done, ms));
const once = timeout => ({ timeout, retry: { retryCodes: [] } });

// A writer stays at a front door until that fails.
async function write(at) {
  for (;; await pause(PAUSE_MS)) {
    const door = doors[at % doors.length], name = crypto.randomUUID();
    await door.save({ key: door.key(['Written', name]), data: { text: textOf(name) } }, once(3000))
      .then(() => fs.appendFileSync(file, `${name} ${Date.now()}\n`), error => {
        fs.appendFileSync(`${file}.failed`, `${new Date().toISOString()} ${hosts[at++ % hosts.length]} ${error.message.split('\n')[0]}\n`);
      });
  }
}

async function all() {
  for (let at = 0; ; at++, await pause(PAUSE_MS)) {
    try {
      const [entities] = await doors[at % doors.length].createQuery('Written').order('text').run({ gaxOptions: once(20000) });
      return new Map(entities.map(entity => [entity[Datastore.KEY].name, entity.text]));
    } catch (error) {
      if (error.code !== 14 || at > ROUNDS * doors.length) throw error;
    }
  }
}

async function main() {
  if (verb === 'write') return Promise.all(Array.from({ length: WRITERS }, (_, i) => write(i)));
  const names = verb === 'check' ? fs.readFileSync(file, 'utf8').trim().split('\n').map(line => line.split(' ')[0]) : [];
  const there = await all(), lost = names.filter(name => there.get(name) !== textOf(name));
  if (lost.length) throw new Error(`${lost.length} of ${names.length} acknowledged writes are lost, such as ${lost[0]}`);
  console.log(verb === 'check' ? `all ${names.length} acknowledged writes are there`
    : `${there.size} ${crypto.createHash('sha256').update(JSON.stringify([...there])).digest('hex')}`);
}
main().then(() => process.exit(0), error => { console.error(error.message); process.exit(1); });
