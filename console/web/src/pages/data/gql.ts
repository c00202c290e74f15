// Reads and writes the parts of a GQL query.
import { gqlName, gqlQuoted, type Value } from '@/api/datastore';

const string = (text: string) => gqlQuoted("'", text);

/** A key lies in the query's own project and namespace. */
export function gqlLiteral(value: Value) {
  const { stringValue, doubleValue, timestampValue, blobValue, keyValue } = value;
  if (stringValue !== undefined) return string(stringValue);
  if (typeof doubleValue === 'string') throw new Error(`GQL cannot express ${doubleValue}.`);
  if (doubleValue !== undefined) return String(doubleValue).replace(/^-?\d+$/, '$&.0'); // or it is an integer
  if (timestampValue) return `DATETIME(${string(timestampValue)})`;
  if (blobValue !== undefined) return `BLOB(${string(blobValue)})`;
  if (keyValue)
    return `KEY(${keyValue.path.map(({ kind, id, name = '' }) => `${gqlName(kind)}, ${id ?? string(name)}`).join(', ')})`;
  return value.integerValue ?? String(value.booleanValue ?? null).toUpperCase();
}

export const isAggregation = (query: string) =>
  /^\s*(aggregate\s|select\s+(count|count_up_to|sum|avg)\s*\()/i.test(query);

/** A query as three texts: up to its ORDER BY, that clause, and its LIMIT and OFFSET. */
export function clausesOf(query: string) {
  const bare = query.replace(/(['"`])(\\.|(?!\1)[^\\])*\1/gs, quoted => '"'.repeat(quoted.length));
  const find = (clause: RegExp, otherwise: number) => bare.match(clause)?.index ?? otherwise;
  const limit = find(/\s*\b(LIMIT|OFFSET)\s+([\d@+]|FIRST\b)/i, query.length);
  const order = find(/\s*\bORDER\s+BY\b/i, limit);
  return { head: query.slice(0, order), order: query.slice(order, limit), limit: query.slice(limit) };
}

export function withOrder(query: string, property?: string, descending = false) {
  const { head, limit } = clausesOf(query);
  return head + (property ? ` ORDER BY ${gqlName(property)}${descending ? ' DESC' : ''}` : '') + limit;
}
