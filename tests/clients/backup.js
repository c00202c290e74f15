// A cell is backed up while clients write, and destroyed. A new one gets everything back, to a folder's and to S3's backups. What Google's
// clients read then is compared with what they read before.
const { spawn } = require('child_process');
const crypto = require('crypto');
const { once } = require('events');
const fs = require('fs');
const os = require('os');
const path = require('path');
const { Datastore } = require('@google-cloud/datastore');
const { Bigtable } = require('@google-cloud/bigtable');
const { assert, check, parallel, range, script, strata, until } = require('./check');
const serveS3 = require('./s3');

const backup = async (...args) => JSON.parse(await strata('backup', ...args, '--json'));
const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'strata-backup-')), target = path.join(folder, 'target');
const ITEMS = 4000, TEXT = 4096, ACCOUNTS = 50, EACH = 100, ROWS = 1000;

// Bigtable's client would send its metrics to Google after a minute, and fail for lack of an account.
let shop, bank, table;
function connect() {
  shop = new Datastore({ projectId: 'shop' });
  bank = new Datastore({ projectId: 'shop', databaseId: 'bank' });
  table = new Bigtable({ projectId: 'shop', metricsEnabled: false }).instance('things').table('events');
}
const item = (i, turn) => ({
  key: shop.key(['Shelf', 1 + i % 7, 'Item', 1 + i]), excludeFromIndexes: ['text'],
  data: { n: i, turn, tags: ['all', `t${i % 10}`], like: shop.key(['Item', 1 + i]), text: crypto.randomBytes(TEXT / 2).toString('hex') },
});
const event = i => ({
  key: `event-${String(i).padStart(6, '0')}`,
  data: { cf: { a: range(3).map(v => ({ value: `${i}.${v}`, timestamp: 1e15 + v * 1000 })), b: { value: Buffer.from([0, i % 256, 255]), timestamp: 5000 } }, other: i % 2 ? {} : { c: { value: 'x', timestamp: 0 } } },
});

async function everything() {
  const [items] = await shop.createQuery('Item').order('n').run();
  const [byIndex] = await shop.createQuery('Item').filter('tags', 't3').order('n', { descending: true }).run(); // a composite index
  const [accounts] = await bank.createQuery('Account').run();
  const [rows] = await table.getRows();
  const [metadata] = await table.getMetadata({ view: 'full' });
  return { items, byIndex: byIndex.map(found => found.n), accounts, rows: rows.map(row => [row.id, row.data]), families: metadata.columnFamilies };
}
const sum = accounts => accounts.reduce((all, account) => all + account.balance, 0);

// Clients that write until stop() is called: transfers between accounts, new texts of items, new events.
function load() {
  let over = false;
  const transfer = async () => {
    const transaction = bank.transaction(), keys = [1, 2].map(() => bank.key(['Account', 1 + Math.floor(Math.random() * ACCOUNTS)]));
    if (keys[0].id === keys[1].id) return;
    await transaction.run();
    const found = await Promise.all(keys.map(async key => (await transaction.get(key))[0]));
    transaction.save([{ key: keys[0], data: { balance: found[0].balance - 1 } }, { key: keys[1], data: { balance: found[1].balance + 1 } }]);
    await transaction.commit();
  };
  const loop = async work => {
    for (let turn = 1; !over; turn++) await work(turn).catch(error => { if (error.code !== 10) throw error; }); // ABORTED: the next one
  };
  const all = Promise.all([loop(transfer), loop(transfer), loop(turn => shop.save(item(turn % 14 * 7, turn))), loop(turn => table.insert([event(ROWS + turn % 50)]))]);
  return async () => { over = true; await all; };
}

async function main() {
  connect();
  let before, first;
  await check('fill a cell', async () => {
    await strata('setting', 'set', 'statistics-every', '0s'); // On a slow host they would be written between two backups that must be equal.
    const yaml = path.join(folder, 'index.yaml');
    fs.writeFileSync(yaml, 'indexes:\n- kind: Item\n  properties:\n  - name: tags\n  - name: n\n    direction: desc\n');
    await strata('index', 'load', yaml, '--project', 'shop');
    await parallel(range(ITEMS / 200), 4, part => shop.save(range(200).map(i => item(part * 200 + i, 0))));
    await bank.save(range(ACCOUNTS).map(i => ({ key: bank.key(['Account', 1 + i]), data: { balance: EACH } })));
    await table.create({ families: [{ name: 'cf', rule: { versions: 3 } }, 'other'] });
    await parallel(range(ROWS / 250), 2, part => table.insert(range(250).map(i => event(part * 250 + i))));
  });
  const stop = load();
  await check('a backup that is killed is gone on with', async () => {
    const killed = spawn(process.env.STRATA, ['backup', 'create', target, '--rate', '6MiB'], { stdio: 'ignore' });
    const chunks = () => fs.existsSync(`${target}/chunks`) ? fs.readdirSync(`${target}/chunks`).length : 0;
    await until(() => chunks() >= 2);
    killed.kill('SIGKILL');
    assert.match(await strata('backup', 'list', target), /^BACKUP +PART +ROWS +MIB +AS OF\n$/);
    first = await backup('create', target);
    assert(first.newChunks < first.chunks, JSON.stringify(first));
    return `${first.chunks} chunks, ${first.newChunks} new, ${(first.bytes / first.seconds / 2 ** 20).toFixed(1)} MiB/s`;
  });
  await check('the clients saw no error', stop);
  await check('the next backup stores little, and all are whole', async () => {
    before = await everything();
    assert.strictEqual(before.items.length, ITEMS);
    assert.strictEqual(before.byIndex.length, ITEMS / 10);
    assert.strictEqual(sum(before.accounts), ACCOUNTS * EACH);
    const [second, third] = [await backup('create', target), await backup('create', target)];
    assert(second.newChunks < second.chunks && third.newChunks === 0, JSON.stringify([second, third]));
    for (const name of [first.backup, third.backup]) await strata('backup', 'verify', target, name);
    await strata('backup', 'delete', target, second.backup);
    return `${second.newChunks} of ${second.chunks} chunks were new`;
  });
  const s3 = await serveS3('vault', 'secret/+');
  Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'me', AWS_SECRET_ACCESS_KEY: 'secret/+', AWS_REGION: 'here-1', AWS_ENDPOINT_URL: `http://127.0.0.1:${s3.port}` });
  await check('a backup in S3', async () => {
    const gone = await backup('create', 's3://vault/cells/one', '--table', 'projects/shop/instances/things/tables/events');
    const kept = await backup('create', 's3://vault/cells/one');
    assert(kept.newChunks < kept.chunks, JSON.stringify(kept));
    await strata('backup', 'delete', 's3://vault/cells/one', gone.backup);
    await strata('backup', 'verify', 's3://vault/cells/one');
    process.env.AWS_SECRET_ACCESS_KEY = 'wrong';
    await assert.rejects(strata('backup', 'list', 's3://vault/cells/one'), /: SignatureDoesNotMatch: Check your key/);
    process.env.AWS_SECRET_ACCESS_KEY = 'secret/+';
    return `${s3.objects.size} objects, ${s3.requests} requests`;
  });
  await check('the cell makes one in S3 by itself, and shows the secret nowhere', async () => {
    const shows = (wanted, ...args) => until(wanted, async () => wanted.test(await strata(...args).catch(error => error.stdout)));
    process.env.AWS_SECRET_ACCESS_KEY = 'secret/+wrong';
    await strata('backup', 'schedule', 's3://vault/cells/one');
    await shows(/backups: the last attempt failed.*SignatureDoesNotMatch/, 'status');
    process.env.AWS_SECRET_ACCESS_KEY = 'secret/+';
    await strata('backup', 'schedule', 's3://vault/cells/one');
    await shows(/last good +2/, 'backup', 'schedule');
    assert.match(await strata('names'), /secrets\/backups +\(secret\)/);
    for (const args of ['backup schedule', 'names', 'locks', 'ps', 'job list', 'logs backupscheduler/0', 'logs master', 'logs agent:m1']) {
      assert(!(await strata(...args.split(' '))).includes('secret/+'), args);
    }
  });
  await check('the cell is lost, and a new one gets everything back', async () => {
    await strata('down', '--kill');
    for (const name of fs.readdirSync(process.env.STRATA_DIR)) fs.rmSync(path.join(process.env.STRATA_DIR, name), { recursive: true });
    await strata('up', '--enforce-indexes', '--machines', '1', '--datastore-port', '0', '--bigtable-port', '0');
    for (const [, name, value] of (await strata('env')).matchAll(/export (\w+)='?([^'\n]*)/g)) process.env[name] = value;
    connect();
    const restored = await backup('restore', target);
    assert.deepStrictEqual(await everything(), before);
    return `${(restored.bytes / restored.seconds / 2 ** 20).toFixed(1)} MiB/s`;
  });
  await check('what was restored can be written to', async () => {
    const key = shop.key(['Item']);
    await shop.insert({ key, data: { n: -1, tags: ['t3'] } });
    const [found] = await shop.createQuery('Item').filter('tags', 't3').order('n', { descending: true }).run();
    assert.strictEqual(found.length, ITEMS / 10 + 1);
    assert.strictEqual(found[ITEMS / 10][shop.KEY].id, key.id);
  });
  await check('nothing is overwritten; a restore that was ended is gone on with', async () => {
    await assert.rejects(strata('backup', 'restore', target), /is there already/);
    await assert.rejects(strata('backup', 'restore', target, '--resume'), /no such restore is unfinished/);
    const name = 'projects/shop/databases/(default)', as = 'projects/copy/databases/it';
    const killed = spawn(process.env.STRATA, ['backup', 'restore', target, '--database', name, '--as', as, '--rate', '6MiB'], { stdio: 'ignore' });
    const copy = new Datastore({ projectId: 'copy', databaseId: 'it' });
    const count = async () => (await copy.runAggregationQuery(copy.createAggregationQuery(copy.createQuery('Item')).count('all')))[0][0].all;
    await until(count);
    killed.kill('SIGKILL');
    const indexes = () => strata('index', 'list', '--project', 'copy', '--database', 'it');
    assert.doesNotMatch(await indexes(), /tags/);
    await assert.rejects(strata('backup', 'create', target, '--database', as), /would lack projects\/copy.*has not finished/);
    const rest = await backup('restore', target, '--database', name, '--as', as, '--resume');
    assert(rest.newChunks < rest.chunks, JSON.stringify(rest));
    assert.match(await indexes(), /tags/);
    const [items] = await copy.createQuery('Item').order('n').run();
    assert.deepStrictEqual(items.map(found => found.text), before.items.map(found => found.text));
    assert.strictEqual(items[0][copy.KEY].path.join(), before.items[0][shop.KEY].path.join());
  });
  await check('an older state, made under load, is one state', async () => {
    await strata('backup', 'restore', target, first.backup, '--database', 'projects/shop/databases/bank', '--as', 'projects/shop/databases/then');
    const [accounts] = await new Datastore({ projectId: 'shop', databaseId: 'then' }).createQuery('Account').run();
    assert.strictEqual(accounts.length, ACCOUNTS);
    assert.strictEqual(sum(accounts), ACCOUNTS * EACH);
  });
  await check('a clone of the past has what was deleted since, with its indexes', async () => {
    const then = new Date().toISOString();
    await shop.delete(before.items.slice(0, 400).map(found => found[shop.KEY]));
    const made = await backup('clone', '--database', 'projects/shop/databases/(default)', '--at', then, '--as', 'projects/shop/databases/undone');
    const [found] = await new Datastore({ projectId: 'shop', databaseId: 'undone' }).createQuery('Item').filter('tags', 't3').order('n', { descending: true }).run();
    assert.deepStrictEqual(found.map(one => one.n), [...before.byIndex, -1]);
    return `${made.chunks} commits`;
  });
  await check('a table from S3, under another name', async () => {
    await strata('backup', 'restore', 's3://vault/cells/one', '--table', 'projects/shop/instances/things/tables/events', '--as', 'again');
    const [rows] = await new Bigtable({ projectId: 'shop', metricsEnabled: false }).instance('things').table('again').getRows();
    assert.deepStrictEqual(rows.map(row => [row.id, row.data]), before.rows);
  });
  await check('a table goes through an encrypted target in S3', async () => {
    const secret = 's3://vault/cells/secret', tables = 'projects/shop/instances/things/tables', key = ['--key-file', path.join(folder, 'key')];
    await strata('backup', 'keygen', key[1]);
    const gone = await backup('create', secret, '--table', `${tables}/events`, ...key);
    await backup('create', secret, '--table', `${tables}/events`, ...key);
    await assert.rejects(strata('backup', 'delete', secret, gone.backup), /is encrypted with key/);
    await strata('backup', 'delete', secret, gone.backup, ...key);
    await strata('backup', 'restore', secret, '--table', `${tables}/events`, '--as', `${tables}/decrypted`, ...key);
    const decrypted = new Bigtable({ projectId: 'shop', metricsEnabled: false }).instance('things').table('decrypted');
    assert.deepStrictEqual((await decrypted.getRows())[0].map(row => [row.id, row.data]), before.rows);
    await decrypted.delete();
  });
  await check('a family is added and a table is deleted while a backup runs', async () => {
    const busy = path.join(folder, 'busy'), instance = new Bigtable({ projectId: 'shop', metricsEnabled: false }).instance('things');
    const running = spawn(process.env.STRATA, ['backup', 'create', busy, '--rate', '6MiB'], { stdio: 'inherit' }), ended = once(running, 'exit');
    await until(() => fs.existsSync(`${busy}/chunks`));
    running.kill('SIGSTOP'); // its four workers are still at the databases
    await table.createFamily('late');
    await table.insert({ key: 'z', data: { late: { a: 'b' } } });
    await instance.table('again').delete();
    running.kill('SIGCONT');
    assert.strictEqual((await ended)[0], 0);
    await strata('backup', 'restore', busy, '--table', table.name, '--as', `${table.name}-later`);
    const [rows] = await instance.table('events-later').getRows(); // with 'z', unless the backup had reached the table before that
    assert.deepStrictEqual(rows.filter(row => row.id !== 'z').map(row => [row.id, row.data]), before.rows);
    return (await strata('backup', 'list', busy)).includes('tables/again') ? 'the tables were read first' : 'the table is left out';
  });
  const { call } = require('./bigtable/api'); // only now: it connects to the new cell
  const B = Buffer.from, parent = 'projects/shop/instances/things';
  const make = async (table_id, column_families) => (await call('CreateTable', { parent, table_id, table: { column_families } })).name;
  const put = (table_name, key, family_name, value) =>
    call('MutateRow', { table_name, row_key: B(key), mutations: [{ set_cell: { family_name, column_qualifier: B('q'), timestamp_micros: 1000, value } }] });
  const lengthsOf = async name => (await table.instance.table(path.basename(name)).getRows({ decode: false }))[0].map(row => Object.values(row.data)[0].q[0].value.length);
  // --resume skips a chunk whose last row is there. Of one request, any rows may have been written when a server or the restore died.
  await check('the last row of a chunk is written after the others', async () => {
    const place = path.join(folder, 'half'), name = await make('half', { a: {}, b: {} }), as = `${name}-again`;
    for (const key of ['a', 'b']) await put(name, key, key, B(key));
    const manifest = fs.readFileSync(`${place}/backups/${(await backup('create', place, '--table', name)).backup}`, 'utf8');
    const filesOf = two => fs.readdirSync(`${place}/chunks/${two}`).map(file => `${place}/chunks/${two}/${file}`);
    const rows = fs.readdirSync(`${place}/chunks`).flatMap(filesOf).find(file => !file.endsWith(manifest));
    const restore = (...flags) => strata('backup', 'restore', place, '--table', name, '--as', as, ...flags);
    fs.renameSync(rows, `${place}/away`);
    await assert.rejects(restore()); // it has made the table
    fs.renameSync(`${place}/away`, rows);
    await assert.rejects(strata('backup', 'create', place, '--table', as), /would lack .*half-again.*has not finished/);
    await call('ModifyColumnFamilies', { name: as, modifications: [{ id: 'b', drop: true }] });
    await assert.rejects(restore('--resume'), /family not found/); // that fails all rows of a request
    assert.deepStrictEqual(await lengthsOf(as), [1]);
    await call('ModifyColumnFamilies', { name: as, modifications: [{ id: 'b', create: {} }] });
    await restore('--resume');
    assert.deepStrictEqual(await lengthsOf(as), [1, 1]);
    await strata('backup', 'create', place, '--table', as);
  });
  await check('the largest cell is restored, and no append makes it larger', async () => {
    const place = path.join(folder, 'large'), name = await make('large', { f: {} }), LARGEST = (32 << 20) - (64 << 10);
    const append = value => call('ReadModifyWriteRow', { table_name: name, row_key: B('b'), rules: [{ family_name: 'f', column_qualifier: B('q'), append_value: value }] });
    await put(name, 'a', 'f', Buffer.alloc(100 << 10)); // it would fill the same request
    await put(name, 'b', 'f', Buffer.alloc(LARGEST));
    await put(name, 'c', 'f', B('c'));
    await assert.rejects(append(B('x')), /INVALID_ARGUMENT.*the limit is/);
    await strata('backup', 'create', place, '--table', name);
    await strata('backup', 'restore', place, '--table', name, '--as', `${name}-again`);
    assert.deepStrictEqual(await lengthsOf(`${name}-again`), [100 << 10, LARGEST, 1]);
  });
  await check('a restored family has its type', async () => {
    const place = path.join(folder, 'typed'), name = await make('typed', { f: { value_type: { int64_type: { encoding: { big_endian_bytes: {} } } } } });
    await strata('backup', 'create', place, '--table', name);
    await strata('backup', 'restore', place, '--table', name, '--as', `${name}-again`);
    const [was, is] = await Promise.all([name, `${name}-again`].map(one => call('GetTable', { name: one })));
    assert(was.column_families.f.value_type);
    assert.deepStrictEqual(is.column_families, was.column_families);
  });
  await check('a stray file or a damaged backup hides no other', async () => {
    const place = path.join(folder, 'damaged'), good = (await backup('create', place, '--table', table.name)).backup;
    fs.writeFileSync(`${place}/backups/.DS_Store`, '');
    assert((await strata('backup', 'list', place)).includes(good));
    fs.writeFileSync(`${place}/backups/2000-damaged`, '');
    await assert.rejects(strata('backup', 'list', place), error => error.stdout.includes(good) && /2000-damaged is damaged/.test(error.stderr));
    await assert.rejects(strata('backup', 'delete', place, good), /is deleted, but.*2000-damaged/);
    await strata('backup', 'delete', place, '2000-damaged');
  });
}

script(() => main().finally(() => fs.rmSync(folder, { recursive: true })));
