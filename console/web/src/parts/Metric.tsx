// A panel with the chart of one metric. Each line links to what it is made of.
import type { ReactNode } from 'react';
import type { Column, Selection, Series } from '@/api/console';
import { formatOf, QUANTILES, useFigures, valuesOf } from '@/api/figures';
import { methodName, sum } from '@/format';
import { metricPath } from '@/paths';
import { Answer, Caveat, Empty, Silent } from './Answer';
import { Chart, type Line } from './Chart';
import { Figure } from './Figure';
import { COLOURS } from './marks';
import { Panel } from './Page';

export const NO_CLIENT = 'No client has called in this time. This console and the strata command do not count.';

type Props = Selection & { title: string; column?: Column | 'quantiles'; height?: number; tools?: ReactNode };

function linesOf({ metric, where }: Selection, all: Series[], column: Column | 'quantiles'): Line[] {
  if (column === 'quantiles')
    return QUANTILES.map(([quantile, name]) => ({
      name,
      href: metricPath({ metric, where }, quantile),
      values: valuesOf(all[0], quantile),
    }));
  const size = (series: Series) => sum(valuesOf(series), value => value);
  const largest = all.toSorted((a, b) => size(b) - size(a)).slice(0, COLOURS.length);
  // The order of their labels stays, so a line keeps its colour when another overtakes it.
  return all
    .filter(series => largest.includes(series))
    .map(series => ({
      name:
        Object.values(series.labels ?? {})
          .map(methodName)
          .join(' ') || 'All',
      href: metricPath({ metric, where: { ...where, ...series.labels } }, column),
      values: valuesOf(series, column),
    }));
}

export function Metric({ title, column = 'values', height = 170, tools, ...selection }: Props) {
  return (
    <Panel title={title} tools={tools}>
      <Answer to={useFigures(selection)} height={height + 20}>
        {({ times = [], series = [], silent, gap }) => (
          <>
            {series.length ? (
              <Chart
                times={times}
                lines={linesOf(selection, series, column)}
                height={height}
                format={formatOf(selection.metric, column === 'quantiles' ? 'p50' : column, series[0])}
              />
            ) : (
              <Empty>
                {selection.metric.startsWith('strata_front') ? NO_CLIENT : 'Nothing was measured in this time.'}
              </Empty>
            )}
            {series.length > COLOURS.length && (
              <small className="quiet">
                <Figure parts={metricPath(selection, column)}>
                  The largest {COLOURS.length} of {series.length}.
                </Figure>
              </small>
            )}
            <Caveat text={gap} />
            <Silent names={silent} />
          </>
        )}
      </Answer>
    </Panel>
  );
}
