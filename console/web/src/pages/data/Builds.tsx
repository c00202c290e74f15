// The indexes that are being built or have failed, in all databases.
import { useAsk } from '@/api/client';
import { type Build, gql, gqlName, type Index, ListBuilds, RunAggregation } from '@/api/datastore';
import { count, period } from '@/format';
import { Answer, Empty } from '@/parts/Answer';
import { Meter } from '@/parts/marks';
import { Panel } from '@/parts/Page';
import { withQuery } from '@/paths';
import { databaseName } from './DataPage';

const STUCK_MS = 5000;
const COUNT_MAX = 1_000_000;

export const propertiesText = ({ properties = [], ancestor, vector }: Index) =>
  [
    ...(ancestor ? ['ancestor'] : []),
    ...properties.map(({ name, descending }) => (descending ? `${name} ↓` : name)),
    ...(vector ? [`${vector.name} (vector of ${vector.dimension})`] : []),
  ].join(', ');

/** Several queryservers may name one build. The one that has come furthest counts. */
function furthest(builds: Build[]) {
  const rank = ({ here, entities = '0' }: Build) => (here ? +entities : -1);
  const byName = new Map(
    builds.toSorted((a, b) => rank(a) - rank(b)).map(build => [`${databaseName(build)} ${build.index.id}`, build]),
  );
  return [...byName].sort(([a], [b]) => a.localeCompare(b));
}

export function Builds() {
  return (
    <Panel title="Index builds" about="In all databases">
      <Answer to={useAsk(ListBuilds, {}, 2)}>
        {({ builds }) =>
          builds ? (
            furthest(builds).map(([key, build]) => <Progress key={key} {...build} />)
          ) : (
            <Empty>No index is being built.</Empty>
          )
        }
      </Answer>
    </Panel>
  );
}

/** A build does not know how many entities lie ahead. So the page counts those of the default namespace, once. */
function Progress({ projectId, databaseId = '', index, entities = '0', stalledMs = '0', obstacle }: Build) {
  const query = gql(`SELECT COUNT_UP_TO(${COUNT_MAX}) AS n FROM ${gqlName(index.kind)}`);
  const counted = useAsk(RunAggregation, index.failure ? null : { projectId, databaseId, ...query }, 0).data;
  const all = Number(counted?.batch.aggregationResults[0].aggregateProperties.n.integerValue);
  const known = all >= +entities && all < COUNT_MAX;
  const trouble =
    index.failure ?? (+stalledMs > STUCK_MS && `No progress for ${period(+stalledMs / 1000)}: ${obstacle}`);
  return (
    <div>
      <Meter
        label={`${index.kind} (${propertiesText(index)}) in ${databaseName({ projectId, databaseId })}`}
        href={withQuery('/data/indexes', { database: `${projectId}/${databaseId}` })}
        parts={withQuery('/data', { database: `${projectId}/${databaseId}`, kind: index.kind })}
        part={entities}
        whole={known || trouble ? all : null}
        tone={trouble ? 'bad' : 'accent'}
        text={index.failure ? 'failed' : `${count(entities)}${known ? ` of about ${count(all)}` : ''} entities`}
      />
      <small className="toned" data-tone="bad" data-plain="quote">
        {trouble}
      </small>
    </div>
  );
}
