// The kinds of a database, a query of one, and the entity that is open.
import { Button, Group, NativeSelect } from '@mantine/core';
import { Plus } from 'lucide-react';
import { type ReactNode, useState } from 'react';
import type { Database, Found, Key } from '@/api/datastore';
import { distinct } from '@/format';
import { Answer, Caveat, Empty } from '@/parts/Answer';
import { Panel } from '@/parts/Page';
import { READ_ONLY, useParameters } from '@/paths';
import { DataPage } from './DataPage';
import { EntityDrawer, type Opened } from './EntityDrawer';
import { KindChips } from './KindChips';
import { namesOf, useNames } from './Names';
import { QueryBox } from './QueryBox';

/** The drawer is outside of all that depends on the cluster's answers, so no answer takes away what was typed. */
export function EntitiesPage() {
  const [, set] = useParameters();
  const [opened, setOpened] = useState<Opened>();
  const show = ({ partitionId: { projectId, databaseId = '', namespaceId } = {}, path }: Key) =>
    set({ database: `${projectId}/${databaseId}`, namespace: namespaceId, kind: path.at(-1)!.kind });
  const create = (place: Key['partitionId'], kind = '') => (
    <Button
      leftSection={<Plus size={16} />}
      disabled={READ_ONLY}
      onClick={() => setOpened({ like: { partitionId: place, path: [{ kind }] } })}
    >
      New entity
    </Button>
  );
  return (
    <>
      <DataPage first={create({ projectId: '' })}>
        {database => <Kinds database={database} create={create} onOpen={found => setOpened({ found })} />}
      </DataPage>
      {opened && <EntityDrawer opened={opened} onCreated={show} onClose={() => setOpened(undefined)} />}
    </>
  );
}

type KindsProps = {
  database: Database;
  create: (place: Key['partitionId'], kind?: string) => ReactNode;
  onOpen: (found: Found) => void;
};

function Kinds({ database, create, onOpen }: KindsProps) {
  const [parameters, set] = useParameters();
  const namespaces = useNames(database, '__namespace__');
  const listed = namesOf(namespaces.first.data?.batch);
  const namespaceId = parameters.namespace ?? listed[0] ?? '';
  const namespaced = [...listed, namespaceId].some(Boolean);
  const spaces = distinct([...namespaces.names, namespaceId]); // a link may name one that is not listed
  const partition = { ...database, partitionId: { namespaceId } };
  const kinds = useNames(namespaces.first.data ? partition : null, '__kind__');
  const list = kinds.first;
  const known = namesOf(list.data?.batch);
  const kind = parameters.kind && (kinds.finder || known.includes(parameters.kind)) ? parameters.kind : known.at(0);
  const choice = namespaced && (
    <NativeSelect
      aria-label="Namespace"
      value={namespaceId}
      data={spaces.map(value => ({ value, label: `Namespace ${value || '(default)'}` }))}
      onChange={event => set({ namespace: event.target.value })}
    />
  );
  return (
    <>
      <Panel
        title="Kinds"
        tools={
          <Group gap="xs">
            {namespaces.finder}
            {choice}
            {list.data && create({ ...database, namespaceId }, kind)}
          </Group>
        }
      >
        <Caveat text={namespaces.problem} />
        {kinds.finder}
        <Caveat text={kinds.problem} />
        <Answer to={namespaces.first.data ? list : namespaces.first} height={28}>
          {() =>
            kind ? (
              <KindChips
                partition={partition}
                kinds={kinds.names}
                chosen={kind}
                namespaced={namespaced}
                onChoose={name => set({ kind: name })}
              />
            ) : (
              <Empty>There are no entities here.</Empty>
            )
          }
        </Answer>
      </Panel>
      {kind && <QueryBox key={`${namespaceId}/${kind}`} partition={partition} kind={kind} onOpen={onOpen} />}
    </>
  );
}
