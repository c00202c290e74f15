// Bigtable's half of docs/reference/compatibility.md; ../compatibility.js runs it. The rows tell one story, from a new instance to its deletion. A row
// names the methods that it is about. Its check must call them, and every method must be in a row.
const { assert, check, refuses, until } = require('../check');
const { call, called, methods, operate } = require('./api');

const same = assert.deepStrictEqual, B = Buffer.from;
// The project is called like a part of a table's name, which must not confuse the server.
const project = 'projects/tables', instance = `${project}/instances/compat`, cluster = `${instance}/clusters/cluster-a`;
const tableOf = id => `${instance}/tables/${id}`, table = tableOf('t');
const nodes = { location: `${project}/locations/zone-a`, serve_nodes: 1 };
const mask = (...paths) => ({ update_mask: { paths } });
const ids = list => list.map(item => item.name.split('/').pop());
const inDays = days => ({ seconds: String(Math.floor(Date.now() / 1000) + days * 86400) });
const set = (column, value, timestamp_micros = 1000) => ({ set_cell: { family_name: 'f', column_qualifier: B(column), timestamp_micros, value: B(value) } });
const write = (key, mutation, where = { table_name: table }) => call('MutateRow', { ...where, row_key: B(key), mutations: [mutation] });
const create = (table_id, fields, splits = []) =>
  call('CreateTable', { parent: instance, table_id, table: { column_families: { f: {} }, ...fields }, initial_splits: splits.map(key => ({ key: B(key) })) });
const view = `${instance}/materializedViews/m`;
const materialize = (query, materialized_view_id = 'm') => operate('CreateMaterializedView', { parent: instance, materialized_view_id, materialized_view: { query } });
const modify = modification => call('ModifyColumnFamilies', { name: table, modifications: [modification] });
const chain = (...filters) => ({ chain: { filters } }), interleave = (...filters) => ({ interleave: { filters } });

// The cells, as "row=value#label".
async function read(request) {
  let key;
  return (await call('ReadRows', { table_name: table, ...request })).flatMap(reply => reply.chunks)
    .map(chunk => [`${key = chunk.row_key || key}=${chunk.value || ''}`, ...chunk.labels].join('#')).join(' ');
}
async function rest(method, path, body, code = 200) {
  const reply = await fetch(`http://${process.env.BIGTABLE_EMULATOR_HOST}/v2/${path}`, { method, body: body && JSON.stringify(body) }), text = await reply.text();
  same(reply.status, code, text);
  return JSON.parse(text);
}
async function deletes(kind, name) {
  await call(`Delete${kind}`, { name, ignore_warnings: true });
  await refuses(5, null, () => call(`Get${kind}`, { name }));
}
async function allRefuse(names, text, request) {
  for (const name of methods.keys()) if (names.test(name)) await refuses(12, text, () => call(name, request));
}

// [the methods, what Strata does, the check, what the public service does instead]
const sections = {
  Instances: [
    ['CreateInstance UpdateInstance PartialUpdateInstance GetInstance ListInstances',
      'Instances are stored. A table may also be created in an unknown instance.', async () => {
      await operate('CreateInstance', { parent: project, instance_id: 'compat', instance: { display_name: 'First' }, clusters: { 'cluster-a': nodes } });
      await call('UpdateInstance', { name: instance, display_name: 'Second', type: 'PRODUCTION' });
      await operate('PartialUpdateInstance', { instance: { name: instance, labels: { a: 'b' } }, ...mask('labels') });
      const { display_name, labels } = await call('GetInstance', { name: instance });
      same([display_name, labels], ['Second', { a: 'b' }]);
      same(ids((await call('ListInstances', { parent: project })).instances), ['compat']);
      await call('CreateTable', { parent: `${project}/instances/unknown`, table_id: 't' });
    }, 'needs the instance first'],
    ['CreateCluster UpdateCluster PartialUpdateCluster GetCluster ListClusters DeleteCluster',
      'Bigtable clusters are only stored. The same tablets serve all of them, so a secured cluster [refuses](#protections-that-strata-does-not-give) a second one, and a KMS key.', async () => {
      const { name } = await operate('CreateCluster', { parent: instance, cluster_id: 'cluster-b', cluster: nodes });
      same((await operate('UpdateCluster', { name, serve_nodes: 2 })).serve_nodes, 2);
      await operate('PartialUpdateCluster', { cluster: { name, serve_nodes: 3 }, ...mask('serve_nodes') });
      same((await call('ListClusters', { parent: instance })).clusters.map(one => one.serve_nodes), [1, 3]);
      await deletes('Cluster', name);
    }, 'gives each its own nodes and copy of the data'],
    ['CreateAppProfile UpdateAppProfile GetAppProfile ListAppProfiles DeleteAppProfile',
      'App profiles are only stored, because there is one copy of the data to route to. A request may name any profile, and all have the same priority. A secured cluster [refuses](#protections-that-strata-does-not-give) Data Boost.', async () => {
      const { name } = await call('CreateAppProfile', { parent: instance, app_profile_id: 'web', app_profile: { multi_cluster_routing_use_any: {} } });
      await operate('UpdateAppProfile', { app_profile: { name, description: 'new' }, ...mask('description') });
      same((await call('ListAppProfiles', { parent: instance })).app_profiles.map(one => one.description), [undefined, 'new']);
      await deletes('AppProfile', name);
    }, 'routes requests by them'],
    ['GetAppProfile ListAppProfiles', 'Every instance has the app profile `default`, which routes to its first cluster and allows single-row transactions. It can be updated or created, and deleting it only undoes that.', async () => {
      const name = `${instance}/appProfiles/default`, routing = async of => (await call('GetAppProfile', { name: `${of}/appProfiles/default` })).single_cluster_routing;
      const listed = async parent => (await call('ListAppProfiles', { parent })).app_profiles.map(one => [one.name, one.description]);
      same(await routing(instance), { cluster_id: 'cluster-a', allow_transactional_writes: true });
      same([(await routing(`${project}/instances/unknown`)).cluster_id], ids((await call('ListClusters', { parent: `${project}/instances/unknown` })).clusters));
      for (const missing of ['empty', '-']) await refuses(5, null, () => routing(`${project}/instances/${missing}`));
      await refuses(9, /cannot be deleted/, () => call('DeleteAppProfile', { name }));
      await operate('UpdateAppProfile', { app_profile: { ...await call('GetAppProfile', { name }), description: 'mine' }, ...mask('description') });
      for (const parent of [instance, `${project}/instances/-`]) same(await listed(parent), [[name, 'mine']]);
      await call('DeleteAppProfile', { name });
      for (const parent of [instance, `${project}/instances/-`]) same(await listed(parent), [[name, undefined]]);
    }],
    ['REST', 'All admin methods are also served by REST, at Google\'s URLs.', async () => {
      const { name } = await rest('POST', `${instance}/appProfiles?appProfileId=rest&ignoreWarnings=true`, { multiClusterRoutingUseAny: {} });
      const updated = await rest('PATCH', `${name}?updateMask=description,multiClusterRoutingUseAny`, { description: 'new', multiClusterRoutingUseAny: {} });
      same([(await rest('GET', updated.name)).response.description, (await call('GetAppProfile', { name })).description], ['new', 'new']);
      await rest('DELETE', `${name}?ignoreWarnings=true`);
      await rest('POST', `${instance}/tables`, { tableId: 'rest', table: { columnFamilies: { f: {} } } });
      same(Object.keys(await rest('GET', `${tableOf('rest')}?view=NAME_ONLY`)), ['name']);
      const bindings = [{ role: 'roles/bigtable.reader', members: ['allUsers'] }];
      await rest('POST', `${tableOf('rest')}:setIamPolicy`, { policy: { bindings } });
      same((await rest('POST', `${tableOf('rest')}:getIamPolicy`)).bindings, bindings);
      const backup = await rest('POST', `${cluster}/backups?backupId=rest`, { sourceTable: tableOf('rest'), expireTime: new Date(Date.now() + 864e5) });
      same(backup.metadata.sourceTable, tableOf('rest'));
      while (!(await rest('GET', backup.name)).done);
      for (const made of [`${cluster}/backups/rest`, tableOf('rest')]) await rest('DELETE', made);
      await rest('GET', `${instance}/things`, undefined, 404);
    }],
    ['GetOperation', 'By REST, an operation\'s metadata and response are JSON objects with `@type`. ListOperations, CancelOperation and DeleteOperation are UNIMPLEMENTED.', async () => {
      const { name } = await call('CreateLogicalView', { parent: instance, logical_view_id: 'rest', logical_view: { query: 'SELECT 1 AS n' } });
      const { metadata, response } = await rest('GET', name);
      same([metadata.originalRequest.logicalViewId, response['@type'], response.query], ['rest', 'type.googleapis.com/google.bigtable.admin.v2.LogicalView', 'SELECT 1 AS n']);
      for (const [method, path] of [['GET', `operations/${project}/operations`], ['POST', `${name}:cancel`], ['DELETE', name]]) await rest(method, path, undefined, 501);
      same((await call('GetOperation', { name })).done, true);
      await deletes('LogicalView', response.name);
    }, 'lists operations'],
    ['ListHotTablets', 'Lists the tablets that are busiest now. An `end_time` in the past is UNIMPLEMENTED.', async () => {
      same((await call('ListHotTablets', { parent: 'projects/clusters/instances/compat/clusters/c' })).hot_tablets, []);
      await refuses(12, /end_time/, () => call('ListHotTablets', { parent: cluster, end_time: inDays(-1) }));
    }, 'keeps them for 14 days'],
    ['CreateLogicalView UpdateLogicalView GetLogicalView ListLogicalViews DeleteLogicalView',
      '[Logical views](../guide/sql.md#logical-views) are checked when they are written, and have an etag and deletion protection.', async () => {
      const { name, etag } = await operate('CreateLogicalView', { parent: instance, logical_view_id: 'one', logical_view: { query: 'SELECT 1 AS n' } });
      await refuses(3, /Unrecognized name/, () => call('UpdateLogicalView', { logical_view: { name, query: 'SELECT n' }, ...mask('query') }));
      await operate('UpdateLogicalView', { logical_view: { name, etag, query: 'SELECT 2 AS n' }, ...mask('query') });
      same((await call('ListLogicalViews', { parent: instance })).logical_views.map(view => view.query), ['SELECT 2 AS n']);
      await refuses(10, /etag/, () => call('DeleteLogicalView', { name, etag }));
      await deletes('LogicalView', name);
    }],
  ],
  Tables: [
    ['CreateTable UpdateTable GetTable ListTables DeleteTable',
      'Tables have families, initial splits and deletion protection, which also covers the families.', async () => {
      await create('t', {}, ['b', 'c']);
      const { name } = await create('u', { deletion_protection: true });
      same(ids((await call('ListTables', { parent: instance })).tables), ['t', 'u']);
      await refuses(6, /^6 ALREADY_EXISTS: Table already exists/, () => create('u'));
      await refuses(9, /protect/, () => call('DeleteTable', { name }));
      await operate('UpdateTable', { table: { name }, ...mask('deletion_protection') });
      await deletes('Table', name);
    }],
    ['GetTable', 'By REST, GetTable takes STATS_VIEW and returns [estimates](../guide/bigtable.md#table-statistics). FULL leaves them out.', async () => {
      const { name } = await create('counted', { column_families: { f: {}, empty: {} } }, ['b']);
      const get = async (path, view = 'STATS_VIEW') => (await fetch(`http://${process.env.BIGTABLE_EMULATOR_HOST}/v2/${path}?alt=json&view=${view}`)).json();
      for (const [key, column, time] of [['a', 'x'], ['a', 'x', 2000], ['a', 'y'], ['a', 'z'], ['c', 'x']]) await write(key, set(column, 'v', time), { table_name: name });
      const stats = { averageColumnsPerRow: 2, averageCellsPerColumn: 1.25, logicalDataBytes: '52' };
      same(await get(name), { name, columnFamilies: { f: { stats }, empty: { stats: {} } }, stats: { rowCount: '2', ...stats } });
      same((await get(name, 'FULL')).stats, undefined);
      await deletes('Table', name);
      for (const [path, code] of [[name, 404], [`${instance}/tables`, 400], ['projects/strata/instances/strata/tables/txdata', 403]]) same((await get(path)).error.code, code);
    }],
    ['ModifyColumnFamilies', 'A garbage collection rule applies from the next read.', async () => {
      await write('a', set('x', 'old', 0));
      await write('a', set('x', '1'));
      same(await read(), 'a=1 a=old');
      await modify({ id: 'f', update: { gc_rule: { max_num_versions: 1 } } });
      same(await read(), 'a=1');
    }, 'returns such cells until it collects them'],
    ['GenerateConsistencyToken CheckConsistency',
      'A table is consistent at once.', async () => assert((await call('CheckConsistency', { name: table, ...await call('GenerateConsistencyToken', { name: table }) })).consistent)],
    ['SetIamPolicy GetIamPolicy TestIamPermissions',
      'IAM policies are only stored. At Google they only add rights, and here [credentials](../operate/security.md) decide who may call. TestIamPermissions returns all that it is asked about.', async () => {
      const permissions = ['bigtable.tables.get'], bindings = [{ role: 'roles/bigtable.reader', members: ['user:a@example.com'] }];
      for (const [service, resource] of [['BigtableInstanceAdmin', instance], ['BigtableTableAdmin', table]]) {
        await call(`${service}.SetIamPolicy`, { resource, policy: { bindings } });
        await call(`${service}.SetIamPolicy`, { resource, policy: { audit_configs: [{ service: 'allServices' }] }, ...mask('audit_configs') });
        const policy = await call(`${service}.GetIamPolicy`, { resource });
        same([policy.bindings, policy.audit_configs.length], [bindings, 1]);
        same(await call(`${service}.TestIamPermissions`, { resource, permissions }), { permissions });
      }
    }, 'enforces the policies'],
    ['PartialUpdateInstance UpdateTable GetTable',
      'An edition, a storage type and tiered storage are only stored. Files are not encrypted, so no `encryption_info` is given.', async () => {
      const tiers = days => ({ tiered_storage_config: { infrequent_access: { include_if_older_than: { seconds: String(days * 86400) } } } });
      await operate('PartialUpdateInstance', { instance: { name: instance, edition: 'ENTERPRISE_PLUS' }, ...mask('edition') });
      same((await call('GetInstance', { name: instance })).edition, 'ENTERPRISE_PLUS');
      await refuses(3, /30 days/, () => create('u', tiers(29)));
      await operate('UpdateTable', { table: { name: table, ...tiers(30) }, ...mask('tiered_storage_config') });
      same((await call('GetTable', { name: table })).tiered_storage_config, tiers(30).tiered_storage_config);
      same((await call('GetTable', { name: table, view: 'ENCRYPTION_VIEW' })).cluster_states, { 'cluster-a': { replication_state: 'READY', encryption_info: [] } });
    }, 'applies them'],
    ['CreateTable UpdateTable', 'The fields of a `row_key_schema` are columns in SQL.', async () => {
      const field = (field_name, type = { string_type: {} }) => ({ field_name, type }), encoding = { delimited_bytes: { delimiter: B('#') } };
      const row_key_schema = { fields: [field('tenant'), field('id')], encoding }, name = tableOf('keyed');
      const update = (schema, ignore_warnings) => operate('UpdateTable', { table: { name, row_key_schema: schema }, ...mask('row_key_schema'), ignore_warnings });
      const columns = async () => (await call('PrepareQuery', { instance_name: instance, query: 'SELECT * FROM keyed' })).metadata.proto_schema.columns.map(one => one.name);
      for (const bad of [{ fields: [field('f')] }, { fields: [field('_KEY')] }, { fields: [field('')] }, { fields: [field('a'), field('A')] }, { fields: [] },
        { fields: [field('a', { int64_type: {} })] }, { encoding: {} }, { encoding: { singleton: {} } }, { encoding: { delimited_bytes: {} } }]) {
        await refuses(3, /row_key_schema/, () => create('keyed', { row_key_schema: { ...row_key_schema, ...bad } }));
      }
      same((await create('keyed', { row_key_schema })).row_key_schema, row_key_schema);
      same(await columns(), ['tenant', 'id', 'f']);
      await refuses(3, /both be named/, () => call('ModifyColumnFamilies', { name, modifications: [{ id: 'id', create: {} }] }));
      await refuses(3, /in-place/, () => update({ fields: [field('other')], encoding }, true));
      await refuses(3, /ignore_warnings/, () => update(null));
      await update(null, true);
      same(await columns(), ['_key', 'f']);
      await update({ fields: [field('other')], encoding });
      same(await columns(), ['other', 'f']);
      await call('DeleteTable', { name });
    }],
    ['CreateSchemaBundle UpdateSchemaBundle GetSchemaBundle ListSchemaBundles DeleteSchemaBundle',
      'UNIMPLEMENTED.', async () => {
      await allRefuse(/SchemaBundle/, /SchemaBundle/, { parent: table, name: table });
      await rest('GET', `${table}/schemaBundles`, undefined, 501);
      assert.match((await rest('POST', `${table}/schemaBundles/b:getIamPolicy`, {}, 404)).error.message, /^Schema bundle not found/);
    }, 'keeps schema bundles'],
  ],
  Data: [
    ['PingAndWarm', 'Answers at once.', () => call('PingAndWarm', { name: instance })],
    ['MutateRows', 'Each entry is atomic and has its own status. An unknown family fails all entries with NOT_FOUND.', async () => {
      const entries = [['b', set('x', '2')], ['c', set('x', '3')], ['d', { set_cell: { family_name: 'none' } }]].map(([key, one]) => ({ row_key: B(key), mutations: [one] }));
      const codes = async some => (await call('MutateRows', { table_name: table, entries: some })).flatMap(reply => reply.entries).map(entry => entry.status.code || 0);
      same([await codes(entries), await codes(entries.slice(0, 2))], [[5, 5, 5], [0, 0]]);
    }],
    ['MutateRows', 'A request may have up to 32 MiB. A cell may have up to 32 MiB less 64 KiB, also after appends.', async () => {
      const { name: table_name } = await create('large');
      const send = (count, mutation) => call('MutateRows', { table_name, entries: [{ row_key: B('a'), mutations: [set('x', Buffer.alloc(11 << 20)), ...Array(count).fill(mutation)] }] });
      same((await send(20, set('y', Buffer.alloc(1 << 20))))[0].entries[0].status.code || 0, 0);
      await refuses(3, /larger than max/, () => send(21, set('y', Buffer.alloc(1 << 20))));
      await refuses(3, /more than 2000000 fields/, () => call('ReadRows', { table_name, rows: { row_keys: Array(2000000).fill(B('a')) } }));
      await call('DeleteTable', { name: table_name });
    }, 'takes cells of 100 MiB'],
    ['MutateRow', 'A row\'s key is stored with each mutation, and these copies may take 16 MiB in one request. So a 4 KiB key allows 4,096 mutations.', () =>
      refuses(3, /4096/, () => call('MutateRow', { table_name: table, row_key: Buffer.alloc(4096, 'k'), mutations: Array(4097).fill({ delete_from_row: {} }) })),
    'allows 100,000 with any key'],
    ['ReadRows', 'A regular expression gets FAILED_PRECONDITION if its compiled instructions times the bytes to match exceed 2^27, unless it has at most 14 instructions. `[ab]*a[ab]{1000}` handles a value of 130 KB, and `.*foo.*` any value. An escaped literal, alone or before `\\C*`, has no limit.', async () => {
      const { name: table_name } = await create('costly');
      const match = pattern => read({ table_name, filter: { value_regex_filter: B(pattern) } });
      await write('a', set('x', 'b'.repeat(200000)), { table_name });
      same(await match('.*foo.*'), '');
      await refuses(9, null, () => match('[ab]*a[ab]{1000}'));
      await call('DeleteTable', { name: table_name });
    }],
    ['ReadRows', 'A request may name 200,000 keys and ranges.', async () => {
      const some = count => read({ rows: { row_keys: Array(count).fill(B('a')) } });
      same(await some(200000), 'a=1');
      await refuses(3, /200001 keys/, () => some(200001));
    }, 'takes requests of 512 KiB'],
    ['ReadRows', 'Reads keys and ranges, with filters, a limit and request stats.', async () => {
      same(await read({ rows: { row_keys: [B('a')], row_ranges: [{ start_key_open: B('b') }] } }), 'a=1 c=3');
      same(await read({ filter: { value_regex_filter: B('[23]') }, rows_limit: 1 }), 'b=2');
      const { request_stats } = (await call('ReadRows', { table_name: table, request_stats_view: 'REQUEST_STATS_FULL' })).pop();
      same(request_stats.full_read_stats_view.read_iteration_stats.rows_returned_count, '3');
    }],
    ['ReadRows', 'With `BIGTABLE_EMULATOR_HOST`, `cbt` and Python\'s data client accept rows of at most 4 MiB. A filter may grow a row to four times its size plus 64 MiB by duplicating cells. Beyond that the read gets FAILED_PRECONDITION.', () =>
      refuses(9, /^(?!.*ReadRows to).*too many copies/, () => read({ filter: chain(...Array(40).fill(interleave({ pass_all_filter: true }, { pass_all_filter: true })), { block_all_filter: true }) }))],
    ['CheckAndMutateRow ReadModifyWriteRow', 'Both are atomic.', async () => {
      const row = { table_name: table, row_key: B('d') }, claim = () => call('CheckAndMutateRow', { ...row, false_mutations: [set('x', '4')] });
      same([await claim(), await claim()], [{}, { predicate_matched: true }]);
      const reply = await call('ReadModifyWriteRow', { ...row, rules: [{ family_name: 'f', column_qualifier: B('x'), append_value: B('+') }] });
      same(reply.row.families[0].columns[0].cells[0].value, B('4+'));
    }],
    ['DropRowRange', 'Deletes the rows with a prefix.', async () => {
      await call('DropRowRange', { name: table, row_key_prefix: B('d') });
      same(await read(), 'a=1 b=2 c=3');
    }],
    ['MutateRow', 'An [aggregate family](../guide/bigtable.md#aggregates) can keep sums, minima or maxima.', async () => {
      for (const [id, result] of [['sum', 'a'], ['min', '0'], ['max', '1']]) {
        await modify({ id, create: { value_type: { aggregate_type: { input_type: { int64_type: { encoding: { big_endian_bytes: {} } } }, [id]: {} } } } });
        for (const int_value of B('01'))
          await write('a', { add_to_cell: { family_name: id, column_qualifier: { raw_value: B('n') }, timestamp: { raw_timestamp_micros: 0 }, input: { int_value } } });
        same(await read({ filter: { family_name_regex_filter: id } }), `a=${result.padStart(8, '\0')}`);
        await modify({ id, drop: true });
      }
    }],
    ['PrepareQuery ExecuteQuery', 'Serves [a part of GoogleSQL](../guide/sql.md), prepared or not.', async () => {
      const request = { instance_name: instance, query: "SELECT STRING_AGG(f['x']) FROM t" }, { prepared_query, metadata } = await call('PrepareQuery', request);
      const replies = await call('ExecuteQuery', { instance_name: instance, prepared_query }), unprepared = await call('ExecuteQuery', request);
      assert(replies[0].results.proto_rows_batch.batch_data.includes('1,2,3'));
      same([unprepared[0].metadata, unprepared[1].results.proto_rows_batch], [metadata, replies[0].results.proto_rows_batch]);
    }],
    ['PrepareQuery ExecuteQuery', 'A query of a table or view that does not exist gets INVALID_ARGUMENT, with `Table not found: NAME`. A query beyond [its limits](../guide/sql.md#limits) gets that code too.', async () => {
      await refuses(3, /MiB|too/, () => call('ExecuteQuery', { instance_name: instance, query: "SELECT REPEAT('x', 100000000) AS text" }));
      for (const method of ['PrepareQuery', 'ExecuteQuery'])
        await refuses(3, /^3 INVALID_ARGUMENT: Table not found: no-where$/, () => call(method, { instance_name: instance, query: 'SELECT * FROM `no-where`' }));
    }],
    ['PrepareQuery', '[Parts of GoogleSQL](../guide/sql.md#what-is-missing) get UNIMPLEMENTED: window functions, pipe syntax, geography, protocol buffers, RAND, NORMALIZE, '
      + 'ORDER BY inside an aggregate, and some rarer forms.', async () => {
      for (const [query, name] of [['SELECT RANK() OVER (ORDER BY _key) FROM t', /window/], ['FROM t |> LIMIT 1', /Pipe/], ['SELECT ST_GEOGPOINT(0, 0)', /ST_GEOGPOINT/],
        ["SELECT CAST(f['x'] AS bundle.Order) FROM t", /protocol buffer/], ['SELECT RAND()', /RAND/], ["SELECT NORMALIZE('a')", /NORMALIZE/],
        ['SELECT ARRAY_AGG(_key ORDER BY _key) FROM t', /ORDER BY/]])
        await refuses(12, name, () => call('PrepareQuery', { instance_name: instance, query }));
      await refuses(3, /Function not found/, () => call('PrepareQuery', { instance_name: instance, query: 'SELECT NONSENSE()' }));
    }, 'has most of them'],
    ['ExecuteQuery', '`HLL_COUNT.INIT` refuses a precision above 15.', async () => {
      await refuses(11, /from 10 to 15/, () => call('ExecuteQuery', { instance_name: instance, query: 'SELECT HLL_COUNT.INIT(_key, 16) FROM t' }));
    }, 'keeps precisions up to 24'],
    ['CreateAuthorizedView UpdateAuthorizedView GetAuthorizedView ListAuthorizedViews DeleteAuthorizedView',
      'An [authorized view](../guide/bigtable.md#authorized-views) shows only its rows and columns. A write outside them gets PERMISSION_DENIED.', async () => {
      const only = prefix => ({ subset_view: { row_prefixes: [B(prefix)], family_subsets: { f: { qualifiers: [B('x')] } } } });
      const { name } = await operate('CreateAuthorizedView', { parent: table, authorized_view_id: 'v', authorized_view: only('a') });
      await operate('UpdateAuthorizedView', { authorized_view: { name, ...only('b') }, ...mask('subset_view') });
      same(await read({ table_name: '', authorized_view_name: name }), 'b=2');
      await refuses(7, null, () => write('b', set('y', ''), { authorized_view_name: name }));
      same(ids((await call('ListAuthorizedViews', { parent: table })).authorized_views), ['v']);
      const large = { parent: table, authorized_view: { subset_view: { row_prefixes: Array.from({ length: 15 }, (_, i) => Buffer.alloc(4000, i)) } } };
      for (const id of ['a', 'b', 'c', 'd']) await operate('CreateAuthorizedView', { ...large, authorized_view_id: id });
      await refuses(9, /256 KiB together/, () => call('CreateAuthorizedView', { ...large, authorized_view_id: 'e' }));
      for (const id of ['a', 'b', 'c', 'd', 'v']) await deletes('AuthorizedView', `${table}/authorizedViews/${id}`);
    }],
    ['GenerateInitialChangeStreamPartitions ReadChangeStream',
      "A table's [change stream](../guide/bigtable.md#change-streams) returns its writes, with one partition for each tablet. A change names the instance's first cluster.", async () => {
      const { name: table_name } = await create('watched', { change_stream_config: { retention_period: { seconds: 86400 } } });
      const time = ms => ({ seconds: Math.floor(ms / 1000), nanos: ms % 1000 * 1e6 }), start = Date.now() + 1;
      const [{ partition }] = await call('GenerateInitialChangeStreamPartitions', { table_name });
      while (Date.now() <= start);
      await write('k', set('x', 'v'), { table_name });
      const records = await call('ReadChangeStream', { table_name, partition, start_time: time(start), end_time: time(Date.now() + 1) });
      same(records.flatMap(({ data_change: change }) => (change ? [change.row_key, change.source_cluster_id] : [])), [B('k'), 'cluster-a']);
      await operate('UpdateTable', { table: { name: table_name }, ...mask('change_stream_config') });
    }],
  ],
  'Materialized views': [
    ['CreateMaterializedView ListMaterializedViews',
      'A [materialized view](../guide/materialized-views.md) is an index or an aggregate of one table. The operation that creates it ends when it is filled.', async () => {
      same((await materialize("SELECT f['x'] AS _key, MAX(_key) AS id FROM t GROUP BY 1")).name, view);
      same(ids((await call('ListMaterializedViews', { parent: instance })).materialized_views), ['m']);
    }],
    ['CreateMaterializedView', 'Its query must select each key of its GROUP BY or ORDER BY. An index must also order by the table\'s unmodified `_key`, unless the table has a row key schema.', async () => {
      for (const [query, text] of [['SELECT _key FROM t', /GROUP BY/], ["SELECT COUNT(*) AS n FROM t GROUP BY f['x']", /select/i],
        ["SELECT _key AS id FROM t ORDER BY f['x'], id", /select/i], ["SELECT f['x'] AS x FROM t ORDER BY x", /_key/]])
        await refuses(3, text, () => materialize(query, 'bad'));
      const { name } = await create('fields', { row_key_schema: { fields: [{ field_name: 'id', type: { bytes_type: {} } }], encoding: { singleton: {} } } });
      await deletes('MaterializedView', (await materialize("SELECT f['x'] AS x FROM fields ORDER BY x", 'by_x')).name);
      await call('DeleteTable', { name });
    }],
    ['ReadRows SampleRowKeys ExecuteQuery', 'A view is read like a table. Each of its rows also has an empty cell in the family `default`.', async () => {
      same(await read({ table_name: '', materialized_view_name: view, filter: { family_name_regex_filter: 'default' } }), '1= 1=a 2= 2=b 3= 3=c');
      same(String((await call('SampleRowKeys', { materialized_view_name: view })).pop().row_key || ''), '');
      assert((await call('ExecuteQuery', { instance_name: instance, query: 'SELECT STRING_AGG(id) FROM m' }))[1].results.proto_rows_batch.batch_data.includes('a,b,c'));
    }],
    ['UpdateMaterializedView GetMaterializedView DeleteMaterializedView',
      'Only a view\'s deletion protection can be updated. A table cannot be deleted before its views.', async () => {
      const update = fields => operate('UpdateMaterializedView', { materialized_view: { name: view, ...fields }, ...mask(...Object.keys(fields)) });
      await refuses(3, /query/, () => update({ query: 'SELECT _key, COUNT(*) AS n FROM t GROUP BY 1' }));
      await refuses(9, /view/, () => call('DeleteTable', { name: table }));
      await update({ deletion_protection: true });
      same((await (await fetch(`http://${process.env.BIGTABLE_EMULATOR_HOST}/v2/${view}`)).json()).deletionProtection, true);
      await refuses(9, /protect/, () => call('DeleteMaterializedView', { name: view }));
      await update({ deletion_protection: false });
      await deletes('MaterializedView', view);
    }],
    ['SetIamPolicy GetIamPolicy TestIamPermissions', 'A view has its own IAM policy, which is only stored, and is deleted with the view.', async () => {
      const permissions = ['bigtable.materializedViews.get'], query = 'SELECT _key, COUNT(*) AS n FROM t GROUP BY 1';
      const byGrpc = (method, request) => call(`BigtableInstanceAdmin.${method}`, { resource: view, ...request });
      const byRest = (method, request) => rest('POST', `${view}:${method[0].toLowerCase()}${method.slice(1)}`, request);
      const bindings = [{ role: 'roles/bigtable.reader', members: ['user:view@example.com'] }];
      for (const iam of [byGrpc, byRest]) {
        await materialize(query);
        same((await iam('GetIamPolicy')).bindings ?? [], []);
        await iam('SetIamPolicy', { policy: { bindings } });
        for (const reader of [byGrpc, byRest]) same((await reader('GetIamPolicy')).bindings, bindings);
        same(await iam('TestIamPermissions', { permissions }), { permissions });
        await deletes('MaterializedView', view);
        await refuses(5, /Materialized view not found/, () => byGrpc('GetIamPolicy'));
        await rest('POST', `${view}:setIamPolicy`, { policy: { bindings } }, 404);
      }
    }, 'enforces the policy'],
  ],
  'Further calls of the HBase adapter': [
    ['SampleRowKeys', 'Samples include the initial splits, and end with the empty key. The adapter shows them as regions.', async () =>
      same((await call('SampleRowKeys', { table_name: table })).map(sample => String(sample.row_key || '')).filter(key => key !== 'a'), ['b', 'c', ''])],
    ['ReadRows', 'Scans run backwards too, across tablets.', async () => same(await read({ reversed: true, rows: { row_ranges: [{ end_key_open: B('c') }] } }), 'b=2 a=1')],
    ['ReadRows', 'Labels and sinks work inside an interleave, as WhileMatchFilter uses them.', async () => {
      const mark = label => interleave(chain({ apply_label_transformer: label }, { sink: true }), { pass_all_filter: true });
      same(await read({ filter: chain(mark('in'), { value_regex_filter: B('1') }, mark('out')), rows_limit: 2 }), 'a=1#in a=1#out a=1 b=2#in');
    }],
  ],
  'Backups and deletion': [
    ['CreateBackup UpdateBackup CopyBackup GetBackup ListBackups DeleteBackup RestoreTable',
      'A backup links the table\'s files. It can be copied, and restored as a new table without garbage collection rules. A secured cluster [refuses](#protections-that-strata-does-not-give) a copy to another location.', async () => {
      await call('ModifyColumnFamilies', { name: table, modifications: [{ id: 'old', create: { gc_rule: { max_age: { seconds: 60 } } } }] });
      const { name } = await operate('CreateBackup', { parent: cluster, backup_id: 'first', backup: { source_table: table, expire_time: inDays(1) } }), expire_time = inDays(2);
      same((await call('UpdateBackup', { backup: { name, expire_time }, ...mask('expire_time') })).expire_time, expire_time);
      const copy = await operate('CopyBackup', { parent: cluster, backup_id: 'second', source_backup: name, expire_time });
      await deletes('Backup', name);
      same(ids((await call('ListBackups', { parent: cluster })).backups), ['second']);
      await operate('RestoreTable', { parent: instance, table_id: 'restored', backup: copy.name });
      same(await read({ table_name: tableOf('restored') }), 'a=1 b=2 c=3');
      same((await call('GetTable', { name: tableOf('restored') })).column_families.old.gc_rule?.max_age, undefined);
    }],
    ['RestoreTable ListBackups', 'RestoreTable sets the deletion protection and the backup policy that its mask names. ListBackups takes a [filter](#filters-of-lists).', async () => {
      const [{ name: backup }] = (await call('ListBackups', { parent: cluster, filter: 'name:SECOND' })).backups;
      const request = { parent: instance, table_id: 'protected', backup, table: { deletion_protection: true } };
      for (const paths of [[], ['*'], ['deletion_protection', 'change_stream_config']]) await refuses(3, /update_mask/, () => call('RestoreTable', { ...request, ...mask(...paths) }));
      const { name } = await operate('RestoreTable', { ...request, ...mask('deletion_protection', 'restore_info') });
      await refuses(9, /protect/, () => call('DeleteTable', { name }));
      await operate('UpdateTable', { table: { name }, ...mask('deletion_protection') });
      await deletes('Backup', backup);
    }],
    ['SnapshotTable GetSnapshot ListSnapshots DeleteSnapshot CreateTableFromSnapshot',
      'The snapshot methods are an older API for the same backups.', async () => {
      await refuses(3, /7 days/, () => call('SnapshotTable', { name: table, cluster, snapshot_id: 'old', ttl: { seconds: 8 * 86400 } }));
      const { name } = await operate('SnapshotTable', { name: table, cluster, snapshot_id: 'old' });
      same(ids((await call('ListSnapshots', { parent: cluster })).snapshots), ['old']);
      await call('DropRowRange', { name: table, delete_all_data_from_table: true });
      await operate('CreateTableFromSnapshot', { parent: instance, table_id: 'again', source_snapshot: name });
      same([await read(), await read({ table_name: tableOf('again') })], ['', 'a=1 b=2 c=3']);
      await deletes('Snapshot', name);
    }],
    ['CreateTable UpdateTable', 'A backup policy makes a daily backup in one Bigtable cluster of the instance, unless it is `disabled`. Hot and standard backups restore at the same speed.', async () => {
      const policy = (days, hours) => ({ automated_backup_policy: { retention_period: { seconds: String(days * 86400) }, frequency: { seconds: String(hours * 3600) }, locations: [] } });
      for (const bad of [policy(2, 24), policy(91, 24), policy(3, 12)]) await refuses(3, /automated_backup_policy/, () => create('daily', bad));
      const { name } = await create('daily', policy(3, 24));
      const changed = await operate('UpdateTable', { table: { name, ...policy(7, 0) }, ...mask('automated_backup_policy.retention_period') });
      same(changed.automated_backup_policy, policy(7, 24).automated_backup_policy);
      await until('the first backup', async () => (await call('ListBackups', { parent: cluster })).backups[0]?.source_table === name);
    }, 'makes a backup in each cluster'],
    ['UndeleteTable', '[UndeleteTable](../guide/bigtable.md#undeleting-a-table) restores a deleted table, and turns on its deletion protection.', async () => {
      const name = tableOf('again');
      await call('DeleteTable', { name });
      assert((await operate('UndeleteTable', { name })).deletion_protection);
      same(await read({ table_name: name }), 'a=1 b=2 c=3');
      await operate('UpdateTable', { table: { name }, ...mask('deletion_protection') });
    }],
    ['DeleteInstance', 'An instance is deleted with its tables.', async () => {
      await deletes('Instance', instance);
      await refuses(5, null, () => call('UndeleteTable', { name: tableOf('keyed') }));
      await refuses(5, null, read);
    }],
  ],
};

// Runs the checks, and returns the page's sections.
module.exports = async () => {
  const ours = names => [...names].filter(name => name.startsWith('Bigtable')), short = name => name.split('.')[1];
  const missing = new Set(ours(methods.keys())), page = [];
  for (const [title, rows] of Object.entries(sections)) {
    page.push({ title, rows: [] });
    for (const [subject, words, run, differs] of rows) {
      const fields = subject.split(' ');
      called.clear();
      await check(`Bigtable: ${words}`, async () => {
        await run();
        same(fields.filter(field => field !== 'REST' && ![...called].map(short).includes(field)), [], 'the check does not call them');
      });
      for (const name of ours(called)) if (fields.includes(short(name))) missing.delete(name);
      page.at(-1).rows.push({ fields, words, differs });
    }
  }
  await check(`all ${ours(methods.keys()).length} methods of Bigtable have a row that calls them`, () => same([...missing], []));
  return page;
};
