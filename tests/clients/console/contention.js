// contention.js: makes transactions wait and abort. `strata hot` and the page of hot keys must name the keys, as text.
const { assert } = require('../check');
const { address, strata } = require('./browser');

const key = { path: [{ kind: 'Seat', name: '<i>\x1b[2J' }] }, SHOWN = 'Seat/<i>\\x1b[2J';
const upsert = () => [{ upsert: { key, properties: { price: { doubleValue: Math.random() } } } }];

async function send(path, body, status = 200, method = 'POST') {
  const reply = await fetch(`${address('datastore')}/v1/projects/${path}`, { method, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) });
  const text = await reply.text();
  assert.strictEqual(reply.status, status, text);
  return JSON.parse(text);
}

// Another client writes what a transaction has read. The concurrency mode decides which of them is ABORTED.
async function collide(databaseId, method, read, [ofWriter, ofReader]) {
  const call = (name, body, status) => send(`theatre:${name}`, { databaseId, ...body }, status);
  const { transaction } = await call('beginTransaction');
  await call(method, { ...read, readOptions: { transaction } });
  await call('commit', { mode: 'NON_TRANSACTIONAL', mutations: upsert() }, ofWriter);
  await call('commit', { mode: 'TRANSACTIONAL', transaction, mutations: [{ upsert: { key: { path: [{ kind: 'Ticket' }] } } }] }, ofReader);
}

module.exports = async function checkContention(shows) {
  // The keys of a database that was deleted once have a prefix.
  for (const verb of [['create'], ['delete', '--yes'], ['create']]) await strata('database', ...verb, 'again', '--project', 'theatre');
  // A database's first commit also changes its metadata. The server would check the reads again, and count a second abort.
  await send('theatre:commit', { databaseId: 'again', mode: 'NON_TRANSACTIONAL', mutations: upsert() });
  await collide('again', 'lookup', { keys: [key] }, [200, 409]);
  await collide('again', 'runQuery', { gqlQuery: { queryString: 'SELECT __key__ FROM Seat ORDER BY price' } }, [200, 409]);
  await send('theatre/databases?databaseId=locked', { type: 'DATASTORE_MODE', concurrencyMode: 'PESSIMISTIC' });
  await collide('locked', 'lookup', { keys: [key] }, [409, 200]);

  const found = JSON.parse(await strata('hot', '2m', '--json')).contended.filter(one => one.key.includes('Seat'));
  assert.deepStrictEqual(found.map(one => [one.space, one.key, one.waits ?? 0, one.waitedSeconds > 1, one.aborts]).sort(), [
    ['theatre/again', SHOWN, 0, false, 1],
    ['theatre/again', 'index of Seat.price', 0, false, 1],
    ['theatre/locked', SHOWN, 1, true, 1],
  ]);
  assert.match(await strata('hot', '2m'), /^Seat\/<i>\\x1b\[2J +theatre\/locked +1 +[\d.]+ s +1$/m);
  await shows('Contended keys', /Seat\/<i>\\x1b\[2Jtheatre\/locked1[\d.]+ s1/);
};
