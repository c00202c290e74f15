// proto/strata/console/v1/queries.proto as JSON, which leaves out every zero, empty text and empty list.
import type { Method } from './client';

/** `database` is "(default)", another database, or a Bigtable instance. */
export type Place = { project: string; database: string };
export type Shape = Place & {
  id: string;
  api: 'datastore' | 'bigtable';
  shape: string;
  calls?: number;
  totalNs?: number;
  p99Ns?: number;
  rowsRead?: number;
  rowsReturned?: number;
  errors?: number;
  lastError?: string;
  indexes?: string[];
  missingIndex?: string;
  inMemoryCalls?: number;
  trace?: string;
  traceNs?: number;
  stepCalls?: number[];
  stepNs?: number[];
  since: number;
  lastCall: number;
};
export type Suggestion = Place & { yaml: string; indexes: number; calls?: number; totalNs?: number };
export type UnusedIndex = Place & { id: string; name: string; since: number };
export type Queries = {
  shapes?: Shape[];
  shapeCount?: number;
  times?: number[];
  stepSeconds?: number;
  suggestions?: Suggestion[];
  unused?: UnusedIndex[];
  unusedCaveats?: string[];
  since?: number;
  completeSince?: number;
  evicted?: { calls?: number; totalNs?: number };
  silent?: string[];
};

export const ListQueries: Method<Partial<Place> & { sort?: string; limit: number }, Queries> =
  'strata.console.v1.Queries/ListQueries';
