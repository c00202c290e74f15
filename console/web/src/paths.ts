// The addresses of pages. What a page shows is in its address, so it can be sent to a colleague.
import { useSearchParams } from 'wouter';
import { useSearch } from 'wouter/use-browser-location';
import type { Selection } from './api/console';

type Parameters = Record<string, string | undefined>;

/** Set by /settings.js. The server then refuses all that is not about data. */
export const DATA_ONLY = (window as { dataOnly?: boolean }).dataOnly === true;
/** Also set by /settings.js. The server then refuses every change. */
export const READ_ONLY = (window as { readOnly?: boolean }).readOnly === true;
export const HOME = DATA_ONLY ? '/data' : '/health';
export const isServed = (path: string) => !DATA_ONLY || /^(#|\/(data|queries)\b)/.test(path);

export function withQuery(path: string, parameters: Parameters) {
  const query = new URLSearchParams(Object.entries(parameters).filter(([, value]) => value) as string[][]).toString();
  return query ? `${path}?${query}` : path;
}

/** The parameters of the address, and a function that changes some of them. */
export function useParameters(): [Parameters, (changes: Parameters) => void] {
  const [, setSearch] = useSearchParams();
  const now = Object.fromEntries(new URLSearchParams(useSearch())); // useSearchParams would decode %25 twice
  return [now, changes => setSearch(withQuery('', { ...now, ...changes }), { replace: true })];
}

export const metricPath = ({ metric, where, by }: Selection, column?: string) =>
  withQuery(`/metrics/${metric}`, { ...where, by: by?.[0], column });
export const machinePath = (machine = '') => `/machines/${encodeURIComponent(machine)}`;
export const projectPath = (project: string) => `/usage/${encodeURIComponent(project)}`;
/** Of "txserver/1", "agent:m2" or "master:m1". */
export const processPath = (process: string) =>
  process.includes('/') ? `/tasks/${process}` : machinePath(process.split(':')[1]);
