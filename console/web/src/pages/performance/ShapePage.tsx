// One shape of query: its totals, its plots, and the index that it lacks.
import { Group } from '@mantine/core';
import { Link } from 'wouter';
import { useAsk } from '@/api/client';
import { ListQueries, type Queries, type Shape } from '@/api/queries';
import { clock, count, duration } from '@/format';
import { CreateIndex, Definition } from '@/pages/data/NewIndex';
import { Answer, Empty, Silent } from '@/parts/Answer';
import { Facts } from '@/parts/marks';
import { Columns, Page, Panel } from '@/parts/Page';
import { DATA_ONLY, useParameters } from '@/paths';
import { databaseOf, placeName, Plot, ShapeText, traceLink } from './shapes';

const ALL = 2 ** 31;

export function ShapePage({ id }: { id: string }) {
  const [{ project, database }] = useParameters();
  const asked = useAsk(ListQueries, { project, database, limit: ALL });
  return (
    <Page title="Query shape" tools={<Link href="/queries">All queries →</Link>}>
      <Answer to={asked} height={300}>
        {reply => {
          const shape = reply.shapes?.find(shape => shape.id === id);
          return (
            <>
              <Silent names={reply.silent} />
              {shape ? (
                <Details reply={reply} shape={shape} />
              ) : (
                <Empty>
                  No server has this shape. A server forgets its shapes when it restarts, and evicts some when it has
                  too many.
                </Empty>
              )}
            </>
          );
        }}
      </Answer>
    </Page>
  );
}

function Details({ reply, shape }: { reply: Queries; shape: Shape }) {
  const { calls = 1, totalNs = 0, errors, lastError, inMemoryCalls, missingIndex } = shape;
  const perCall = (total = 0, format = count) => `${format(total)}, or ${format(total / calls)} a call`;
  return (
    <>
      <Panel title="Totals">
        <ShapeText text={shape.shape} />
        <div data-plain="leaf">
          <Facts
            of={{
              [shape.api === 'bigtable' ? 'Instance' : 'Database']: placeName(shape),
              Calls: `${count(calls)}, from ${clock(shape.since)} to ${clock(shape.lastCall)}`,
              'Answered in memory': inMemoryCalls && count(inMemoryCalls),
              Errors: errors && `${count(errors)}, the last with ${lastError}`,
              'Total time': perCall(totalNs, duration),
              '99th percentile': duration(shape.p99Ns),
              'Rows read': perCall(shape.rowsRead),
              'Rows returned': perCall(shape.rowsReturned),
              'Index used': shape.indexes?.map(name => <div key={name}>{name}</div>),
              'Slowest kept trace': !DATA_ONLY && traceLink(shape),
            }}
          />
        </div>
      </Panel>
      <Columns>
        <Plot title="Time" of="stepNs" reply={reply} shapes={[shape]} nameOf={() => 'Time'} />
        <Plot title="Calls" of="stepCalls" reply={reply} shapes={[shape]} nameOf={() => 'Calls'} />
      </Columns>
      {missingIndex && (
        <Panel title="Missing index" about="As an entry of index.yaml">
          <Definition text={missingIndex} />
          <Group>
            <CreateIndex database={databaseOf(shape)} definition={missingIndex} />
          </Group>
        </Panel>
      )}
    </>
  );
}
