// lists.js: transactions of Google's client on lists, each an entity group of its own, written down as a history for check_history.
const { PropertyFilter } = require('@google-cloud/datastore');
const { execFile } = require('child_process');
const fs = require('fs');
const { promisify } = require('util');
const { sleep } = require('./check');

const LISTS = 6, LIST_MAX = 60, file = `${process.env.STRATA_DIR}/history.jsonl`;
const begin = process.hrtime.bigint(), history = fs.createWriteStream(file), keysSeen = new Set();
const bad = new Set(); // failures that no fault explains
const retryable = [1, 4, 8, 10, 14];
const note = (id, type, txn) => history.write(`${JSON.stringify({ process: id, type, t_ns: Number(process.hrtime.bigint() - begin), txn })}\n`);
let element = 0, processes = 0, committed = 0;

// By its key, by a query of its group, or by a query of an index.
async function read(datastore, transaction, list) {
  const key = datastore.key(['List', list]), way = Math.random(), query = transaction.createQuery('List');
  if (way < 0.8) return (await transaction.get(key))[0];
  return (await transaction.runQuery(way < 0.9 ? query.hasAncestor(key) : query.filter(new PropertyFilter('name', '=', list))))[0][0];
}

// Each transaction reads two lists, and appends to one or both. A list is full after LIST_MAX elements; the next one takes its place.
async function appender(datastore, running, pauseMs) {
  const turns = new Array(LISTS).fill(0);
  while (running()) {
    const id = processes++, value = ++element;
    const lists = [...new Set([0, 1].map(() => Math.floor(Math.random() * LISTS)))].map(list => `l${list}-${turns[list]}`);
    const appends = lists.slice(0, 1 + id % 2).map(list => ['append', list, value]);
    note(id, 'invoke', [...lists.map(list => ['r', list, null]), ...appends]);
    const transaction = datastore.transaction(), reads = [];
    let type = 'fail';
    try {
      await transaction.run();
      for (const list of lists) reads.push(['r', list, (await read(datastore, transaction, list))?.ids ?? []]);
      transaction.save(appends.map(([, name], i) => (
        { key: datastore.key(['List', name]), data: { name, ids: [...reads[i][2], value] }, excludeFromIndexes: ['ids[]'] })));
      type = 'info';
      await transaction.commit();
      type = 'ok';
      committed++;
    } catch (error) {
      if (!retryable.includes(error.code) && !/transaction/i.test(error.message)) bad.add(`append: ${error.code} ${error.message}`);
      if (error.code === 10) type = 'fail';
      await sleep(pauseMs);
    }
    lists.forEach(list => keysSeen.add(list));
    note(id, type, [...(type === 'fail' ? [] : reads), ...appends]);
    for (const [, list, ids] of reads) if (ids.length >= LIST_MAX) turns[list[1]]++;
    await sleep(pauseMs);
  }
}

// Reads all lists a last time. Throws unless the history is strictly serializable, with every acknowledged append in it once.
async function judge(datastore) {
  const id = processes++, lists = [...keysSeen];
  note(id, 'invoke', lists.map(list => ['r', list, null]));
  const [entities] = await datastore.runQuery(datastore.createQuery('List'));
  const ids = new Map(entities.map(entity => [entity.name, entity.ids]));
  note(id, 'ok', lists.map(list => ['r', list, ids.get(list) || []]));
  await new Promise(resolve => history.end(resolve));
  return (await promisify(execFile)(process.env.STRATA.replace(/strata$/, 'check_history'), [file, '--final-reads'])).stdout.trim();
}

module.exports = { appender, bad, commits: () => committed, judge, retryable };
