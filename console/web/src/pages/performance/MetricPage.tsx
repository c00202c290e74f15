// Any metric of docs/reference/metrics.md, split by one label. A click on a part splits that part further.
import { Button, Group, NativeSelect } from '@mantine/core';
import { X } from 'lucide-react';
import { Link } from 'wouter';
import type { Column as Shown, Labels, Series } from '@/api/console';
import { formatOf, lastOf, QUANTILES, useFigures } from '@/api/figures';
import { distinct, methodName, sentence } from '@/format';
import { Answer } from '@/parts/Answer';
import { Metric } from '@/parts/Metric';
import { Page, Panel, TimeRange } from '@/parts/Page';
import { type Column, numbers, Rows } from '@/parts/Rows';
import { metricPath, processPath, useParameters, withQuery } from '@/paths';

/** Labels, and the metrics that have them, in the order in which to split. The address may name any other. */
const LABELS = {
  method: /^strata_(front|rpc)_/,
  outcome: /front_calls/,
  code: /rpc_\w+_calls/,
  direction: /rpc_\w+_messages/,
  disk: /machine_disk/,
  process: /./,
  job: /./,
  machine: /./,
};

export function MetricPage({ metric }: { metric: string }) {
  const [{ by: wanted, column: asked, seconds: _, ...rest }, set] = useParameters();
  const where = rest as Labels;
  const labels = Object.entries(LABELS).flatMap(([label, metrics]) => (metrics.test(metric) ? label : []));
  const by = wanted ?? labels.find(label => !where[label]) ?? 'process';
  const parts = useFigures({ metric, where, by: [by] }, 1);
  const sample = parts.data?.series?.[0];
  const shown: (readonly [Shown, string])[] = sample?.p50
    ? [['values', 'Rate'], ...QUANTILES]
    : [['values', metric.endsWith('_total') ? 'Rate' : 'Value']];
  const [column, title] = shown.find(([name]) => name === asked) ?? shown[0];

  const deeper = ({ labels = {} }: Series) =>
    by === 'process' && labels.process
      ? processPath(labels.process)
      : metricPath({ metric, where: { ...where, ...labels } }, column);
  const columns: Column<Series>[] = [
    {
      head: sentence(by),
      show: series => <Link href={deeper(series)}>{methodName(series.labels?.[by]) || 'none'}</Link>,
    },
    ...shown.map(([name, head]) =>
      numbers<Series>(head, series => lastOf(series, name), formatOf(metric, name, sample), deeper),
    ),
  ];
  return (
    <Page title={metric} tools={<TimeRange />}>
      <Group align="end" gap="xs">
        <NativeSelect
          label="Split by"
          data={distinct([...labels, by])}
          value={by}
          onChange={event => set({ by: event.target.value })}
        />
        {shown.length > 1 && (
          <NativeSelect
            label="Show"
            data={shown.map(([value, label]) => ({ value, label }))}
            value={column}
            onChange={event => set({ column: event.target.value })}
          />
        )}
        {Object.entries(where).map(([label, value]) => (
          <Button
            key={label}
            variant="default"
            data-plain="id"
            title="Remove this filter"
            rightSection={<X size={14} />}
            onClick={() => set({ [label]: '' })}
          >
            {label}: {methodName(value)}
          </Button>
        ))}
      </Group>
      <Metric
        title={`${title} by ${by}`}
        metric={metric}
        where={where}
        by={[by]}
        column={column}
        height={280}
        tools={
          where.method &&
          metric.includes('front') && (
            <Link href={withQuery('/traces', { method: methodName(where.method) })}>Traces →</Link>
          )
        }
      />
      <Panel title="What it is made of">
        <Answer to={parts}>
          {({ series }) => (
            <Rows rows={series} columns={columns} sort={title} empty="Nothing was measured in this time." />
          )}
        </Answer>
      </Panel>
    </Page>
  );
}
