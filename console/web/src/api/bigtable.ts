// The methods of strata.console.v1.Data that read users' Bigtable tables. Bytes are escaped text: \xNN is one byte.
import type { Method } from './client';

export type Cell = {
  family: string;
  qualifier?: string;
  time: string;
  value?: string;
  valueBytes?: number;
  truncated?: boolean;
  decoded?: string;
  encoding?: string;
};
export type Row = { key: string; cells?: Cell[]; truncated?: boolean };
type Selection = {
  table: string;
  key?: string;
  prefix?: string;
  start?: string;
  family?: string;
  versions: number;
  cellOffset: number;
};

export type SqlValue = { text?: string; isNull?: boolean; truncated?: boolean };
export type SqlResults = {
  columns: { name: string; type: string }[];
  rows?: { values: SqlValue[] }[];
  more?: boolean;
  error?: string;
};

export type FamilyStats = {
  name: string;
  bytes?: number;
  cells?: number;
  deadCells?: number;
  oldest?: string;
  newest?: string;
};

export type ViewFailure = { key?: string; error: string; group?: boolean };
export type View = {
  name: string;
  table: string;
  lagSeconds?: number;
  filling?: boolean;
  filledRows?: number;
  failedRows?: number;
  failures?: ViewFailure[];
  problem?: string;
};
export type LogicalView = { name: string; query: string };

const own = (name: string) => `strata.console.v1.Data/${name}`;
export const FindTables: Method<object, { names?: string[]; truncated?: boolean }> = own('FindTables');
export const BrowseRows: Method<Selection, { families?: string[]; rows?: Row[]; nextStart?: string }> =
  own('BrowseRows');
export const GetTableStats: Method<{ table: string }, { rows?: number; families?: FamilyStats[]; rough?: boolean }> =
  own('GetTableStats');
export const ListViews: Method<
  { logical: boolean },
  { views?: View[]; logicalViews?: LogicalView[]; moreLogicalViews?: boolean }
> = own('ListViews');
export const RunSql: Method<{ instance: string; query: string; offset: number }, SqlResults> = own('RunSql');

/** Of "projects/P/instances/I", or of a table's name. */
export const instanceOf = (name: string) => name.split('/').slice(0, 4).join('/');
export const tableId = (name: string) => name.split('/')[5] ?? '';
/** "P / I", or "P / I / T". */
export const shortName = (name: string) =>
  name
    .split('/')
    .filter((_, i) => i % 2)
    .join(' / ');
