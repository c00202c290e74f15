// A cluster of real processes with default settings must answer random queries on 100,000 entities exactly as a model does. Bulk pages,
// read-ahead and most caches begin at sizes that the simulations reach only with lowered thresholds.
//   STRATA_SEED=n       replays a run, or tries a new one. The seed fixes the data and the queries, but not the servers' timing.
//   STRATA_ENTITIES=n   sets the size, which is at least 20,000. A release runs it once with a million.
const { assert, check, parallel, range, script } = require('../check');
const api = require('../compatibility/api');
const { INDEXES, generatorOf } = require('./generate');
const { KEY, resultsOf, totalsOf } = require('./model');

const SEED = Number(process.env.STRATA_SEED ?? process.env.STRATA_SEEDS_FROM ?? 1), SIZE = Number(process.env.STRATA_ENTITIES ?? 100000);
const COMMIT_ENTITIES = 500, WRITERS = 4, LOOKUP_KEYS = 500, QUERIES_PER_SNAPSHOT = 8, TIMEOUT_MS = 600e3;
// A query is large if it has so many results before its limit, or any for a rare value. Each shape, output and snapshot needs LARGE_MIN such queries.
const LARGE = SIZE / 100, LARGE_MIN = 3;

const random = generatorOf(SEED, SIZE), state = Array(SIZE).fill(null), large = new Map();
let asked = 0;

// ---- messages ----

// Noting which fields were used would cost more than the calls.
const call = (method, request) => api.call(method, request, TIMEOUT_MS, () => {});
const keyOf = id => (random.shopOf(id) ? api.key('Shop', random.shopOf(id), 'Item', id) : api.key('Item', id));
const direction = sign => (sign > 0 ? 'ASCENDING' : 'DESCENDING');

function valueOf(value) {
  if (value === null) return api.nul;
  if (Array.isArray(value)) return api.list(...value.map(valueOf));
  if (typeof value === 'number') return Number.isInteger(value) ? api.int(`${value}`) : api.dbl(value);
  return typeof value === 'string' ? api.str(value) : { boolean_value: value };
}

function propertiesOf({ properties }) {
  const made = {};
  for (const name in properties) if (properties[name] !== undefined) made[name] = valueOf(properties[name]);
  return made;
}

function messageOf({ ways, orders, keySign, keysOnly, projected, distinct, offset, limit }) {
  const filterOf = ([name, operator, operand]) => api.where(name, operator,
    name === KEY ? { key_value: operator === 'HAS_ANCESTOR' ? api.key('Shop', operand) : keyOf(operand) } : valueOf(operand));
  const joined = (join, filters) => (filters.length > 1 ? join(...filters) : filters[0]), names = orders.map(([name]) => name);
  return {
    kind: api.kind('Item'), filter: joined(api.or, ways.map(way => joined(api.and, way.map(filterOf)))),
    order: [...orders, ...(keySign ? [[KEY, keySign]] : [])].map(([name, sign]) => ({ ...api.prop(name), direction: direction(sign) })),
    projection: (keysOnly ? [KEY] : projected ? names : []).map(api.prop), distinct_on: distinct ? [{ name: names[0] }] : [],
    offset, limit: limit && { value: limit },
  };
}

// Entities are compared as text, which also names them in a failure. The text leaves out the meaning that marks a projected value.
function textOf({ key, properties = {} }) {
  const plain = value => (value.array_value ? value.array_value.values ?? [] : { ...value, meaning: undefined });
  const path = key.path.map(({ kind, id }) => `${kind}/${id}`).join('/');
  return Object.keys(properties).sort().reduce((text, name) => `${text} ${name}=${JSON.stringify(plain(properties[name]))}`, path);
}
const wantedText = (entity, shown = entity) => textOf({ key: keyOf(entity.id), properties: propertiesOf(shown) });

// ---- writes ----

// Each change is [id, entity], with null for a deletion. Of several changes of one id, the last counts.
async function write(changes) {
  const list = [...new Map(changes)], starts = range(Math.ceil(list.length / COMMIT_ENTITIES)).map(i => i * COMMIT_ENTITIES);
  await parallel(starts, WRITERS, start => call('Commit', { mode: 'NON_TRANSACTIONAL', mutations: list.slice(start, start + COMMIT_ENTITIES)
    .map(([id, entity]) => (entity ? api.upsert(keyOf(id), propertiesOf(entity)) : { delete: keyOf(id) })) }));
  for (const [id, entity] of list) state[id - 1] = entity;
}

const scatteredChanges = count => range(count).map(random.someId)
  .map(id => [id, !state[id - 1] ? random.entity(id) : random.oneIn(3) ? null : random.updated(state[id - 1])]);

async function createIndex({ properties, ancestor }) {
  const { name } = await call('CreateIndex', { index: { kind: 'Item', ancestor: ancestor ? 'ALL_ANCESTORS' : 'NONE',
    properties: properties.map(([property, sign]) => ({ name: property, direction: direction(sign) })) } });
  for (let operation = {}; !operation.done;) {
    operation = await call('WaitOperation', { name });
    assert(!operation.error, operation.error?.message);
  }
}

// ---- snapshots: each has the options of a read, and the state that such a read must see ----

const latest = name => ({ name, state });

// No write may be in flight during this call or the next.
async function atReadTime(name) {
  const { read_time } = await call('Lookup', { keys: [keyOf(1)] });
  return { name, state: [...state], read_options: { read_time } };
}

async function inTransaction(name) {
  const { transaction } = await call('Lookup', { keys: [keyOf(1)], read_options: { new_transaction: { read_only: {} } } });
  return { name, state: [...state], read_options: { transaction } };
}

// ---- reads ----

function compareLists(got, wanted) {
  for (let i = 0; i < Math.max(got.length, wanted.length); i++)
    if (got[i] !== wanted[i]) throw new Error(`result ${i} of ${got.length} is ${got[i]}\nbut result ${i} of the model's ${wanted.length} is ${wanted[i]}`);
}

// Follows the cursors as a client does: through the server's batches, and through its own pages if the query has a page size.
async function fetchAll(query, { read_options }) {
  const message = messageOf(query), texts = [];
  for (let goesOn = true; goesOn;) {
    const value = query.pageSize ?? query.limit - texts.length;
    const { batch } = await call('RunQuery', { query: { ...message, limit: Number.isNaN(value) ? undefined : { value } }, read_options });
    for (const { entity } of batch.entity_results ?? []) texts.push(textOf(entity));
    assert(texts.length <= 3 * SIZE, 'the query returns more results than the entities have values');
    Object.assign(message, { start_cursor: batch.end_cursor, offset: (message.offset ?? 0) - (batch.skipped_results ?? 0) });
    goesOn = batch.more_results === 'NOT_FINISHED' || (query.pageSize && batch.more_results === 'MORE_RESULTS_AFTER_LIMIT');
  }
  return texts;
}

async function compareResults(query, snapshot, results) {
  const shown = values => ({ properties: query.keysOnly ? {} : Object.fromEntries(query.orders.map(([name], i) => [name, values[i]])) });
  compareLists(await fetchAll(query, snapshot),
    results.map(({ entity, values }) => wantedText(entity, query.keysOnly || query.projected ? shown(values) : entity)));
}

async function compareAggregations(query, { read_options }, results) {
  const { counted, upTo, summed } = query, aggregations = [], wanted = {};
  if (counted) {
    aggregations.push({ alias: 'count', count: { up_to: upTo && { value: upTo } } });
    wanted.count = valueOf(Math.min(results.length, upTo ?? Infinity));
  }
  if (summed) {
    const { sum, isInteger, average } = totalsOf(results, summed);
    aggregations.push({ alias: 'sum', sum: api.prop(summed) }, { alias: 'avg', avg: api.prop(summed) });
    Object.assign(wanted, { sum: isInteger ? valueOf(sum) : api.dbl(sum), avg: average === null ? api.nul : api.dbl(average) });
  }
  const { batch } = await call('RunAggregationQuery', { aggregation_query: { nested_query: messageOf(query), aggregations }, read_options });
  const text = properties => textOf({ key: { path: [] }, properties });
  compareLists(batch.aggregation_results.map(result => text(result.aggregate_properties)), [text(wanted)]);
}

async function compareQuery(query, snapshot) {
  const all = resultsOf(snapshot.state, query), { offset = 0, limit = Infinity } = query, results = all.slice(offset, offset + limit);
  const number = ++asked;
  try {
    await (query.counted || query.summed ? compareAggregations : compareResults)(query, snapshot, results);
  } catch (error) {
    throw new Error(`STRATA_SEED=${SEED}, query ${number} after ${process.uptime().toFixed(0)} s, ${snapshot.name}: ${JSON.stringify(query)}\n${error.message}`, { cause: error });
  }
  if (!results.length || (all.length < LARGE && !query.isRare)) return;
  const joinAggregation = query.shape.includes('join') && (query.counted || query.summed) && 'an aggregation over a join';
  for (const name of [query.shape, query.output, snapshot.name, joinAggregation]) large.set(name, (large.get(name) ?? 0) + 1);
}

async function compareLookup({ name, state: seen, read_options }) {
  const ids = [...new Set(range(LOOKUP_KEYS).map(random.someId))], texts = [];
  for (let keys = ids.map(keyOf); keys.length;) {
    const { found = [], missing = [], deferred = [] } = await call('Lookup', { keys, read_options });
    texts.push(...found.map(({ entity }) => textOf(entity)), ...missing.map(({ entity }) => `${textOf(entity)} is missing, ${name}`));
    keys = deferred;
  }
  compareLists(texts.sort(), ids.map(id => (seen[id - 1] ? wantedText(seen[id - 1]) : `${textOf({ key: keyOf(id) })} is missing, ${name}`)).sort());
}

// ---- the run ----

const SNAPSHOTS = {
  fresh: 'after the load', changed: 'after the changes', old: 'at a read time before the changes',
  time: 'at a read time beside a writer', transaction: 'in a read-only transaction beside a writer', again: 'again after a write',
};

async function load() {
  await Promise.all(INDEXES.slice(1).map(createIndex));
  await write(range(SIZE).map(i => [i + 1, random.entity(i + 1)]));
  await createIndex(INDEXES[0]); // Commits have written the other indexes, and a build writes this one.
}

// The dense range leaves more tombstones in a row than a page holds. It spans the last roots and the first shop's children.
async function change() {
  await write(scatteredChanges(SIZE / 10));
  await write(range(Math.floor(SIZE * 0.06)).map(i => [Math.floor(SIZE * 0.46) + i, null]));
}

// The snapshots take turns. A lookup follows each one's first query, and then each eighth.
async function compareAll(queries, ...snapshots) {
  for (const [i, query] of queries.entries()) {
    const snapshot = snapshots[i % snapshots.length];
    await compareQuery(query, snapshot);
    if (Math.floor(i / snapshots.length) % QUERIES_PER_SNAPSHOT === 0) await compareLookup(snapshot);
  }
}

// The writer's changes are drawn in advance, so that the seed replays however the calls interleave.
async function compareBeside(queries, snapshot) {
  for (const query of queries) {
    const commits = range(4).map(() => scatteredChanges(25));
    await Promise.all([parallel(commits, 1, write), compareQuery(query, snapshot)]);
  }
  await compareLookup(snapshot);
}

// The first query of each group also runs on the latest state before and after the writes, where a stale cache would answer it.
async function compareInGroups(queries) {
  for (let at = 0; at < queries.length; at += QUERIES_PER_SNAPSHOT) {
    const group = queries.slice(at, at + QUERIES_PER_SNAPSHOT), repeated = group.find(query => query.output !== 'a long walk') ?? group[0];
    await compareQuery(repeated, latest(SNAPSHOTS.changed));
    const [time, transaction] = [await atReadTime(SNAPSHOTS.time), await inTransaction(SNAPSHOTS.transaction)], half = Math.ceil(group.length / 2);
    await compareBeside(group.slice(0, half), transaction); // It comes first, because an idle transaction expires.
    await call('Rollback', transaction.read_options);
    await compareBeside(group.slice(half), time);
    await compareQuery(repeated, latest(SNAPSHOTS.again));
  }
}

function checkCoverage() {
  const counts = [...random.shapes, ...random.outputs, ...Object.values(SNAPSHOTS), 'an aggregation over a join'].map(name => [name, large.get(name) ?? 0]);
  console.log(`large queries: ${counts.map(([name, count]) => `${name} ${count}`).join('; ')}`);
  assert.deepStrictEqual(counts.filter(([, count]) => count < LARGE_MIN), []);
  return `${asked} queries`;
}

// A step's failure ends the run, because the later steps depend on the model's state.
script(async () => {
  assert(SIZE >= 20000 && SIZE % 100 === 0 && Number.isInteger(SEED), 'STRATA_ENTITIES must be a multiple of 100 from 20000 on, and STRATA_SEED a number');
  console.log(`STRATA_SEED=${SEED} STRATA_ENTITIES=${SIZE}`);
  const queries = [...random.deck(), ...random.deck()], third = part => queries.filter((_, i) => i % 3 === part);
  let old;
  const steps = {
    'the entities are loaded and indexed': load,
    'queries on fresh data': () => compareAll(third(0), latest(SNAPSHOTS.fresh)),
    async 'entities are updated and deleted'() {
      old = await atReadTime(SNAPSHOTS.old);
      await change();
    },
    'queries after the changes, and at a time before them': () => compareAll(third(1), latest(SNAPSHOTS.changed), old),
    'queries beside a writer': () => compareInGroups(third(2)),
    'each kind of query had large answers': checkCoverage,
  };
  for (const [what, step] of Object.entries(steps)) {
    let passed = false;
    await check(what, async () => {
      const note = await step();
      passed = true;
      return note;
    });
    if (!passed) return;
  }
});
