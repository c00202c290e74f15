// unfinished_restore.js: a restore that 1.2.0 began, and that today's command finishes. Its backup lies in the cluster's directory.
const { spawn } = require('child_process');
const { once } = require('events');
const { assert, until } = require('../check');
const { attempt, command, strata } = require('./cluster');

const SOURCE = ['--database', 'projects/p/databases/source'], HALF = 'projects/p/databases/half';
const vault = folder => `${folder}/cell/vault`, restore = folder => ['backup', 'restore', vault(folder), ...SOURCE, '--as', HALF];
const inDatabase = id => ['--project', 'p', '--database', id];

async function begin(folder) {
  for (const id of [1, 2]) strata('put', `Item/${id}`, '{"state": "open"}', ...inDatabase('source'));
  strata('backup', 'create', vault(folder), ...SOURCE);
  const slow = spawn(command(), [...restore(folder), '--rate', '1'], { stdio: 'ignore' });
  await until('the restore has written', () => /Item/.test(strata('gql', 'SELECT __key__', ...inDatabase('half'))));
  slow.kill('SIGKILL');
  await once(slow, 'exit');
}

// The mark of 1.2.0 keeps the database out of backups, but does not refuse clients' writes. So the resumed restore must keep those.
function finish(folder) {
  const backUp = ['backup', 'create', vault(folder), '--database', HALF], refused = attempt(...backUp);
  assert.strictEqual(refused.status, 1);
  assert.match(refused.stderr, /restore/);
  strata('put', 'Item/1', '{"state": "paid"}', ...inDatabase('half'));
  strata(...restore(folder), '--resume');
  assert.match(strata('get', 'Item/1', ...inDatabase('half')), /paid/);
  assert.match(strata('gql', 'SELECT COUNT(*) AS n FROM Item WHERE state = "open"', ...inDatabase('half')), /n: 1/);
  strata(...backUp);
}

module.exports = { begin, finish };
