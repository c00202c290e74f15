// The kinds of a database, a query of one, and the entity that is open.
import { Button, Group, NativeSelect } from '@mantine/core';
import { Plus } from 'lucide-react';
import { type ReactNode, useState } from 'react';
import type { Database, Found, Key } from '@/api/datastore';
import { distinct } from '@/format';
import { Answer, Caveat, Empty } from '@/parts/Answer';
import { Panel } from '@/parts/Page';
import { type Parameters, READ_ONLY, useParameters, usePinned } from '@/paths';
import { databaseOf, DataPage, namespaceIdOf, namespaceName } from './DataPage';
import { EntityDrawer, type Opened } from './EntityDrawer';
import { KindChips } from './KindChips';
import { namesOf, useNames } from './Names';
import { QueryBox } from './QueryBox';
import { cut, isReserved, keyText, pathOf } from './values';

/** The drawer is outside of all that depends on the cluster's answers, so no answer takes away what was typed. */
export function EntitiesPage() {
  const [parameters, set] = useParameters();
  // The address names a stored entity. A new one has no key yet, and Datastore's own cannot be looked up.
  const [unlinked, setUnlinked] = useState<Opened>();
  const linked = linkedKey(parameters);
  const opened = unlinked ?? (linked.key && { found: { entity: { key: linked.key } } });
  function open(found: Found) {
    if (isReserved(found.entity.key!)) setUnlinked({ found });
    else set({ entity: keyText(found.entity.key) });
  }
  function close() {
    setUnlinked(undefined);
    set({ entity: '' });
  }
  function show({ partitionId: { projectId, databaseId = '', namespaceId } = {}, path }: Key) {
    const place = {
      database: `${projectId}/${databaseId}`,
      namespace: namespaceName(namespaceId),
      kind: path.at(-1)!.kind,
    };
    const elsewhere = Object.entries(place).some(([name, value]) => parameters[name] !== value);
    if (elsewhere) set({ ...place, gql: '', plan: '' }, { push: true });
  }
  const create = (place: Key['partitionId'], kind = '') => (
    <Button
      leftSection={<Plus size={16} />}
      disabled={READ_ONLY}
      onClick={() => setUnlinked({ like: { partitionId: place, path: [{ kind }] } })}
    >
      New entity
    </Button>
  );
  return (
    <>
      <DataPage first={create({ projectId: '' })}>
        {database => (
          <>
            <Caveat text={linked.problem} />
            <Kinds database={database} create={create} onOpen={open} />
          </>
        )}
      </DataPage>
      {opened && <EntityDrawer key={JSON.stringify(opened)} opened={opened} onCreated={show} onClose={close} />}
    </>
  );
}

function linkedKey({ database, namespace, entity }: Parameters): { key?: Key; problem?: string } {
  if (!database || !namespace || !entity) return {};
  try {
    return {
      key: { partitionId: { ...databaseOf(database), namespaceId: namespaceIdOf(namespace) }, path: pathOf(entity) },
    };
  } catch (error) {
    return { problem: `The address names no entity. ${(error as Error).message}` };
  }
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
  const namespaceId = namespaceIdOf(parameters.namespace ?? listed[0] ?? '');
  const namespaced = [...listed, namespaceId].some(Boolean);
  const spaces = distinct([...namespaces.names, namespaceId]); // a link may name one that is not listed
  const partition = { ...database, partitionId: { namespaceId } };
  const kinds = useNames(namespaces.first.data ? partition : null, '__kind__');
  const list = kinds.first;
  const known = namesOf(list.data?.batch);
  const kind = parameters.kind ?? known.at(0);
  const isListed = (name: string) => kinds.finder || known.includes(name) || isReserved({ path: [{ kind: name }] });
  usePinned({ namespace: namespaces.first.data && namespaceName(namespaceId), kind });
  const choice = namespaced && (
    <NativeSelect
      aria-label="Namespace"
      value={namespaceId}
      data={spaces.map(value => ({ value, label: `Namespace ${namespaceName(value)}` }))}
      onChange={event => set({ namespace: namespaceName(event.target.value) }, { push: true })}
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
        {kind && list.data && !isListed(kind) && (
          <Caveat text={`This namespace has no entities of the kind “${cut(kind)}”.`} />
        )}
        <Answer to={namespaces.first.data ? list : namespaces.first} height={28}>
          {() =>
            kind && known.length ? (
              <KindChips
                partition={partition}
                kinds={kinds.names}
                chosen={kind}
                namespaced={namespaced}
                onChoose={name => set({ kind: name, gql: '', plan: '' }, { push: true })}
              />
            ) : (
              <Empty>There are no entities here.</Empty>
            )
          }
        </Answer>
      </Panel>
      {kind && parameters.namespace && (
        <QueryBox key={`${namespaceId}/${kind}`} partition={partition} kind={kind} onOpen={onOpen} />
      )}
    </>
  );
}
