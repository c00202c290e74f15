// A copy must not follow a source that was lost or replaced, because the target may be the only copy of the data. It must stop before it has
// deleted or overwritten anything. Ordinary deletions must not stop it.
const { assert, check, range } = require('../check');
const { CODE, refusal, standIn } = require('./google');
const { commit, copier, instanceOf, keyOf, mutate, setCell, stateWrite, tableOf, timeOf, upsert } = require('./sides');

const ROWS = 200, FEW = 20, ALLOW = '--allow-mass-delete', STREAM = { changeStreamConfig: { retentionPeriod: { seconds: 86400 } } };
const rowKey = i => `row${String(i).padStart(3, '0')}`;

// `stops` runs the command, which must fail for the reason `why`, and leave the target as it was.
function guarded(copy, contents) {
  return { ...copy, async stops(why, ...flags) {
    const before = await contents(), command = copy.begin(...flags);
    await command.until('it ends', () => command.over || /caught up/.test(command.log)); // With --follow, a wrong one would go on.
    command.child.kill('SIGKILL');
    assert.match(command.log, new RegExp(`${why}.*${ALLOW}`));
    assert.doesNotMatch(command.log, /caught up|copied in/);
    assert.strictEqual(await command.ended, 1);
    assert.deepStrictEqual(await contents(), before);
  } };
}
const lacks = (lost, all, where) => `the source lacks ${lost} of the ${all} \\w+ that the target has in ${where}\\.`;

// ---- Bigtable ----

function table(at, project, tableId = 'orders') {
  const name = tableOf(project, tableId);
  const fill = (count, value = 'old') => count && mutate(at, name, range(count).map(i => [rowKey(i), setCell('a', 'q', value, 0), setCell('b', 'q', value, 0)]));
  async function create(count, settings, value) {
    await at.call('CreateTable', { parent: instanceOf(project), tableId, table: { columnFamilies: { a: {}, b: {} }, ...settings } });
    await fill(count, value);
  }
  const drop = () => at.call('DeleteTable', { name });
  // Without a kept copy of the old table, the new one's stream takes any start time. So only its tokens tell the two apart.
  const discard = () => at.strata('table', 'discard', name, '--yes');
  return { create, drop, fill,
    replace: (count, settings) => discard().then(() => create(count, settings, 'new')),
    remove: count => mutate(at, name, range(count).map(i => [rowKey(i), { deleteFromRow: {} }])),
    modify: modification => at.call('ModifyColumnFamilies', { name, modifications: [modification] }),
    chunks: async () => (await at.call('ReadRows', { tableName: name })).flatMap(reply => reply.chunks ?? []) };
}

// Copies a table of ROWS rows from `source`, which leads to `from`.
async function copiedTable(from, to, project, settings, source = from, ...flags) {
  const orders = table(from, project), copy = guarded(copier('bigtable', source, to, project), table(to, project).chunks);
  await orders.create(ROWS, settings);
  await copy.run(0, ...flags);
  return { orders, copy };
}

async function withoutStream(from, to) {
  const { orders, copy } = await copiedTable(from, to, 'plain'), queue = table(from, 'plain', 'queue');
  await check('a queue of a few rows may empty or vanish, and a table may lose half of its rows', async () => {
    await queue.create(FEW);
    await copy.run(0, '--catch-up');
    await queue.remove(FEW);
    assert.match(await copy.run(0, '--catch-up'), new RegExp(` ${FEW} deleted`));
    await Promise.all([queue.fill(FEW), orders.remove(ROWS / 2)]);
    assert.match(await copy.run(0, '--catch-up'), new RegExp(` ${ROWS / 2} deleted`));
    await Promise.all([queue.drop(), orders.fill(ROWS)]);
    await copy.run(0, '--catch-up');
  });
  await check('a table that vanishes, or comes back empty or with a few rows, stops the copy until the flag permits it', async () => {
    await queue.create(0);
    await orders.drop();
    await copy.stops('orders: the source no longer has this table', '--follow');
    await orders.create(0);
    await copy.stops(lacks(ROWS, ROWS, 'orders'), '--follow');
    await orders.fill(3, 'new');
    await copy.stops(lacks(ROWS - 3, ROWS, 'orders'), '--catch-up', '--overwrite');
    assert.match(await copy.run(0, '--catch-up', ALLOW), new RegExp(`3 rows written, ${ROWS - 3 + FEW} deleted`));
    await copy.run(0, '--verify');
  });
}

async function withStream(from, to) {
  const { orders, copy } = await copiedTable(from, to, 'logged', STREAM);
  await check('deletions that the change stream names are followed, however many they are', async () => {
    await orders.remove(ROWS);
    const log = await copy.run(0, '--catch-up');
    assert.match(log, new RegExp(` ${ROWS} deleted`));
    assert.doesNotMatch(log, /all of it/);
    await orders.fill(ROWS);
    await copy.run(0, '--catch-up');
  });
  await check('a new change stream does not pass for the old one', async () => {
    await orders.replace(3, STREAM);
    await copy.stops(lacks(ROWS - 3, ROWS, 'orders'), '--follow');
    await orders.replace(ROWS - 5, STREAM);
    assert.match(await copy.run(0, '--catch-up'), /all of it is compared[^]* 5 deleted/);
    await orders.fill(ROWS);
    assert.doesNotMatch(await copy.run(0, '--catch-up'), /all of it/);
  });
  await check('a GC rule or a dropped family that would take most cells stops the copy, though the stream goes on', async () => {
    await orders.modify({ id: 'b', update: { gcRule: { maxAge: { seconds: 60 } } } });
    await copy.stops(lacks(ROWS, ROWS, 'the family b of orders'), '--catch-up');
    await orders.modify({ id: 'b', drop: true });
    await copy.stops(lacks(ROWS, ROWS, 'the family b of orders'), '--catch-up');
    assert.match(await copy.run(0, '--catch-up', ALLOW), new RegExp(`${ROWS} rows written`));
    assert.doesNotMatch(await copy.run(0, '--catch-up'), /all of it/);
  });
}

async function tablesAtGoogle(from, to) {
  const google = await standIn(from), flags = ['--from-app-profile', 'single', '--tables', 'orders'];
  const isComparison = (name, request) => name === 'ReadRows' && !request.filter;
  await check('a new stream at Google, which refuses an earlier start, stops the copy too', async () => {
    const { orders, copy } = await copiedTable(from, to, 'refused', STREAM, google, ...flags);
    await orders.replace(3, STREAM);
    google.streamsBeginS = Infinity;
    await copy.stops(lacks(ROWS - 3, ROWS, 'orders'), '--catch-up', ...flags);
  });
  await check('a table that is replaced in the middle of a pass stops the copy', async () => {
    const { orders, copy } = await copiedTable(from, to, 'midway', {}, google, ...flags);
    let counted = false;
    await orders.fill(1, 'new'); // Only a table that differs is compared again after its keys were counted.
    google.meddle = async (name, request, replies) => {
      counted ||= name === 'ReadRows' && !isComparison(name, request);
      if (!counted || !isComparison(name, request)) return;
      google.meddle = undefined;
      replies.length = 0;
      await orders.replace(0);
    };
    await copy.stops(lacks(ROWS, ROWS, 'orders'), '--catch-up', '--parallel', '1', ...flags);
  });
  await check('a first pass resumes without reading all keys again, but not from a replaced table', async () => {
    const orders = table(from, 'resumed'), copy = guarded(copier('bigtable', google, to, 'resumed'), table(to, 'resumed').chunks);
    // The command fails at the given page of its comparison. This returns how many keys it has asked for besides.
    async function failAt(page, ...more) {
      let keys = 0;
      google.meddle = (name, request, replies) => {
        if (name === 'SampleRowKeys') replies.length = 0;
        if (name === 'ReadRows' && request.filter) keys += Number(request.rowsLimit);
        if (isComparison(name, request) && --page === 0) throw refusal(CODE.PERMISSION_DENIED, 'revoked');
      };
      assert.match(await copy.run(1, ...flags, ...more), /revoked/);
      google.meddle = undefined;
      return keys;
    }
    await orders.create(3 * ROWS);
    await failAt(3);
    assert.strictEqual(await failAt(1), 200);
    await orders.replace(3);
    await copy.stops(lacks(547, 550, 'orders'), ...flags);
    await orders.fill(3 * ROWS);
    await copy.run(0, ...flags);
    await failAt(1, '--overwrite');
    await orders.replace(ROWS); // It has all of the first keys.
    await copy.stops(lacks(2 * ROWS, 3 * ROWS, 'orders'), '--overwrite', ...flags);
  });
}

// ---- Datastore ----

const keysOf = (count, kind, space) => range(count).map(i => keyOf(kind, i + 1, space));
function database(from, to, project, source = from) {
  const put = (keys, properties = { updated: timeOf(Date.now()) }, at = from) => commit(at, project, keys.map(key => upsert(key, properties)));
  const found = async keys => (await to.call('Lookup', { projectId: project, keys })).found?.length;
  const copy = copier('datastore', source, to, project);
  // The source loses the keys, which stops the copy, and then gets them back.
  async function losing(keys, why, ...flags) {
    await commit(from, project, keys.map(key => ({ delete: key })));
    await guarded(copy, () => found(keys)).stops(why, ...flags);
    await put(keys);
  }
  return { copy, put, losing, remove: keys => commit(from, project, keys.map(key => ({ delete: key }))) };
}

async function kinds(from, to) {
  const { copy, put, losing, remove } = database(from, to, 'lost');
  const tasks = keysOf(ROWS, 'Task'), queue = keysOf(FEW, 'Job'), small = range(6).flatMap(i => keysOf(5, `Small${i}`, 'tenant'));
  await put([...tasks, ...queue, ...small]);
  await copy.run(0);
  await check('a kind, a namespace or a database that has lost most entities stops the copy, and a small kind does not', async () => {
    await losing(tasks, lacks(ROWS, ROWS, 'Task'), '--follow');
    await losing(tasks.slice(3), lacks(ROWS - 3, ROWS, 'Task'), '--follow', '--changed', 'updated');
    await losing(small, lacks(30, 30, 'the namespace tenant'), '--catch-up');
    await losing([...tasks, ...queue, ...small], 'the source lacks', '--catch-up');
    await remove(queue);
    assert.match(await copy.run(0, '--catch-up'), new RegExp(` ${FEW} deleted`));
    await remove(tasks);
    assert.match(await copy.run(0, '--catch-up', ALLOW), new RegExp(` ${ROWS} deleted`));
  });
  await check('entities that the source has expired first are no loss', async () => {
    await from.call('UpdateField', { field: { name: 'projects/lost/databases/(default)/collectionGroups/Session/fields/ends', ttlConfig: {} },
      updateMask: { paths: ['ttl_config'] } });
    await put(keysOf(ROWS, 'Session'), { ends: timeOf(1e12) }, to);
    await copy.run(0, '--catch-up');
  });
}

async function pools(from, to) {
  const { copy, put, losing } = database(from, to, 'pooled');
  const accounts = range(210).map(i => keyOf('Account', 1, `t${i}`)), notes = keysOf(30, 'Note', 't7');
  await put([...accounts, ...notes, ...keysOf(90, 'Task', 't7'), ...keysOf(150, 'Note', 't8')]);
  await copy.run(0);
  await check('among many small namespaces, each kind of each is guarded', async () => {
    await losing(notes, lacks(30, 30, 'Note in the namespace t7'), '--catch-up');
    await losing(accounts, lacks(210, 210, 'Account in all namespaces'), '--catch-up');
  });
}

async function identities(from, to) {
  const google = await standIn(from), { copy, put } = database(from, to, 'renewed', google), flags = ['--catch-up', '--changed', 'updated'];
  const showUid = uid => { google.meddle = (name, request, reply) => { if (name === 'GetDatabase') reply.uid = uid; }; };
  await check('a database with another uid stops the copy, and the flag then has all of it compared', async () => {
    await put(keysOf(1, 'Task'), { updated: timeOf(1e12) });
    showUid('first');
    await copy.run(0);
    await put(keysOf(1, 'Task'), { updated: timeOf(1.1e12) });
    showUid('second');
    assert.match(await copy.run(1, ...flags), new RegExp(`another uid.*${ALLOW}`));
    assert.match(await copy.run(0, ...flags, ALLOW), /1 entity written/);
    await copy.run(0, ...flags);
  });
}

// The file of 1.4.0 has neither the source's uid nor a table's families and token.
async function oldStateFile(from, to) {
  await check('the state file of 1.4.0 resumes, and its change stream is not trusted', async () => {
    const { orders, copy } = await copiedTable(from, to, 'older', STREAM);
    stateWrite(1, from, to, 'older', [1, 0, '', 'orders', 1, 0]);
    await orders.replace(0, STREAM);
    await copy.stops(lacks(ROWS, ROWS, 'orders'), '--catch-up');
  });
}

module.exports = (from, to) => Promise.all([withoutStream, withStream, tablesAtGoogle, kinds, pools, identities, oldStateFile].map(part => part(from, to)));
