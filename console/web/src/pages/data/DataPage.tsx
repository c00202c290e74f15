// The frame of the pages about data, with the choice of a database.
import { NativeSelect } from '@mantine/core';
import { useSessionStorage } from '@mantine/hooks';
import { Fragment, type ReactNode, useEffect } from 'react';
import { Link } from 'wouter';
import { useAsk } from '@/api/client';
import { ListDatabases } from '@/api/console';
import type { Database, Key } from '@/api/datastore';
import { distinct } from '@/format';
import { Answer, Empty } from '@/parts/Answer';
import { Command } from '@/parts/marks';
import { Page } from '@/parts/Page';
import { type Parameters, useParameters, usePinned, withQuery } from '@/paths';

const TABS = {
  Entities: '/data',
  Indexes: '/data/indexes',
  Rows: '/data/rows',
  SQL: '/data/sql',
  Tables: '/data/tables',
};

/** Each tab passes on the places and queries of all tabs, so the way back through the tabs leads to the same data. */
export function useTabs() {
  const [{ database, namespace, kind, gql, plan, table, query }] = useParameters();
  const place = { database, namespace, kind, gql, plan, table, query };
  return Object.fromEntries(Object.entries(TABS).map(([name, path]) => [name, withQuery(path, place)]));
}

/** An address has no empty values, and no namespace can have this name. */
const DEFAULT_NAMESPACE = '(default)';
export const namespaceName = (namespaceId?: string) => namespaceId || DEFAULT_NAMESPACE;
export const namespaceIdOf = (name: string) => (name === DEFAULT_NAMESPACE ? '' : name);

export const databaseName = ({ projectId, databaseId }: Database) => `${projectId} / ${databaseId || '(default)'}`;

/** Where a key lies. */
export const placeName = ({ partitionId: { projectId = '', databaseId, namespaceId } = {} }: Key) =>
  `${databaseName({ projectId, databaseId })}, ${namespaceId ? `namespace ${namespaceId}` : 'default namespace'}`;

export function databaseOf(name: string): Database {
  const [projectId, databaseId] = name.split('/');
  return { projectId, databaseId };
}

/** `first` is a button that stores something while there is no database. */
type Props = { first?: ReactNode; children: (database: Database) => ReactNode };

export function DataPage({ first, children }: Props) {
  const [parameters, set] = useParameters();
  const { database, namespace, kind, gql, plan } = parameters;
  const [last, setLast] = useSessionStorage<Parameters>({
    key: 'place',
    defaultValue: {},
    getInitialValueInEffect: false,
  });
  const list = useAsk(ListDatabases, {}, 30);
  const all = list.data?.databases?.toSorted() ?? [];
  // An address without a database, as in the menu, leads to the last place. The children wait until the address has it.
  const start: Parameters = all.includes(last.database ?? '') ? last : { database: all.at(0) };
  const chosen = database ?? start.database;
  usePinned(database ? {} : { ...start, ...(kind && { gql: '', plan: '' }), ...parameters });
  useEffect(() => {
    if (database) setLast({ database, namespace, kind, gql, plan });
  }, [database, namespace, kind, gql, plan]);

  const choice = chosen && !list.data?.noDatastore && (
    <NativeSelect
      aria-label="Project and database"
      value={chosen}
      onChange={event =>
        set({ database: event.target.value, namespace: '', kind: '', gql: '', plan: '' }, { push: true })
      }
      data={distinct([...all, chosen]).map(value => ({ value, label: databaseName(databaseOf(value)) }))}
    />
  );
  return (
    <Page title="Data" tabs={useTabs()} tools={choice || (list.data && !list.data.noDatastore && first)}>
      <Answer to={list}>
        {() =>
          list.data?.noDatastore ? (
            <Empty>
              Datastore is not served here. Bigtable's data is under <Link href="/data/rows">Rows</Link>.
            </Empty>
          ) : chosen ? (
            database && <Fragment key={database}>{children(databaseOf(database))}</Fragment>
          ) : (
            <Empty>
              No project has stored anything yet. Try <Command>{`strata put Task/1 '{"done": false}'`}</Command>
            </Empty>
          )
        }
      </Answer>
    </Page>
  );
}
