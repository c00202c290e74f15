// Kinds, and a box for GQL. The query is not in the address: it may build an index, so no link may run one.
import { Button, Chip, Group, NativeSelect, Textarea } from '@mantine/core';
import { getHotkeyHandler } from '@mantine/hooks';
import { useState } from 'react';
import { useAsk } from '@/api/client';
import { type Batch, type Database, gql, gqlName, type Partition, RunQuery } from '@/api/datastore';
import { distinct } from '@/format';
import { Answer, Caveat, Empty } from '@/parts/Answer';
import { Panel } from '@/parts/Page';
import { useParameters } from '@/paths';
import { DataPage } from './DataPage';
import { Results } from './Results';

const namesOf = (batch?: Batch) => batch?.entityResults?.map(({ entity }) => entity.key?.path[0].name ?? '') ?? [];

export const EntitiesPage = () => <DataPage>{database => <Kinds {...database} />}</DataPage>;

function Kinds(database: Database) {
  const [parameters, set] = useParameters();
  const namespaces = useAsk(RunQuery, { ...database, ...gql('SELECT __key__ FROM __namespace__') }, 0);
  const listed = namesOf(namespaces.data?.batch);
  const namespaceId = parameters.namespace ?? listed[0] ?? '';
  const spaces = distinct([...listed, namespaceId]); // a link may name one that is not listed
  const partition = { ...database, partitionId: { namespaceId } };
  const list = useAsk(RunQuery, namespaces.data ? { ...partition, ...gql('SELECT __key__ FROM __kind__') } : null, 0);
  const kinds = namesOf(list.data?.batch).filter(name => !name.startsWith('__'));
  const kind = kinds.find(name => name === parameters.kind) ?? kinds.at(0);
  const choice = spaces.some(Boolean) && (
    <NativeSelect
      size="xs"
      aria-label="Namespace"
      value={namespaceId}
      data={spaces.map(value => ({ value, label: `Namespace ${value || '(default)'}` }))}
      onChange={event => set({ namespace: event.target.value })}
    />
  );
  return (
    <>
      <Panel title="Kinds" tools={choice}>
        {namespaces.data?.batch.moreResults === 'NOT_FINISHED' && (
          <Caveat text="The menu has only the first namespaces. For another, put namespace=NAME into this page's address." />
        )}
        <Answer to={namespaces.data ? list : namespaces} height={28}>
          {() =>
            kind ? (
              <Group gap="xs" mah={150} p={3} className="scrolls" data-plain="data">
                {kinds.map(name => (
                  <Chip
                    key={name}
                    type="radio"
                    name="kind"
                    checked={name === kind}
                    onChange={() => set({ kind: name })}
                  >
                    <span className="verbatim">{name}</span>
                  </Chip>
                ))}
              </Group>
            ) : (
              <Empty>There are no entities here.</Empty>
            )
          }
        </Answer>
      </Panel>
      {kind && (
        <QueryBox key={`${namespaceId}/${kind}`} partition={partition} first={`SELECT * FROM ${gqlName(kind)}`} />
      )}
    </>
  );
}

function QueryBox({ partition, first }: { partition: Partition; first: string }) {
  const [text, setText] = useState(first);
  const [ran, setRan] = useState({ text, times: 0 });
  const run = () => setRan({ text: text.replace(/[;\s]+$/, ''), times: ran.times + 1 }); // GQL has no semicolon
  return (
    <>
      <Panel
        title="Query"
        about="GQL, such as … WHERE name = 'Bern' ORDER BY size DESC. Enter runs it, and Shift+Enter begins a new line. Its reads count for the project."
      >
        <Group align="start" gap="xs">
          <Textarea
            aria-label="GQL"
            flex={1}
            autosize
            spellCheck={false}
            styles={{ input: { fontFamily: 'var(--mantine-font-family-monospace)' } }}
            value={text}
            onChange={event => setText(event.target.value)}
            onKeyDown={getHotkeyHandler([
              ['Enter', run],
              ['mod+Enter', run],
            ])}
          />
          <Button onClick={run}>Run</Button>
        </Group>
      </Panel>
      <Results key={ran.times} partition={partition} text={ran.text} />
    </>
  );
}
