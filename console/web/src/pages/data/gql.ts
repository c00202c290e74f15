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

/** GQL has no semicolon, but people type one. */
export const trimmed = (query: string) => query.replace(/[;\s]+$/, '');

/** Hides what is in quotes from a search for keywords. All else keeps its position. */
const withoutQuoted = (query: string) =>
  query.replace(/(['"`])(\\.|(?!\1)[^\\])*\1/gs, quoted => '"'.repeat(quoted.length));

/** A query in pieces. `tail` has its LIMIT and OFFSET, and the bracket that ends an AGGREGATE … OVER. */
function clausesOf(whole: string) {
  const query = trimmed(whole);
  const bare = withoutQuoted(query);
  const find = (clause: RegExp, otherwise: number) => bare.match(clause)?.index ?? otherwise;
  const end = /^\s*AGGREGATE\s/i.test(bare) ? find(/\s*\)$/, query.length) : query.length;
  const tail = find(/\s*\b(LIMIT|OFFSET)\s+([\d@+]|FIRST\b)/i, end);
  const order = find(/\s*\bORDER\s+BY\b/i, tail);
  const where = find(/\s*(?<![\w.$])WHERE(?![\w.$])/i, order);
  return {
    head: query.slice(0, where),
    where: query.slice(where, order),
    order: query.slice(order, tail),
    tail: query.slice(tail),
  };
}

export function withOrder(query: string, property?: string, descending = false) {
  const { head, where, tail } = clausesOf(query);
  return head + where + (property ? ` ORDER BY ${gqlName(property)}${descending ? ' DESC' : ''}` : '') + tail;
}

/** What follows WHERE. */
export const conditionIn = (query: string) =>
  clausesOf(query)
    .where.replace(/^\s*WHERE/i, '')
    .trim();

/** The query with all of these conditions in place of its own. Empty ones are left out. */
export function withConditions(query: string, conditions: string[]) {
  const { head, order, tail } = clausesOf(query);
  const all = conditions.filter(Boolean);
  // AND binds more tightly than OR.
  const bound = all.map(one => (all.length > 1 && /\bOR\b/i.test(withoutQuoted(one)) ? `(${one})` : one));
  return head + (all.length ? ` WHERE ${bound.join(' AND ')}` : '') + order + tail;
}
