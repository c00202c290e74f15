// A table. It can be sorted by its numbers, and shows a long list piece by piece.
import { Button, Group, Table } from '@mantine/core';
import { useMediaQuery } from '@mantine/hooks';
import { type ReactNode, useState } from 'react';
import type { Amount } from '@/format';
import { Empty } from './Answer';
import { Figure, type Reason } from './Figure';

export type Column<Row> = {
  head: string;
  /** A second line of the head. */
  note?: string;
  show: (row: Row) => ReactNode;
  wraps?: boolean;
  /** On a phone it follows the first column, so that it is on the screen. */
  early?: boolean;
  plain?: Reason;
  value?: (row: Row) => Amount;
  /** For rows that the server sorts: how they are sorted by this column now, and what a click on its head does. */
  sorting?: { now?: 'ascending' | 'descending'; next: () => void };
};

/** A column of numbers. `parts` leads to what one is made of, or says why nothing does. */
export function numbers<Row>(
  head: string,
  value: (row: Row) => Amount,
  format: (value: number | null) => string,
  parts: ((row: Row) => string) | Reason,
): Column<Row> {
  const text = (row: Row) => format(value(row) === null ? null : +(value(row) ?? 0));
  if (typeof parts === 'string') return { head, value, show: text, plain: parts };
  return { head, value, show: row => <Figure parts={parts(row)}>{text(row)}</Figure> };
}

type Props<Row> = {
  rows?: Row[];
  columns: Column<NoInfer<Row>>[];
  empty: ReactNode;
  /** The head of the column whose largest number comes first. */
  sort?: string;
  first?: number;
  /** Needed when a row has an action: its question must stay with the row while others come and go. */
  keyOf?: (row: Row) => string;
};

export function Rows<Row>({ rows = [], columns: all, empty, sort, first = 30, keyOf }: Props<Row>) {
  const narrow = useMediaQuery('(max-width: 48em)', false, { getInitialValueInEffect: false });
  const isEarly = (column: Column<Row>) => column === all[0] || !!column.early;
  const columns = narrow ? all.toSorted((a, b) => +isEarly(b) - +isEarly(a)) : all;
  const [order, setOrder] = useState(sort);
  const [shown, setShown] = useState(first);
  const value = columns.find(column => column.head === order)?.value;
  const sorted = value ? rows.toSorted((a, b) => +(value(b) ?? 0) - +(value(a) ?? 0)) : rows;
  const more = Math.min(rows.length - shown, 100);
  const classOf = (column: Column<Row>) => (column.value ? 'number' : column.wraps ? 'wraps' : undefined);

  if (!rows.length) return <Empty>{empty}</Empty>;
  return (
    <div className="scrolls" tabIndex={0}>
      <Table
        className="rows"
        data-early={(narrow && all.some(column => column.early)) || undefined}
        highlightOnHover
        highlightOnHoverColor="var(--ground)"
        borderColor="var(--line)"
      >
        <Table.Thead data-plain="id">
          <Table.Tr>
            {columns.map((column, i) => (
              <Table.Th
                key={i}
                className={classOf(column)}
                aria-sort={column.head === order ? 'descending' : column.sorting?.now}
              >
                {column.value && !column.sorting ? (
                  <button className="plain" onClick={() => setOrder(column.head === order ? undefined : column.head)}>
                    {column.head === order && '↓ '}
                    {column.head}
                  </button>
                ) : column.sorting ? (
                  <button className="plain" onClick={column.sorting.next}>
                    {column.sorting.now && (column.sorting.now === 'ascending' ? '↑ ' : '↓ ')}
                    {column.head}
                  </button>
                ) : (
                  column.head
                )}
                {column.note && <small>{column.note}</small>}
              </Table.Th>
            ))}
          </Table.Tr>
        </Table.Thead>
        <Table.Tbody>
          {sorted.slice(0, shown).map((row, at) => (
            <Table.Tr key={keyOf?.(row) ?? at}>
              {columns.map((column, i) => (
                <Table.Td key={i} data-plain={column.plain} className={classOf(column)}>
                  {column.show(row)}
                </Table.Td>
              ))}
            </Table.Tr>
          ))}
        </Table.Tbody>
      </Table>
      {more > 0 && (
        <Button variant="default" size="xs" mt="xs" data-plain="scale" onClick={() => setShown(shown + more)}>
          Show {more} more
        </Button>
      )}
    </div>
  );
}

/** Buttons for a list that the server gives in pages. `trail` has what led to each page after the first. */
export function Pager<Step>({
  trail,
  next,
  onChange,
}: {
  trail: Step[];
  next?: Step;
  onChange: (trail: Step[]) => void;
}) {
  if (!trail.length && !next) return null;
  return (
    <Group gap="xs">
      <span className="quiet" data-plain="scale">
        Page {trail.length + 1}
      </span>
      <Button variant="default" size="xs" disabled={!trail.length} onClick={() => onChange(trail.slice(0, -1))}>
        Previous
      </Button>
      {/* It keeps the keyboard's focus while the next page loads. */}
      <Button
        variant="default"
        size="xs"
        data-disabled={!next}
        aria-disabled={!next}
        onClick={() => next && onChange([...trail, next])}
      >
        Next
      </Button>
    </Group>
  );
}
