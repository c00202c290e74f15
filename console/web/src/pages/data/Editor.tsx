// The form that creates or changes an entity.
import { Button, Group, NativeSelect, Stack, TextInput } from '@mantine/core';
import { useRef, useState } from 'react';
import { call } from '@/api/client';
import { AllocateIds, type Found, type Key, type Value } from '@/api/datastore';
import { Action } from '@/parts/Action';
import { Caveat, Problem } from '@/parts/Answer';
import { type Column, Rows } from '@/parts/Rows';
import { DISCARD, useLeaveQuestion } from '@/parts/unsaved';
import { placeName } from './DataPage';
import {
  type Change,
  changesOf,
  draftsOf,
  firstProblem,
  integerOf,
  moved,
  type Place,
  propertiesOf,
  rebased,
} from './drafts';
import { Fields, PlaceInputs } from './Fields';
import { cut, indexingText, keyText, pathOf, typeOf, valueText } from './values';
import { type Conflict, databaseOf, homeOf, write } from './writes';

/** Without `first` the entity is new, and `like` has its place and kind to begin with. */
type Props = { like: Key; first?: Found; onSaved: (key: Key) => void; onCancel: () => void };

export function Editor({ like, first, onSaved, onCancel }: Props) {
  const [form, setForm] = useState<KeyForm>({
    place: like.partitionId,
    parent: '',
    kind: like.path[0].kind,
    by: 'auto',
    word: '',
  });
  // The key once it can no longer change, and the stored entity that a save replaces.
  const [base, setBase] = useState<{ key?: Key; found?: Found }>({ key: first?.entity.key, found: first });
  const [drafts, setDrafts] = useState(() => draftsOf(first?.entity.properties, like.partitionId));
  const [conflict, setConflict] = useState<Conflict & { key: Key }>();
  const allocated = useRef<{ form: KeyForm; key: Key; drafts: unknown }>(undefined);

  const { key, problem: keyProblem } = base.key ? { key: base.key, problem: undefined } : keyOf(form);
  const home = key.partitionId;
  const before = base.found?.entity.properties;
  const problem = keyProblem ?? firstProblem(drafts);
  const changes = problem ? [] : changesOf(before, drafts, home);
  const [untouched] = useState({ form, drafts });
  useLeaveQuestion((form !== untouched.form || drafts !== untouched.drafts) && DISCARD, onCancel);
  const merged =
    conflict?.stored && !problem ? rebased(drafts, before, conflict.stored.entity.properties, home) : undefined;

  // The id is chosen before the commit and kept, so a second try cannot create a second entity.
  async function completeKey() {
    if (base.key || form.by !== 'auto') return key;
    if (allocated.current?.form !== form)
      allocated.current = { form, drafts, key: (await call(AllocateIds, { ...databaseOf(key), keys: [key] })).keys[0] };
    return allocated.current.key;
  }

  async function save() {
    const entity = { key: await completeKey(), properties: propertiesOf(drafts) };
    const met = await write(
      entity.key,
      base.found ? { update: entity, baseVersion: base.found.version! } : { insert: entity },
    );
    // An earlier try, whose reply was lost, may have stored just this.
    const storedAlready = (stored: Found) =>
      base.found
        ? !changesOf(stored.entity.properties, drafts, home).length
        : allocated.current?.key === entity.key && allocated.current.drafts === drafts;
    if (!met || (met.stored && storedAlready(met.stored))) return onSaved(entity.key);
    setConflict({ ...met, key: entity.key });
  }

  function goOn({ stored, key }: Conflict & { key: Key }) {
    if (merged) setDrafts(merged.drafts);
    allocated.current = undefined;
    setBase({ key, found: stored });
    setConflict(undefined);
  }

  const verb = base.found ? 'Save' : 'Create';
  const named = base.key || form.by !== 'auto' ? cut(keyText(key)) : `an entity of the kind ${cut(form.kind)}`;
  return (
    <Stack>
      {conflict && (
        <Stack gap="xs" align="start" ref={scrollIntoView}>
          <Problem>{conflictText(conflict, base.found)}</Problem>
          {conflict.stored && (
            <Changes
              of={key}
              changes={changesOf(before, draftsOf(conflict.stored.entity.properties, home), home)}
              after="Stored now"
            />
          )}
          {!!merged?.replaced.length && (
            <Caveat
              text={`You have changed ${cut(merged.replaced.join(', '), 200)} too, so yours would replace what is stored now.`}
            />
          )}
          <Button variant="default" disabled={Boolean(problem)} onClick={() => goOn(conflict)}>
            {conflict.stored ? 'Put my changes on top of it' : 'Go on with a new entity'}
          </Button>
        </Stack>
      )}
      {!base.key && (
        <KeyInputs
          form={form}
          onChange={next => {
            setForm(next);
            setDrafts(moved(drafts, form.place, next.place));
            setConflict(undefined);
          }}
        />
      )}
      <Fields drafts={drafts} onChange={setDrafts} home={home} />
      <Group className="form-end" gap="xs" justify="end">
        <div style={{ flex: problem ? '1 1 10rem' : 1, overflowWrap: 'anywhere' }}>
          <Caveat text={problem && `To go on: ${cut(problem, 200)}`} />
        </div>
        <Button variant="default" onClick={onCancel}>
          Discard
        </Button>
        <Action
          main
          verb={verb}
          disabled={Boolean(problem || conflict || (base.found && !changes.length))}
          question={`${verb} ${named}?`}
          details={<Changes of={key} changes={changes} after="After" />}
          run={save}
        >
          It is written to {placeName(key)}, unless{' '}
          {base.found ? 'it has changed since you opened it' : 'an entity has that key'}.
        </Action>
      </Group>
    </Stack>
  );
}

const scrollIntoView = (element: HTMLElement | null) => element?.scrollIntoView({ block: 'center' });

function conflictText({ stored }: Conflict, base?: Found) {
  const what = !stored
    ? 'This entity has been deleted since you opened it.'
    : base
      ? 'This entity has changed since you opened it.'
      : 'An entity with this key exists already.';
  return `${what} This try wrote nothing. What you typed is still below.`;
}

function Changes({ of: key, changes, after }: { of: Key; changes: Change[]; after: string }) {
  const show = (value?: Value) =>
    value ? (
      <>
        {cut(valueText(value, homeOf(key)), 200)}{' '}
        <small className="quiet">
          {typeOf(value)}
          {indexingText(value)}
        </small>
      </>
    ) : (
      <small className="quiet">no property</small>
    );
  const columns: Column<Change>[] = [
    { head: 'Property', show: change => cut(change.name), plain: 'data' },
    { head: 'Before', show: change => show(change.before), wraps: true, plain: 'data' },
    { head: after, show: change => show(change.after), wraps: true, plain: 'data' },
  ];
  return (
    <div className="changes">
      <Rows
        rows={changes}
        columns={changes.some(change => change.before) ? columns : columns.toSpliced(1, 1)}
        first={12}
        empty="No property differs."
      />
    </div>
  );
}

/* ---- the key of a new entity ---- */

type KeyForm = { place: Place; parent: string; kind: string; by: string; word: string };

function keyOf({ place, parent, kind, by, word }: KeyForm): { key: Key; problem?: string } {
  const key: Key = { partitionId: place, path: [] };
  if (!place?.projectId) return { key, problem: 'Name the project.' };
  if (!kind) return { key, problem: 'Name the kind.' };
  if (by !== 'auto' && !word) return { key, problem: `Give the key its ${by}.` };
  try {
    const last = by === 'auto' ? { kind } : { kind, [by]: by === 'id' ? integerOf(word) : word };
    return { key: { ...key, path: [...(parent ? pathOf(parent) : []), last] } };
  } catch (error) {
    return { key, problem: (error as Error).message };
  }
}

function KeyInputs({ form, onChange }: { form: KeyForm; onChange: (form: KeyForm) => void }) {
  const bound = (field: 'parent' | 'kind' | 'by' | 'word') => ({
    size: 'xs',
    value: form[field],
    onChange: (event: { target: { value: string } }) => onChange({ ...form, [field]: event.target.value }),
  });
  const ways = [
    { value: 'auto', label: 'Automatic id' },
    { value: 'name', label: 'Name' },
    { value: 'id', label: 'Numeric id' },
  ];
  return (
    <Stack gap="xs" pb="md" style={{ borderBottom: '1px solid var(--line)' }}>
      <PlaceInputs place={form.place} onChange={place => onChange({ ...form, place })} />
      <div className="thirds">
        <TextInput label="Kind" data-autofocus {...bound('kind')} />
        <NativeSelect label="Identifier" data={ways} {...bound('by')} />
        {form.by !== 'auto' && <TextInput label={`Key ${form.by}`} {...bound('word')} />}
      </div>
      <TextInput label="Parent key" placeholder="None, or a key such as List/home" {...bound('parent')} />
    </Stack>
  );
}
