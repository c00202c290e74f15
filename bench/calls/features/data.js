// data.js: the three data sets of the suite features. They are the same in every run, and stay in memory for the checks.
'use strict';
const options = require('../options');

/**
 * @typedef {object} DataSet
 * @property {string} name  The kind or table has this name on every side.
 * @property {() => object[]} all  This returns the records, whose ids count from 1.
 * @property {number} batch  A commit of the load has so many records.
 * @property {string} schema  These statements create PostgreSQL's table and indexes.
 * @property {(record: object) => unknown[]} columns  This returns a record's columns in that table.
 * @property {string[][]} [indexes]  A Datastore kind has these composite indexes.
 */

const DIMENSIONS = 768, CENTERS = 100, TOPICS = 20, ROWS_PER_VECTOR = 10, NOTE_WORDS = 16;
// Each indexed property has so many values, which are equally likely.
const VALUES = { shop: 1000, brand: 20, color: 5, stock: 2, customer: options.rows / 10, price: 1e6, weight: 1e6 };
const COMPOSITE = [['shop', 'price'], ['color', 'price'], ['price', 'weight']];
// Bigtable returns a row's cells in this order.
const CELLS = ['brand', 'color', 'note', 'price', 'shop'];

/**
 * Returns a xorshift generator of integers below a bound.
 * @type {(state: number) => (bound: number) => number}
 */
const generator = state => bound => {
  state ^= state << 13;
  state ^= state >>> 17;
  state ^= state << 5;
  return Math.floor((state >>> 0) / 2 ** 32 * bound);
};

/** @type {<T>(make: () => T, made?: T) => () => T} */
const lazy = (make, made) => () => made ??= make();
/** @type {<T>(length: number, make: (index: number) => T) => T[]} */
const times = (length, make) => Array.from({ length }, (_, index) => make(index));
/** @type {(name: string) => string} */
const inDocument = name => `((doc -> '${name}')::bigint)`;
/** @type {(id: number) => string} */
const rowKey = id => `item${String(id).padStart(9, '0')}`;

const allItems = lazy(() => {
  const random = generator(0x2545f491);
  return times(options.rows, index => ({
    id: index + 1, ...Object.fromEntries(Object.entries(VALUES).map(([name, count]) => [name, random(count)])),
    note: times(NOTE_WORDS, () => random(36 ** 5).toString(36)).join(' ') }));
});

/**
 * Like an embedding, a vector lies near one of a few centers, and its numbers have single precision.
 * @type {(random: (bound: number) => number) => Float32Array}
 */
function embedding(random) {
  const center = generator(Math.imul(1 + random(CENTERS), 0x9e3779b1)), unit = 2 ** 24;
  return new Float32Array(DIMENSIONS).map(() => (center(unit) - center(unit) + random(unit) - random(unit)) / unit / 16);
}

/** @type {DataSet} */
const ITEMS = {
  name: 'items', all: allItems, batch: 500, indexes: COMPOSITE, columns: ({ id, ...properties }) => [id, JSON.stringify(properties)],
  schema: `CREATE TABLE items (id bigint PRIMARY KEY, doc jsonb NOT NULL);
    ${[...Object.keys(VALUES).map(name => [name]), ...COMPOSITE].map(names => `CREATE INDEX ON items (${names.map(inDocument)}, id);`).join('')}`,
};

/** @type {DataSet} */
const WIDE = {
  name: 'wide', all: allItems, batch: 1000, columns: item => [rowKey(item.id), ...CELLS.map(name => item[name])],
  schema: 'CREATE TABLE wide (key text PRIMARY KEY, brand bigint, color bigint, note text, price bigint, shop bigint);',
};

/** @type {DataSet} */
const TEXTS = {
  name: 'texts', batch: 100, indexes: [['embedding'], ['topic', 'embedding']], columns: text => [text.id, text.topic, `[${text.embedding}]`],
  all: lazy(() => {
    const random = generator(0x1b873593);
    return times(options.rows / ROWS_PER_VECTOR, index => ({ id: index + 1, topic: random(TOPICS), embedding: embedding(random) }));
  }),
  schema: `CREATE EXTENSION vector; CREATE TABLE texts (id bigint PRIMARY KEY, topic bigint, embedding vector(${DIMENSIONS})); CREATE INDEX ON texts (topic, id);`,
};

module.exports = { ITEMS, WIDE, TEXTS, VALUES, CELLS, DIMENSIONS, ROWS_PER_VECTOR, generator, lazy, times, inDocument, rowKey, embedding };
