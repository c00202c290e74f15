// queries.js: google.datastore.v1's queries, aggregations and GQL.
const {
  aggregate, and, assert, call, commit, dbl, int, key, kind, list, makeIndex, names, nul, or, prop, put, refused, results, row, run, section, str, upsert, where,
} = require('./api');

// Five entities that most rows here look at: a to e with v = 1 to 5, w = 5 to 1.
const K = kind('Query');
let prepared;
const prepare = () => (prepared = prepared || (async () => {
  await commit(['a', 'b', 'c', 'd', 'e'].map((name, i) => upsert(key('Query', name), { v: int(i + 1), w: int(5 - i), odd: { boolean_value: i % 2 === 0 } })));
  await makeIndex('Query', ['v', 'w']);
  await makeIndex('Query', ['odd', 'v']);
})());
const found = async (query, more) => { await prepare(); return names({ kind: K, ...query }, more); };
const batch = async (query, more) => { await prepare(); return (await run({ kind: K, ...query }, more)).batch; };
const byV = [prop('v')], backwards = [{ ...prop('__key__'), direction: 'DESCENDING' }];

section('Queries');
row('Datastore.RunQuery RunQueryRequest.query RunQueryResponse.batch Query.kind KindExpression.name', 'A kindless query returns entities in key order, and can filter only on `__key__`.', async () => {
  assert.strictEqual(await found(), 'a b c d e');
  assert.strictEqual(await names({ filter: where('__key__', 'HAS_ANCESTOR', { key_value: key('Query', 'a') }) }), 'a');
  await refused('INVALID_ARGUMENT', 'multiple kinds not supported', 'RunQuery', { query: { kind: [{ name: 'A' }, { name: 'B' }] } });
  await refused('INVALID_ARGUMENT', 'kind is required', 'RunQuery', { query: { filter: where('v', 'EQUAL', int(1)) } });
});
row('RunQueryRequest.partition_id RunAggregationQueryRequest.partition_id', 'A query sees one namespace.', async () => {
  await put({ partition_id: { namespace_id: 'q' }, ...key('Query', 'z') });
  const partition_id = { namespace_id: 'q' };
  assert.strictEqual(await found({}, { partition_id }), 'z');
  assert.strictEqual((await aggregate({ kind: K }, { alias: 'n', count: {} }, { partition_id })).n.integer_value, '1');
});
row('Query.filter Filter.property_filter PropertyFilter.property PropertyFilter.value PropertyReference.name', 'Filters compare indexed values. An entity without the property never matches, not even `!=`.', async () => {
  assert.strictEqual(await found({ filter: where('v', 'EQUAL', int(3)) }), 'c');
  assert.strictEqual(await found({ filter: where('missing', 'NOT_EQUAL', int(3)) }), '');
  await refused('INVALID_ARGUMENT', 'needs a property and a value', 'RunQuery', { query: { kind: K, filter: { property_filter: { op: 'EQUAL' } } } });
});
row('PropertyFilter.op', 'All operators work. A query may have one `NOT_EQUAL` or `NOT_IN`, and inequalities on several properties.', async () => {
  const cases = { LESS_THAN: 'a b', LESS_THAN_OR_EQUAL: 'a b c', GREATER_THAN: 'd e', GREATER_THAN_OR_EQUAL: 'c d e', EQUAL: 'c', NOT_EQUAL: 'a b d e' };
  for (const [op, expected] of Object.entries(cases)) assert.strictEqual(await found({ filter: where('v', op, int(3)) }), expected, op);
  assert.strictEqual(await found({ filter: where('v', 'IN', list(int(5), int(1))) }), 'a e');
  assert.strictEqual(await found({ filter: where('v', 'NOT_IN', list(int(5), int(1))) }), 'b c d');
  assert.strictEqual(await found({ filter: and(where('v', 'GREATER_THAN', int(1)), where('w', 'GREATER_THAN', int(1))) }), 'b c d');
  assert.strictEqual(await found({ filter: where('__key__', 'HAS_ANCESTOR', { key_value: key('Query', 'b') }) }), 'b');
  await refused('INVALID_ARGUMENT', 'has no operator', 'RunQuery', { query: { kind: K, filter: where('v', 0, int(1)) } });
});
row('Filter.composite_filter CompositeFilter.op CompositeFilter.filters', '`AND` and `OR` nest freely.', async () => {
  assert.strictEqual(await found({ filter: or(where('v', 'EQUAL', int(1)), and(where('odd', 'EQUAL', { boolean_value: true }), where('w', 'EQUAL', int(1)))) }), 'a e');
  await refused('INVALID_ARGUMENT', 'at least one sub-filter', 'RunQuery', { query: { kind: K, filter: and() } });
});
row('Query.order PropertyOrder.property PropertyOrder.direction', 'Entities without an indexed value are left out. An array sorts by its smallest value in ascending order, and by its largest in descending order. Inequality properties break ties, then the key.', async () => {
  assert.strictEqual(await found({ order: [{ ...prop('v'), direction: 'DESCENDING' }] }), 'e d c b a');
  assert.strictEqual(await found({ order: [prop('missing')] }), '');
});
row('Query.order', 'Unless the query sorts by `__key__`, ties come by key in the direction of the last order, as in Google\'s Firestore emulator. **Google\'s Datastore emulator returns them by ascending key.** Sort by `__key__` where the order matters: an index serves both of its directions.', async () => {
  const down = { ...prop('odd'), direction: 'DESCENDING' };
  assert.strictEqual(await found({ order: [down] }), 'e c a d b');
  assert.strictEqual(await found({ order: [down, prop('__key__')] }), 'a c e b d');
  assert.strictEqual(await found({ order: [prop('odd'), ...backwards] }), 'd b e c a');
});
row('Query.projection Projection.property', 'Projected properties must be indexed. An array gives one result for each value. Projected properties also order the results, as the index does. If `__key__` sorts before them, the query reads each entity. Timestamps return as integers, and UTF-8 blobs as strings.', async () => {
  await put(key('Project', 'a'), { v: list(int(1), int(2)), t: { timestamp_value: { seconds: 1 } } });
  const shown = async property => results(await run({ kind: kind('Project'), projection: [prop(property)] })).map(r => Object.values(r.entity.properties || {}).map(v => v.integer_value)[0]);
  assert.deepStrictEqual([await shown('v'), await shown('t'), await shown('__key__')], [['1', '2'], ['1000000'], [undefined]]);
  assert.strictEqual(await found({ projection: byV, order: backwards }), 'e d c b a');
  assert.strictEqual((await batch({ projection: [prop('__key__')] })).entity_result_type, 'KEY_ONLY');
  await refused('INVALID_ARGUMENT', 'cannot use projection on a property with an equality filter', 'RunQuery', { query: { kind: K, projection: byV, filter: where('v', 'EQUAL', int(1)) } });
});
row('Query.distinct_on', 'Returns the first result of each combination. These properties must come first among the sort orders.', async () => {
  assert.strictEqual(await found({ distinct_on: [{ name: 'odd' }], order: [prop('odd'), prop('v')] }), 'b a');
  await refused('INVALID_ARGUMENT', 'must come first in the sort orders', 'RunQuery', { query: { kind: K, distinct_on: [{ name: 'odd' }], order: byV } });
});
row('Query.offset Query.limit QueryResultBatch.skipped_results QueryResultBatch.skipped_cursor', 'An offset costs as much as the results that it skips.', async () => {
  const got = await batch({ order: byV, offset: 1, limit: { value: 2 } });
  assert.deepStrictEqual([got.entity_results.length, got.skipped_results, got.skipped_cursor.length > 0], [2, 1, true]);
  await refused('INVALID_ARGUMENT', 'Limit must be non-negative.', 'RunQuery', { query: { kind: K, limit: { value: -1 } } });
  await refused('INVALID_ARGUMENT', 'Offset must be non-negative.', 'RunQuery', { query: { kind: K, offset: -1 } });
});
row('Query.start_cursor Query.end_cursor QueryResultBatch.end_cursor', 'A cursor stays valid with other filters, projections and directions. A query with another namespace, kind or sort property refuses it. A projected property counts as a sort property, unless `__key__` sorts before it. Python (2.23) forgets `end_cursor` after the first batch.', async () => {
  const { end_cursor } = await batch({ order: byV, limit: { value: 2 } });
  assert.strictEqual(await found({ order: byV, start_cursor: end_cursor }), 'c d e');
  assert.strictEqual(await found({ order: byV, end_cursor }), 'a b');
  await refused('INVALID_ARGUMENT', 'cursor does not match query', 'RunQuery', { query: { kind: K, start_cursor: end_cursor } });
  await refused('INVALID_ARGUMENT', 'Error parsing cursor', 'RunQuery', { query: { kind: K, start_cursor: Buffer.from('garbage') } });
  assert.strictEqual(await found({ filter: where('v', 'LESS_THAN', int(5)), projection: byV, start_cursor: end_cursor }), 'c d');
  assert.strictEqual(await found({ order: backwards, start_cursor: (await batch({ limit: { value: 2 } })).end_cursor }), 'b a');
}, 'may return an entity again after a cursor or in a projection, at another value of its array');
row('QueryResultBatch.entity_result_type QueryResultBatch.entity_results QueryResultBatch.more_results', 'A batch ends as `NOT_FINISHED` after 300 entities (up to 4,000 in later batches of a whole kind), 4,000 keys, about 1 MiB or at most 5 s. The client continues from its cursor. A [full last page](../guide/datastore.md#the-last-page) says `NO_MORE_RESULTS` where that is cheap to know.', async () => {
  await commit(Array.from({ length: 301 }, (_, i) => upsert(key('Many', i + 1))));
  assert.deepStrictEqual([(await run({ kind: kind('Many') })).batch.entity_results.length, (await run({ kind: kind('Many') })).batch.more_results], [300, 'NOT_FINISHED']);
  const { end_cursor } = await batch({ limit: { value: 2 } });
  assert.deepStrictEqual([(await batch({ limit: { value: 2 } })).more_results, (await batch()).more_results, (await batch({ end_cursor })).more_results],
    ['MORE_RESULTS_AFTER_LIMIT', 'NO_MORE_RESULTS', 'MORE_RESULTS_AFTER_CURSOR']);
  assert.strictEqual((await batch({ limit: { value: 5 } })).more_results, 'NO_MORE_RESULTS');
});
row('QueryResultBatch.snapshot_version QueryResultBatch.read_time', 'Each batch has its own snapshot, except in a transaction or with `read_time`.', async () => {
  const got = await batch();
  assert(Number(got.snapshot_version) > 0 && Number(got.read_time.seconds) === Math.floor(Number(got.snapshot_version) / 1e6));
});

section('Nearest vectors');
const nearest = more => ({ find_nearest: { vector_property: { name: 'v' }, query_vector: list(dbl(1), dbl(0)), distance_measure: 'EUCLIDEAN', limit: { value: 2 }, ...more } });
const vectors = () => commit([[1, 0], [0, 1], [3, 0]].map(([x, y], i) => upsert(key('Vector', 'abc'[i]), { v: { array_value: { values: [dbl(x), dbl(y)] } } })));
row('Query.find_nearest FindNearest.vector_property FindNearest.query_vector FindNearest.distance_measure FindNearest.limit', 'An exact search, which [a vector index](../guide/datastore.md#nearest-vectors) makes faster. A vector is an array of numbers.', async () => {
  await vectors();
  const by = distance_measure => names({ kind: kind('Vector'), ...nearest({ distance_measure }) });
  assert.deepStrictEqual([await by('EUCLIDEAN'), await by('COSINE'), await by('DOT_PRODUCT')], ['a b', 'a c', 'c a']);
  await refused('INVALID_ARGUMENT', 'needs a distance_measure', 'RunQuery', { query: { kind: K, ...nearest({ distance_measure: 0 }) } });
}, 'refuses a search without its index');
row('FindNearest.distance_result_property FindNearest.distance_threshold', 'The threshold is a maximum, or a minimum for `DOT_PRODUCT`.', async () => {
  await vectors();
  const reply = await run({ kind: kind('Vector'), ...nearest({ distance_result_property: 'far', distance_threshold: { value: 1 } }) });
  assert.deepStrictEqual(results(reply).map(r => r.entity.properties.far.double_value), [0]);
});

section('Aggregations');
row('Datastore.RunAggregationQuery RunAggregationQueryRequest.aggregation_query AggregationQuery.nested_query AggregationQuery.aggregations RunAggregationQueryResponse.batch AggregationResultBatch.aggregation_results AggregationResultBatch.more_results AggregationResultBatch.read_time',
  'The query\'s offset and limit apply. A summed or averaged property also acts as a sort order, before the key. Metadata kinds are refused.', async () => {
    await prepare();
    assert.strictEqual((await aggregate({ kind: K, offset: 1, limit: { value: 3 } }, { alias: 'n', count: {} })).n.integer_value, '3');
    const { batch: got } = await call('RunAggregationQuery', { aggregation_query: { nested_query: { kind: K }, aggregations: [{ count: {} }] } });
    assert(got.more_results === 'NO_MORE_RESULTS' && got.read_time.seconds > 0);
    await refused('INVALID_ARGUMENT', 'for the kind: __kind__', 'RunAggregationQuery', { aggregation_query: { nested_query: { kind: [{ name: '__kind__' }] }, aggregations: [{ count: {} }] } });
    await refused('INVALID_ARGUMENT', 'at least one aggregation', 'RunAggregationQuery', { aggregation_query: { nested_query: { kind: K } } });
  });
row('AggregationQuery.Aggregation.count AggregationQuery.Aggregation.Count.up_to', 'Counting ends at `up_to`.', async () => {
  await prepare();
  assert.strictEqual((await aggregate({ kind: K }, { alias: 'n', count: { up_to: { value: 2 } } })).n.integer_value, '2');
  await refused('INVALID_ARGUMENT', 'greater than zero', 'RunAggregationQuery', { aggregation_query: { nested_query: { kind: K }, aggregations: [{ count: { up_to: { value: 0 } } }] } });
});
row('AggregationQuery.Aggregation.sum AggregationQuery.Aggregation.Sum.property AggregationQuery.Aggregation.avg AggregationQuery.Aggregation.Avg.property',
  'An entity without an indexed value is left out of all the query\'s aggregations. Non-numbers are skipped, but a timestamp counts as microseconds, as in Firestore\'s emulator. A sum of integers stays an integer if it fits. An empty sum is 0, and an empty average null.', async () => {
    await commit([upsert(key('Sum', 'a'), { v: int(2) }), upsert(key('Sum', 'b'), { v: list(int(4)) }), upsert(key('Sum', 'c'), { v: str('x') }), upsert(key('Sum', 'd'))]);
    const all = [{ alias: 's', sum: prop('v') }, { alias: 'a', avg: prop('v') }, { alias: 'n', count: {} }];
    const { s, a, n } = await aggregate({ kind: kind('Sum') }, all);
    assert.deepStrictEqual([s.integer_value, a.double_value, n.integer_value], ['6', 3, '3']);
    const none = await aggregate({ kind: kind('SumOfNothing') }, all);
    assert.deepStrictEqual([none.s.integer_value, none.a.null_value], ['0', 'NULL_VALUE']);
  });
row('AggregationQuery.Aggregation.sum', '[An array](../guide/datastore.md#sums-and-averages) adds each distinct element that the filters allow. A count, an offset and a limit still count entities, and no other array multiplies a sum.', async () => {
  await commit([upsert(key('Sums', 'a'), { v: list(int(2), int(4), int(4), int(9)) }), upsert(key('Sums', 'b'), { v: list(int(25)) })]);
  const { s, a, n } = await aggregate({ kind: kind('Sums') }, [{ alias: 's', sum: prop('v') }, { alias: 'a', avg: prop('v') }, { alias: 'n', count: {} }]);
  assert.deepStrictEqual([s.integer_value, a.double_value, n.integer_value], ['40', 10, '2']);
}, 'counts elements beside a sum, and multiplies a sum by the other arrays that the query sorts by or adds up, at least in its Firestore emulator');
row('AggregationQuery.Aggregation.alias AggregationResult.aggregate_properties', 'The default aliases are `property_1` and so on.', async () => {
  await prepare();
  assert.deepStrictEqual(Object.keys(await aggregate({ kind: K }, [{ count: {} }, { alias: 'x', count: {} }, { count: {} }])).sort(), ['property_1', 'property_2', 'x']);
  await refused('INVALID_ARGUMENT', 'is not unique', 'RunAggregationQuery', { aggregation_query: { nested_query: { kind: K }, aggregations: [{ alias: 'x', count: {} }, { alias: 'x', count: {} }] } });
});

section('GQL');
const gql = async (query_string, more) => (await prepare(), call('RunQuery', { gql_query: { query_string, allow_literals: true, ...more } }));
row('RunQueryRequest.gql_query RunAggregationQueryRequest.gql_query GqlQuery.query_string RunQueryResponse.query RunAggregationQueryResponse.query', 'Includes `OR`, `IN`, `!=`, aggregations and qualified names (`Task.done`). The response has the parsed query.', async () => {
  const reply = await gql("SELECT * FROM Query WHERE v > 1 AND Query.v != 3 ORDER BY v DESC LIMIT 2");
  assert.strictEqual(results(reply).map(r => r.entity.key.path[0].name).join(' '), 'e d');
  assert.strictEqual(reply.query.kind[0].name, 'Query');
  const counted = await call('RunAggregationQuery', { gql_query: { query_string: 'SELECT COUNT(*) AS n, SUM(v) FROM Query', allow_literals: true } });
  assert.deepStrictEqual([counted.batch.aggregation_results[0].aggregate_properties.n.integer_value, counted.query.aggregations.length], ['5', 2]);
  await refused('INVALID_ARGUMENT', 'at the end of the query', 'RunQuery', { gql_query: { query_string: 'SELECT * FROM' } });
});
row('GqlQuery.allow_literals', 'Without this flag, all values must be bound.', () =>
  refused('INVALID_ARGUMENT', 'Disallowed literal: 1.', 'RunQuery', { gql_query: { query_string: 'SELECT * FROM Query WHERE v = 1' } }));
row('GqlQuery.named_bindings GqlQuery.positional_bindings GqlQueryParameter.value GqlQueryParameter.cursor', '`@name` and `@1`. A cursor can stand for an offset or a limit.', async () => {
  const end = (await gql('SELECT * FROM Query ORDER BY v LIMIT 3')).batch.end_cursor;
  const reply = await gql('SELECT * FROM Query ORDER BY v LIMIT @1 OFFSET @from', { named_bindings: { from: { cursor: end } }, positional_bindings: [{ value: int(1) }] });
  assert.strictEqual(results(reply).map(r => r.entity.key.path[0].name).join(' '), 'd');
  await refused('INVALID_ARGUMENT', 'Absent named binding: x.', 'RunQuery', { gql_query: { query_string: 'SELECT * FROM Query WHERE v = @x' } });
  await refused('INVALID_ARGUMENT', 'Unused positional binding: 1.', 'RunQuery', { gql_query: { query_string: 'SELECT * FROM Query', positional_bindings: [{ value: nul }] } });
});

section('Explained queries');
row('RunQueryRequest.explain_options RunAggregationQueryRequest.explain_options ExplainOptions.analyze RunQueryResponse.explain_metrics RunAggregationQueryResponse.explain_metrics ExplainMetrics.plan_summary PlanSummary.indexes_used', 'Lists the indexes used. The query runs only with `analyze`. If it is [answered without its index](../guide/datastore.md#queries-without-their-index), an entry also has `in_memory` and `recommended_index`.', async () => {
  await prepare();
  const reply = await run({ kind: K, order: byV }, { explain_options: {} });
  assert(!reply.batch && !reply.explain_metrics.execution_stats);
  assert.strictEqual(reply.explain_metrics.plan_summary.indexes_used[0].fields.properties.stringValue, '(v ASC, __name__ ASC)');
  const counted = await call('RunAggregationQuery', { explain_options: { analyze: true }, aggregation_query: { nested_query: { kind: K }, aggregations: [{ count: {} }] } });
  assert(counted.batch && counted.explain_metrics.execution_stats);
});
row('ExplainMetrics.execution_stats ExecutionStats.results_returned ExecutionStats.execution_duration ExecutionStats.read_operations ExecutionStats.debug_stats', 'Counts what one batch has read. Clients show only the counts of the last batch. Bills come from [usage](../operate/usage.md), not from these counts.', async () => {
  await prepare();
  const { execution_stats: stats } = (await run({ kind: K }, { explain_options: { analyze: true } })).explain_metrics;
  assert.deepStrictEqual([stats.results_returned, stats.read_operations, stats.debug_stats.fields.documents_scanned.stringValue], ['5', '5', '5']);
  assert(stats.execution_duration);
});

section('Names of kinds, properties and namespaces');
row('__namespace__ __kind__ __property__', 'List names in order, with filters on `__key__`. Kinds that begin with `__` are left out. `property_representation` has a property\'s types.', async () => {
  await put(key('Listed', 'a'), { v: int(1) });
  await put({ partition_id: { namespace_id: 'listed' }, ...key('Listed', 'a') });
  assert((await names({ kind: kind('__kind__') })).split(' ').includes('Listed'));
  assert((await names({ kind: kind('__namespace__') })).split(' ').includes('listed'));
  const filter = where('__key__', 'HAS_ANCESTOR', { key_value: key('__kind__', 'Listed') });
  const [found] = results(await run({ kind: kind('__property__'), filter }));
  assert.strictEqual(found.entity.properties.property_representation.array_value.values[0].string_value, 'INT64');
});
row('__Stat_Total__ __Stat_Kind__ __Stat_Ns_Total__ __Stat_Ns_Kind__', 'Counts and sizes of entities. They are computed some minutes after the first write, and then every 4 hours. Until then such a query finds nothing. If a queryserver stops within a minute of a write, the update may wait for the next write. With over 1,000 namespaces, the statistics of an unchanged namespace may keep their timestamp.', async () => {
  assert.strictEqual(await names({ kind: kind('__Stat_Kind__') }), '');
}, 'has more statistics');
