// The methods of queryservers that the server passes on.
import type { Method } from './client';

export type Database = { projectId: string; databaseId?: string };
export type Partition = Database & { partitionId?: { namespaceId: string } };
export type Key = {
  partitionId?: Partial<Database> & { namespaceId?: string };
  path: { kind: string; id?: string; name?: string }[];
};
export type Properties = Record<string, Value>;
export type Entity = { key?: Key; properties?: Properties };
export type Value = {
  nullValue?: null;
  stringValue?: string;
  integerValue?: string;
  doubleValue?: number | string;
  booleanValue?: boolean;
  timestampValue?: string;
  blobValue?: string;
  keyValue?: Key;
  geoPointValue?: { latitude?: number; longitude?: number };
  arrayValue?: { values?: Value[] };
  entityValue?: Entity;
  excludeFromIndexes?: boolean;
  meaning?: number;
};
export type Order = { property: { name: string }; direction?: string };
export type Query = { order?: Order[]; limit?: number; offset?: number; startCursor?: string };
export type Found = { entity: Entity; cursor?: string; version?: string; updateTime?: string };
export type Batch = {
  entityResults?: Found[];
  skippedResults?: number;
  endCursor?: string;
  moreResults: string;
  readTime?: string;
};
export type IndexUsed = { properties: string; query_scope: string; in_memory?: string; recommended_index?: string };
export type ExecutionStats = {
  resultsReturned?: string;
  executionDuration?: string;
  debugStats?: { documents_scanned?: string; index_entries_scanned?: string };
};
export type Explained = {
  batch?: Pick<Batch, 'moreResults'>;
  explainMetrics: { planSummary?: { indexesUsed?: IndexUsed[] }; executionStats?: ExecutionStats };
};
type Gql = ReturnType<typeof gql>;

export const gql = (queryString: string) => ({ gqlQuery: { queryString, allowLiterals: true } });
export const gqlQuoted = (quote: string, text: string) =>
  quote +
  text
    .replaceAll('\\', '\\\\')
    .replaceAll('\0', '\\0')
    .replaceAll('\n', '\\n')
    .replaceAll('\r', '\\r')
    .replaceAll(quote, quote + quote) +
  quote;
export const gqlName = (name: string) => gqlQuoted('`', name);

type QueryRequest = Partition & (Gql | { query: Query }) & { readOptions?: { readTime?: string } };
type Aggregated = { batch: { aggregationResults: { aggregateProperties: Properties }[] } };

/** AdHoc takes Datastore's messages. Where a composite index is missing, it filters and sorts in memory, and creates none. */
const service = (adHoc: boolean) => (adHoc ? 'strata.queryapi.v1.AdHoc' : 'google.datastore.v1.Datastore');
export const queryMethod = (adHoc: boolean): Method<QueryRequest, { batch: Batch; query?: Query }> =>
  `${service(adHoc)}/RunQuery`;
export const aggregationMethod = (adHoc: boolean): Method<Partition & Gql, Aggregated> =>
  `${service(adHoc)}/RunAggregationQuery`;
export const explainMethod = (
  adHoc: boolean,
  aggregates: boolean,
): Method<Partition & Gql & { explainOptions: { analyze: boolean } }, Explained> =>
  `${service(adHoc)}/${aggregates ? 'RunAggregationQuery' : 'RunQuery'}`;
export const RunQuery = queryMethod(false);
export const RunAggregation = aggregationMethod(false);

/** The query for all that follows the first `taken` results of a batch, with what is left of its own LIMIT and OFFSET. */
export function restOf(query: Query, batch: Batch, taken = Infinity): Query | undefined {
  const { entityResults: found = [], skippedResults = 0, endCursor, moreResults } = batch;
  if (found.length <= taken && moreResults !== 'NOT_FINISHED') return undefined;
  return {
    ...query,
    startCursor: found.length > taken ? found[taken - 1].cursor : endCursor,
    offset: (query.offset ?? 0) - skippedResults,
    limit: query.limit && query.limit - Math.min(found.length, taken),
  };
}

export type Mutation = { insert: Entity } | (({ update: Entity } | { delete: Key }) & { baseVersion: string });
export const Lookup: Method<Database & { keys: Key[] }, { found?: Found[] }> = 'google.datastore.v1.Datastore/Lookup';
export const AllocateIds: Method<Database & { keys: Key[] }, { keys: Key[] }> =
  'google.datastore.v1.Datastore/AllocateIds';
export const Commit: Method<
  Database & { mode: 'NON_TRANSACTIONAL'; mutations: Mutation[] },
  { mutationResults: { conflictDetected?: boolean }[] }
> = 'google.datastore.v1.Datastore/Commit';

export type Index = {
  id: string;
  kind: string;
  ancestor?: boolean;
  properties?: { name: string; descending?: boolean }[];
  vector?: { name: string; dimension: number };
  ready?: boolean;
  failure?: string;
  deleting?: boolean;
};
export type Build = Database & {
  index: Index;
  here?: boolean;
  entities?: string;
  stalledMs?: string;
  obstacle?: string;
};
export const ListIndexes: Method<Database, { indexes?: Index[] }> = 'strata.queryapi.v1.Indexes/List';
export const LoadIndexes: Method<Database & { yaml: string }, {}> = 'strata.queryapi.v1.Indexes/Load';
export const DeleteIndex: Method<Database & { id: string }, {}> = 'strata.queryapi.v1.Indexes/Delete';
export const ListBuilds: Method<{}, { builds?: Build[] }> = 'strata.queryapi.v1.Indexes/ListBuilds';
