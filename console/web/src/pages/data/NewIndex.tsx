// Creates a composite index: from a form, or for a query that lacks it.
import { Button, Checkbox, Group, NativeSelect, Stack, TextInput } from '@mantine/core';
import { useState } from 'react';
import { call, Failure } from '@/api/client';
import { type Database, LoadIndexes } from '@/api/datastore';
import { Action } from '@/parts/Action';
import { databaseName } from './DataPage';
import { AddButton, RemoveButton } from './Fields';

const base64 = (text: string) =>
  btoa(Array.from(new TextEncoder().encode(text), byte => String.fromCharCode(byte)).join(''));
const scalar = (text: string) => (/^[a-z_][\w.]*$/i.test(text) ? text : JSON.stringify(text));
const effect = (database: Database, subject = 'It') =>
  `${subject} is built from the entities in ${databaseName(database)}, and each later write keeps it up to date.`;

/** Loading an index that exists changes nothing. */
async function load({ projectId, databaseId }: Database, yaml: string) {
  await call(LoadIndexes, { projectId, databaseId, yaml: base64(yaml) }).catch((error: Failure) => {
    if (error.status !== 'DEADLINE_EXCEEDED') throw error;
    throw new Failure('The index is not ready yet. If the tab Indexes lists it, its build goes on.');
  });
}

/** `definition` is an entry of index.yaml. */
const create = (database: Database, definition: string) => load(database, `indexes:\n${definition}\n`);

export const Definition = ({ text }: { text: string }) => (
  <code className="verbatim" aria-label="Entry of index.yaml" role="note" data-plain="data">
    {text}
  </code>
);

export const CreateIndex = ({ database, definition }: { database: Database; definition: string }) => (
  <Action
    verb="Create index"
    question="Create the index that this query needs?"
    details={<Definition text={definition} />}
    run={() => create(database, definition)}
  >
    {effect(database)}
  </Action>
);

/** `yaml` is a whole index.yaml. */
export const CreateIndexes = ({ database, yaml, several }: { database: Database; yaml: string; several: boolean }) => (
  <Action
    small
    verb={several ? 'Create indexes' : 'Create index'}
    question={several ? 'Create these indexes?' : 'Create this index?'}
    details={<Definition text={yaml} />}
    run={() => load(database, yaml)}
  >
    {effect(database, several ? 'Each' : 'It')}
  </Action>
);

/** As in Google's service, the text of the error is the only place that has the definition. */
export function MissingIndex({
  database,
  error,
  onAdHoc,
}: {
  database: Database;
  error?: Failure;
  onAdHoc?: () => void;
}) {
  const definition = error?.status === 'FAILED_PRECONDITION' && error.message.match(/^- kind: .*/ms)?.[0];
  return (
    definition && (
      <Group gap="xs">
        <CreateIndex database={database} definition={definition} />
        {onAdHoc && (
          <Button variant="default" onClick={onAdHoc}>
            Try without creating an index
          </Button>
        )}
      </Group>
    )
  );
}

const UNNAMED = { name: '', direction: 'asc' };

export function NewIndex({ database }: { database: Database }) {
  const [kind, setKind] = useState('');
  const [ancestor, setAncestor] = useState(false);
  const [properties, setProperties] = useState([UNNAMED, UNNAMED]);
  const named = properties.filter(({ name }) => name);
  const definition = [
    `- kind: ${scalar(kind)}`,
    ...(ancestor ? ['  ancestor: yes'] : []),
    '  properties:',
    ...named.flatMap(({ name, direction }) => [
      `  - name: ${scalar(name)}`,
      ...(direction === 'desc' ? ['    direction: desc'] : []),
    ]),
  ].join('\n');

  async function run() {
    if (!kind || !named.length) throw new Error('An index needs a kind and properties.');
    await create(database, definition);
    setProperties([UNNAMED, UNNAMED]);
  }

  const directions = [
    { value: 'asc', label: 'Ascending' },
    { value: 'desc', label: 'Descending' },
  ];
  const form = (
    <Stack gap="xs">
      <TextInput size="xs" label="Kind" value={kind} onChange={event => setKind(event.target.value)} />
      {properties.map((property, i) => {
        const set = (change: object) => setProperties(properties.with(i, { ...property, ...change }));
        return (
          <Group key={i} gap="xs" wrap="nowrap">
            <TextInput
              size="xs"
              flex={1}
              aria-label={`Property ${i + 1}`}
              placeholder="Property"
              value={property.name}
              onChange={event => set({ name: event.target.value })}
            />
            <NativeSelect
              size="xs"
              aria-label={`Direction ${i + 1}`}
              data={directions}
              value={property.direction}
              onChange={event => set({ direction: event.target.value })}
            />
            <RemoveButton what={`row ${i + 1}`} onClick={() => setProperties(properties.toSpliced(i, 1))} />
          </Group>
        );
      })}
      <Group justify="space-between">
        <AddButton onClick={() => setProperties([...properties, UNNAMED])}>Add property</AddButton>
        <Checkbox
          radius="sm"
          size="xs"
          label="For queries with an ancestor"
          checked={ancestor}
          onChange={() => setAncestor(!ancestor)}
        />
      </Group>
      {kind && <Definition text={definition} />}
    </Stack>
  );
  return (
    <Action
      verb="Create index"
      question="Create a composite index?"
      details={form}
      typed={Boolean(kind || named.length)}
      run={run}
    >
      {effect(database)}
    </Action>
  );
}
