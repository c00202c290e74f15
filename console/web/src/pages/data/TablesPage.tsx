// Tables, their families and tablets, and the servers that have them.
import { useState } from 'react';
import { Link } from 'wouter';
import { useAsk } from '@/api/client';
import { ListTables, type Table, type Tablet } from '@/api/console';
import { bytes, count, plural } from '@/format';
import { Answer, Empty } from '@/parts/Answer';
import { Figure, Plain } from '@/parts/Figure';
import { MachineLink, ProcessLink, Tag } from '@/parts/marks';
import { Page, Panel } from '@/parts/Page';
import { type Column, numbers, Pager, Rows } from '@/parts/Rows';
import { withQuery } from '@/paths';
import { useTabs } from './DataPage';
import { Families } from './Families';
import { Views } from './Views';

const bound = (row: string | undefined, otherwise: string) =>
  row ? <code>{row}</code> : <span className="quiet">{otherwise}</span>;
const served = (field: keyof Tablet) => (tablet: Tablet) => (tablet.process ? tablet[field] : null);
const COLUMNS: Column<Tablet>[] = [
  {
    head: 'Rows',
    show: ({ start, end }) => (
      <>
        {bound(start, 'start')} … {bound(end, 'end')}
      </>
    ),
    wraps: true,
    plain: 'data',
  },
  {
    head: 'Server',
    show: ({ process }) => (process ? <ProcessLink name={process} /> : <Tag tone="bad">not served</Tag>),
  },
  { head: 'Machine', show: tablet => <MachineLink name={tablet.machine} /> },
  numbers('In memory', served('memoryBytes'), bytes, 'leaf'),
  numbers('In files', served('fileBytes'), bytes, 'leaf'),
  numbers('Files', served('files'), count, 'leaf'),
  numbers('Reads', served('reads'), count, () => '/performance/heat'),
  numbers('Writes', served('writes'), count, () => '/performance/heat'),
];

export function TablesPage() {
  const [trail, setTrail] = useState<string[]>([]);
  const page = useAsk(ListTables, { pageToken: trail.at(-1) }, 10);
  return (
    <Page
      title="Data"
      tabs={useTabs()}
      tools={<Pager trail={trail} next={page.data?.nextPageToken} onChange={setTrail} />}
    >
      <Views />
      <Answer to={page}>
        {({ tables }) =>
          tables?.map(table => <Tablets key={table.name} {...table} />) ?? <Empty>There are no tables.</Empty>
        }
      </Answer>
    </Page>
  );
}

function Tablets({ name, families = [], tablets = [], tabletCount = 0 }: Table) {
  const [, project, , instance, , table] = name.split('/');
  const own = project === 'strata' && instance === 'strata';
  const listed = tablets.length < tabletCount ? `, of which ${count(tablets.length)} are listed` : '';
  return (
    <Panel
      title={`${project} / ${instance} / ${table}`}
      about={
        <>
          <Figure parts={`#${name}`}>
            {plural(tabletCount, 'tablet')}
            {listed}
          </Figure>{' '}
          · families: <Plain is="data">{families.join(', ') || 'none'}</Plain> · calls count since a tablet last moved
        </>
      }
      tools={
        own ? (
          <Tag tone="quiet">the cluster's own</Tag>
        ) : (
          <Link href={withQuery('/data/rows', { table: name })}>Browse rows</Link>
        )
      }
    >
      {!own && <Families table={name} />}
      <div id={name}>
        <Rows rows={tablets} columns={COLUMNS} first={8} empty="The table is being made." />
      </div>
    </Panel>
  );
}
