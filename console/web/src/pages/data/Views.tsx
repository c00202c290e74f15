// The views of all projects, and the rows that materialized ones leave out. Without views it shows nothing.
import { Link } from 'wouter';
import {
  FindTables,
  instanceOf,
  ListViews,
  type LogicalView,
  shortName,
  tableId,
  type View,
  type ViewFailure,
} from '@/api/bigtable';
import { useAsk } from '@/api/client';
import { count, duration, period, plural } from '@/format';
import { Answer, Caveat } from '@/parts/Answer';
import { Tag } from '@/parts/marks';
import { Panel } from '@/parts/Page';
import { type Column, numbers, Rows } from '@/parts/Rows';
import { withQuery } from '@/paths';
import { bytesClass } from './BigtablePage';

const ViewLink = ({ name, table }: Pick<View, 'name' | 'table'>) => (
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
  const list = useAsk(ListViews, { logical: true }, 10);
  if (!list.data) return <Caveat text={list.error && `The views are not listed. ${list.error.message}`} />;
  const { views, logicalViews, moreLogicalViews } = list.data;
  const failures = views?.flatMap(view => view.failures?.map(failure => ({ ...failure, view })) ?? []) ?? [];
  return (
    <>
      {views && (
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
      )}
      {logicalViews && (
        <Panel title="Logical views">
          <Answer to={list}>{() => <LogicalViews views={logicalViews} />}</Answer>
          {moreLogicalViews && <Caveat text="These are only the first views." />}
        </Panel>
      )}
    </>
  );
}

function LogicalViews({ views }: { views: LogicalView[] }) {
  const tables = useAsk(FindTables, {}, 30).data?.names;
  // The page SQL takes the instance from a table, and any table of it will do.
  function link({ name }: LogicalView) {
    const table = tables?.find(one => instanceOf(one) === instanceOf(name));
    return table ? <ViewLink name={name} table={table} /> : shortName(name);
  }
  const columns: Column<LogicalView>[] = [
    { head: 'View', show: link, plain: 'id' },
    { head: 'Query', show: view => view.query, wraps: true, plain: 'data' },
  ];
  return <Rows rows={views} columns={columns} first={10} empty="" />;
}
