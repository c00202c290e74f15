// main.js: runs every part against the cell of ./run. No attack may have ended a process.
const { assert, check, script } = require('../check');
const { strata } = require('./cell');

const pids = () => strata('ps').split('\n').filter(line => / running /.test(line)).map(line => line.split(/ +/)[2]);

script(async () => {
  const before = pids();
  for (const part of ['tokens', 'names', 'limits', 'host']) await require(`./${part}`)();
  await check('no task was restarted', () => {
    assert(before.length >= 6);
    assert.deepStrictEqual(pids(), before);
  });
  await require('./small')();
});
