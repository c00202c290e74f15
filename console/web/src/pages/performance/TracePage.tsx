// One request on its way through the layers.
import { Link } from 'wouter';
import { useAsk } from '@/api/client';
import { GetTrace, type Span, type Trace } from '@/api/console';
import { bytes, count, distinct, duration, percent, plural, sum } from '@/format';
import { Answer, Silent } from '@/parts/Answer';
import { Clock, Plain } from '@/parts/Figure';
import { colourOf, Command, Dot, Facts, MachineLink, Meter, ProcessLink, Stat, Tag } from '@/parts/marks';
import { Columns, Page, Panel } from '@/parts/Page';
import { withQuery } from '@/paths';
import { ShapeText } from './shapes';

const jobOf = (span: Span) => span.process.split(/[/:]/)[0];

export function TracePage({ id }: { id: string }) {
  const trace = useAsk(GetTrace, { id }, 0);
  const root = trace.data?.spans[0];
  return (
    <Page
      title={root ? `Trace of ${root.name}` : 'Trace'}
      about={
        root && (
          <>
            <Clock at={root.time} /> {root.project && <Plain is="id">· project {root.project}</Plain>}
          </>
        )
      }
      tools={root && <Command>{`strata trace ${id}`}</Command>}
    >
      <Answer to={trace} height={300}>
        {trace => <Details {...trace} />}
      </Answer>
    </Page>
  );
}

function Details({ spans, path = [], cpuNs, silent }: Trace) {
  const [root] = spans;
  const query = spans.find(span => span.shape);
  const whole = sum(path, share => share.ns);
  return (
    <>
      <Silent names={silent} />
      <Columns least={9.5}>
        <Stat
          label="Took"
          href="#where-the-time-went"
          value={duration(root.durationNs)}
          note={root.error ?? 'and succeeded'}
          tone={root.error ? 'bad' : undefined}
        />
        <Stat label="CPU" href="#waterfall" value={duration(cpuNs)} note="in all processes" />
        <Stat
          label="Processes"
          href="#waterfall"
          value={count(distinct(spans.map(span => span.process)).length)}
          note={`with ${plural(spans.length, 'span')}`}
        />
        <Stat
          label="Request"
          href="#waterfall"
          value={bytes(root.bytesIn)}
          note={`and ${bytes(root.bytesOut)} of reply`}
        />
      </Columns>
      {query && (
        <Panel
          title="Query shape"
          tools={
            <Link href={withQuery(`/queries/${query.shapeId}`, { project: query.project })}>Its statistics →</Link>
          }
        >
          <ShapeText text={query.shape} />
        </Panel>
      )}
      <Waterfall spans={spans} />
      <Panel title="Where the time went" about="Along the longest path">
        <Columns>
          {path.map(({ what, ns = 0 }) => (
            <Meter
              key={what}
              label={what}
              parts="#waterfall"
              part={ns}
              whole={whole}
              tone="accent"
              text={`${duration(ns)} · ${percent(ns / whole)}`}
            />
          ))}
        </Columns>
      </Panel>
    </>
  );
}

function Waterfall({ spans }: { spans: Span[] }) {
  const jobs = distinct(spans.map(jobOf));
  const end = Math.max(1, ...spans.map(({ offsetNs = 0, durationNs = 0 }) => offsetNs + durationNs));
  const legend = (
    <div className="legend">
      {jobs.map((job, i) => (
        <span key={job}>
          <Dot colour={colourOf(i)} /> {job}
        </span>
      ))}
    </div>
  );
  return (
    <Panel
      title="Waterfall"
      about="Pale spans are not on the longest path. Open a span to see what it waited for."
      tools={legend}
    >
      <div>
        <div className="lane">
          <span />
          <span className="ruler" data-plain="scale">
            {[0, 0.5, 1].map(part => (
              <span key={part}>{duration(end * part)}</span>
            ))}
          </span>
        </div>
        {spans.map((span, i) => (
          <Lane key={i} span={span} end={end} colour={colourOf(jobs.indexOf(jobOf(span)))} />
        ))}
      </div>
    </Panel>
  );
}

function Lane({ span, end, colour }: { span: Span; end: number; colour: string }) {
  const share = (ns = 0) => `${(100 * ns) / end}%`;
  return (
    <details>
      <summary className="lane" data-failed={span.error} data-tone={span.error && 'bad'}>
        <span style={{ paddingLeft: `min(${(span.depth ?? 0) * 14}px, 40%)` }}>
          {span.name} <small className="quiet">{span.process}</small> {span.error && <Tag tone="bad">{span.error}</Tag>}
        </span>
        <span className="track">
          <span
            style={{
              marginLeft: share(span.offsetNs),
              width: share(span.durationNs),
              background: span.error ? 'var(--tone)' : colour,
              opacity: span.pathNs ? 1 : 0.35,
            }}
          />
        </span>
        <span>{duration(span.durationNs)}</span>
      </summary>
      <div data-plain="leaf">
        <Facts
          of={{
            Span: span.name,
            Error: span.error,
            Process: <ProcessLink name={span.process} />,
            Machine: <MachineLink name={span.machine} />,
            'Own CPU': duration(span.cpuNs),
            'Waited for': span.waits?.map(wait => `${wait.what} ${duration(wait.ns)}`).join(', '),
            'On the longest path': duration(span.pathNs),
            Bytes: `${bytes(span.bytesIn)} in, ${bytes(span.bytesOut)} out`,
          }}
        />
      </div>
    </details>
  );
}
