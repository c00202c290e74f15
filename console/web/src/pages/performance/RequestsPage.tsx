// How many requests clients send, and how long they take.
import { SegmentedControl } from '@mantine/core';
import { Link } from 'wouter';
import type { Series } from '@/api/console';
import { CALLS, lastOf, LATENCY, QUANTILES, useFigures } from '@/api/figures';
import { duration, methodName, rate, sum } from '@/format';
import { Answer } from '@/parts/Answer';
import { Stat } from '@/parts/marks';
import { Metric, NO_CLIENT } from '@/parts/Metric';
import { Columns, Panel } from '@/parts/Page';
import { type Column, numbers, Rows } from '@/parts/Rows';
import { metricPath, useParameters, withQuery } from '@/paths';
import { PerformancePage } from './PerformancePage';
import { Traces } from './TracesPage';

export function RequestsPage() {
  const [{ percentile }, set] = useParameters();
  const quantile = QUANTILES.find(([column]) => column === percentile)?.[0] ?? 'p99';
  const whole = useFigures({ metric: LATENCY }, 1);
  const methods = useFigures({ metric: LATENCY, by: ['method'] }, 1);
  const errors =
    useFigures({ metric: CALLS, by: ['method', 'outcome'] }, 1).data?.series?.filter(
      ({ labels }) => labels?.outcome !== 'answered',
    ) ?? [];
  const columns: Column<Series>[] = [
    {
      head: 'Method',
      show: ({ labels }) => (
        <Link href={withQuery('/traces', { method: methodName(labels?.method) })}>{methodName(labels?.method)}</Link>
      ),
    },
    numbers(
      'Requests',
      series => lastOf(series),
      rate,
      ({ labels }) => metricPath({ metric: CALLS, where: labels, by: ['process'] }),
    ),
    numbers(
      'Errors',
      ({ labels }) =>
        sum(
          errors.filter(one => one.labels?.method === labels?.method),
          lastOf,
        ),
      rate,
      ({ labels }) => metricPath({ metric: CALLS, where: labels }),
    ),
    ...QUANTILES.map(([column, name]) => ({
      ...numbers<Series>(
        name,
        series => lastOf(series, column),
        duration,
        ({ labels }) => metricPath({ metric: LATENCY, where: labels }, column),
      ),
      early: column === 'p99',
    })),
  ];
  const choice = (
    <SegmentedControl
      size="xs"
      my={-4}
      aria-label="Percentile"
      value={quantile}
      onChange={value => set({ percentile: value })}
      data={QUANTILES.map(([value, name]) => ({ value, label: name.split(' ')[0] }))}
    />
  );
  return (
    <PerformancePage>
      <Answer to={whole}>
        {({ series = [] }) => (
          <Columns least={9.5}>
            <Stat
              label="Requests"
              note="on average"
              value={rate(lastOf(series[0]) ?? 0)}
              href={metricPath({ metric: CALLS })}
            />
            <Stat
              label="Errors"
              note="on average"
              value={rate(sum(errors, lastOf))}
              tone={errors.length ? 'bad' : undefined}
              href={metricPath({ metric: CALLS, by: ['outcome'] })}
            />
            {QUANTILES.map(([column, name]) => (
              <Stat
                key={column}
                label={name}
                value={duration(lastOf(series[0], column))}
                href={metricPath({ metric: LATENCY }, column)}
              />
            ))}
          </Columns>
        )}
      </Answer>
      <Columns>
        <Metric title="Requests a second" metric={LATENCY} by={['method']} />
        <Metric title="Latency" metric={LATENCY} by={['method']} column={quantile} tools={choice} />
      </Columns>
      <Panel title="By method" about="As the endpoints saw it, over the whole time">
        <Answer to={methods}>
          {({ series }) => <Rows rows={series} columns={columns} sort="Requests" empty={NO_CLIENT} />}
        </Answer>
      </Panel>
      <Panel title="Slowest requests" tools={<Link href="/traces">All traces →</Link>}>
        <Traces limit={8} />
      </Panel>
    </PerformancePage>
  );
}
