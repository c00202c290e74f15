// What each shape of query costs in the whole cluster, and which indexes are missing or unused.
import { Group, Stack, TextInput } from '@mantine/core';
import { useState } from 'react';
import { Link } from 'wouter';
import { type Asked, useAsk } from '@/api/client';
import { ListQueries, type Place, type Queries, type Shape, type Suggestion, type UnusedIndex } from '@/api/queries';
import { clock, count, duration, plural, sentence } from '@/format';
import { CreateIndexes } from '@/pages/data/NewIndex';
import { cut } from '@/pages/data/values';
import { Answer, Caveat, Empty, Silent } from '@/parts/Answer';
import { Clock, Figure, Plain } from '@/parts/Figure';
import { Command, Tag } from '@/parts/marks';
import { Columns, Panel } from '@/parts/Page';
import { type Column, numbers, Rows } from '@/parts/Rows';
import { DATA_ONLY, useParameters, withQuery } from '@/paths';
import { PerformancePage } from './PerformancePage';
import { databaseOf, placeName, Plot, shapePath, ShapeText, traceLink } from './shapes';

const LISTED_MAX = 100;
const PLOTTED_MAX = 5;
const STAGGER_SECONDS = 10; // servers that start together do so within this time

/** By the names that the server sorts by. */
const TOTALS: Record<string, Column<Shape>> = {
  calls: numbers('Calls', shape => shape.calls, count, shapePath),
  time: numbers('Total time', shape => shape.totalNs, duration, shapePath),
  p99: numbers('p99', shape => shape.p99Ns, duration, shapePath),
  read: numbers('Rows read', shape => shape.rowsRead, count, shapePath),
  returned: numbers('Returned', shape => shape.rowsReturned, count, shapePath),
  errors: numbers('Errors', shape => shape.errors, count, shapePath),
};

const SLOW_TRACE: Column<Shape> = { head: 'Slow trace', show: traceLink };

export function QueriesPage() {
  const [{ project, database, sort: wanted = '' }, set] = useParameters();
  const sort = Object.hasOwn(TOTALS, wanted) ? wanted : 'time';
  const asked = useKept(useAsk(ListQueries, { project, database, sort, limit: LISTED_MAX }));
  const filters = Object.entries({ project, database }).map(([name, value = '']) => (
    <TextInput
      key={name}
      w={160}
      aria-label={sentence(name)}
      placeholder={`Any ${name}`}
      value={value}
      onChange={event => set({ [name]: event.target.value })}
    />
  ));
  return (
    <PerformancePage tools={filters}>
      <Answer to={asked} height={300}>
        {reply => (
          <>
            <Silent names={reply.silent} />
            {reply.shapes && <Largest reply={reply} shapes={reply.shapes.slice(0, PLOTTED_MAX)} />}
            <Shapes reply={reply} sort={sort} onSort={sort => set({ sort })} />
            <Columns>
              <Missing suggestions={reply.suggestions} />
              <Unused {...reply} />
            </Columns>
          </>
        )}
      </Answer>
    </PerformancePage>
  );
}

/** Keeps the last reply while another order loads, so the column's head keeps the keyboard's focus. */
function useKept({ data, error }: Asked<Queries>): Asked<Queries> {
  const [kept, setKept] = useState(data);
  if (data && data !== kept) setKept(data);
  return { data: data ?? kept, error };
}

/** The lines are in the order of their ids, so one keeps its colour when another overtakes it. */
const Largest = ({ reply, shapes }: { reply: Queries; shapes: Shape[] }) => (
  <Plot
    of="stepNs"
    title="Time in the first shapes of the list"
    reply={reply}
    shapes={shapes.toSorted((a, b) => a.id.localeCompare(b.id))}
    nameOf={shape => `${shape.project}: ${cut(shape.shape, 90)}`}
  />
);

function Description(shape: Shape) {
  return (
    <div className="shape">
      <Link href={shapePath(shape)}>
        <ShapeText text={shape.shape} />
      </Link>
      <small className="quiet">
        {placeName(shape)}
        {shape.api === 'bigtable' && ' · Bigtable'}
      </small>
    </div>
  );
}

function Indexes({ indexes = [], missingIndex }: Shape) {
  return (
    <>
      {indexes.map(name => (
        <div key={name}>{name}</div>
      ))}
      {missingIndex && <Tag tone="warn">index missing</Tag>}
    </>
  );
}

function Shapes({ reply, sort, onSort }: { reply: Queries; sort: string; onSort: (sort: string) => void }) {
  const { shapes = [], shapeCount = 0, since, completeSince = 0, evicted } = reply;
  const columns: Column<Shape>[] = [
    { head: 'Shape', show: Description, wraps: true, plain: 'data' },
    ...Object.entries(TOTALS).map(([name, column]) => ({
      ...column,
      sorting: { now: name === sort ? ('descending' as const) : undefined, next: () => onSort(name) },
    })),
    { head: 'Index used', show: Indexes, wraps: true, plain: 'data' },
    ...(DATA_ONLY ? [] : [SLOW_TRACE]),
  ];
  return (
    <Panel
      title="Query shapes"
      about={
        <>
          A shape is a query without its values. Each page of results is a call.{' '}
          {since && (
            <>
              The totals count from <Clock at={since} />.
            </>
          )}{' '}
          {since && completeSince - since > STAGGER_SECONDS && (
            <>
              They lack some calls before <Clock at={completeSince} />, when the last server started.
            </>
          )}
        </>
      }
    >
      <div className="shapes">
        <Rows rows={shapes} columns={columns} keyOf={shape => shape.id} empty="No query has been counted here yet." />
      </div>
      {shapeCount > shapes.length && (
        <Caveat
          text={`This list has the first ${count(shapes.length)} of ${count(shapeCount)} shapes. Name a project or sort by another column for others.`}
        />
      )}
      {evicted && (
        <Caveat
          text={`A server keeps a limited number of shapes. Evicted shapes of all projects had ${plural(evicted.calls, 'call')} and ${duration(evicted.totalNs)} that are not listed.`}
        />
      )}
    </Panel>
  );
}

function Missing({ suggestions }: { suggestions?: Suggestion[] }) {
  return (
    <Panel title="Missing indexes" about="Queries failed without them, or were answered in memory.">
      {suggestions?.map(suggestion => (
        <Stack key={placeName(suggestion)} gap="xs" align="start" className="suggestion">
          <Group justify="space-between" gap="xs" w="100%">
            <span>
              <Plain is="id">{placeName(suggestion)}</Plain>:{' '}
              <Figure parts={withQuery('/queries', { project: suggestion.project, database: suggestion.database })}>
                {plural(suggestion.calls, 'call')} in {duration(suggestion.totalNs)}
              </Figure>
            </span>
            <CreateIndexes database={databaseOf(suggestion)} yaml={suggestion.yaml} several={suggestion.indexes > 1} />
          </Group>
          <Command>{suggestion.yaml}</Command>
        </Stack>
      )) ?? <Empty>No counted query lacks an index.</Empty>}
    </Panel>
  );
}

function indexesPath(place: Place) {
  const { projectId, databaseId } = databaseOf(place);
  return withQuery('/data/indexes', { database: `${projectId}/${databaseId}` });
}

const UNUSED: Column<UnusedIndex>[] = [
  { head: 'Index', show: index => index.name, wraps: true, plain: 'data' },
  { head: 'Database', show: index => <Link href={indexesPath(index)}>{placeName(index)}</Link> },
  { head: 'Unused since', show: index => clock(index.since), plain: 'time' },
];

function Unused({ unused, unusedCaveats = [] }: Queries) {
  return (
    <Panel
      title="Unused indexes"
      about="No query has read these composite indexes since the time shown. Nothing is known of earlier queries."
    >
      {unusedCaveats.map(text => (
        <Caveat key={text} text={text} />
      ))}
      <Rows rows={unused} columns={UNUSED} empty="No composite index is known to be unused." />
    </Panel>
  );
}
