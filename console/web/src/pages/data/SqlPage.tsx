// A box for SQL. A query only reads, so the address may hold it.
import { Button, Group, Textarea } from '@mantine/core';
import { getHotkeyHandler } from '@mantine/hooks';
import { instanceOf, RunSql, shortName, type SqlResults, type SqlValue, tableId } from '@/api/bigtable';
import { useAsk } from '@/api/client';
import { count, shellWord } from '@/format';
import { Answer, Caveat, Problem } from '@/parts/Answer';
import { Plain } from '@/parts/Figure';
import { Command } from '@/parts/marks';
import { Panel } from '@/parts/Page';
import { type Column, Rows } from '@/parts/Rows';
import { useTyped } from '@/parts/unsaved';
import { useParameters } from '@/paths';
import { AddressPager, BigtablePage, bytesClass, wholeNumber } from './BigtablePage';

export const SqlPage = () => <BigtablePage>{table => <Sql table={table} />}</BigtablePage>;

function Sql({ table }: { table: string }) {
  const [{ query = `SELECT * FROM \`${tableId(table)}\``, page }, set] = useParameters();
  const instance = instanceOf(table);
  const offset = wholeNumber(page);
  const asked = useAsk(RunSql, { instance, query, offset }, 0);
  const end = offset + (asked.data?.rows?.length ?? 0);
  function run(text: string) {
    if (text === query && !page) asked.mutate(undefined, { revalidate: true });
    set({ table, query: text, page: '' });
  }
  return (
    <>
      <QueryBox table={table} ran={query} onRun={run} />
      <Panel
        title="Results"
        about={end > offset && <Plain is="scale">{`Rows ${count(offset + 1)} to ${count(end)}`}</Plain>}
        tools={<AddressPager key={query} table={table} next={asked.data?.more ? `${end}` : undefined} />}
      >
        <Answer to={asked} height={300}>
          {results => <Results {...results} command={commandOf(instance, query)} />}
        </Answer>
      </Panel>
    </>
  );
}

function commandOf(instance: string, query: string) {
  const [, project = '', , id = ''] = instance.split('/');
  return ['strata', 'sql', '--json', '--project', project, '--instance', id, '--', query].map(shellWord).join(' ');
}

function QueryBox({ table, ran, onRun }: { table: string; ran: string; onRun: (text: string) => void }) {
  const [text, type] = useTyped(table, ran);
  function run() {
    type();
    onRun(text);
  }
  return (
    <Panel
      title="Query"
      about={
        <>
          GoogleSQL on the tables and views of <Plain is="id">{shortName(instanceOf(table))}</Plain>, such as SELECT
          _key, f['name'] FROM t. Enter runs it, and Shift+Enter begins a new line.
        </>
      }
    >
      <Group align="start" gap="xs">
        <Textarea
          aria-label="SQL"
          className="bytes"
          flex={1}
          autosize
          maxRows={16}
          spellCheck={false}
          value={text}
          onChange={event => type(event.target.value)}
          onKeyDown={getHotkeyHandler([
            ['Enter', run],
            ['mod+Enter', run],
          ])}
        />
        <Button onClick={run}>Run</Button>
      </Group>
    </Panel>
  );
}

function Results({ columns, rows = [], more, error, command }: SqlResults & { command: string }) {
  const shown: Column<SqlValue[]>[] = columns.map(({ name, type }, i) => ({
    head: name,
    note: type,
    plain: 'data',
    show: values =>
      values[i].isNull ? (
        <i className="quiet">NULL</i>
      ) : (
        <span className={bytesClass(values[i].text)}>{values[i].text}</span>
      ),
  }));
  const truncated = rows.some(({ values }) => values.some(value => value.truncated));
  return (
    <>
      {error && <Problem>The query failed after these rows. {error}</Problem>}
      <div className="bigtable">
        <Rows rows={rows.map(row => row.values)} columns={shown} first={Infinity} empty="The query has no results." />
      </div>
      {more && <Caveat text="More rows are on the next page, which runs the query again." />}
      {truncated && <Caveat text="Long values are truncated at “…”." />}
      {(more || truncated) && (
        <small className="quiet">
          This prints all results whole: <Command>{command}</Command>
        </small>
      )}
    </>
  );
}
