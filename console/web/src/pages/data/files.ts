// Entities in the two text formats of `strata export`, which `strata import` reads. cli/src/data/csv.h describes the CSV.
import { exactly } from '@/api/client';
import type { Entity, Partition, Value } from '@/api/datastore';
import { distinct } from '@/format';
import { keyText, referenceText, typeOf } from './values';

/** The line keeps every type and flag. */
export const jsonLine = (entity: Entity) => `${JSON.stringify(entity, exactly)}\n`;

/** As cli_csv_is_formula decides it. */
const isFormula = (text: string) => /^[' ]*[=+\-@\t\r\n]/.test(text);
const quoted = (text: string) => `"${isFormula(text) ? "'" : ''}${text.replaceAll('"', '""')}"`;

/** Without a point, the number would be read as an integer. */
const doubleText = (n: number) => (Object.is(n, -0) ? '-0' : String(n)).replace(/^-?\d+$/, '$&.0');

/** The text of a value that JSON has as a string. A double is one if it is not finite. */
function stringOf({ keyValue, stringValue, timestampValue, blobValue, doubleValue }: Value, home: Partition) {
  if (keyValue) return referenceText(keyValue, home);
  return stringValue ?? timestampValue ?? blobValue ?? (typeof doubleValue === 'string' ? doubleValue : undefined);
}

/** As `strata gql --json` prints it. JSON.stringify could not write all digits of an integer. */
function plainJson(value: Value, home: Partition): string {
  const { integerValue, doubleValue, booleanValue, geoPointValue: point, arrayValue, entityValue } = value;
  const string = stringOf(value, home);
  if (string !== undefined) return JSON.stringify(string);
  if (typeof doubleValue === 'number') return doubleText(doubleValue);
  if (point) return `[${point.latitude ?? 0}, ${point.longitude ?? 0}]`;
  if (arrayValue) return `[${(arrayValue.values ?? []).map(one => plainJson(one, home)).join(', ')}]`;
  if (entityValue) {
    const { key, properties = {} } = entityValue;
    const members = Object.entries(properties);
    if (key?.path) members.unshift([Object.hasOwn(properties, 'key') ? '__key__' : 'key', { keyValue: key }]);
    return `{${members.map(([name, one]) => `${JSON.stringify(name)}: ${plainJson(one, home)}`).join(', ')}}`;
  }
  return integerValue ?? String(booleanValue ?? null);
}

const TYPE_NAMES: Record<string, string> = { string: 'text', geoPoint: 'point', array: 'json', entity: 'json' };

/** `type` is the cell's entry in the column __types__, if the cell alone does not show the type or the indexing. */
function cellOf(value: Value, home: Partition): { cell: string; type?: string } {
  const string = stringOf(value, home);
  const text = string ?? plainJson(value, home);
  const isJson = /^[[{]/.test(text);
  const cell = string !== undefined || isJson ? quoted(text) : text; // -5 is no formula
  // An import would put a key from elsewhere into this namespace. Text is better than a wrong key.
  if (value.keyValue && text !== keyText(value.keyValue)) return { cell };
  const type = TYPE_NAMES[typeOf(value)] ?? typeOf(value);
  const elements = value.arrayValue?.values ?? [value];
  if (elements.every(one => one.excludeFromIndexes)) return { cell, type: `${type} unindexed` };
  const shown = isJson ? 'json' : string === undefined ? type : 'text';
  return type === shown && !(isJson && string) ? { cell } : { cell, type };
}

export function csvLines(entities: Entity[], home: Partition) {
  const names = distinct(entities.flatMap(({ properties = {} }) => Object.keys(properties))).sort();
  const rows = entities.map(({ key, properties = {} }) => {
    const cells = names.map(name => (Object.hasOwn(properties, name) ? cellOf(properties[name], home) : { cell: '' }));
    const types = cells.flatMap(({ type }, i) => (type ? `${JSON.stringify(names[i])}: "${type}"` : []));
    return {
      cells: [quoted(keyText(key)), ...cells.map(({ cell }) => cell)].join(),
      types: types.length ? quoted(`{${types.join(', ')}}`) : '',
    };
  });
  rows.unshift({ cells: ['__key__', ...names.map(quoted)].join(), types: '' });
  // Only from a file with this column does an import remove the apostrophe before a formula.
  if (!rows.some(({ cells, types }) => types || cells.includes(`"'`))) return rows.map(({ cells }) => `${cells}\r\n`);
  return rows.map(({ cells, types }, i) => `${cells},${i ? types : '__types__'}\r\n`);
}
