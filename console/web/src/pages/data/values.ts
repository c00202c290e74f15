// Keys and values as text.
import type { Key, Partition, Value } from '@/api/datastore';
import { bytes } from '@/format';

const quoted = (name: string) => `'${name.replaceAll("'", "''").replaceAll('\0', "'\\0'")}'`;
const partText = (name: string) =>
  /^(0|-?[1-9]\d*)$|^['\s]|\s$|\//.test(name) || name.includes('\0') ? quoted(name) : name;
const kindText = (kind: string) => (kind.startsWith('-') ? quoted(kind) : partText(kind)); // or it reads as a flag

/** As the strata command takes it. A name of digits gets quotes, because it is another key than that id. */
export const keyText = (key?: Key) =>
  key?.path.map(({ kind, id, name = '' }) => `${kindText(kind)}/${id ?? partText(name)}`).join('/') ?? '';

/** The reverse of keyText. */
export function pathOf(text: string): Key['path'] {
  const parts = [...`${text}/`.matchAll(/(?:'((?:[^']|''|'\\0')*)'|([^'/][^/]*))\//gy)];
  if (parts.map(([all]) => all).join('') !== `${text}/` || parts.length % 2)
    throw new Error("A key looks like Task/5 or List/home/Task/'5'.");
  const words = parts.map(
    ([, inQuotes, bare]) => bare ?? inQuotes.replace(/''|'\\0'/g, s => (s === "''" ? "'" : '\0')),
  );
  return Array.from({ length: parts.length / 2 }, (_, i) => ({
    kind: words[2 * i],
    [/^(0|-?[1-9]\d*)$/.test(parts[2 * i + 1][2] ?? '') ? 'id' : 'name']: words[2 * i + 1],
  }));
}

/** Whether the entity is Datastore's own, and so read-only. */
export const isReserved = (key: Key) => key.path.some(({ kind }) => /^__.*__$/.test(kind));

export const cut = (text: string, most = 60) => (text.length > most ? `${text.slice(0, most)}…` : text);

export const typeOf = (value: Value) =>
  Object.keys(value)
    .find(field => field.endsWith('Value'))
    ?.replace('Value', '') ?? 'null';

/** An array has the flag on its elements. */
export function indexingText({ excludeFromIndexes, arrayValue }: Value) {
  const flags = arrayValue?.values?.map(one => excludeFromIndexes || one.excludeFromIndexes) ?? [excludeFromIndexes];
  if (!flags.some(Boolean)) return '';
  return flags.every(Boolean) ? ', not indexed' : ', partly indexed';
}

/** Says where the key lies, unless that is `home`. */
export function referenceText(key: Key, home: Partition) {
  const { projectId, databaseId = '', namespaceId = '' } = key.partitionId ?? {};
  const others = [
    projectId && projectId !== home.projectId && `project ${projectId}`,
    projectId && databaseId !== (home.databaseId ?? '') && `database ${databaseId || '(default)'}`,
    namespaceId !== (home.partitionId?.namespaceId ?? '') && `namespace ${namespaceId || '(default)'}`,
  ].filter(Boolean);
  return others.length ? `${keyText(key)} (in ${others.join(', ')})` : keyText(key);
}

export function valueText(value: Value, home: Partition): string {
  const inner = (one: Value) =>
    one.stringValue === undefined ? valueText(one, home) : JSON.stringify(one.stringValue);
  const { keyValue, geoPointValue: point, arrayValue, entityValue, blobValue } = value;
  if (keyValue) return referenceText(keyValue, home);
  if (point) return `${point.latitude ?? 0}°, ${point.longitude ?? 0}°`;
  if (arrayValue) return `[${(arrayValue.values ?? []).map(inner).join(', ')}]`;
  if (entityValue) {
    const parts = Object.entries(entityValue.properties ?? {}).map(([name, one]) => `${name}: ${inner(one)}`);
    if (entityValue.key?.path) parts.unshift(`__key__: ${referenceText(entityValue.key, home)}`);
    return `{${parts.join(', ')}}`;
  }
  if (/^["\s]|\s$/.test(value.stringValue ?? '')) return inner(value); // only quotes show a blank at an end
  if (blobValue === '') return 'empty blob';
  if (blobValue !== undefined) return `blob of ${bytes(atob(blobValue).length)}`;
  if (Object.is(value.doubleValue, -0)) return '-0';
  return String(
    value.stringValue ?? value.integerValue ?? value.doubleValue ?? value.booleanValue ?? value.timestampValue ?? null,
  );
}
