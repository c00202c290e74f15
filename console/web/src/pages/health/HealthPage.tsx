// Is all well? The verdict comes first, then why, then what has happened.
import { Stack, Title } from '@mantine/core';
import { CircleCheck, TriangleAlert } from 'lucide-react';
import { ListMachines, ListTasks } from '@/api/cell';
import { useAsk } from '@/api/client';
import { type Durability, type Event, ListEvents } from '@/api/console';
import { CALLS, LATENCY } from '@/api/figures';
import { clock, count, sentence } from '@/format';
import { Answer, Empty, Silent } from '@/parts/Answer';
import { Figure } from '@/parts/Figure';
import { Findings, FindingText, Forecasts, SEVERITIES, useStatus, verdictOf } from '@/parts/Findings';
import { ProcessLink, Stat, Tag } from '@/parts/marks';
import { Metric } from '@/parts/Metric';
import { Columns, Page, Panel, TimeRange } from '@/parts/Page';
import { type Column, Rows } from '@/parts/Rows';

function EventText({ severity = 'NOTE', text }: Event) {
  return (
    <>
      {severity !== 'NOTE' && <Tag tone={SEVERITIES[severity].tone}>{severity.toLowerCase()}</Tag>} {sentence(text)}
    </>
  );
}

const EVENT_COLUMNS: Column<Event>[] = [
  { head: 'Time', show: event => clock(event.time), plain: 'time' },
  { head: 'Process', show: event => <ProcessLink name={event.process} /> },
  { head: 'Event', show: event => <EventText {...event} />, wraps: true, plain: 'quote' },
];

export function HealthPage() {
  const status = useStatus();
  const events = useAsk(ListEvents, { limit: 100 });
  return (
    <Page title="Health" tools={<TimeRange />}>
      <Verdict />
      <Answer to={status}>
        {({ messages, durability }) => (
          <>
            <Findings findings={messages} />
            <Vitals {...durability} />
          </>
        )}
      </Answer>
      <Columns>
        <Metric title="Requests" metric={CALLS} by={['outcome']} height={140} />
        <Metric title="Latency" metric={LATENCY} column="quantiles" height={140} />
      </Columns>
      <Columns>
        <Stack>
          <Panel title="What limits the cluster now">
            <Answer to={status}>
              {({ limitedBy }) => (limitedBy ? <FindingText {...limitedBy} /> : <Empty>Not known.</Empty>)}
            </Answer>
          </Panel>
          <Panel title="What will be full next">
            <Answer to={status}>{({ forecasts }) => <Forecasts forecasts={forecasts?.slice(0, 4)} />}</Answer>
          </Panel>
        </Stack>
        <Panel title="Last events" about="A process forgets its events when it restarts.">
          <Answer to={events}>
            {({ events, silent }) => (
              <>
                <Silent names={silent} />
                <Rows rows={events} columns={EVENT_COLUMNS} first={8} empty="Nothing has happened lately." />
              </>
            )}
          </Answer>
        </Panel>
      </Columns>
    </Page>
  );
}

function Verdict() {
  const status = useStatus();
  const { tone, word } = verdictOf(status);
  const Icon = tone === 'good' ? CircleCheck : TriangleAlert;
  return (
    <section
      className="notice"
      data-tone={tone}
      aria-label="Verdict"
      style={{ alignItems: 'center', gap: 16, padding: 18 }}
    >
      {tone !== 'quiet' && <Icon size={40} />}
      <div>
        <Title order={2} size="h3" className="toned">
          {word}
        </Title>
        {status.error
          ? 'This page keeps trying. In a terminal, strata status may know more.'
          : status.data && <Figure parts="/machines">{sentence(status.data.summary)}</Figure>}
      </div>
    </section>
  );
}

function Vitals({ disksMayFail, machinesMayFail }: Durability) {
  const machines = useAsk(ListMachines, {}, 3);
  const tasks = useAsk(ListTasks, {}, 3);
  const spare = (n?: number) => ({ value: count(n ?? null), tone: n === 0 ? ('warn' as const) : undefined });
  const share = (failure: unknown, well?: unknown[]) =>
    failure || !well
      ? { value: count(null) }
      : {
          value: `${well.filter(Boolean).length} of ${well.length}`,
          tone: well.every(Boolean) ? undefined : ('bad' as const),
        };
  return (
    <Columns least={9.5}>
      <Stat
        label="Machines"
        note="are up"
        href="/machines"
        {...share(
          machines.error,
          machines.data?.machines?.map(machine => machine.up),
        )}
      />
      <Stat
        label="Tasks"
        note="are healthy"
        href="/machines"
        {...share(
          tasks.error,
          tasks.data?.tasks?.filter(task => !task.forLater).map(task => task.healthy),
        )}
      />
      <Stat label="Disks that may fail" note="without loss of data" href="/operations" {...spare(disksMayFail)} />
      <Stat label="Machines that may fail" note="without a halt" href="/machines" {...spare(machinesMayFail)} />
    </Columns>
  );
}
