// Metrics over the time that the viewer has chosen.
import { useLocalStorage } from '@mantine/hooks';
import { bytes, cores, count, duration, rate } from '@/format';
import { useParameters } from '@/paths';
import { useAsk } from './client';
import { type Column, GetFigures, type Selection, type Series } from './console';

export const CALLS = 'strata_front_calls_total';
export const LATENCY = 'strata_front_latency_ns';
export const CPU = 'strata_process_cpu_ns_total';
export const MEMORY = 'process_resident_memory_bytes';
export const DISK = 'strata_machine_disk_used_bytes';
export const QUANTILES = [
  ['p50', 'Median'],
  ['p99', '99th percentile'],
  ['p999', '99.9th percentile'],
] as const;

const SAMPLE_SECONDS = 10;

export const RANGES = [60, 300, 900, 3600, 6 * 3600, 86400, 7 * 86400];

/** The time range of the address. Without one it is the last that was shown, which the returned function notes. */
export function useSeconds() {
  const [{ seconds }] = useParameters();
  const [last, setLast] = useLocalStorage({ key: 'seconds', defaultValue: 300, getInitialValueInEffect: false });
  return [RANGES.find(range => `${range}` === seconds) ?? last, setLast] as const;
}

export function useFigures(selection: Selection, pointsMax = 120) {
  const [seconds] = useSeconds();
  const points = Math.min(pointsMax, seconds / SAMPLE_SECONDS);
  return useAsk(GetFigures, { ...selection, seconds, points }, seconds > 3600 ? 60 : 5);
}

/** One column of a series. null: not known. */
export const valuesOf = (series: Series | undefined, column: Column = 'values') =>
  (series?.[column] ?? []).map(value => (typeof value === 'number' ? value : null));
export const lastOf = (series: Series | undefined, column?: Column) => valuesOf(series, column).at(-1) ?? null;

/** A metric's name tells its unit. The `values` of a histogram are a rate. */
export function formatOf(metric: string, column: Column, series?: Series): (value: number | null) => string {
  if (column === 'values' && series?.p50) return rate;
  if (metric.endsWith('_ns_total')) return value => cores(value && value / 1e9);
  if (metric.endsWith('_total')) return metric.includes('bytes') ? value => `${bytes(value)}/s` : rate;
  return metric.endsWith('_ns') ? duration : metric.includes('bytes') ? bytes : count;
}
