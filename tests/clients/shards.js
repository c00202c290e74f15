// Google's client runs transactions over several shards, while their ranges split, merge and move, and processes are killed. ROUNDS=40 makes
// it longer.
const { Datastore, PropertyFilter } = require('@google-cloud/datastore');
const { isDeepStrictEqual } = require('util');
const { assert, check, script, strata, until } = require('./check');
const { appender, bad, commits, judge } = require('./lists');

const rounds = Number(process.env.ROUNDS || 4), datastore = new Datastore({ projectId: 'cities' });
const groups = async (...args) => (await strata('entity-groups', ...args, '--project', 'cities')).trim().split('\n').slice(1).map(row => row.trim().split(/ {2,}/));
const below = bound => Math.floor(Math.random() * bound);

const someCommits = (from = commits()) => until('transactions go on', () => commits() > from + 30);

async function round(number) {
  const from = below(6), ranges = await groups('move', `List/l${from}`, `List/l${from + 1 + below(2)}`, `shard-${below(4)}`);
  await someCommits();
  const victim = number % 4 === 3 ? 'queryserver/0' : number % 8 === 6 ? `tabletserver/${below(3)}` : ranges[below(ranges.length)][1];
  const moving = groups('move', `List/l${from}`, `List/l${from + 1}`, `shard-${below(4)}`);
  await until(`${victim} runs`, () => strata('kill', victim, '-9').then(() => true, () => false));
  await moving;
  await someCommits();
}

script(async () => {
  let running = true;
  const workers = Array.from({ length: 4 }, () => appender(datastore, () => running, 5));
  await check('a busy database is spread, and merged when it is quiet', async () => {
    await strata('setting', 'set', 'spread-every', '2s');
    await strata('setting', 'set', 'spread-commits', '5');
    await until('two leaders have groups', async () => new Set((await groups()).map(row => row[1])).size > 1);
    await strata('setting', 'set', 'spread-commits', '100000');
    await until('one shard has all', async () => (await groups()).length === 1);
    await strata('setting', 'set', 'spread-commits', '0');
    for (const task of [0, 1, 2]) await until('it is set', async () => /spread-commits: 0/.test(await strata('page', `txserver/${task}`, 'configz')));
  });
  await check('an administrator moves groups, or hears why not', async () => {
    await groups('move', '-', '-', '0');
    assert.deepStrictEqual((await groups('move', 'List/l2', 'List/l4', 'shard-1')).map(row => `${row[0]} ${row[3]}`), ['shard-0 -', 'shard-1 List/l2', 'shard-0 List/l4']);
    await assert.rejects(groups('move', '-', '-', 'shard-9'), /there is no shard 9/);
    await assert.rejects(groups('move', 'A/1/B/2', '-', '1'), /names no entity group/);
    await assert.rejects(groups('move', 'B/1', 'A/1', '1'), /does not come before/);
  });
  await check('the first commit of a sharded database aborts no open transaction', async () => {
    const empty = new Datastore({ projectId: 'empty' }), keys = [1, 2, 3].map(id => empty.key(['Item', id])), open = keys.map(() => empty.transaction());
    await strata('entity-groups', 'move', 'Item/2', '-', '1', '--project', 'empty');
    for (const [i, transaction] of open.entries()) {
      await transaction.run();
      await transaction.get(keys[i]);
      transaction.save({ key: keys[i], data: {} });
    }
    for (const transaction of open) await transaction.commit();
    assert.strictEqual((await empty.get(keys))[0].length, keys.length);
  });
  await check('transactions go on while groups move and processes die', async () => {
    for (let i = 0; i < rounds; i++) await round(i);
    return `${rounds} kills, ${2 * rounds} moves`;
  });
  running = false;
  await Promise.all(workers);
  await check('no transaction failed in a way it must not', () => assert.deepStrictEqual([...bad], []));
  await check('the history is strictly serializable, and all that was acknowledged is there', () => judge(datastore));
  await check('a backup of it is restored into a database that is spread in another way', async () => {
    const folder = `${process.env.STRATA_DIR}/backup`, name = project => `projects/${project}/databases/(default)`, copy = new Datastore({ projectId: 'copy' });
    await strata('entity-groups', 'move', '-', 'List/l3', '2', '--project', 'copy');
    await strata('entity-groups', 'move', 'List/l3', '-', '3', '--project', 'copy');
    await strata('backup', 'create', folder);
    await strata('backup', 'restore', folder, '--database', name('cities'), '--as', name('copy'));
    const all = async from => (await from.runQuery(from.createQuery('List')))[0].map(list => [list.name, list.ids]);
    assert.deepStrictEqual(await all(copy), await all(datastore));
    await copy.delete(copy.key(['List', 'l4-0']));
    assert.deepStrictEqual((await copy.runQuery(copy.createQuery('List').select('__key__').filter(new PropertyFilter('name', '=', 'l4-0'))))[0], []);
  });
  await check('its past is read, cloned and backed up, although the groups have moved since', async () => {
    const name = project => `projects/${project}/databases/(default)`, folder = `${process.env.STRATA_DIR}/backup`;
    const all = async (from, options) => (await from.runQuery(from.createQuery('List'), options))[0].map(list => [list.name, list.ids]);
    await strata('backup', 'history', 'on', '--database', name('cities'));
    // Node's client cuts a readTime to whole seconds. And after an election, commits have timestamps some seconds ahead of the clock.
    const then = await all(datastore), key = datastore.key(['List', then[0][0]]);
    const readTime = await until('a whole second has all commits', async () => {
      const readTime = Math.floor(Date.now() / 1000) * 1000;
      return isDeepStrictEqual(await all(datastore, { readTime }), then) && readTime;
    });
    const at = new Date(readTime).toISOString();
    await datastore.delete(key);
    await groups('move', '-', 'List/l3', '3');
    await groups('move', 'List/l3', '-', '1');
    assert.strictEqual((await datastore.get(key))[0], undefined);
    assert.deepStrictEqual(await all(datastore, { readTime }), then);
    assert.deepStrictEqual((await datastore.get(key, { readTime }))[0].ids, then[0][1]);
    await strata('backup', 'clone', '--database', name('cities'), '--at', at, '--as', name('clone'));
    await strata('backup', 'create', folder, '--database', name('cities'), '--at', at);
    await strata('backup', 'restore', folder, '--database', name('cities'), '--as', name('before'));
    for (const projectId of ['clone', 'before']) assert.deepStrictEqual(await all(new Datastore({ projectId })), then);
  });
});
