// The kinds of a namespace with their sizes. Entities are counted now. Bytes come from statistics, which may be hours old.
import { Chip, Group } from '@mantine/core';
import useSWR from 'swr';
import { call, useAsk } from '@/api/client';
import { gql, gqlName, type Partition, type Properties, RunAggregation, RunQuery } from '@/api/datastore';
import { bytes, count } from '@/format';
import { Clock } from '@/parts/Figure';
import { keyOf } from './Names';

const COUNT_MAX = 100_000;

// One count runs at a time, so that the page's other questions do not wait behind them.
let lastCount: Promise<unknown> = Promise.resolve();
async function countOf(partition: Partition, kind: string) {
  const query = gql(`SELECT COUNT_UP_TO(${COUNT_MAX + 1}) AS n FROM ${gqlName(kind)}`);
  const turn = lastCount.then(() => call(RunAggregation, { ...partition, ...query }));
  lastCount = turn.catch(() => {});
  return Number((await turn).batch.aggregationResults[0].aggregateProperties.n.integerValue);
}

type Props = {
  partition: Partition;
  /** One page of them, in order. */
  kinds: string[];
  chosen: string;
  /** The database has namespaces. Only then does each have statistics of its own. */
  namespaced: boolean;
  onChoose: (kind: string) => void;
};

export function KindChips({ partition, kinds, chosen, namespaced, onChoose }: Props) {
  const table = namespaced ? '__Stat_Ns_Kind__' : '__Stat_Kind__';
  const query = gql(`SELECT * FROM ${table} WHERE __key__ >= ${keyOf(table, kinds[0] ?? chosen)}`);
  const found = useAsk(RunQuery, { ...partition, ...query }, 0).data?.batch.entityResults ?? [];
  const statistics = new Map(found.map(({ entity }) => [entity.key?.path[0].name, entity.properties]));
  const taken = found[0]?.entity.properties?.timestamp?.timestampValue;
  return (
    <>
      <Group gap="xs" mah={150} p={3} className="scrolls" data-plain="data">
        {kinds.map(name => (
          <Chip
            key={name}
            type="radio"
            name="kind"
            variant="outline"
            checked={name === chosen}
            onChange={() => onChoose(name)}
          >
            <span className="verbatim">{name}</span>
            <Size partition={partition} kind={name} statistic={statistics.get(name)} />
          </Chip>
        ))}
      </Group>
      <small className="quiet">
        Entities are counted when the page opens, and after a change made here.{' '}
        {taken ? (
          <>
            Bytes, which include indexes, and counts with “about” are as of <Clock at={Date.parse(taken) / 1000} />.
          </>
        ) : (
          'Bytes follow with the first statistics, some minutes after the first write.'
        )}
      </small>
    </>
  );
}

function Size({ partition, kind, statistic }: { partition: Partition; kind: string; statistic?: Properties }) {
  const { data: n } = useSWR(['count', partition, kind], () => countOf(partition, kind), {
    revalidateOnFocus: false,
    shouldRetryOnError: false,
    dedupingInterval: 0,
  });
  const old = Number(statistic?.count?.integerValue);
  function entities() {
    if (n === undefined) return old ? `about ${count(old)}` : '';
    if (n <= COUNT_MAX) return count(n);
    return old > COUNT_MAX ? `about ${count(old)}` : `over ${count(COUNT_MAX)}`;
  }
  const text = [entities(), statistic && bytes(statistic.bytes?.integerValue)].filter(Boolean).join(' · ');
  return (
    text && (
      <small className="quiet" style={{ marginLeft: '0.5rem' }}>
        {text}
      </small>
    )
  );
}
