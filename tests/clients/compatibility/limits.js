// limits.js: every limit with a request that is just within it and one that is just beyond; every error code with a request that ends so.
const { execFileSync } = require('child_process');
const { strata, until } = require('../check');
const { processes } = require('../processes');
const {
  aggregate, and, assert, begin, call, commit, dbl, ent, error, get, int, key, kind, limit, list, lookup, makeIndex, or, prop, put, refused, run, str, unindexed, upsert, where,
} = require('./api');

const x = n => 'x'.repeat(n);
const many = (n, make) => Array.from({ length: n }, (_, i) => make(i));
const bad = (text, method, request) => refused('INVALID_ARGUMENT', text, method, request);
const badPut = (text, where, properties, more) => bad(text, 'Commit', { mode: 'NON_TRANSACTIONAL', mutations: [{ ...upsert(where, properties), ...more }] });
const at = name => key('Limit', name);
const K = kind('Limit');

limit('Bytes of a kind, a key name, a property name', '1500', () => badPut('The kind is longer than 1500 bytes.', key(x(1501), 'a')), () => put(key('Limit', x(1500)), { [x(1500)]: unindexed(int(1)) }));
limit('Elements of a key', '100', () => badPut('The key path has more than 100 elements.', key(...many(202, i => (i % 2 ? 1 : 'K')))), () => put(key(...many(200, i => (i % 2 ? 1 : 'K')))));
limit('Bytes of a key', '6144', () => badPut('The key is longer than 6144 bytes.', key(...many(10, i => (i % 2 ? x(1300) : 'K')))), () => put(key(...many(10, i => (i % 2 ? x(1200) : 'K')))));
limit('Characters of a namespace, a project, a database', '100', () => badPut('in namespace id.', { partition_id: { namespace_id: x(101) }, ...at('a') }), () => put({ partition_id: { namespace_id: x(100) }, ...at('a') }));
limit('Bytes of an indexed string or blob', '1500', () => badPut('The value of property "v" is longer than 1500 bytes.', at('a'), { v: str(x(1501)) }), () => put(at('a'), { v: str(x(1500)) }));
limit('Bytes of any other string or blob', '1 048 487', () => badPut('The value of property "v" is longer than 1048487 bytes.', at('a'), { v: unindexed(str(x(1048488))) }), () => put(at('large'), { v: unindexed(str(x(1048487))) }));
limit('Bytes of an entity', '1 048 572', () => badPut('bytes): maximum entity size is 1048576 bytes', at('a'), { v: unindexed(str(x(600000))), w: unindexed(str(x(600000))) }), () => put(at('large'), { v: unindexed(str(x(500000))), w: unindexed(str(x(500000))) }));
const nested = n => (n ? ent({ v: nested(n - 1) }) : int(1));
limit('Entity values in each other', '20', () => badPut('The entity value of property "v" is nested deeper than 20.', at('a'), { v: nested(21) }), () => put(at('nested'), { v: nested(20) }));
limit('Index entries of an entity', '20 000', () => badPut('entity [Limit: "a"] has more than 20000 index entries', at('a'), { v: list(...many(20001, int)) }), () => put(at('entries'), { v: list(...many(19000, int)) }));
const wide = n => { const v = list(...many(n, i => str(`${i}${x(1400)}`))); return { a: v, b: v }; };
limit('Bytes of an entity\'s entries in composite indexes', '2 MiB', async () => {
  await makeIndex('Wide', ['a', 'b']);
  await put(key('Wide', 'b'), wide(12));
  return badPut('entity [Wide: "a"] has more than 2097152 bytes of composite index entries', key('Wide', 'a'), wide(40));
}, () => put(key('Wide', 'b'), wide(12)));
const longKey = key('LimitLong', x(1400)), entries = n => ({ [x(1400)]: list(...many(n, int)) });
limit('Size of an entity with its index entries', '24 MiB', () => badPut('and its index entries have more than 24 MiB', longKey, entries(9000)), () => put(longKey, entries(100)), 'is not known to have this limit');
limit('Keys of a Lookup', '1000', () => bad('cannot take more than 1000 keys in a single call', 'Lookup', { keys: many(1001, i => key('K', i + 1)) }), () => lookup(many(1000, i => key('K', i + 1))));
limit('Keys of AllocateIds and ReserveIds', '10 000', () => bad('cannot take more than 10000 keys in a single call', 'AllocateIds', { keys: many(10001, () => key('K')) }), () => call('AllocateIds', { keys: many(10000, () => key('K')) }));
const transforms = n => ({ property_transforms: many(n, () => ({ property: 'v', increment: int(1) })) });
limit('Transforms of a mutation', '500', () => badPut('A mutation has more than 500 property transforms.', at('a'), {}, transforms(501)), () => put(at('a'), {}, transforms(500)));
limit('Paths of a property mask', '1000', () => bad('A property mask has more than 1000 paths.', 'Lookup', { keys: [at('a')], property_mask: { paths: many(1001, i => `p${i}`) } }), () => lookup(at('a'), { property_mask: { paths: many(1000, i => `p${i}`) } }), 'is not known to have this limit');
limit('Mutations of a commit', 'none but its size', undefined, () => commit(many(5000, i => upsert(key('Bulk', i + 1)))));
const megabytes = n => ({ mode: 'NON_TRANSACTIONAL', mutations: many(n, i => upsert(key('Size', i + 1), { v: unindexed(str(x(1000000))) })) });
limit('Bytes of a request', '10 MiB', () => refused('INVALID_ARGUMENT', 'Received message larger than max', 'Commit', megabytes(11)), () => call('Commit', megabytes(10)));
const equalTo = bytes => ({ kind: K, filter: where('v', 'EQUAL', unindexed(str(x(bytes)))) });
limit('Bytes of a string or blob in a filter', '1500', () => bad('The value of property "v" is longer than 1500 bytes.', 'RunQuery', { query: equalTo(1501) }), () => run(equalTo(1500)));
limit('Values of `IN`', '30', () => bad('IN supports up to 30 values. It has 31.', 'RunQuery', { query: { kind: K, filter: where('v', 'IN', list(...many(31, int))) } }), () => run({ kind: K, filter: where('v', 'IN', list(...many(30, int))) }));
limit('Values of `NOT_IN`', '10', () => bad('NOT_IN supports up to 10 values. It has 11.', 'RunQuery', { query: { kind: K, filter: where('v', 'NOT_IN', list(...many(11, int))) } }), () => run({ kind: K, filter: where('v', 'NOT_IN', list(...many(10, int))) }));
limit('`NOT_EQUAL` and `NOT_IN` of a query', '1', () => bad('Only a single \'NOT_EQUAL\' or \'NOT_IN\' is allowed per query.', 'RunQuery', { query: { kind: K, filter: and(where('v', 'NOT_EQUAL', int(1)), where('v', 'NOT_EQUAL', int(2))) } }), () => run({ kind: K, filter: where('v', 'NOT_EQUAL', int(1)) }));
const ors = n => or(...many(n, i => where('v', 'EQUAL', int(i))));
limit('Ways to satisfy the filters of a query (disjunctions)', '30', () => bad('Too many disjunctions after normalization. Result had 31 disjunctions which is more than the maximum of 30', 'RunQuery', { query: { kind: K, filter: ors(31) } }), () => run({ kind: K, filter: ors(30) }));
const ands = n => and(...many(n, () => where('v', 'EQUAL', int(1))));
limit('Filters of a query', '100', () => bad('A query has more than 100 filters.', 'RunQuery', { query: { kind: K, filter: ands(100) } }), () => run({ kind: K, filter: ands(99) }), 'is not known to have this limit');
limit('Sort orders, projected properties, `distinct_on` properties', '100 each', () => bad('A query can have at most 100 sort orders. It has 101.', 'RunQuery', { query: { kind: K, order: many(101, () => prop('v')) } }), () => run({ kind: K, order: many(100, () => prop('v')) }), 'is not known to have this limit');
limit('Aggregations of a query', '5', () => bad('The maximum number of aggregations allowed in an aggregation query is 5. Received: 6', 'RunAggregationQuery', { aggregation_query: { nested_query: { kind: K }, aggregations: many(6, () => ({ count: {} })) } }), () => aggregate({ kind: K }, many(5, () => ({ count: {} }))));
const nearest = (dimensions, n) => ({ kind: kind('None'), find_nearest: { vector_property: { name: 'v' }, query_vector: list(...many(dimensions, () => dbl(1))), distance_measure: 'COSINE', limit: { value: n } } });
limit('Dimensions of a vector', '2048', () => bad('find_nearest needs a query_vector of 1 to 2048 numbers.', 'RunQuery', { query: nearest(2049, 1) }), () => run(nearest(2048, 1)));
limit('Results of `find_nearest`', '1000', () => bad('find_nearest needs a limit of 1 to 1000.', 'RunQuery', { query: nearest(1, 1001) }), () => run(nearest(1, 1000)), 'allows 100');
const gql = bytes => ({ gql_query: { allow_literals: true, query_string: `SELECT * FROM Limit WHERE v = 1${' '.repeat(bytes - 31)}` } });
limit('Bytes of a GQL text', '256 KiB', () => bad('GQL: the query has more than 262144 bytes. Long values can be bound.', 'RunQuery', gql(262145)), () => call('RunQuery', gql(262144)), 'is not known to have this limit');
const index = n => ({ index: { kind: 'LimitIndexed', ancestor: 'NONE', properties: many(n, i => ({ name: `p${i}`, direction: 'ASCENDING' })) } });
limit('Properties of a composite index', '100', () => bad('an index of kind LimitIndexed has more than 100 properties', 'CreateIndex', index(101)), () => call('CreateIndex', index(100)));

error('INVALID_ARGUMENT', 'The request is invalid or exceeds a limit.', () => badPut('does not contain a value', at('a'), { v: {} }));
error('INVALID_ARGUMENT', 'The transaction has ended. Begin a new one.', async () => {
  const transaction = await begin();
  await commit(upsert(at('a')), { transaction });
  return bad('no longer valid', 'Commit', { transaction, mutations: [{ delete: at('a') }] });
});
error('ABORTED', 'A conflict. Retry the whole transaction.', async function contend() {
  await put(at('contended'), { v: int(1) });
  const transaction = await begin();
  await get(at('contended'), { read_options: { transaction } });
  await put(at('contended'), { v: int(2) });
  const text = await refused('ABORTED', 'contention', 'Commit', { transaction, mutations: [upsert(at('contended'))] });
  // An index of an earlier check may have become ready meanwhile. That aborts, too, and says so.
  return /index definitions/.test(text) ? contend() : text;
});
error('ALREADY_EXISTS', 'An insert of an existing entity.', async () => {
  await put(at('here'));
  return refused('ALREADY_EXISTS', 'already exists', 'Commit', { mode: 'NON_TRANSACTIONAL', mutations: [{ insert: { key: at('here') } }] });
});
error('ALREADY_EXISTS', 'The index exists.', async () => {
  const two = { index: { ...index(2).index, kind: 'LimitTwice' } };
  await call('CreateIndex', two);
  return (await refused('ALREADY_EXISTS', 'index already exists', 'CreateIndex', two)).replace(/\d+/, '…');
});
error('NOT_FOUND', 'An update of a missing entity.', () => refused('NOT_FOUND', 'no entity to update', 'Commit', { mode: 'NON_TRANSACTIONAL', mutations: [{ update: { key: at('missing') } }] }));
error('NOT_FOUND', 'An unknown index or operation.', () => refused('NOT_FOUND', 'no index 999', 'GetIndex', { index_id: '999' }));
error('FAILED_PRECONDITION', 'The query needs the composite index that the text gives.', () => refused('FAILED_PRECONDITION', 'no matching index found', 'RunQuery', { query: { kind: K, order: [prop('a'), prop('b')] } }));
error('FAILED_PRECONDITION', 'A version mismatch with the strategy `FAIL`.', async () =>
  (await refused('FAILED_PRECONDITION', 'does not match', 'Commit', { mode: 'NON_TRANSACTIONAL', mutations: [{ ...upsert(at('here')), base_version: 1, conflict_resolution_strategy: 'FAIL' }] })).replace(/\(\d+\)/, '(…)'));
error('INVALID_ARGUMENT', 'The request is over 10 MiB.', () => refused('INVALID_ARGUMENT', '', 'Commit', megabytes(11)));
error('RESOURCE_EXHAUSTED', 'The server is overloaded, the project is over a quota, or the disks are nearly full. Deletes still work on full disks.', async () => {
  await strata('quota', 'set', 'throttled', '--writes-per-second', '1');
  const request = { project_id: 'throttled', mode: 'NON_TRANSACTIONAL', mutations: [{ upsert: { key: { path: [{ kind: 'K', id: 1 }] } } }] };
  assert.strictEqual((await until(() => call('Commit', request).then(() => null, refusal => refusal))).code, 8);
  return '';
});
error('UNIMPLEMENTED', 'The method or the option is not served.', () => refused('UNIMPLEMENTED', '', 'ListDatabases', { parent: 'projects/compat', show_deleted: true }));
error('PERMISSION_DENIED, UNAUTHENTICATED', 'The credentials are missing, invalid, of another project, or of too low a role.', async () => { await get(at('here')); return ''; });
error('DEADLINE_EXCEEDED', 'The deadline passed. A commit may still have happened.', async () => {
  const txservers = processes().filter(({ name }) => name.startsWith('txserver/')), signal = name => txservers.forEach(({ pid }) => process.kill(pid, name));
  signal('SIGSTOP');
  await refused('DEADLINE_EXCEEDED', '', 'RunQuery', { query: { kind: kind('Bulk') } }, 100).finally(() => signal('SIGCONT'));
  return '';
});
// The last one: the front server is ended, and the cell starts it again.
error('UNAVAILABLE', 'A server is restarting. Retry. A commit may still have happened.', async () => {
  const front = execFileSync(process.env.STRATA, ['ps']).toString().split('\n').map(line => line.trim().split(/\s+/)).find(([task]) => task.startsWith('queryserver'));
  process.kill(Number(front[2]), 'SIGKILL');
  await refused('UNAVAILABLE', '', 'Lookup', { keys: [at('here')] });
  for (let back = false; !back;) back = await get(at('here')).then(() => true, () => false);
  assert(await get(at('here')));
  return '';
});
