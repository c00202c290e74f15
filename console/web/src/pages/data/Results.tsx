// The results of a query, page by page.
import { Group } from '@mantine/core';
import { useState } from 'react';
import { useAsk } from '@/api/client';
import {
  aggregationMethod,
  type Found,
  gql,
  type Partition,
  type Query,
  queryMethod,
  restOf,
  type Value,
} from '@/api/datastore';
import { distinct } from '@/format';
import { Answer, Caveat } from '@/parts/Answer';
import { Panel } from '@/parts/Page';
import { type Column, Pager, Rows } from '@/parts/Rows';
import { useDownload } from './Download';
import { isAggregation } from './gql';
import { MissingIndex } from './NewIndex';
import { PropertyRows } from './PropertyRows';
import { cut, keyText, valueText } from './values';

/** A query as it was sent. `onAdHoc` sends it again, without the index that it lacks. */
export type Sent = { partition: Partition; text: string; adHoc: boolean; onAdHoc?: () => void };

type Props = Sent & {
  onOpen: (found: Found) => void;
  onSort: (property?: string, descending?: boolean) => void;
};

const PAGE = 25;
const PROPERTIES_MAX = 30;

const isSortable = (value: Value): boolean =>
  !value.excludeFromIndexes &&
  (value.arrayValue ? (value.arrayValue.values ?? []).some(isSortable) : !value.entityValue);

export const Results = (props: Props) =>
  isAggregation(props.text) ? <Aggregates {...props} /> : <Entities {...props} />;

function Aggregates({ partition, text, adHoc, onAdHoc }: Props) {
  const asked = useAsk(aggregationMethod(adHoc), { ...partition, ...gql(text) }, 0);
  return (
    <Panel title="Results">
      <Answer to={asked}>
        {({ batch }) => <PropertyRows properties={batch.aggregationResults[0].aggregateProperties} home={partition} />}
      </Answer>
      <MissingIndex database={partition} error={asked.error} onAdHoc={onAdHoc} />
    </Panel>
  );
}

function Entities({ partition, text, adHoc, onAdHoc, onOpen, onSort }: Props) {
  const [trail, setTrail] = useState<Query[]>([]);
  // The server answers GQL with the query as a message. Later pages use that, and ask for one entity more than they show.
  const rest = trail.at(-1);
  const page = useAsk(
    queryMethod(adHoc),
    { ...partition, ...(rest ? { query: { ...rest, limit: Math.min(rest.limit ?? Infinity, PAGE + 1) } } : gql(text)) },
    0,
  );
  const next = page.data && restOf(rest ?? page.data.query ?? {}, page.data.batch, PAGE);
  const download = useDownload(partition, text, adHoc);
  const rows = page.data?.batch.entityResults?.slice(0, PAGE) ?? [];
  const names = distinct(rows.flatMap(({ entity }) => Object.keys(entity.properties ?? {}))).sort();
  const order = (rest ?? page.data?.query)?.order?.[0];
  // Each click leads on: ascending, descending, unsorted.
  function sortingOf(name: string): Column<Found>['sorting'] {
    if (order?.property.name !== name) return { next: () => onSort(name) };
    if (order.direction === 'DESCENDING') return { now: 'descending', next: () => onSort() };
    return { now: 'ascending', next: () => onSort(name, true) };
  }
  const hasIndex = (name: string) =>
    rows.some(({ entity: { properties = {} } }) => Object.hasOwn(properties, name) && isSortable(properties[name]));
  const columns: Column<Found>[] = [
    {
      head: 'Key',
      sorting: sortingOf('__key__'),
      plain: 'data',
      show: found => (
        <button className="plain" style={{ color: 'var(--accent)' }} onClick={() => onOpen(found)}>
          {cut(keyText(found.entity.key))}
        </button>
      ),
    },
    ...names.slice(0, PROPERTIES_MAX).map(name => ({
      head: cut(name),
      sorting: hasIndex(name) ? sortingOf(name) : undefined,
      plain: 'data' as const,
      show: ({ entity: { properties = {} } }: Found) =>
        Object.hasOwn(properties, name) && cut(valueText(properties[name], partition)),
    })),
  ];
  return (
    <Panel
      title="Results"
      about={
        order && order.property.name !== '__key__'
          ? 'Sorting leaves out the entities in which that property is missing or not indexed.'
          : 'A click on a key opens the entity. A click on the head of an indexed column sorts.'
      }
      tools={
        <Group gap="xs">
          <Pager trail={trail} next={next} onChange={setTrail} />
          {(rows.length > 0 || next || rest) && download.menu}
        </Group>
      }
    >
      {download.notice}
      {names.length > PROPERTIES_MAX && (
        <Caveat
          text={`The table has only ${PROPERTIES_MAX} of ${names.length} properties. A click on a key shows all.`}
        />
      )}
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
      <MissingIndex database={partition} error={page.error} onAdHoc={onAdHoc} />
    </Panel>
  );
}
