// The methods of clustermasters and blockmasters that the server passes on. JSON has 64-bit numbers as strings.
import type { Method } from './client';
import type { TaskName } from './console';

const cell = (name: string) => `strata.clustermgr.v1.Cell/${name}`;

export type Resources = { cpuMillis?: string; memoryBytes?: string; diskBytes?: string };
export type Machine = {
  name: string;
  address: string;
  zone?: string;
  capacity?: Resources;
  used?: Resources;
  up?: boolean;
  degraded?: boolean;
  tasks?: number;
  mode?: string;
};
export type Task = TaskName & {
  machine?: string;
  state?: string;
  healthy?: boolean;
  forLater?: boolean;
  restarts?: number;
  lastExit?: string;
  pid?: string;
  reason?: string;
  sinceUs?: string;
  endpoint?: string;
  front?: string;
  cpuMillisUsed?: string;
  memoryBytesUsed?: string;
};
export const ListMachines: Method<{}, { machines?: Machine[] }> = cell('ListMachines');
export const ListTasks: Method<{}, { tasks?: Task[] }> = cell('ListTasks');
export const Why: Method<TaskName, { task: Task; machines?: string[]; scale?: string }> = cell('Why');
export const SetMachine: Method<{ name: string; mode: string }, {}> = cell('SetMachine');

export type Blockserver = {
  machine: string;
  live?: boolean;
  diskFailed?: boolean;
  leaving?: boolean;
  blocksLeft?: string;
  replicas?: string;
  bytesFree?: string;
};
export type Blocks = {
  servers?: Blockserver[];
  replicasWanted?: string;
  replicasHeld?: string;
  bytesAtRisk?: string;
  atRiskMs?: string;
  copiesRunning?: string;
  copiesDone?: string;
  blocksGrowingShort?: string;
};
export const GetBlocks: Method<{}, Blocks> = 'strata.blockstore.v1.BlockMaster/GetStatus';
