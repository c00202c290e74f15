// proto/strata/console/v1 as JSON, which leaves out every zero, empty text and empty list.
import type { Method } from './client';

const own = (name: string) => `strata.console.v1.${name}`;
export type Labels = Record<string, string>;

export type Severity = 'NOTE' | 'WARNING' | 'CRITICAL';
export type Finding = {
  name: string;
  severity?: Severity;
  subject?: string;
  text: string;
  cause?: string;
  command?: string;
  page?: string;
  consequences?: string[];
  advice?: string;
};
export type Forecast = {
  what: string;
  subject: string;
  machine?: string;
  usedBytes?: number;
  limitBytes?: number;
  fullInSeconds?: number;
};
export type Durability = { disksMayFail?: number; machinesMayFail?: number };
export type Status = {
  cell: string;
  healthy: boolean;
  summary: string;
  limitedBy?: Finding;
  messages?: Finding[];
  forecasts?: Forecast[];
  durability?: Durability;
};
export type Event = { time: number; severity?: Severity; process?: string; text: string };
export type HeatBand = { space: string; first?: string; last?: string; reads?: number[]; writes?: number[] };
export type HotKey = { space: string; key: string; reads?: number; writes?: number; share?: number };
export type ContendedKey = { space: string; key: string; waits?: number; waitedSeconds?: number; aborts?: number };
type Heat = { times?: number[]; bands?: HeatBand[]; hottest?: HotKey[]; contended?: ContendedKey[] };
export const GetStatus: Method<{}, Status> = own('Health/GetStatus');
export const ListEvents: Method<{ limit: number; scaling?: boolean }, { events?: Event[]; silent?: string[] }> =
  own('Health/ListEvents');
export const GetHeat: Method<{ seconds: number }, Heat> = own('Health/GetHeat');

type Load = { commits?: number; reads?: number };
export type Shard = Load & {
  name: string;
  leader?: string;
  members?: { process: string; reads?: number }[];
  wantsShard?: boolean;
};
export type Txserver = Load & {
  process: string;
  machine?: string;
  busy?: number;
  starved?: number;
  leads?: number;
  keeps?: number;
};
type Scaling = { state?: string; shards?: Shard[]; txservers?: Txserver[]; silent?: string[] };
export const GetScaling: Method<{}, Scaling> = own('Health/GetScaling');

export type Column = 'values' | 'p50' | 'p99' | 'p999';
export type Series = { labels?: Labels } & { [column in Column]?: (number | 'NaN')[] };
export type Selection = { metric: string; where?: Labels; by?: string[] };
export type Figures = { times?: number[]; series?: Series[]; gap?: string; silent?: string[] };
export type Edge = {
  from: string;
  to: string;
  method?: string;
  rate?: number;
  errors?: number;
  failedConnections?: number;
  p50Ns?: number;
  p99Ns?: number;
  p999Ns?: number;
  methods?: Edge[];
};
export const GetFigures: Method<Selection & { seconds: number; points: number }, Figures> = own('Figures/GetFigures');
export const GetMap: Method<{ seconds: number }, { edges?: Edge[]; silent?: string[]; gap?: string }> =
  own('Figures/GetMap');

export type Share = { what: string; ns?: number };
export type Span = {
  trace: string;
  name: string;
  process: string;
  machine?: string;
  project?: string;
  error?: string;
  time: number;
  durationNs?: number;
  cpuNs?: number;
  bytesIn?: number;
  bytesOut?: number;
  waits?: Share[];
  depth?: number;
  offsetNs?: number;
  pathNs?: number;
  mostly?: Share;
  shape?: string;
  shapeId?: string;
};
export type TraceFilter = {
  seconds?: number;
  limit?: number;
  job?: string;
  method?: string;
  project?: string;
  failed?: boolean;
};
export type Trace = { spans: Span[]; path?: Share[]; cpuNs?: number; silent?: string[] };
export const ListTraces: Method<TraceFilter, { spans?: Span[]; incomplete?: string }> = own('Traces/ListTraces');
export const GetTrace: Method<{ id: string }, Trace> = own('Traces/GetTrace');

export type Price = { measure: string; unit: string; price?: number; per: number };
export type UsageRow = {
  period: string;
  project?: string;
  database?: string;
  amounts?: Record<string, number>;
  cost?: number;
};
export type Quota = { project: string; name: string; limit?: number; used?: number };
export type Usage = { currency?: string; prices?: Price[]; rows?: UsageRow[]; quotas?: Quota[]; incomplete?: string };
export const GetUsage: Method<{ from: string; to: string; project?: string }, Usage> = own('Usage/GetUsage');

export type Tablet = {
  start?: string;
  end?: string;
  process?: string;
  machine?: string;
  fileBytes?: number;
  memoryBytes?: number;
  files?: number;
  reads?: number;
  writes?: number;
};
export type Table = { name: string; families?: string[]; tablets?: Tablet[]; tabletCount?: number };
export const ListDatabases: Method<{}, { databases?: string[]; noDatastore?: boolean }> = own('Data/ListDatabases');
export const ListTables: Method<{ pageToken?: string }, { tables?: Table[]; nextPageToken?: string }> =
  own('Data/ListTables');

export type Backups = {
  target?: string;
  everySeconds: number;
  keepSeconds: number;
  good?: string;
  goodTime?: number;
  goodBytes?: number;
  runningSince?: number;
  nextTime: number;
  failure?: string;
  overdue?: boolean;
  encrypted?: boolean;
};
export type Upgrade = {
  from?: string;
  to?: string;
  level?: number;
  processes?: { process: string; version?: string }[];
};
export type Operation = Record<'id' | 'kind' | 'state' | 'unit' | 'begunUs', string> &
  Partial<Record<'details' | 'runner' | 'failure' | 'resume' | 'marks' | 'waitsFor', string>> &
  Partial<Record<'done' | 'total' | 'bytes' | 'totalBytes', string>> & { databases?: string[] };
type OperationList = { operations?: Operation[]; more?: boolean; incomplete?: string; nowUs: string };
export const ListOperations: Method<{}, OperationList> = own('Operations/ListOperations');
export const CancelOperation: Method<{ id: string }, Operation> = own('Operations/CancelOperation');
export type TaskName = { job: string; index?: number };
export const GetBackups: Method<{}, Backups> = own('Operations/GetBackups');
export const StartBackup: Method<{}, {}> = own('Operations/StartBackup');
export const GetUpgrade: Method<{}, Upgrade> = own('Operations/GetUpgrade');
export const GetLog: Method<TaskName, { text?: string }> = own('Operations/GetLog');
export const RestartTask: Method<TaskName, {}> = own('Operations/RestartTask');
