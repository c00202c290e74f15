// What the list of query shapes and the page of one shape share.
import { Link } from 'wouter';
import type { Database } from '@/api/datastore';
import type { Place, Queries, Shape } from '@/api/queries';
import { count, duration, period } from '@/format';
import { Chart } from '@/parts/Chart';
import { Panel } from '@/parts/Page';
import { withQuery } from '@/paths';

export const placeName = ({ project, database }: Place) => `${project} / ${database}`;
export const databaseOf = ({ project, database }: Place): Database => ({
  projectId: project,
  databaseId: database === '(default)' ? '' : database,
});
export const shapePath = ({ id, project, database }: Shape) => withQuery(`/queries/${id}`, { project, database });

export const traceLink = ({ trace, traceNs }: Shape) =>
  trace && <Link href={`/traces/${trace}`}>{duration(traceNs)}</Link>;

export const ShapeText = ({ text }: { text?: string }) =>
  text && (
    <code className="verbatim" data-plain="data">
      {text}
    </code>
  );

const STEPS_MIN = 5;

type PlotProps = {
  title: string;
  of: 'stepNs' | 'stepCalls';
  reply: Queries;
  shapes: Shape[];
  nameOf: (shape: Shape) => string;
};

export function Plot({ title, of, reply: { times = [], stepSeconds, since = 0 }, shapes, nameOf }: PlotProps) {
  // Nothing is known of the steps before the first server started.
  const first = Math.max(
    0,
    Math.min(
      times.findIndex(end => end > since),
      times.length - STEPS_MIN,
    ),
  );
  const lines = shapes.map(shape => ({
    name: nameOf(shape),
    href: shapePath(shape),
    values: times.map((end, i) => (end > since ? (shape[of]?.[i] ?? 0) : null)).slice(first),
  }));
  return (
    <Panel
      title={title}
      about={<span data-plain="scale">In each step of {period(stepSeconds)}. The last step is still running.</span>}
    >
      <Chart times={times.slice(first)} lines={lines} format={of === 'stepNs' ? duration : count} height={170} />
    </Panel>
  );
}
