// The inputs for the properties of an entity, and for the elements of an array.
import './data.css';
import { ActionIcon, Button, Checkbox, Group, NativeSelect, Textarea, TextInput } from '@mantine/core';
import { Plus, X } from 'lucide-react';
import { type ReactNode, useState } from 'react';
import { count, plural } from '@/format';
import {
  type Draft,
  hasParts,
  isVector,
  nameProblems,
  newDraft,
  type Place,
  textProblem,
  TYPES,
  withText,
  withType,
} from './drafts';
import { keyText } from './values';

const SHOWN_FIRST = 50;
const AUTOSIZE_MAX = 5000; // measuring a longer text slows each keystroke
const OPEN_MAX = 100_000; // a browser takes seconds to lay out a text box with a megabyte

type Of = { draft: Draft; onChange: (draft: Draft) => void };

export const AddButton = ({ onClick, children }: { onClick: () => void; children: ReactNode }) => (
  <Button variant="default" size="xs" leftSection={<Plus size={14} />} onClick={onClick}>
    {children}
  </Button>
);

export const RemoveButton = ({ what, onClick }: { what: string; onClick: () => void }) => (
  <ActionIcon
    className="remove"
    variant="subtle"
    color="gray"
    size={30}
    aria-label={`Remove ${what}`}
    onClick={onClick}
  >
    <X size={16} />
  </ActionIcon>
);

export function TypeInput({ draft, onChange, without = [] }: Of & { without?: string[] }) {
  return (
    <NativeSelect
      className="type"
      size="xs"
      aria-label="Type"
      value={draft.type}
      data={Object.entries(TYPES).flatMap(([value, { label }]) => (without.includes(value) ? [] : { value, label }))}
      onChange={event => onChange(withType(draft, event.target.value))}
    />
  );
}

export function ValueInput({ draft, onChange, problem }: Of & { problem?: string }) {
  const { type, text, parts, escaped, stored } = draft;
  const [folded, setFolded] = useState(text.length > OPEN_MAX);
  const common = {
    className: 'value',
    size: 'xs',
    'aria-label': 'Value',
    value: text,
    onChange: (event: { target: { value: string } }) => onChange(withText(draft, event.target.value)),
  };
  if (type === 'boolean') return <NativeSelect {...common} data={['false', 'true']} />;
  if (type === 'null' || hasParts(draft)) {
    const key = type === 'entity' && keyText(stored?.entityValue?.key?.path && stored.entityValue.key);
    return (
      <small className="value quiet">{type === 'array' ? plural(parts.length, 'element') : key && `Key ${key}`}</small>
    );
  }
  if (folded && text.length > OPEN_MAX)
    return (
      <Button className="value" variant="default" size="xs" onClick={() => setFolded(false)}>
        Show this long value
      </Button>
    );
  return (
    <Textarea
      {...common}
      {...(text.length > AUTOSIZE_MAX ? { rows: 8 } : { autosize: true, maxRows: 8 })}
      spellCheck={false}
      placeholder={TYPES[type].hint}
      description={escaped && type === 'string' && 'As a JSON string, because it has control characters'}
      inputWrapperOrder={['input', 'description', 'error']}
      error={problem}
    />
  );
}

/** The project, database and namespace of a key. */
export function PlaceInputs({ place, onChange }: { place: Place; onChange: (place: Place) => void }) {
  const input = (label: string, field: keyof NonNullable<Place>, placeholder?: string) => (
    <TextInput
      size="xs"
      label={label}
      placeholder={placeholder}
      value={place?.[field] ?? ''}
      onChange={event => onChange({ ...place, [field]: event.target.value })}
    />
  );
  return (
    <div className="thirds">
      {input('Project', 'projectId')}
      {input('Database', 'databaseId', '(default)')}
      {input('Namespace', 'namespaceId', '(default)')}
    </div>
  );
}

/** An array has the flag on its elements. */
function IndexedInput({ draft, onChange, never }: Of & { never: boolean }) {
  const array = draft.type === 'array';
  const flags = array && draft.parts.length ? draft.parts.map(part => part.indexed) : [draft.indexed];
  const indexed = !flags.every(Boolean);
  return (
    <Checkbox
      className="indexed"
      radius="sm"
      size="xs"
      label="Indexed"
      disabled={never}
      checked={!never && !indexed}
      indeterminate={!never && indexed && flags.some(Boolean)}
      onChange={() =>
        onChange({ ...draft, indexed, parts: array ? draft.parts.map(part => ({ ...part, indexed })) : draft.parts })
      }
    />
  );
}

type Props = {
  drafts: Draft[];
  onChange: (drafts: Draft[]) => void;
  home: Place;
  /** The array that they are the elements of. */
  array?: Draft;
  /** An entity around them is not indexed. */
  excluded?: boolean;
};

export function Fields({ drafts, onChange, home, array, excluded = false }: Props) {
  const [shown, setShown] = useState(SHOWN_FIRST);
  const [added, setAdded] = useState<number[]>([]); // shown also at the end of a long list
  const ofNames = array ? [] : nameProblems(drafts);
  const visible = [...drafts.keys()].filter(i => i < shown || added.includes(drafts[i].id));

  function add() {
    const like = array && (drafts.at(-1) ?? { type: 'string', indexed: array.indexed });
    const draft = like ? { ...withType(newDraft(home), like.type), indexed: like.indexed } : newDraft(home);
    setAdded([...added, draft.id]);
    onChange([...drafts, draft]);
  }

  function field(i: number) {
    const draft = drafts[i];
    const of: Of = { draft, onChange: next => onChange(drafts.with(i, next)) };
    const what = array ? `element ${i + 1}` : `property ${draft.name}`;
    return (
      <div key={draft.id} role="group" aria-label={what} className="field">
        {array ? (
          <small className="name quiet">{count(i + 1)}</small>
        ) : (
          <TextInput
            className="name"
            size="xs"
            aria-label="Name"
            placeholder="Name"
            autoFocus={added.includes(draft.id)}
            value={draft.name}
            error={draft.name && ofNames[i]}
            onChange={event => of.onChange({ ...draft, name: event.target.value })}
          />
        )}
        <TypeInput {...of} without={array && ['array']} />
        <ValueInput {...of} problem={draft.text && textProblem(draft, excluded)} />
        <IndexedInput {...of} never={isVector(array ?? draft)} />
        <RemoveButton what={what} onClick={() => onChange(drafts.toSpliced(i, 1))} />
        {draft.type === 'key' && (
          <details className="inner">
            <summary className="quiet">Where the key points</summary>
            <PlaceInputs place={draft.place} onChange={place => of.onChange({ ...draft, place })} />
          </details>
        )}
        {hasParts(draft) && (
          <div className="inner">
            <Fields
              drafts={draft.parts}
              onChange={parts => of.onChange({ ...draft, parts })}
              home={home}
              array={draft.type === 'array' ? draft : undefined}
              excluded={excluded || (draft.type === 'entity' && !draft.indexed)}
            />
          </div>
        )}
      </div>
    );
  }

  return (
    <div className="fields" data-of={array ? 'array' : 'entity'}>
      {visible.map(field)}
      <Group gap="xs">
        <AddButton onClick={add}>{array ? 'Add element' : 'Add property'}</AddButton>
        {visible.length < drafts.length && (
          <Button variant="default" size="xs" onClick={() => setShown(2 * shown)}>
            Show more of {count(drafts.length)}
          </Button>
        )}
      </Group>
    </div>
  );
}
