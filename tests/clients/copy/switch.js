// After the switch-over, no pass may undo what the program has written to the target, however the pass finds the source's changes.
// The source's own changes, expiry and the writes of an interrupted pass must not stop a copy.
const { assert, check, range, until } = require('../check');
const { CODE, refusal, standIn } = require('./google');
const { commit, copier, instanceOf, keyOf, mutate, setCell, stateWrite, tableOf, timeOf, upsert } = require('./sides');

const STREAM = { changeStreamConfig: { retentionPeriod: { seconds: 86400 } } }, DELETE = { deleteFromRow: {} };
const changedIn = what => new RegExp(`strata: since the last pass, ${what} changed in the target, but not in the source`);

// `stops` runs a catch-up, which must fail because of `what`, and leave the target as it was.
function guarded(copy, contents, ...always) {
  const run = (code, ...flags) => copy.run(code, ...always, ...flags);
  return { run, begin: (...flags) => copy.begin(...always, ...flags), async stops(what, ...flags) {
    const before = await contents();
    assert.match(await run(1, '--catch-up', ...flags), changedIn(what));
    assert.deepStrictEqual(await contents(), before);
  } };
}

// ---- Bigtable ----

// Creates a table with the rows a and b in `from`. The copy reads it through `source`.
async function orders(from, to, project, settings, source = from, ...flags) {
  const name = tableOf(project, 'orders');
  const put = (at, key, value, ms = Date.now()) => mutate(at, name, [[key, setCell('cf', 'state', value, ms * 1000)]]);
  const cells = async at => (await at.call('ReadRows', { tableName: name })).flatMap(reply => reply.chunks ?? []);
  await from.call('CreateTable', { parent: instanceOf(project), tableId: 'orders', table: { columnFamilies: { cf: {} }, ...settings } });
  await Promise.all([put(from, 'a', 'open'), put(from, 'b', 'open')]);
  return { name, put, cells, remove: (at, key) => mutate(at, name, [[key, DELETE]]),
    setRule: (at, gcRule) => at.call('ModifyColumnFamilies', { name, modifications: [{ id: 'cf', update: { gcRule } }] }),
    copy: guarded(copier('bigtable', source, to, project), () => cells(to), ...flags) };
}

async function plainTable(from, to) {
  const { copy, put, remove } = await orders(from, to, 'switched');
  await check('a new, a changed and a deleted row each stop a catch-up, until a new copy overwrites them', async () => {
    for (const write of [() => put(to, 'c', 'new'), () => put(to, 'a', 'paid'), () => remove(to, 'b')]) {
      await copy.run(0, '--overwrite');
      await write();
      await copy.stops('orders');
    }
    await copy.stops('orders', '--overwrite', '--allow-mass-delete');
  });
  await check('if both sides have changed a table, the source wins', async () => {
    await put(from, 'a', 'late');
    assert.match(await copy.run(0, '--catch-up'), /2 rows written/);
  });
}

async function streams(from, to) {
  await check('the writes that a change stream has from just before the copy undo nothing', async () => {
    const { copy, put } = await orders(from, to, 'margin', STREAM);
    await copy.run(0);
    await put(to, 'a', 'paid');
    await copy.stops('orders');
  });
  await check('a stream that begins after the last writes has all rows compared', async () => {
    const { copy, put, name } = await orders(from, to, 'gap');
    await from.call('UpdateTable', { table: { name, ...STREAM }, updateMask: { paths: ['change_stream_config'] } });
    await copy.run(0);
    await put(from, 'c', 'new');
    assert.match(await copy.run(0, '--catch-up'), /1 row written/);
    await put(from, 'd', 'new');
    assert.match(await copy.run(0, '--catch-up'), /1 row written/);
    await copy.run(0, '--verify');
  });
  const google = await standIn(from);
  const { copy, put, remove, cells } = await orders(from, to, 'retention', STREAM, google, '--from-app-profile', 'single', '--tables', 'orders');
  await check('neither garbage collection in the source nor the end of its stream undoes a write', async () => {
    await copy.run(0);
    await Promise.all([put(from, 'a', 'sent'), remove(from, 'b'), put(from, 'c', 'open')]);
    assert.match(await copy.run(0, '--catch-up'), /2 rows written, 1 deleted/);
    await put(to, 'a', 'paid');
    const paid = await cells(to), commitTimestamp = { seconds: 4e9 };
    google.meddle = (name, request, replies) =>
      name === 'ReadChangeStream' && replies.unshift({ dataChange: { type: 'GARBAGE_COLLECTION', rowKey: Buffer.from('a'), commitTimestamp, done: true } });
    await copy.run(0, '--catch-up');
    assert.deepStrictEqual(await cells(to), paid);
    google.streamsBeginS = Infinity;
    await copy.stops('orders');
  });
}

async function following(from, to) {
  const google = await standIn(from), { copy, put, cells } = await orders(from, to, 'forgotten', {}, google, '--tables', 'orders');
  await check('a forgotten --follow keeps a write that arrives in the middle of a pass', async () => {
    await copy.run(0);
    let written;
    google.meddle = async (name, request) => { // The keys are counted between the dry run and the writes.
      if (name === 'ReadRows' && request.filter) written ??= await put(to, 'c', 'new').then(() => cells(to));
    };
    const command = copy.begin('--follow');
    await command.until('it ends', () => command.over || /caught up[^]*caught up/.test(command.log));
    command.child.kill('SIGKILL');
    assert.match(command.log, changedIn('orders'));
    assert.deepStrictEqual(await cells(to), written);
  });
}

async function garbage(from, to) {
  const LIFE_S = 3600, columnFamilies = { cf: { gcRule: { maxAge: { seconds: LIFE_S } } } };
  const { copy, put, cells, setRule } = await orders(from, to, 'aging', { columnFamilies });
  await check('a cell that has expired since the last pass does not pass for a change of the source', async () => {
    await put(from, 'old', 'open', Date.now() - LIFE_S * 1000 + 2000);
    await copy.run(0);
    await until(async () => (await cells(from)).length === 2);
    await put(to, 'a', 'paid');
    await copy.stops('orders');
  });
  await check("a GC rule that the target has changed stays, and the source's changes of it are followed", async () => {
    await copy.run(0, '--overwrite');
    for (const rule of [{ maxNumVersions: 5 }, columnFamilies.cf.gcRule]) {
      await setRule(from, rule);
      assert.match(await copy.run(0, '--catch-up'), /copying the GC rule/);
    }
    await setRule(to, { maxAge: { seconds: 2 * LIFE_S } });
    await copy.stops('the family cf of orders');
  });
  await check('cells that a looser rule of the source shows again are copied, though no change stream names them', async () => {
    const google = await standIn(from), flags = ['--from-app-profile', 'single', '--tables', 'orders'];
    const loose = await orders(from, to, 'loosened', STREAM, google, ...flags);
    await loose.put(from, 'a', 'older', 1);
    google.meddle = (name, request, reply) => { if (name === 'GetTable') reply.columnFamilies.cf = { gcRule: { maxNumVersions: 1 } }; };
    await loose.copy.run(0, '--catch-up');
    google.meddle = undefined;
    assert.match(await loose.copy.run(0, '--catch-up'), /1 row written/);
  });
}

async function tablesAndViews(from, to) {
  const { copy, name } = await orders(from, to, 'schema'), parent = instanceOf('schema');
  await from.call('CreateLogicalView', { parent, logicalViewId: 'open', logicalView: { query: 'SELECT _key FROM orders' } });
  await check("the target's new table stays, and its changed view and the cells of its new family stop a catch-up", async () => {
    await copy.run(0);
    await to.call('CreateTable', { parent, tableId: 'own', table: {} });
    assert.match(await copy.run(0, '--catch-up'), /left as it is: the table own/);
    await to.call('UpdateLogicalView', { logicalView: { name: `${parent}/logicalViews/open`, query: 'SELECT 1 AS one FROM orders' } });
    await copy.stops('the logical view open');
    await to.call('ModifyColumnFamilies', { name, modifications: [{ id: 'own', create: {} }] });
    await mutate(to, name, [['a', setCell('own', 'note', 'new')]]);
    await copy.stops('orders');
  });
}

async function oldStateFile(from, to) {
  for (const [project, settings, renewal] of [['previous', {}, '--catch-up'], ['verified', STREAM, '--verify']]) {
    const { copy, put } = await orders(from, to, project, settings);
    await check(`the state file of 1.5.0 resumes, and ${renewal} gives it digests`, async () => {
      await copy.run(0);
      const rewrite = () => stateWrite(2, from, to, project, [1, '', 0, '', 'orders', 1, '', '', 0]);
      rewrite();
      await put(from, 'a', 'sent');
      assert.match(await copy.run(0, '--catch-up'), /resuming from[^]*1 row written/);
      rewrite();
      await copy.run(0, renewal);
      await put(to, 'a', 'paid');
      await copy.stops('orders');
    });
  }
}

// ---- Datastore ----

function database(from, to, project, source, ...flags) {
  const write = (at, ...mutations) => commit(at, project, mutations);
  const contents = () => to.call('RunQuery', { projectId: project, query: {} }).then(({ batch }) => batch.entityResults.map(result => result.entity));
  return { write, copy: guarded(copier('datastore', source, to, project), contents, ...flags) };
}
const task = (id, ms = Date.now()) => upsert(keyOf('Task', id), { updated: timeOf(ms) }), deletion = id => ({ delete: keyOf('Task', id) });

async function entities(from, to, project, ...flags) {
  const { copy, write } = database(from, to, project, from, ...flags);
  await check(`the target's entities, kinds and namespaces stop ${['--catch-up', ...flags].join(' ')}`, async () => {
    await write(from, task(1), task(2, 1e12), task(3, 1e12));
    await copy.run(0);
    await write(from, task(1), deletion(3), task(4));
    assert.match(await copy.run(0, '--catch-up'), /2 entities written, 1 deleted/);
    for (const [what, ...mutations] of [['Task', task(1)], ['Task', task(5)], ['Task', deletion(2)],
      ['Own in the namespace new', ...range(30).map(i => upsert(keyOf('Own', i + 1, 'new'), {}))]]) {
      await write(to, ...mutations);
      await copy.stops(what);
      await copy.run(0, '--overwrite');
    }
  });
  await check('after writes to both sides, the next write to the target alone stops the copy', async () => {
    await Promise.all([write(from, task(1)), write(to, task(2))]);
    await copy.run(0, '--catch-up');
    await write(to, task(6));
    await copy.stops('Task');
  });
}

async function settings(from, to) {
  const { copy, write } = database(from, to, 'settings', from), name = 'projects/settings/databases/(default)', kind = `${name}/collectionGroups/Task`;
  const setTtl = (at, ttlConfig) => at.call('UpdateField', { field: { name: `${kind}/fields/updated`, ttlConfig }, updateMask: { paths: ['ttl_config'] } });
  await setTtl(from, {});
  await from.call('CreateIndex', { parent: kind, index: { apiScope: 'DATASTORE_MODE_API', queryScope: 'COLLECTION_GROUP',
    fields: ['a', 'b'].map(fieldPath => ({ fieldPath, order: 'ASCENDING' })) } });
  await check('an entity that has expired since the last pass does not pass for a change of the source', async () => {
    await write(from, task(1, Date.now() + 1000), task(2, 4e12));
    await copy.run(0);
    await until(async () => /equal: 1 entity/.test(await copier('datastore', from, to, 'settings').run(0, '--verify', '--kinds', 'Task').catch(() => '')));
    await write(from, deletion(1));
    await write(to, task(3, 4e12));
    await copy.stops('Task');
    await write(to, deletion(3));
  });
  await check('a time to live, an index and a concurrency mode that the target has given up do not return', async () => {
    await setTtl(to, undefined);
    await copy.stops('the time to live of Task, 0 s after updated');
    await to.call('DeleteIndex', { name: (await to.call('ListIndexes', { parent: kind })).indexes[0].name });
    await copy.stops('the index Task\\(a, b\\)');
    await to.call('UpdateDatabase', { database: { name, concurrencyMode: 'PESSIMISTIC' }, updateMask: { paths: ['concurrency_mode'] } });
    await copy.stops('the concurrency mode OPTIMISTIC');
  });
}

async function interrupted(from, to) {
  const google = await standIn(to), write = (at, ...mutations) => commit(at, 'halfway', mutations);
  const copy = guarded(copier('datastore', from, google, 'halfway'), () => to.call('Lookup', { projectId: 'halfway', keys: [keyOf('Task', 999)] })
    .then(reply => reply.found.length), '--changed', 'updated', '--ramp', '0', '--parallel', '1');
  // The target takes the commit with this number, but the command never learns that.
  async function killAt(commits, ...flags) {
    const command = copy.begin(...flags);
    google.meddle = async name => {
      if (name !== 'Commit' || --commits) return;
      command.child.kill('SIGKILL');
      await command.ended;
    };
    assert.strictEqual(await command.ended, 'SIGKILL', command.log);
  }
  await check('a first pass that has resumed guards all that it has copied', async () => {
    let commits = 0;
    await write(from, ...range(120).map(i => task(i + 1, 1e12)));
    google.meddle = name => { if (name === 'Commit' && ++commits === 2) throw refusal(CODE.PERMISSION_DENIED, 'revoked'); };
    await copy.run(1);
    assert.match(await copy.run(0), /resuming from/);
    await write(to, task(999));
    await copy.stops('Task');
    await write(to, deletion(999));
  });
  await check("a killed pass's write is not taken for the program's, though the source has undone it", async () => {
    await write(from, task(500));
    await killAt(1, '--catch-up');
    await write(from, deletion(500));
    assert.match(await copy.run(0, '--catch-up'), / 1 deleted/);
    await write(to, task(999));
    await copy.stops('Task');
  });
}

module.exports = (from, to) => Promise.all([
  ...[plainTable, streams, following, garbage, tablesAndViews, oldStateFile, settings, interrupted].map(part => part(from, to)),
  entities(from, to, 'whole'), entities(from, to, 'stamped', '--changed', 'updated')]);
