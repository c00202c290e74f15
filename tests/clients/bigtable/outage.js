// What a client of Bigtable sees when machines die.
const { assert, check, script, sleep, strata } = require('../check');
const { call } = require('./api');

const parent = 'projects/p/instances/outage', table_name = `${parent}/tables/t`, row_key = Buffer.from('a');
// The server chooses the timestamp, so Google's clients would not repeat this entry.
const mutations = [{ set_cell: { family_name: 'f', timestamp_micros: -1 } }];
const write = async () => (await call('MutateRows', { table_name, entries: [{ row_key, mutations }] }))[0].entries[0].status;

async function main() {
  await call('CreateTable', { parent, table_id: 't', table: { column_families: { f: {} } } });
  await check('an entry of MutateRows waits until another server has its tablet', async () => {
    const [, server, machine] = /(tabletserver\/[12]) .*?\b(m[23])\b/.exec(await strata('ps', 'tabletserver'));
    await strata('table', 'move', 't', 'a', server);
    assert(!(await write()).code);
    await strata('machine', 'stop', '-9', machine);
    await sleep(500); // or the door may write to a connection that it does not yet know to be dead
    const status = await write();
    assert(!status.code, status.message);
  });
}

script(main);
