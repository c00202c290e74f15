// `strata copy` must work from and to a secured cluster, and with a server that is not Strata.   main.js STRATA
const { script } = require('../check');
const { cluster } = require('./sides');

script(async () => {
  const secured = await cluster('secured', { secured: true }), local = await cluster('local');
  await require('./datastore')(secured, local);
  await require('./bigtable')(local, secured);
  await require('./faults')(local, secured);
});
