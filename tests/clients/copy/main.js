// `strata copy` must work from and to a secured cluster, and with a server that is not Strata. SIZE is the number of entities, and of rows,
// that are copied under all of Google's faults.   main.js STRATA [SIZE]
const { script } = require('../check');
const { cluster } = require('./sides');

script(async () => {
  const secured = await cluster('secured', { secured: true }), local = await cluster('local');
  await require('./datastore')(secured, local);
  await require('./bigtable')(local, secured);
  // These mostly wait for backoffs and quotas, each in its own projects.
  await Promise.all([require('./faults')(local, secured, Number(process.argv[3] ?? 600)), require('./rules')(local, secured),
    require('./proxy')(local, secured), require('./tenants')(secured, local), require('./guard')(local, secured)]);
  await require('./switch')(local, secured);
});
