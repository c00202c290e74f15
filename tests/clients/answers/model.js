// model.js: Datastore's answer to a query, computed without an index. docs/reference/compatibility.md has the rules.
//
// A state is an array of entities in key order, with null for a deleted one. An entity is { id, shop, properties }, and `shop` is the id of
// its parent, or 0. A value is null, a number, a boolean, a string, or an array of those. A number with a fraction is a double.
//
// A query has these fields, of which only the first two are needed:
//   ways       its filter, as alternatives of which each is a list of [property, operator, operand]
//   orders     a list of [property, sign], where -1 means descending. They include those that an inequality or a projection implies.
//   keySign    the key's direction. Without it, the key follows the last order.
//   projected  whether it returns the values of its orders
//   distinct   whether it returns only the first result for each value of its first order
const KEY = '__key__';

const rankOf = value => (value === null ? 0 : Number.isInteger(value) ? 1 : typeof value === 'boolean' ? 2 : typeof value === 'string' ? 3 : 4);
const compare = (a, b) => rankOf(a) - rankOf(b) || (a < b ? -1 : a > b ? 1 : 0);

const HOLDS = {
  EQUAL: (value, operand) => value === operand,
  NOT_EQUAL: (value, operand) => value !== operand,
  IN: (value, operands) => operands.includes(value),
  NOT_IN: (value, operands) => !operands.includes(value),
  LESS_THAN: (value, operand) => compare(value, operand) < 0,
  LESS_THAN_OR_EQUAL: (value, operand) => compare(value, operand) <= 0,
  GREATER_THAN: (value, operand) => compare(value, operand) > 0,
  GREATER_THAN_OR_EQUAL: (value, operand) => compare(value, operand) >= 0,
};

// Ids ascend with the keys, so an id stands for its key. An empty array is indexed as null.
function indexedValues(entity, property) {
  const value = property === KEY ? entity.id : entity.properties[property];
  if (!Array.isArray(value)) return value === undefined ? [] : [value];
  return value.length ? value : [null];
}

const matches = (entity, [property, operator, operand]) =>
  (operator === 'HAS_ANCESTOR' ? entity.shop === operand : indexedValues(entity, property).some(value => HOLDS[operator](value, operand)));

// Every combination of values by which the entity may be sorted. Each value must pass all filters on its property.
function sortValues(entity, way, orders) {
  let combinations = [[]];
  for (const [property] of orders) {
    const passes = value => way.every(([name, operator, operand]) => name !== property || HOLDS[operator](value, operand));
    const longer = [];
    for (const value of indexedValues(entity, property).filter(passes)) for (const begun of combinations) longer.push([...begun, value]);
    combinations = longer;
  }
  return combinations;
}

function firstOfEach(list, identityOf) {
  const seen = new Set();
  return list.filter(item => seen.size < seen.add(identityOf(item)).size);
}

// All results in their order, before any offset or limit. Each is { entity, values }, with the values of the orders.
function resultsOf(state, { ways, orders, keySign = orders.at(-1)?.[1] ?? 1, projected, distinct }) {
  const found = [];
  for (const entity of state)
    for (const way of entity ? ways : [])
      if (way.every(filter => matches(entity, filter))) for (const values of sortValues(entity, way, orders)) found.push({ entity, values });
  found.sort((a, b) => {
    for (let i = 0; i < orders.length; i++) if (a.values[i] !== b.values[i]) return orders[i][1] * compare(a.values[i], b.values[i]);
    return keySign * (a.entity.id - b.entity.id);
  });
  const results = firstOfEach(found, ({ entity, values }) => (projected ? JSON.stringify([entity.id, values]) : entity.id));
  return distinct ? firstOfEach(results, ({ values }) => values[0]) : results;
}

// The sum and the average of a property that is no array. Doubles are multiples of a half, so no order of additions rounds them.
function totalsOf(results, property) {
  const numbers = results.map(({ entity }) => entity.properties[property]).filter(value => typeof value === 'number');
  const sum = numbers.reduce((a, b) => a + b, 0);
  return { sum, isInteger: numbers.every(Number.isInteger), average: numbers.length ? sum / numbers.length : null };
}

module.exports = { KEY, resultsOf, totalsOf };
