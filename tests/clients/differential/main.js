// Where Google's two Datastore emulators accept a request and agree, Strata must give their answer, or known.js must name the difference.
//   node differential/main.js STRATA [REQUESTS [FIRST_SEED]]
// Each seed is a project with entities of its own. Requests that both emulators refuse are only counted; VERBOSE=1 prints those that Strata accepts.
const { assert, check, range, script } = require('../check');
const { generator } = require('./generate');
const known = require('./known');
const { installed, withPeers } = require('./peers');

const [strata, requests = 1000, firstSeed = 1] = process.argv.slice(2);
const PER_SEED = 200, SHOWN = 40;

// Leaves out what is allowed to differ: the order of properties, defaults, and the project.
const canonical = message => JSON.stringify(message, (name, value) => {
  if (name === 'projectId' || name === 'databaseId' || (name === 'namespaceId' && !value) || (name === 'excludeFromIndexes' && !value) || (name === 'meaning' && !value)) return undefined;
  if (name === 'partitionId') return value.namespaceId || undefined;
  if (name === 'nullValue') return null;
  if (typeof value === 'number') return String(value);
  if (!value || typeof value !== 'object' || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).filter(([field, one]) => !/^(nanos|seconds|latitude|longitude)$/.test(field) || Number(one)).sort());
});
const entities = results => (results ?? []).map(result => canonical(result.entity));
const found = reply => (reply.refused ? reply : entities(reply.batch.entityResults));

// Each kind draws a request, and returns it with the function that sends it to one peer.
const KINDS = {
  query(draw, projectId) {
    const query = draw.query();
    return [query, async peer => found(await peer.call('RunQuery', { projectId, query }))];
  },
  gql(draw, projectId) {
    const queryString = draw.gql();
    return [queryString, async peer => found(await peer.call('RunQuery', { projectId, gqlQuery: { queryString, allowLiterals: true } }))];
  },
  json(draw, projectId) {
    const body = draw.json();
    return [body, async peer => found(await peer.post(projectId, 'runQuery', body))];
  },
  cursor(draw, projectId) {
    const first = { ...draw.query(), limit: { value: 1 + draw.below(4) }, offset: 0 }, field = draw.pick('startCursor', 'endCursor');
    const turned = ({ property, direction }) => ({ property, direction: direction === 'DESCENDING' ? 'ASCENDING' : 'DESCENDING' });
    const second = { ...first, limit: null, ...draw.pick({}, {}, { filter: draw.comparison() }, { projection: [] }, { order: first.order?.map(turned) }) };
    return [{ first, second, field }, async peer => {
      const reply = await peer.call('RunQuery', { projectId, query: first });
      if (reply.refused) return reply;
      const next = found(await peer.call('RunQuery', { projectId, query: { ...second, [field]: reply.batch.endCursor } }));
      return next.refused ? next : [...found(reply), '|', ...next];
    }];
  },
  lookup(draw, projectId) {
    const keys = draw.some(3, () => (draw.oneIn(6) ? draw.oddKey() : draw.key()));
    return [keys, async peer => {
      const reply = await peer.call('Lookup', { projectId, keys });
      return reply.refused ? reply : [...new Set(entities(reply.found)), '|', ...new Set(entities(reply.missing))].sort();
    }];
  },
  // It writes to a project of its own, so that a difference does not change what later requests find.
  write(draw, project, number) {
    const projectId = `${project}-writes`, mutation = draw.mutation({ path: [{ kind: 'W', name: `w${number}` }] });
    const [written] = Object.values(mutation), key = written.key ?? written;
    return [mutation, async peer => {
      const reply = await peer.call('Commit', { projectId, mode: 'NON_TRANSACTIONAL', mutations: [mutation] });
      if (reply.refused) return reply;
      const stored = reply.mutationResults[0].key ?? key, read = await peer.call('Lookup', { projectId, keys: [stored] });
      await peer.call('Commit', { projectId, mode: 'NON_TRANSACTIONAL', mutations: [{ delete: stored }] });
      return read.refused ? read : (read.found ?? []).map(result => canonical(result.entity.properties ?? {}));
    }];
  },
};

async function runSeed(peers, seed, tally) {
  const draw = generator(seed), projectId = `seed-${seed}`;
  const keys = new Map(range(30).map(draw.key).map(key => [canonical(key), key]));
  const mutations = [...keys.values()].map(key => ({ upsert: draw.entity(key) }));
  for (const peer of peers) assert.ifError((await peer.call('Commit', { projectId, mode: 'NON_TRANSACTIONAL', mutations })).why);
  for (const number of range(PER_SEED)) {
    const kind = draw.pick('query', 'query', 'query', 'gql', 'gql', 'json', 'cursor', 'cursor', 'lookup', 'write', 'write');
    const [request, send] = KINDS[kind](draw, projectId, number), answers = await Promise.all(peers.map(send));
    const [ours, theirs, other] = answers.map(answer => answer.refused ?? JSON.stringify(answer));
    const difference = { seed, kind, request, ours: answers[0], theirs: answers[1] };
    assert(!/INTERNAL|UNKNOWN|UNAVAILABLE|DEADLINE|DATA_LOSS|HTTP 5/.test(answers[0].refused), `seed ${seed}: ${answers[0].why}: ${JSON.stringify(request)}`);
    const verdict = theirs !== other ? 'the emulators disagree' : ours === theirs ? 'all agree' : answers[1].refused ? 'the emulators refuse it, and Strata answers otherwise'
      : known.find(one => one.covers(difference))?.what ?? 'unknown';
    tally.counts[verdict] = (tally.counts[verdict] ?? 0) + 1;
    if (verdict === 'unknown' || (process.env.VERBOSE && verdict.endsWith('otherwise'))) tally.differences.push(difference);
  }
}

if (!installed()) {
  console.log("skipped: Java or one of Google's Datastore and Firestore emulators is not installed");
  process.exit(77);
}

// The compatibility page says so.
async function checkTies(peers) {
  const projectId = 'ties', gqlQuery = { queryString: 'SELECT * FROM T ORDER BY v DESC' };
  const mutations = [1, 2, 3].map(id => ({ upsert: { key: { path: [{ kind: 'T', id }] }, properties: { v: { integerValue: 5 } } } }));
  const orders = await Promise.all(peers.map(async peer => {
    await peer.call('Commit', { projectId, mode: 'NON_TRANSACTIONAL', mutations });
    return (await peer.call('RunQuery', { projectId, gqlQuery })).batch.entityResults.map(({ entity }) => entity.key.path[0].id).join('');
  }));
  assert.deepStrictEqual(orders, ['321', '123', '321'], "the ties of Strata, Datastore's emulator and Firestore's");
}

script(() => withPeers(strata, peers => check(`${requests} generated requests leave no unknown difference`, async () => {
  await checkTies(peers);
  const tally = { counts: {}, differences: [] };
  for (const i of range(Math.ceil(requests / PER_SEED))) await runSeed(peers, Number(firstSeed) + i, tally);
  for (const [verdict, count] of Object.entries(tally.counts).sort()) console.log(`${String(count).padStart(6)}  ${verdict}`);
  for (const { seed, kind, request, ours, theirs } of tally.differences.slice(0, process.env.VERBOSE ? undefined : SHOWN))
    console.log(JSON.stringify({ seed, kind, request, ours, theirs }));
  assert(tally.counts['all agree'] > requests / 3, 'the requests are too often refused differently to say much');
  assert(!tally.counts.unknown, 'Strata answers the requests above differently');
})));
