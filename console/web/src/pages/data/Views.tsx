// The materialized views of all projects, and the rows that they leave out. Without views it shows nothing.
import { Link } from 'wouter';
import { ListViews, shortName, tableId, type View, type ViewFailure } from '@/api/bigtable';
import { useAsk } from '@/api/client';
import { count, duration, period, plural } from '@/format';
import { Answer } from '@/parts/Answer';
import { Tag } from '@/parts/marks';
import { Panel } from '@/parts/Page';
import { type Column, numbers, Rows } from '@/parts/Rows';
import { withQuery } from '@/paths';
import { bytesClass } from './BigtablePage';

const ViewLink = ({ name, table }: View) => (
  <Link href={withQuery('/data/sql', { table, query: `SELECT * FROM \`${tableId(name)}\`` })}>{shortName(name)}</Link>
);

function State({ filling, filledRows, problem }: View) {
  if (!filling && !problem) return <Tag tone="good">ready</Tag>;
  return (
    <>
      {filling && (
        <div>
          <Tag tone="accent">filling</Tag> {plural(filledRows, 'row')} done
        </div>
      )}
      {problem && (
        <div>
          <Tag tone="warn">retrying</Tag> {problem}
        </div>
      )}
    </>
  );
}

const known = (field: 'lagSeconds' | 'failedRows') => (view: View) =>
  view.lagSeconds === undefined ? null : view[field];
const lag = (seconds: number | null) => (seconds && seconds < 60 ? duration(seconds * 1e9) : period(seconds));
const COLUMNS: Column<View>[] = [
  { head: 'View', show: view => <ViewLink {...view} />, plain: 'id' },
  { head: 'Table', show: view => tableId(view.table), plain: 'id' },
  { head: 'State', show: view => <State {...view} />, wraps: true, plain: 'quote' },
  numbers('Lag', known('lagSeconds'), lag, 'leaf'),
  numbers('Failed rows', known('failedRows'), count, 'leaf'),
];

type Failure = ViewFailure & { view: View };

function failedKey({ view: { table }, key = '', group }: Failure) {
  const text = <span className={bytesClass(key)}>{key}</span>;
  const match = key.endsWith('…') ? { prefix: key.slice(0, -1) } : { key };
  return group ? <>group {text}</> : <Link href={withQuery('/data/rows', { table, ...match })}>{text}</Link>;
}

const FAILURE_COLUMNS: Column<Failure>[] = [
  { head: 'View', show: ({ view }) => shortName(view.name), plain: 'id' },
  { head: 'Failed row', show: failedKey, plain: 'data' },
  { head: 'Error', show: failure => failure.error, wraps: true, plain: 'quote' },
];

export function Views() {
  const list = useAsk(ListViews, {}, 10);
  const views = list.data?.views;
  if (!views) return null;
  const failures = views.flatMap(view => view.failures?.map(failure => ({ ...failure, view })) ?? []);
  return (
    <Panel
      title="Materialized views"
      about="A view leaves out the rows on which its query fails. The first ten of each view are listed."
    >
      <Answer to={list}>
        {() => (
          <>
            <Rows rows={views} columns={COLUMNS} empty="" />
            {failures.length > 0 && <Rows rows={failures} columns={FAILURE_COLUMNS} first={10} empty="" />}
          </>
        )}
      </Answer>
    </Panel>
  );
}
