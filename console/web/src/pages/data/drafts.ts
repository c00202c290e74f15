// A value while a person edits it, and the way back to a value. What was not touched goes back as it came.
import type { Key, Properties, Value } from '@/api/datastore';
import { distinct } from '@/format';
import { keyText, pathOf, typeOf } from './values';

export type Place = Key['partitionId'];
export type Draft = {
  /** Stays while its neighbours come and go. */
  id: number;
  /** Of a property. An element of an array has none. */
  name: string;
  type: string;
  text: string;
  indexed: boolean;
  /** Of an array or an entity. */
  parts: Draft[];
  /** Of a key. */
  place: Place;
  /** The text is a JSON string, because a text box would lose or hide some of its characters. */
  escaped?: boolean;
  stored?: Value;
  /** The text that a change of type has replaced. It is kept until a person types another. */
  formerText?: string;
  /** The parts that it had as an array or as an entity, while it has another type. */
  formerParts?: Record<string, Draft[]>;
};

const INDEXED_BYTES_MAX = 1500;
const TIMESTAMP = /^(\d{4}-\d\d-\d\d)T([01]\d|2[0-3]):[0-5]\d:[0-5]\d(\.\d{1,6})?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$/;
const DECIMAL = /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i;

function need(holds: unknown, otherwise: string): asserts holds {
  if (!holds) throw new Error(otherwise);
}

function attempt<T>(work: () => T) {
  try {
    return work();
  } catch {
    return undefined;
  }
}

export function integerOf(text: string) {
  need(/^[+-]?\d+$/.test(text), 'An integer has only digits, and perhaps a sign.');
  need(BigInt.asIntN(64, BigInt(text)) === BigInt(text), 'This does not fit into 64 bits.');
  return BigInt(text).toString();
}

function doubleOf(text: string) {
  if (/^(NaN|-?Infinity)$/.test(text)) return text;
  need(DECIMAL.test(text) && Number.isFinite(+text), 'A double looks like 1.5, -2e10, NaN, Infinity or -Infinity.');
  return +text;
}

function timestampOf(text: string) {
  const day = text.match(TIMESTAMP)?.[1];
  need(day && new Date(day).toJSON()?.startsWith(day), 'A timestamp looks like 2030-01-31T12:00:00.123456Z.');
  return text;
}

function blobOf(text: string) {
  const base64 = attempt(() => btoa(atob(text.replaceAll('-', '+').replaceAll('_', '/'))));
  need(base64 !== undefined, 'A blob is written in base64.');
  return base64;
}

function pointOf(text: string) {
  const parts = text.split(',').map(part => part.trim());
  const [latitude, longitude] = parts.map(Number);
  need(parts.length === 2 && parts.every(part => DECIMAL.test(part)), 'A geo point looks like 46.95, 7.45.');
  need(Math.abs(latitude) <= 90 && Math.abs(longitude) <= 180, 'Latitudes end at ±90, and longitudes at ±180.');
  return { latitude, longitude };
}

function stringOf({ text, escaped }: Draft) {
  const string = escaped ? attempt(() => JSON.parse(text)) : text;
  need(typeof string === 'string', 'This text has control characters, so it is written as a JSON string.');
  return string;
}

/** `first` is the text of a new value. `read` throws an error that says what a text should look like. */
export const TYPES: Record<string, { label: string; hint?: string; first?: () => string; read(draft: Draft): Value }> =
  {
    string: { label: 'String', read: draft => ({ stringValue: stringOf(draft) }) },
    integer: { label: 'Integer', first: () => '0', read: ({ text }) => ({ integerValue: integerOf(text.trim()) }) },
    double: { label: 'Double', first: () => '0', read: ({ text }) => ({ doubleValue: doubleOf(text.trim()) }) },
    boolean: {
      label: 'Boolean',
      first: () => 'false',
      read({ text }) {
        need(text === 'true' || text === 'false', 'A boolean is true or false.');
        return { booleanValue: text === 'true' };
      },
    },
    timestamp: {
      label: 'Timestamp',
      first: () => new Date().toISOString(),
      read: ({ text }) => ({ timestampValue: timestampOf(text.trim()) }),
    },
    key: {
      label: 'Key',
      hint: 'Kind/name',
      read: ({ text, place }) => ({ keyValue: { partitionId: place, path: pathOf(text) } }),
    },
    blob: { label: 'Blob', hint: 'base64', read: ({ text }) => ({ blobValue: blobOf(text) }) },
    geoPoint: {
      label: 'Geo point',
      hint: 'latitude, longitude',
      read: ({ text }) => ({ geoPointValue: pointOf(text) }),
    },
    array: { label: 'Array', read: ({ parts }) => ({ arrayValue: { values: parts.map(valueOf) } }) },
    entity: {
      label: 'Entity',
      read: ({ parts, stored }) => ({
        entityValue: { key: stored?.entityValue?.key, properties: propertiesOf(parts) },
      }),
    },
    null: { label: 'Null', read: () => ({ nullValue: null }) },
  };

export const hasParts = ({ type }: Draft) => type === 'array' || type === 'entity';

/* ---- from values ---- */

let lastId = 0;
export const newDraft = (place: Place): Draft => ({
  id: ++lastId,
  name: '',
  type: 'string',
  text: '',
  indexed: true,
  parts: [],
  place,
});

const numberText = (n: number | string = 0) => (Object.is(n, -0) ? '-0' : String(n));
const needsEscapes = (text = '') => /[^\t\n -\uffff]/.test(text);

function textOf(value: Value) {
  const { stringValue, doubleValue, keyValue, geoPointValue: point } = value;
  if (needsEscapes(stringValue)) return JSON.stringify(stringValue);
  if (doubleValue !== undefined) return numberText(doubleValue);
  if (point) return `${numberText(point.latitude)}, ${numberText(point.longitude)}`;
  if (keyValue) return keyText(keyValue);
  return String(
    stringValue ?? value.integerValue ?? value.booleanValue ?? value.timestampValue ?? value.blobValue ?? '',
  );
}

function draftOf(name: string, stored: Value, home: Place): Draft {
  return {
    ...newDraft(stored.keyValue?.partitionId ?? home),
    name,
    type: typeOf(stored),
    text: textOf(stored),
    escaped: needsEscapes(stored.stringValue),
    indexed: !stored.excludeFromIndexes,
    parts:
      stored.arrayValue?.values?.map(one => draftOf('', one, home)) ?? draftsOf(stored.entityValue?.properties, home),
    stored,
  };
}

export const draftsOf = (properties: Properties | undefined, home: Place) =>
  Object.keys(properties ?? {})
    .sort()
    .map(name => draftOf(name, properties![name], home));

/** The text stays if it is a value of the new type too. Whatever does not fit comes back with its type. */
export function withType(draft: Draft, type: string): Draft {
  const text = draft.formerText ?? draft.text;
  const { [type]: parts = [], ...formerParts } = { ...draft.formerParts, [draft.type]: draft.parts };
  const next = { ...draft, type, text, parts, formerParts, formerText: undefined };
  if (hasParts(next) || attempt(() => TYPES[type].read(next))) return next;
  return { ...next, text: TYPES[type].first?.() ?? '', formerText: text };
}

/** After a person has typed. */
export const withText = (draft: Draft, text: string): Draft => ({
  ...draft,
  text,
  formerText: undefined,
  escaped: draft.escaped && draft.type === 'string',
});

/** A key points into its entity's place until it is given another, so it follows when that place changes. */
export const moved = (drafts: Draft[], from: Place, to: Place): Draft[] =>
  drafts.map(draft => ({
    ...draft,
    place: draft.place === from ? to : draft.place,
    parts: moved(draft.parts, from, to),
    formerParts: Object.fromEntries(
      Object.entries(draft.formerParts ?? {}).map(([type, parts]) => [type, moved(parts, from, to)]),
    ),
  }));

/* ---- to values ---- */

/** A vector is the only array with a flag of its own, and it is never indexed. */
export const isVector = ({ type, stored }: Draft) =>
  type === 'array' && !!stored?.arrayValue && !!stored.excludeFromIndexes;

/** A meaning belongs to a type: it says, for example, that a blob is compressed. */
export function valueOf(draft: Draft): Value {
  const { type, stored, indexed } = draft;
  return {
    ...TYPES[type].read(draft),
    meaning: stored && typeOf(stored) === type ? stored.meaning : undefined,
    excludeFromIndexes: (type === 'array' ? isVector(draft) : !indexed) || undefined,
  };
}

/** Unlike an assignment, fromEntries takes __proto__ for a name like any other. */
export const propertiesOf = (drafts: Draft[]): Properties =>
  Object.fromEntries(drafts.map(draft => [draft.name, valueOf(draft)]));

/** What is wrong with the text of one value. `excluded`: an entity around it is not indexed. */
export function textProblem(draft: Draft, excluded: boolean) {
  if (hasParts(draft)) return undefined;
  try {
    const { stringValue = '', blobValue } = TYPES[draft.type].read(draft);
    if (excluded || !draft.indexed) return undefined;
    const size = blobValue ? atob(blobValue).length : new TextEncoder().encode(stringValue).length;
    need(size <= INDEXED_BYTES_MAX, 'A value of over 1,500 bytes cannot be indexed.');
  } catch (error) {
    return (error as Error).message;
  }
}

/** What is wrong with each name of an entity's properties. */
export function nameProblems(drafts: Draft[]) {
  const seen = new Set<string>();
  return drafts.map(({ name }) => {
    if (!name) return 'A property needs a name.';
    if (seen.has(name)) return 'Another property has this name.';
    seen.add(name);
  });
}

/** The first problem of these values and their parts, after the name of its property. */
export function firstProblem(drafts: Draft[], named = true, excluded = false): string | undefined {
  const ofNames = named ? nameProblems(drafts) : [];
  for (const [i, draft] of drafts.entries()) {
    const entity = draft.type === 'entity';
    const problem =
      ofNames[i] ??
      textProblem(draft, excluded) ??
      firstProblem(draft.parts, entity, excluded || (entity && !draft.indexed));
    if (problem) return named && draft.name ? `${draft.name}: ${problem}` : problem;
  }
}

/* ---- changes ---- */

export type Change = { name: string; before?: Value; after?: Value };

/** Both sides pass through drafts, so that equal values have equal JSON. */
export function changesOf(stored: Properties | undefined, drafts: Draft[], home: Place): Change[] {
  const [before, after] = [draftsOf(stored, home), drafts].map(all => new Map(Object.entries(propertiesOf(all))));
  const json = (value?: Value) => JSON.stringify(value, (_, part) => (Object.is(part, -0) ? '-0' : part));
  return distinct([...after.keys(), ...before.keys()])
    .map(name => ({ name, before: before.get(name), after: after.get(name) }))
    .filter(change => json(change.before) !== json(change.after));
}

/**
 * Another writer's properties, with the changes that the drafts have made since `base`. Embedded entities are merged
 * property by property. Any other value counts as a whole, also an array, because its elements have no identity.
 * `replaced` has the paths that both writers have changed in different ways. There the drafts win.
 */
export function rebased(drafts: Draft[], base: Properties | undefined, theirs: Properties | undefined, home: Place) {
  const namesOf = (changes: Change[]) => new Set(changes.map(change => change.name));
  const stored = draftsOf(theirs, home);
  const mine = namesOf(changesOf(base, drafts, home));
  const differing = namesOf(changesOf(theirs, drafts, home));
  const contested = changesOf(base, stored, home).filter(({ name }) => mine.has(name) && differing.has(name));
  const merged = new Map<string, Draft>();
  const replaced: string[] = [];
  for (const { name, before, after } of contested) {
    const [own, other] = [drafts, stored].map(all => all.find(draft => draft.name === name));
    if (own?.type !== 'entity' || other?.type !== 'entity') {
      replaced.push(name);
      continue;
    }
    const inner = rebased(own.parts, before?.entityValue?.properties, after?.entityValue?.properties, home);
    const wasIndexed = !before?.excludeFromIndexes;
    merged.set(name, {
      ...other,
      parts: inner.drafts,
      indexed: own.indexed === wasIndexed ? other.indexed : own.indexed,
    });
    replaced.push(...inner.replaced.map(path => `${name}.${path}`));
  }
  const changed: Draft[] = drafts.filter(({ name }) => mine.has(name)).map(draft => merged.get(draft.name) ?? draft);
  return { drafts: [...stored.filter(({ name }) => !mine.has(name)), ...changed], replaced };
}
