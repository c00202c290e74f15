// layouts.js: the clusters and the loads of the phase threads. The titles are those of the performance page.
'use strict';

// Each machine has one queryserver and one txserver. `owners` are the shards that have a part of the database.
const LAYOUTS = {
  leader: { title: 'One shard, its leader alone', machines: 3, owners: 1, followers: false },
  followers: { title: 'One shard, with followers', machines: 3, owners: 1, followers: true },
  three: { title: 'Three shards', machines: 3, owners: 3, followers: false },
  six: { title: 'Six shards, on six machines', machines: 6, owners: 6, followers: false },
};

const load = (title, operation, outstanding, onlyReads) => ({ title: `${title}, ${outstanding}`, flags: { operation, outstanding }, onlyReads });
// The reads come first, so that they meet the same data in each layout. Followers serve no reads among so many writes.
const LOADS = {
  lookup: load('Lookup', 'orders-lookup', 32, true),
  query: load('Query for 10', 'steady-query', 32, true),
  'query-deep': load('Query for 10', 'steady-query', 128, true),
  update: load('Update', 'orders-update', 32, false),
  'update-deep': load('Update', 'orders-update', 256, false),
  'mixed-deep': load('Half lookups, half updates', 'steady-mixed', 256, false),
};

module.exports = { LAYOUTS, LOADS };
