// Which indexes a query reads, and what it cost if it was run too.
import { Stack } from '@mantine/core';
import { useAsk } from '@/api/client';
import { type Database, type ExecutionStats, explainMethod, gql, type IndexUsed } from '@/api/datastore';
import { count, distinct, duration } from '@/format';
import { Answer, Caveat } from '@/parts/Answer';
import { Facts } from '@/parts/marks';
import { Panel } from '@/parts/Page';
import { type Column, Rows } from '@/parts/Rows';
import { isAggregation } from './gql';
import { CreateIndex, Definition, MissingIndex } from './NewIndex';
import type { Sent } from './Results';

const COLUMNS: Column<IndexUsed>[] = [
  { head: 'Index', show: index => index.properties, wraps: true, plain: 'data' },
  { head: 'Scope', show: index => index.query_scope },
  { head: 'In memory', show: index => index.in_memory ?? <span className="quiet">nothing</span> },
];

export function Plan({ partition, text, adHoc, onAdHoc, analyze }: Sent & { analyze: boolean }) {
  const request = { ...partition, ...gql(text), explainOptions: { analyze } };
  const asked = useAsk(explainMethod(adHoc, isAggregation(text)), request, 0);
  return (
    <Panel
      title="Plan"
      about={
        analyze
          ? 'The indexes that the query read, and what that cost.'
          : 'The indexes that the query would read. It was not run.'
      }
    >
      <Answer to={asked}>
        {({ batch, explainMetrics: { planSummary: { indexesUsed = [] } = {}, executionStats } }) => (
          <>
            <Rows rows={indexesUsed} columns={COLUMNS} empty="The server names no index for this query." />
            {executionStats && <Cost {...executionStats} />}
            {batch?.moreResults === 'NOT_FINISHED' && (
              <Caveat text="These numbers are of the first batch only. More batches follow, so the whole query costs more." />
            )}
            <Recommended database={partition} indexes={indexesUsed} />
          </>
        )}
      </Answer>
      <MissingIndex database={partition} error={asked.error} onAdHoc={onAdHoc} />
    </Panel>
  );
}

const Cost = ({ resultsReturned, executionDuration = '0s', debugStats }: ExecutionStats) => (
  <div data-plain="leaf">
    <Facts
      of={{
        'Results returned': count(resultsReturned),
        'Entities scanned': count(debugStats?.documents_scanned),
        'Index entries scanned': count(debugStats?.index_entries_scanned),
        Duration: duration(parseFloat(executionDuration) * 1e9),
      }}
    />
  </div>
);

/** A query with OR may lack an index for each of its branches. */
const Recommended = ({ database, indexes }: { database: Database; indexes: IndexUsed[] }) =>
  distinct(indexes.flatMap(index => index.recommended_index ?? [])).map(definition => (
    <Stack key={definition} align="start" gap="xs">
      <p>
        With this entry of index.yaml, the query would{' '}
        {indexes.some(index => index.recommended_index === definition && index.in_memory)
          ? 'need no work in memory'
          : 'scan fewer index entries'}
        :
      </p>
      <Definition text={definition} />
      <CreateIndex database={database} definition={definition} />
    </Stack>
  ));
