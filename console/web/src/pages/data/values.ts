// Keys and values as text.
import type { Key, Value } from '@/api/datastore';
import { bytes } from '@/format';

const partText = (name: string) => (/^(0|-?[1-9]\d*)$|^'|\//.test(name) ? `'${name.replaceAll("'", "''")}'` : name);

/** As the strata command takes it. A name of digits gets quotes, because it is another key than that id. */
export const keyText = (key?: Key) =>
  key?.path.map(({ kind, id, name = '' }) => `${partText(kind)}/${id ?? partText(name)}`).join('/') ?? '';

export const typeOf = (value: Value) =>
  Object.keys(value)
    .find(field => field.endsWith('Value'))
    ?.replace('Value', '') ?? 'null';

const inner = (value: Value) =>
  value.stringValue === undefined ? valueText(value) : JSON.stringify(value.stringValue);

export function valueText(value: Value): string {
  const { keyValue, geoPointValue: point, arrayValue, entityValue, blobValue } = value;
  if (keyValue) return keyText(keyValue);
  if (point) return `${point.latitude ?? 0}°, ${point.longitude ?? 0}°`;
  if (arrayValue) return `[${(arrayValue.values ?? []).map(inner).join(', ')}]`;
  if (entityValue)
    return `{${Object.entries(entityValue.properties ?? {})
      .map(([name, one]) => `${name}: ${inner(one)}`)
      .join(', ')}}`;
  if (blobValue !== undefined) return `blob of ${bytes(atob(blobValue).length)}`;
  return String(
    value.stringValue ?? value.integerValue ?? value.doubleValue ?? value.booleanValue ?? value.timestampValue ?? null,
  );
}
