// The requests whose traces are kept, slowest first.
import { Group, Switch, TextInput } from '@mantine/core';
import { Link } from 'wouter';
import { useAsk } from '@/api/client';
import { ListTraces, type Span, type TraceFilter } from '@/api/console';
import { useSeconds } from '@/api/figures';
import { clock, duration, sentence } from '@/format';
import { Answer, Caveat } from '@/parts/Answer';
import { Figure, Plain } from '@/parts/Figure';
import { ProcessLink, Tag } from '@/parts/marks';
import { Panel } from '@/parts/Page';
import { type Column, numbers, Rows } from '@/parts/Rows';
import { projectPath, useParameters } from '@/paths';
import { PerformancePage } from './PerformancePage';
import { ShapeText } from './shapes';

const LISTED_MAX = 100;

const pathOf = (span: Span) => `/traces/${span.trace}`;
const COLUMNS: Column<Span>[] = [
  {
    head: 'Request',
    wraps: true,
    show: span => (
      <div className="shape">
        <Link href={pathOf(span)}>{span.name}</Link>
        <ShapeText text={span.shape} />
      </div>
    ),
  },
  numbers('Took', span => span.durationNs, duration, pathOf),
  {
    head: 'Mostly',
    wraps: true,
    show: span =>
      span.mostly && (
        <Figure parts={pathOf(span)}>
          {span.mostly.what} <small className="quiet">{duration(span.mostly.ns)}</small>
        </Figure>
      ),
  },
  { head: 'Outcome', show: ({ error }) => <Tag tone={error ? 'bad' : 'good'}>{error ?? 'OK'}</Tag> },
  { head: 'Project', show: ({ project }) => project && <Link href={projectPath(project)}>{project}</Link> },
  { head: 'Served by', show: span => <ProcessLink name={span.process} /> },
  numbers(
    'Time',
    span => span.time,
    time => clock(time!),
    'time',
  ),
];

export function Traces(filter: TraceFilter) {
  const [seconds] = useSeconds();
  return (
    <Answer to={useAsk(ListTraces, { ...filter, seconds })}>
      {({ spans, incomplete }) => (
        <>
          <Caveat text={incomplete && `Incomplete: ${incomplete}.`} />
          <Rows rows={spans} columns={COLUMNS} empty="No such trace was kept in this time." />
        </>
      )}
    </Answer>
  );
}

export function TracesPage() {
  const [{ job, method, project, failed }, set] = useParameters();
  return (
    <PerformancePage>
      <Panel
        title="Traces"
        about={
          <Plain is="scale">
            The cluster keeps slow requests, failed ones, and a sample of the others. The slowest {LISTED_MAX} that
            match are listed.
          </Plain>
        }
      >
        <Group align="end">
          {Object.entries({ method, project, job }).map(([name, value = '']) => (
            <TextInput
              key={name}
              label={sentence(name)}
              placeholder="any"
              value={value}
              onChange={event => set({ [name]: event.target.value })}
            />
          ))}
          <Switch
            mb={8}
            label="Only failed"
            checked={Boolean(failed)}
            onChange={() => set({ failed: failed ? '' : 'yes' })}
          />
        </Group>
        <Traces job={job} method={method} project={project} failed={Boolean(failed)} limit={LISTED_MAX} />
      </Panel>
    </PerformancePage>
  );
}
