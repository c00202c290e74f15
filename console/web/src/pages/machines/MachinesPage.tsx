// What runs where and why, and how full the machines are.
import { TextInput } from '@mantine/core';
import { Link } from 'wouter';
import { ListMachines, type Machine } from '@/api/cell';
import { useAsk } from '@/api/client';
import { GetFigures } from '@/api/console';
import { CPU, DISK, lastOf, MEMORY } from '@/api/figures';
import { bytes, cores, count, percent } from '@/format';
import { Answer } from '@/parts/Answer';
import { outlookOf, useStatus } from '@/parts/Findings';
import { MachineLink, Meter } from '@/parts/marks';
import { Metric } from '@/parts/Metric';
import { Columns, Page, Panel, TimeRange } from '@/parts/Page';
import { type Column, numbers, Rows } from '@/parts/Rows';
import { machinePath, metricPath, useParameters } from '@/paths';
import { MachineState, nameOf, Tasks } from './Tasks';

export function MachinesPage() {
  const [{ find = '' }, set] = useParameters();
  const search = (
    <TextInput
      aria-label="Find tasks"
      placeholder="Find tasks"
      value={find}
      onChange={event => set({ find: event.target.value })}
    />
  );
  return (
    <Page
      title="Machines and tasks"
      tools={
        <>
          {search}
          <TimeRange />
        </>
      }
    >
      {!find && <Machines />}
      {!find && (
        <Columns>
          <Metric title="CPU" metric={CPU} by={['machine']} height={140} />
          <Metric title="Memory" metric={MEMORY} by={['machine']} height={140} />
        </Columns>
      )}
      <Tasks only={task => `${nameOf(task)} ${task.machine ?? ''}`.toLowerCase().includes(find.trim().toLowerCase())} />
    </Page>
  );
}

/** The latest value of a metric for any machine. */
function useLatest(metric: string) {
  const all = useAsk(GetFigures, { metric, by: ['machine'], seconds: 15, points: 1 }).data?.series;
  return ({ name }: Machine) => lastOf(all?.find(series => series.labels?.machine === name));
}

function gauge(
  head: string,
  metric: string,
  used: (machine: Machine) => number | null,
  limit: (machine: Machine) => number | null,
  format: (n: number) => string,
): Column<Machine> {
  function show(machine: Machine) {
    const [part, whole] = [used(machine), limit(machine)];
    if (part === null || !whole) return count(null);
    const parts = metricPath({ metric, where: { machine: machine.name } });
    return (
      <Meter
        label={format(part)}
        text={`${percent(part / whole)} of ${format(whole)}`}
        part={part}
        whole={whole}
        href={parts}
        parts={parts}
      />
    );
  }
  return { head, show };
}

function Machines() {
  const forecasts = useStatus().data?.forecasts;
  function outlook({ name }: Machine) {
    const disk = forecasts?.find(({ what, machine }) => what === 'disk' && machine === name);
    return disk ? <Link href={machinePath(name)}>{outlookOf(disk)}</Link> : count(null);
  }
  const columns: Column<Machine>[] = [
    {
      head: 'Machine',
      plain: 'id',
      show: machine => (
        <>
          <MachineLink name={machine.name} /> <small className="quiet">{machine.zone}</small>
        </>
      ),
    },
    { head: 'State', show: machine => <MachineState machine={machine} /> },
    gauge(
      'CPU',
      CPU,
      useLatest(CPU),
      machine => Number(machine.capacity?.cpuMillis) * 1e6,
      ns => cores(ns / 1e9),
    ),
    gauge('Memory', MEMORY, useLatest(MEMORY), machine => Number(machine.capacity?.memoryBytes), bytes),
    gauge('Disks', DISK, useLatest(DISK), useLatest('strata_machine_disk_limit_bytes'), bytes),
    { head: 'Forecast', show: outlook },
    numbers(
      'Tasks',
      machine => machine.tasks,
      count,
      machine => machinePath(machine.name),
    ),
  ];
  return (
    <Panel title="Machines">
      <Answer to={useAsk(ListMachines, {}, 3)}>
        {({ machines }) => (
          <Rows
            rows={machines?.toSorted((a, b) => Number(!b.up) - Number(!a.up))}
            columns={columns}
            first={12}
            empty="No machine has reported yet."
          />
        )}
      </Answer>
    </Panel>
  );
}
