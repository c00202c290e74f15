#!/usr/bin/env node
// The performance page must get exactly the figures that were measured. A missing figure or place must stop the command, and leave no gap.
'use strict';
const assert = require('assert');
const fs = require('fs');
const os = require('os');
const { save } = require('../../../bench/calls/report');
const { fillPage, time } = require('../../../bench/page/markdown');
const { Results } = require('../../../bench/page/results');
const { TABLES } = require('../../../bench/page/tables');

const dir = fs.mkdtempSync(`${os.tmpdir()}/strata-page-`), file = process.env.BENCH_RESULTS = `${dir}/results`;
process.on('exit', () => fs.rmSync(dir, { recursive: true }));

assert.deepStrictEqual([0.5, 84.4, 996, 1234, 60e6, 1234e6].map(time), ['0.50 µs', '84 µs', '1.0 ms', '1.2 ms', '60 s', '1,200 s']);

for (const Datastore of [3.1, Infinity, 2.9]) save('kill', { Datastore, Bigtable: 0, healthyAfter: 12, unmeasured: NaN });
const faults = new Results(file);
assert.strictEqual(TABLES.faults({ faults }).split('\n')[2], '|All processes are killed|3.1 s / never|0 / 0|12 s / 12 s|');
assert.throws(() => faults.median('kill', 'unmeasured'), /lacks the figure "unmeasured"/);
assert.throws(() => TABLES.zones({ zones: faults }), /lacks the figure/);

const million = () => TABLES.million({ orders: new Results(file) });
const saveOrders = (side, ms) => ['count', 'sum', 'export', 'index', 'load'].forEach(operation => save(`${side}: ${operation}`, { ms, 'settled, ms': ms }));
saveOrders('Strata', 6);
assert.throws(million, /lacks the figure "ms" of "PostgreSQL: count"/);
saveOrders('PostgreSQL', 3);
assert.match(million(), /Count all orders\|6.0 ms\|3.0 ms\|2.0\|/);

const page = 'a\n<!-- one -->\nold\n<!-- end -->\nb\n<!-- two -->\n<!-- end -->\n';
assert.strictEqual(fillPage(page, { one: '$1', two: '2' }), 'a\n<!-- one -->\n$1\n\n<!-- end -->\nb\n<!-- two -->\n2\n\n<!-- end -->\n');
assert.throws(() => fillPage(page, { one: '' }), /"two"/);
assert.throws(() => fillPage(page, { one: '', two: '', three: '' }), /no place for: three/);

// The manual's page has one place for each table, so a run of an hour does not fail at its end.
fillPage(fs.readFileSync(`${__dirname}/../../../docs/reference/performance.md`, 'utf8'), { ...TABLES, run: '' });
