// The states of machines and tasks, and the table of tasks.
import { ListTasks, type Machine, type Task } from '@/api/cell';
import { useAsk } from '@/api/client';
import type { TaskName } from '@/api/console';
import { CPU, MEMORY } from '@/api/figures';
import { bytes, cores, count } from '@/format';
import { Answer } from '@/parts/Answer';
import { Figure } from '@/parts/Figure';
import { MachineLink, ProcessLink, Tag, type Tone } from '@/parts/marks';
import { Panel } from '@/parts/Page';
import { type Column, numbers, Rows } from '@/parts/Rows';
import { metricPath, processPath } from '@/paths';

const wordOf = (name: string) => name.replace(/^[A-Z]+_/, '').toLowerCase();
export const nameOf = ({ job, index = 0 }: TaskName) => `${job}/${index}`;

function stateOf({ state = 'TASK_PENDING', healthy, forLater }: Task): [Tone, string] {
  if (forLater) return ['quiet', 'waits for a machine'];
  if (state === 'TASK_RUNNING') return healthy ? ['good', 'healthy'] : ['warn', 'not ready'];
  return [/LOST|BACKOFF|ENDED/.test(state) ? 'bad' : 'warn', wordOf(state)];
}

export function TaskState({ task }: { task: Task }) {
  const [tone, word] = stateOf(task);
  return <Tag tone={tone}>{word}</Tag>;
}

export function MachineState({ machine: { up, mode, degraded } }: { machine: Machine }) {
  return (
    <Tag tone={!up ? 'bad' : mode || degraded ? 'warn' : 'good'}>
      {up ? 'up' : 'down'}
      {degraded && ', degraded'}
      {mode && `, ${wordOf(mode)}`}
    </Tag>
  );
}

const own = (metric: string) => (task: Task) => metricPath({ metric, where: { process: nameOf(task) } });
const COLUMNS: Column<Task>[] = [
  { head: 'Task', show: task => <ProcessLink name={nameOf(task)} /> },
  { head: 'State', show: task => <TaskState task={task} /> },
  { head: 'Machine', show: task => <MachineLink name={task.machine} /> },
  {
    head: 'Why there',
    show: task =>
      task.reason && (
        <Figure parts={processPath(nameOf(task))} className="quiet">
          {task.reason}
        </Figure>
      ),
    wraps: true,
  },
  numbers('CPU', task => +(task.cpuMillisUsed ?? 0) / 1000, cores, own(CPU)),
  numbers('Memory', task => task.memoryBytesUsed ?? null, bytes, own(MEMORY)),
  numbers(
    'Restarts',
    task => task.restarts,
    count,
    task => processPath(nameOf(task)),
  ),
];

/** Tasks in trouble come first. */
export function Tasks({ only }: { only: (task: Task) => boolean }) {
  const well = (task: Task) => Number(Boolean(task.healthy || task.forLater));
  return (
    <Panel title="Tasks">
      <Answer to={useAsk(ListTasks, {}, 3)}>
        {({ tasks }) => (
          <Rows rows={tasks?.filter(only).sort((a, b) => well(a) - well(b))} columns={COLUMNS} empty="No tasks." />
        )}
      </Answer>
    </Panel>
  );
}
