// generate.js: entities and queries from a seed, in the forms of model.js. Every query is served by the built-in indexes or by INDEXES.
const { range } = require('../check');
const { generator } = require('../differential/generate');
const { KEY } = require('./model');

const SHOPS = 10, ENTITIES_PER_CUSTOMER = 20;
// None of them covers two equalities, so those are merge joins.
const INDEXES = [
  { properties: [['region', 1], ['total', 1]] },
  { properties: [['paid', 1], ['total', 1]] },
  { properties: [['status', 1], ['mixed', -1]] },
  { properties: [['total', 1]], ancestor: true },
];

function generatorOf(seed, size) {
  const { below, oneIn, pick, some } = generator(seed);

  // ---- entities ----
  const VALUES = {
    paid: () => oneIn(2),
    region: () => below(3),
    status: () => pick('done', 'done', 'done', 'done', 'new', 'new', 'held', 'lost'),
    tags: () => `tag ${Math.min(below(8), below(8))}`,
    mixed: () => pick(null, oneIn(2), below(4) - 1, below(4) - 1, below(1000), below(4) - 1.5, `${below(4)}`),
    customer: () => `c${below(size / ENTITIES_PER_CUSTOMER)}`,
    total: () => below(size) - 1000,
  };
  // The first half of the ids has no parent. "Item" sorts before "Shop", so the keys ascend with the ids.
  const shopOf = id => Math.max(0, Math.ceil((2 * id - size) / size * SHOPS));
  function entity(id) {
    const properties = {};
    for (const name in VALUES) properties[name] = name === 'tags' ? some(3, VALUES.tags) : VALUES[name]();
    for (const name of ['status', 'tags', 'mixed', 'total']) if (oneIn(12)) delete properties[name];
    return { id, shop: shopOf(id), properties };
  }
  // Most index rows of an updated entity stay as they are.
  function updated(old) {
    const properties = { ...old.properties }, other = entity(old.id).properties;
    for (const name in VALUES) if (oneIn(3)) properties[name] = other[name];
    return { ...old, properties };
  }
  const someId = () => 1 + below(size);

  // ---- filters ----
  const shuffled = list => list.map(item => [below(1e9), item]).sort(([a], [b]) => a - b).map(([, item]) => item);
  const sign = () => pick(1, -1);
  const equal = name => [name, 'EQUAL', VALUES[name]()];
  const equalities = (count, names = ['paid', 'region', 'status', 'tags']) => shuffled(names).slice(0, count).map(equal);
  const among = (name, operator) => [name, operator, [...new Set(range(2).map(VALUES[name]))]];
  const ancestor = () => [KEY, 'HAS_ANCESTOR', 1 + below(SHOPS)];
  function bounds(name) {
    const [low, high] = range(2).map(name === KEY ? someId : VALUES[name]).sort((a, b) => (a < b ? -1 : 1));
    const lower = [name, pick('GREATER_THAN', 'GREATER_THAN_OR_EQUAL'), low], upper = [name, pick('LESS_THAN', 'LESS_THAN_OR_EQUAL'), high];
    return pick([lower], [upper], [lower, upper]);
  }
  const maybeBounds = name => (oneIn(2) ? bounds(name) : []);
  const byKey = filters => ({ ways: [[...filters, ...pick([], [], [], bounds(KEY), [ancestor()])]], orders: [] });
  const by = (name, ...ways) => ({ ways, orders: [[name, sign()]] });
  const ofOne = make => make(pick('total', 'customer', 'status', 'mixed'));

  // Each of these gives the filter and the orders of a query.
  const SHAPES = {
    'a kind': () => byKey([]),
    'one equality': () => byKey(equalities(1, ['paid', 'region', 'status', 'tags', 'mixed'])),
    'a join of two': () => byKey(equalities(2)),
    'a join of three': () => byKey(equalities(3)),
    'a join in one array': () => byKey([equal('tags'), equal('tags')]),
    'a join with a rare value': () => ({ ...byKey([equal(pick('customer', 'mixed')), ...equalities(1)]), isRare: true }),
    'a range': () => ofOne(name => by(name, maybeBounds(name))),
    'a range of an array': () => by('tags', maybeBounds('tags')),
    'a composite index': () => by('total', [equal(pick('region', 'paid')), ...maybeBounds('total')]),
    'a join of composite indexes': () => by('total', [equal('region'), equal('paid'), ...maybeBounds('total')]),
    'an ancestor index': () => by('total', [ancestor(), ...maybeBounds('total')]),
    'two orders'(direction = sign()) {
      const { properties } = pick(INDEXES[0], INDEXES[2]);
      return { ways: [properties.flatMap(([name]) => maybeBounds(name))], orders: properties.map(([name, stored]) => [name, stored * direction]) };
    },
    IN: () => pick(byKey([among(pick('tags', 'mixed'), 'IN'), ...equalities(below(2), ['paid', 'region'])]), by('total', [among('region', 'IN')])),
    OR: () => pick({ ways: [equalities(2), equalities(1 + below(2))], orders: [] },
      by('total', [equal('region'), ...maybeBounds('total')], [equal('paid'), ...maybeBounds('total')])),
    '!= or NOT_IN': () => ofOne(name => by(name, [pick([name, 'NOT_EQUAL', VALUES[name]()], among(name, 'NOT_IN'))])),
    '!= or NOT_IN on an array': () => by('tags', [pick(['tags', 'NOT_EQUAL', VALUES.tags()], among('tags', 'NOT_IN'))]),
  };

  // A sum needs no further index if the query sorts by its property, or has an equality on it.
  function summable({ ways, orders }) {
    const fixed = ways.length === 1 ? ways[0].filter(([, operator]) => operator === 'EQUAL') : [];
    const names = [...orders, ...fixed].map(([name]) => name);
    return ['total', 'mixed', 'region'].find(name => names.includes(name));
  }
  const window = () => ({ offset: oneIn(3) ? below(size / 50) : 0, limit: pick(1, 20, 301, 1500) });
  const maybeWindow = () => (oneIn(4) ? { offset: below(size / 50), limit: 1 + below(size / 4) } : {});
  const keyOrder = () => (oneIn(3) ? { keySign: sign() } : {});

  // Each of these gives what a query returns, or nothing if it does not suit the shape. Beyond the fields of model.js, a query may have
  // `offset` and `limit`, `keysOnly`, `pageSize` if the client asks for one page after another, and `counted`, `upTo` and `summed`.
  const OUTPUTS = {
    entities: () => ({ ...window(), ...keyOrder() }),
    keys: () => ({ keysOnly: true, ...window(), ...keyOrder() }),
    'a long walk': () => ({ keysOnly: !oneIn(8), pageSize: oneIn(2) ? 500 + below(5000) : undefined, ...keyOrder() }),
    projection: ({ orders }) => orders.length && { projected: true, ...window(), limit: pick(20, 5000) },
    distinct: ({ orders }) => orders.length && { distinct: true, projected: oneIn(2), limit: pick(20, 500) },
    COUNT: () => ({ counted: true, ...maybeWindow() }),
    'COUNT up to': () => ({ counted: true, upTo: 1 + below(size / pick(2, 20)) }),
    'SUM and AVG': query => summable(query) && { counted: oneIn(2), upTo: oneIn(3) ? 1 + below(size / 10) : undefined, summed: summable(query), ...maybeWindow() },
  };

  // One query for each pair of a shape and an output that suit each other, in random order. So no seed leaves a pair out.
  const deck = () => shuffled(Object.keys(SHAPES).flatMap(shape => Object.keys(OUTPUTS).flatMap(output => {
    const candidates = range(8).map(() => SHAPES[shape]()).map(query => [query, OUTPUTS[output](query)]);
    return candidates.filter(([, more]) => more).slice(0, 1).map(([query, more]) => ({ shape, output, ...query, ...more }));
  })));

  return { below, deck, entity, oneIn, pick, shopOf, someId, updated, shapes: Object.keys(SHAPES), outputs: Object.keys(OUTPUTS) };
}

module.exports = { INDEXES, generatorOf };
