// The rows of a Bigtable table, by prefix, from a key on, or one by its key.
import { Button, Group, NativeSelect, TextInput } from '@mantine/core';
import { type FormEvent, useState } from 'react';
import { Link } from 'wouter';
import { BrowseRows, type Cell, type Row } from '@/api/bigtable';
import { useAsk } from '@/api/client';
import { bytes, distinct } from '@/format';
import { Answer, Caveat } from '@/parts/Answer';
import { Plain } from '@/parts/Figure';
import { Panel } from '@/parts/Page';
import { type Column, Rows } from '@/parts/Rows';
import { useParameters, withQuery } from '@/paths';
import { AddressPager, BigtablePage, bytesClass, wholeNumber } from './BigtablePage';

/** A line of the list: a cell, or without one the note that its row has more. */
type Line = { row: Row; cell?: Cell; first?: boolean; older?: boolean };

/** By their parameters in the address. */
const MATCHES = { prefix: 'Prefix', key: 'Exact key', start: 'From key' };
const VERSIONS: Record<string, string> = { 1: 'Newest', 3: 'Newest 3', 10: 'Newest 10', all: 'All' };

export const RowsPage = () => <BigtablePage>{table => <Browser table={table} />}</BigtablePage>;

function Browser({ table }: { table: string }) {
  const [{ key, prefix, start, family, versions = '1', page }] = useParameters();
  const cellOffset = key ? wholeNumber(page) : 0;
  const asked = useAsk(
    BrowseRows,
    { table, key, prefix, start: page ?? start, family, versions: wholeNumber(versions), cellOffset },
    0,
  );
  const rows = asked.data?.rows ?? [];
  const next = key && rows[0]?.truncated ? `${cellOffset + (rows[0].cells?.length ?? 0)}` : asked.data?.nextStart;
  const rowPath = (row: Row) =>
    withQuery('/data/rows', { table, key: row.key, family, versions: versions === '1' ? '' : versions });
  const search = JSON.stringify([key, prefix, start]);
  return (
    <>
      <Search key={search} table={table} families={asked.data?.families} again={() => asked.mutate()} />
      <Panel
        title={key ? 'Row' : 'Rows'}
        about={`${key ? '' : 'A key leads to all cells of its row, with longer values. '}Times are in UTC. Rows are read-only here: change them with a Bigtable client.`}
        tools={<AddressPager key={`${search}${family}${versions}`} table={table} next={next} />}
      >
        <Answer to={asked} height={300}>
          {() => (
            <>
              <div className="bigtable cells">
                <Rows
                  rows={rows.flatMap(row => linesOf(row, !key))}
                  columns={columnsOf(rowPath)}
                  first={Infinity}
                  empty={key || prefix || start || family || page ? 'No row matches.' : 'The table is empty.'}
                />
              </div>
              {next && <Caveat text={`More ${key ? 'cells' : 'rows'} are on the next page.`} />}
            </>
          )}
        </Answer>
      </Panel>
    </>
  );
}

function Search({ table, families = [], again }: { table: string; families?: string[]; again: () => void }) {
  const [parameters, set] = useParameters();
  const { family = '', versions = '1' } = parameters;
  const [match, setMatch] = useState(['key', 'prefix', 'start'].find(name => parameters[name]) ?? 'prefix');
  const [text, setText] = useState(parameters[match] ?? '');
  const show = (changes = {}) => set({ table, key: '', prefix: '', start: '', page: '', [match]: text, ...changes });
  function submit(event: FormEvent) {
    event.preventDefault();
    if (text === (parameters[match] ?? '') && !parameters.page) again();
    show();
  }
  return (
    <Panel title="Find rows" about={<Plain is="id">In a key, \xNN is one byte, as in user\x00\xff.</Plain>}>
      <Group component="form" align="end" gap="xs" onSubmit={submit}>
        <NativeSelect
          label="Match"
          value={match}
          data={Object.entries(MATCHES).map(([value, label]) => ({ value, label }))}
          onChange={event => setMatch(event.target.value)}
        />
        <TextInput
          label="Row key"
          classNames={{ wrapper: 'bytes' }}
          flex="1 1 10rem"
          spellCheck={false}
          autoCapitalize="off"
          autoComplete="off"
          value={text}
          onChange={event => setText(event.target.value)}
        />
        <NativeSelect
          label="Family"
          value={family}
          data={distinct(['', ...families.toSorted(), family]).map(value => ({ value, label: value || 'All' }))}
          onChange={event => show({ family: event.target.value })}
        />
        <NativeSelect
          label="Versions"
          value={versions}
          data={distinct([...Object.keys(VERSIONS), versions]).map(value => ({
            value,
            label: Object.hasOwn(VERSIONS, value) ? VERSIONS[value] : value,
          }))}
          onChange={event => show({ versions: event.target.value })}
        />
        <Button type="submit">Show</Button>
      </Group>
    </Panel>
  );
}

function linesOf(row: Row, listed: boolean): Line[] {
  const lines = (row.cells ?? []).map((cell, i, all) => ({
    row,
    cell,
    first: i === 0,
    older: all[i - 1]?.family === cell.family && all[i - 1].qualifier === cell.qualifier,
  }));
  return listed && row.truncated ? [...lines, { row }] : lines;
}

const columnsOf = (rowPath: (row: Row) => string): Column<Line>[] => [
  {
    head: 'Key',
    plain: 'data',
    show: ({ row, first }) =>
      first && (
        <Link href={rowPath(row)} className={bytesClass(row.key)}>
          {row.key}
        </Link>
      ),
  },
  {
    head: 'Column',
    plain: 'data',
    show: ({ row, cell }) =>
      cell ? (
        <span className={bytesClass(cell.family + (cell.qualifier ?? ''))}>
          <span className="quiet">{cell.family}:</span>
          {cell.qualifier}
        </span>
      ) : (
        <Link href={rowPath(row)}>More cells…</Link>
      ),
  },
  { head: 'Value', plain: 'data', show: ({ cell }) => cell && <Value {...cell} /> },
  {
    head: 'Timestamp',
    plain: 'time',
    show: ({ cell, older }) =>
      cell && (
        <small className="quiet">
          {cell.time.replace('T', ' ').replace('Z', '')}
          {older && ' · older version'}
        </small>
      ),
  },
];

function Value({ value, valueBytes, truncated, decoded, encoding }: Cell) {
  const note = decoded ? encoding : truncated ? `truncated, ${bytes(valueBytes)} in all` : !value && 'empty';
  return (
    <span className={bytesClass(decoded ?? value)} title={decoded && value}>
      {decoded ?? value}
      {note && (
        <small className="quiet note">
          {value && ' '}
          {note}
        </small>
      )}
    </span>
  );
}
