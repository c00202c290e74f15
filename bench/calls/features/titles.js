// titles.js: the operations of the suite features, in the order of its tables. The deletion comes last, because it changes the answers.
'use strict';

const TITLES = {
  'join-four': 'Four equalities that select 0.1 %, 5 %, 20 % and 50 %',
  'join-twenty': 'Two equalities that select 0.1 % and 20 %, limited to twenty',
  'join-sorted': 'The same, sorted by a third property',
  'join-count': 'Count by two equalities that select 0.1 % and 20 %',
  'join-dense': 'Count by two equalities that select 20 % and 50 %',
  in: '`IN` with 30 values, and an equality',
  inequalities: 'Inequalities on two properties',
  distinct: '`DISTINCT ON` a property with 1,000 values',
  keys: 'Bigtable: read 100 random keys',
  range: 'Bigtable: read a range of 1,000 rows',
  'sql-count': 'Bigtable: `COUNT` in SQL',
  'sql-group': 'Bigtable: `GROUP BY` in SQL',
  'load-vectors': 'Load all vectors',
  nearest: 'Find the ten nearest vectors',
  'nearest-filtered': 'The same with an equality that selects 5 %',
  delete: 'Delete 500 entities',
};

module.exports = { TITLES };
