// operations.js: the calls of the suite features, on each side, and their right answers. An answer is a list of lines, as psql prints them.
'use strict';
const { SqlTypes } = require('../../../tests/clients/node_modules/@google-cloud/bigtable');
const { Datastore, PropertyFilter } = require('../../../tests/clients/node_modules/@google-cloud/datastore');
const options = require('../options');
const { sum, column } = require('../report');
const { PROJECT } = require('../strata');
const { ITEMS, WIDE, TEXTS, VALUES, generator, lazy, times, inDocument, rowKey, embedding } = require('./data');
const { valueOf } = require('./sides');

/** @typedef {import('./sides').FeaturesStrata} Strata */
/** @typedef {(...values: any[]) => Promise<string[]>} Call */
/**
 * @typedef {object} Operation
 * @property {import('./data').DataSet} set  The operation needs this data.
 * @property {(call: number) => any[]} values  This chooses the values of a call.
 * @property {(side: Strata) => Call | Promise<Call>} strata  This prepares Strata's call.
 * @property {string} sql  PostgreSQL's statement has the values as its parameters.
 * @property {(line: string) => string} [fromSql]  This gives a line of its answer the common form.
 * @property {(...values: any[]) => string[]} expected  This computes the right answer.
 * @property {(line: string, wanted: string, ...values: any[]) => boolean} [isTie]  This says whether PostgreSQL may return one line for another.
 * @property {number} [writes]  An operation that writes makes so many calls in a turn.
 * @property {(side: object, calls: number) => Promise<boolean>} [hasWritten]  This checks the data after so many of those calls.
 */

const IN_VALUES = 30, KEYS = 100, RANGE_ROWS = Math.min(1000, options.rows), NEIGHBOURS = 10, FLOAT_ERROR = 2e-6;
const PRICE_RANGE = VALUES.price / 20, WEIGHT_BELOW = VALUES.weight / 100;
// The warm-up and the rounds together delete at most half of the entities. A prime stride scatters them.
const DELETABLE = Math.floor(options.rows / 2 / (options.rounds + 1)), DELETED = Math.min(500, DELETABLE), STRIDE = 1000003;
const random = generator(0x68e31da4);

/** @type {<T>(list: T[]) => T} */
const pick = list => list[random(list.length)];
/** @type {(count: number, bound: number) => number[]} */
function distinctBelow(count, bound) {
  const found = new Set();
  while (found.size < Math.min(count, bound)) found.add(random(bound));
  return [...found];
}
/** @type {(...names: string[]) => (a: object, b: object) => number} */
const by = (...names) => (a, b) => names.reduce((order, name) => order || a[name] - b[name], 0);

// ---- Datastore's queries ----

const itemsBy = Object.fromEntries(Object.keys(VALUES).map(name => [name, lazy(() => Map.groupBy(ITEMS.all(), item => item[name]))]));
const lightItems = lazy(() => ITEMS.all().filter(item => item.weight < WEIGHT_BELOW).sort(by('price', 'weight')));
/** @type {(item: object, id?: number | string) => string} */
const itemLine = (item, id = item.id) => [id, ...Object.keys(VALUES).map(name => item[name]), item.note].join('|');
/** @type {(line: string) => string} */
const documentLine = line => itemLine(JSON.parse(line.slice(line.indexOf('{'))), parseInt(line));

/**
 * The txserver caches a page of a scan under the scan's range. So the filter that this returns ends the range at a random place, beyond all entities.
 * @type {(side: Strata, name: string) => any[]}
 */
function passedByAll({ datastore }, name) {
  const bound = 1e9 + random(1e9);
  return [name, '<', name === '__key__' ? datastore.key([ITEMS.name, bound]) : bound];
}
/** @type {(side: Strata, ...filters: any[][]) => object} */
const queryOf = ({ datastore }, ...filters) => filters.reduce((query, filter) => query.filter(new PropertyFilter(...filter)), datastore.createQuery(ITEMS.name));
/** @type {(query: object) => Promise<string[]>} */
const find = async query => (await query.run())[0].map(entity => itemLine(entity, entity[Datastore.KEY].id));
/** @type {(side: Strata, query: object) => Promise<string[]>} */
const count = async ({ datastore }, query) => [String((await datastore.runAggregationQuery(datastore.createAggregationQuery(query).count('n')))[0][0].n)];

/**
 * The values are those of a random entity, so that no answer is empty.
 * @type {(names: string[], how?: {limit?: number, order?: string, counts?: boolean}) => Operation}
 */
function join(names, { limit, order, counts } = {}) {
  const from = `FROM items WHERE ${names.map((name, index) => `${inDocument(name)} = $${index + 1}`).join(' AND ')}`;
  return {
    set: ITEMS,
    values: () => [pick(ITEMS.all())].flatMap(item => names.map(name => item[name])),
    strata: side => (...values) => {
      const query = queryOf(side, ...names.map((name, index) => [name, '=', values[index]]), passedByAll(side, order ?? '__key__'));
      if (order) query.order(order);
      return counts ? count(side, query) : find(limit ? query.limit(limit) : query);
    },
    sql: counts ? `SELECT count(*) ${from}` : `SELECT id, doc ${from} ORDER BY ${order ? `${inDocument(order)}, ` : ''}id LIMIT ${limit ?? 'ALL'}`,
    fromSql: counts ? undefined : documentLine,
    expected(...values) {
      const found = itemsBy[names[0]]().get(values[0]).filter(item => names.every((name, index) => item[name] === values[index]));
      return counts ? [String(found.length)] : found.sort(by(order ?? 'id')).slice(0, limit).map(item => itemLine(item));
    },
  };
}

// ---- Bigtable ----

/**
 * The cells are so small that each is one chunk.
 * @type {(side: Strata, rows: object) => Promise<string[]>}
 */
async function read(side, rows) {
  const lines = [];
  for await (const { chunks } of side.generated.bigtable.readRows({ tableName: side.wide.name, rows })) {
    for (const { rowKey: key, qualifier, value } of chunks) {
      if (key.length) lines.push(String(key));
      lines[lines.length - 1] += `|${String(qualifier.value) === 'note' ? value : value.readBigInt64BE()}`;
    }
  }
  return lines;
}
/** @type {(key: string) => number} */
const indexOf = key => key.replace(/^\D+/, '') - 1;
/** @type {(item: object) => string} */
const rowLine = item => WIDE.columns(item).join('|');

/**
 * Each query leaves out a random number of rows at the table's start, up to a hundredth of all.
 * @type {(query: string, sql: string, answerOf: (items: object[]) => string[]) => Operation}
 */
const aggregate = (query, sql, answerOf) => ({
  set: WIDE, sql, values: () => [rowKey(1 + random(options.rows / 100))], expected: first => answerOf(WIDE.all().slice(indexOf(first))),
  async strata({ instance }) {
    const [preparedStatement] = await instance.prepareStatement({ query, parameterTypes: { first: SqlTypes.Bytes() } });
    return async first => (await instance.executeQuery({ preparedStatement, parameters: { first: Buffer.from(first) } }))[0].map(row => row.values.join('|'));
  },
});

// ---- Vectors ----

/** @type {(a: Float32Array, b: Float32Array) => number} */
function cosine(a, b) {
  let ab = 0, aa = 0, bb = 0;
  for (let i = 0; i < a.length; i++) {
    ab += a[i] * b[i];
    aa += a[i] * a[i];
    bb += b[i] * b[i];
  }
  return ab / Math.sqrt(aa * bb);
}

/** @type {(isFiltered: boolean) => Operation} */
const nearest = isFiltered => ({
  set: TEXTS,
  values: () => [embedding(random), ...isFiltered ? [pick(TEXTS.all()).topic] : []],
  strata: side => async (vector, topic) => {
    const [{ batch }] = await side.generated.datastore.runQuery({ projectId: PROJECT, query: {
      kind: [{ name: TEXTS.name }], ...isFiltered && { filter: { propertyFilter: { property: { name: 'topic' }, op: 'EQUAL', value: valueOf(topic) } } },
      findNearest: { vectorProperty: { name: 'embedding' }, queryVector: valueOf(vector), distanceMeasure: 'COSINE', limit: { value: NEIGHBOURS } } } });
    return batch.entityResults.map(({ entity }) => String(entity.key.path[0].id));
  },
  sql: `SELECT * FROM texts ${isFiltered ? 'WHERE topic = $2' : ''} ORDER BY embedding <=> $1 LIMIT ${NEIGHBOURS}`,
  fromSql: line => String(parseInt(line)),
  expected: (vector, topic) => TEXTS.all().filter(text => !isFiltered || text.topic === topic)
    .map(text => ({ id: text.id, distance: -cosine(text.embedding, vector) })).sort(by('distance')).slice(0, NEIGHBOURS).map(({ id }) => String(id)),
  // pgvector adds in single precision, so it may swap two vectors that are almost equally near.
  isTie: (id, wanted, vector) => Math.abs(cosine(TEXTS.all()[id - 1].embedding, vector) - cosine(TEXTS.all()[wanted - 1].embedding, vector)) < FLOAT_ERROR,
});

/** @type {Record<string, Operation>} */
const OPERATIONS = {
  'join-four': join(['shop', 'brand', 'color', 'stock']),
  'join-twenty': join(['shop', 'color'], { limit: 20 }),
  'join-sorted': join(['shop', 'color'], { limit: 20, order: 'price' }),
  'join-count': join(['shop', 'color'], { counts: true }),
  'join-dense': join(['color', 'stock'], { counts: true }),
  in: {
    set: ITEMS,
    values: () => [distinctBelow(IN_VALUES, VALUES.customer), random(VALUES.color)],
    strata: side => (customers, color) => find(queryOf(side, ['customer', 'IN', customers], ['color', '=', color], passedByAll(side, '__key__'))),
    sql: `SELECT id, doc FROM items WHERE ${inDocument('customer')} = ANY($1) AND ${inDocument('color')} = $2 ORDER BY id`,
    fromSql: documentLine,
    expected: (customers, color) => customers.flatMap(customer => itemsBy.customer().get(customer) ?? [])
      .filter(item => item.color === color).sort(by('id')).map(item => itemLine(item)),
  },
  inequalities: {
    set: ITEMS,
    values: () => [random(VALUES.price - PRICE_RANGE)].flatMap(low => [low, low + PRICE_RANGE]),
    strata: side => (low, high) => find(queryOf(side, ['price', '>=', low], ['price', '<', high], ['weight', '<', WEIGHT_BELOW]).order('price').order('weight')),
    sql: `SELECT id, doc FROM items WHERE ${inDocument('price')} >= $1 AND ${inDocument('price')} < $2 AND ${inDocument('weight')} < ${WEIGHT_BELOW}
      ORDER BY ${['price', 'weight'].map(inDocument)}, id`,
    fromSql: documentLine,
    expected: (low, high) => lightItems().filter(({ price }) => price >= low && price < high).map(item => itemLine(item)),
  },
  distinct: {
    set: ITEMS,
    values: () => [],
    strata: side => async () => (await queryOf(side, passedByAll(side, 'shop')).select('shop').groupBy('shop').run())[0].map(entity => `${entity.shop}|${entity[Datastore.KEY].id}`),
    sql: `WITH RECURSIVE found (shop, id) AS ((SELECT ${inDocument('shop')}, id FROM items ORDER BY 1, 2 LIMIT 1) UNION ALL SELECT next.* FROM found,
      LATERAL (SELECT ${inDocument('shop')}, id FROM items WHERE ${inDocument('shop')} > found.shop ORDER BY 1, 2 LIMIT 1) next) SELECT * FROM found`,
    expected: lazy(() => [...itemsBy.shop().values()].map(([first]) => first).sort(by('shop')).map(({ shop, id }) => `${shop}|${id}`)),
  },
  keys: {
    set: WIDE,
    values: () => [distinctBelow(KEYS, options.rows).map(index => rowKey(index + 1))],
    strata: side => keys => read(side, { rowKeys: keys.map(key => Buffer.from(key)) }),
    sql: 'SELECT * FROM wide WHERE key = ANY($1) ORDER BY key',
    expected: keys => keys.toSorted().map(key => rowLine(WIDE.all()[indexOf(key)])),
  },
  range: {
    set: WIDE,
    values: () => [random(options.rows - RANGE_ROWS + 1)].flatMap(before => [rowKey(before + 1), rowKey(before + RANGE_ROWS)]),
    strata: side => (start, end) => read(side, { rowRanges: [{ startKeyClosed: Buffer.from(start), endKeyClosed: Buffer.from(end) }] }),
    sql: 'SELECT * FROM wide WHERE key BETWEEN $1 AND $2 ORDER BY key',
    expected: (start, end) => WIDE.all().slice(indexOf(start), indexOf(end) + 1).map(rowLine),
  },
  'sql-count': aggregate('SELECT COUNT(*) AS n FROM wide WHERE _key >= @first', 'SELECT count(*) FROM wide WHERE key >= $1', items => [String(items.length)]),
  'sql-group': aggregate("SELECT TO_INT64(f['brand']) AS brand, COUNT(*) AS n, SUM(TO_INT64(f['price'])) AS total FROM wide WHERE _key >= @first GROUP BY 1 ORDER BY 1",
    'SELECT brand, count(*), sum(price) FROM wide WHERE key >= $1 GROUP BY 1 ORDER BY 1',
    items => [...Map.groupBy(items, item => item.brand)].sort(([a], [b]) => a - b).map(([brand, group]) => `${brand}|${group.length}|${sum(column(group, 'price'))}`)),
  nearest: nearest(false),
  'nearest-filtered': nearest(true),
  delete: {
    set: ITEMS,
    writes: Math.min(20, Math.floor(DELETABLE / DELETED)),
    values: call => [times(DELETED, index => 1 + (call * DELETED + index) * STRIDE % options.rows)],
    strata: ({ datastore }) => async ids => [String((await datastore.delete(ids.map(id => datastore.key([ITEMS.name, id]))))[0].mutationResults.length)],
    sql: 'WITH deleted AS (DELETE FROM items WHERE id = ANY($1) RETURNING id) SELECT count(*) FROM deleted',
    expected: () => [String(DELETED)],
    hasWritten: async (side, calls) => Number(await (side.build ? count(side, queryOf(side)) : side.ask('SELECT count(*) FROM items;'))) === options.rows - calls * DELETED,
  },
};

module.exports = { OPERATIONS };
