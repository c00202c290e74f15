// The results of a query, page by page.
import { Drawer, Stack } from '@mantine/core';
import { useState } from 'react';
import { useAsk } from '@/api/client';
import {
  type Batch,
  type Found,
  gql,
  type Key,
  type Partition,
  type Query,
  RunAggregation,
  RunQuery,
  type Value,
} from '@/api/datastore';
import { clock, distinct, shellWord } from '@/format';
import { Answer } from '@/parts/Answer';
import { Command } from '@/parts/marks';
import { Panel } from '@/parts/Page';
import { type Column, Pager, Rows } from '@/parts/Rows';
import { indexingText, keyText, typeOf, valueText } from './values';

type Props = { partition: Partition; text: string };

const PAGE = 25;
const PROPERTIES_MAX = 30;
const AGGREGATES = /^\s*(aggregate\s|select\s+(count|count_up_to|sum|avg)\s*\()/i;
const cut = (text: string) => (text.length > 60 ? `${text.slice(0, 60)}…` : text);

const propertyColumns = (partition: Partition): Column<[string, Value]>[] => [
  { head: 'Property', show: ([name]) => name, plain: 'data' },
  { head: 'Value', show: ([, value]) => valueText(value, partition), wraps: true, plain: 'data' },
  {
    head: 'Type',
    show: ([, value]) => (
      <span className="quiet">
        {typeOf(value)}
        {indexingText(value)}
      </span>
    ),
  },
];

export const Results = (props: Props) =>
  AGGREGATES.test(props.text) ? <Aggregates {...props} /> : <Entities {...props} />;

function Aggregates({ partition, text }: Props) {
  return (
    <Panel title="Results">
      <Answer to={useAsk(RunAggregation, { ...partition, ...gql(text) }, 0)}>
        {({ batch }) => (
          <Rows
            rows={Object.entries(batch.aggregationResults[0].aggregateProperties)}
            columns={propertyColumns(partition)}
            empty="None."
          />
        )}
      </Answer>
    </Panel>
  );
}

/** The query for all that follows this page, with what is left of its own LIMIT and OFFSET. */
function restOf(
  query: Query,
  { entityResults: found = [], skippedResults = 0, endCursor, moreResults }: Batch,
): Query | undefined {
  if (found.length <= PAGE && moreResults !== 'NOT_FINISHED') return undefined;
  return {
    ...query,
    startCursor: found.length > PAGE ? found[PAGE - 1].cursor : endCursor,
    offset: (query.offset ?? 0) - skippedResults,
    limit: query.limit && query.limit - Math.min(found.length, PAGE),
  };
}

function deleteCommand({ projectId, databaseId, partitionId }: Partition, key?: Key) {
  const flags = Object.entries({ project: projectId, database: databaseId, namespace: partitionId?.namespaceId });
  return ['strata', 'delete', keyText(key), ...flags.flatMap(([flag, value]) => (value ? [`--${flag}`, value] : []))]
    .map(shellWord)
    .join(' ');
}

function Entities({ partition, text }: Props) {
  const [trail, setTrail] = useState<Query[]>([]);
  const [open, setOpen] = useState<Found>();
  // The server answers GQL with the query as a message. Later pages use that, and ask for one entity more than they show.
  const rest = trail.at(-1);
  const page = useAsk(
    RunQuery,
    { ...partition, ...(rest ? { query: { ...rest, limit: Math.min(rest.limit ?? Infinity, PAGE + 1) } } : gql(text)) },
    0,
  );
  const next = page.data && restOf(rest ?? page.data.query ?? {}, page.data.batch);
  const rows = page.data?.batch.entityResults?.slice(0, PAGE) ?? [];
  const names = distinct(rows.flatMap(({ entity }) => Object.keys(entity.properties ?? {}))).sort();
  const columns: Column<Found>[] = [
    {
      head: 'Key',
      plain: 'data',
      show: found => (
        <button className="plain" style={{ color: 'var(--accent)' }} onClick={() => setOpen(found)}>
          {cut(keyText(found.entity.key))}
        </button>
      ),
    },
    ...names.slice(0, PROPERTIES_MAX).map(name => ({
      head: cut(name),
      plain: 'data' as const,
      show: ({ entity: { properties = {} } }: Found) =>
        Object.hasOwn(properties, name) && cut(valueText(properties[name], partition)),
    })),
  ];
  return (
    <Panel
      title="Results"
      about={names.length > PROPERTIES_MAX && 'A click on a key shows the other properties.'}
      tools={<Pager trail={trail} next={next} onChange={setTrail} />}
    >
      <Answer to={page} height={300}>
        {() => (
          <Rows
            rows={rows}
            columns={columns}
            empty={
              next
                ? 'Nothing so far. The next page goes on looking.'
                : 'No entity matches. Capitals matter in kinds, properties and texts.'
            }
          />
        )}
      </Answer>
      <Drawer
        opened={Boolean(open)}
        onClose={() => setOpen(undefined)}
        position="right"
        size="lg"
        title={<b className="verbatim">{keyText(open?.entity.key)}</b>}
        closeButtonProps={{ 'aria-label': 'Close' }}
      >
        {open?.updateTime && <p className="quiet">Last written {clock(Date.parse(open.updateTime) / 1000)}</p>}
        <Rows
          rows={Object.entries(open?.entity.properties ?? {})}
          columns={propertyColumns(partition)}
          empty="No properties."
        />
        <Stack gap="xs" mt="md" align="start">
          <small className="quiet">
            The console changes no entities. In a terminal, strata put replaces this one, and this deletes it:
          </small>
          <Command>{deleteCommand(partition, open?.entity.key)}</Command>
        </Stack>
      </Drawer>
    </Panel>
  );
}
