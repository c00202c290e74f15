// The addresses of pages. What a page shows is in its address, so it can be sent to a colleague.
import { useLayoutEffect } from 'react';
import { navigate, useSearch } from 'wouter/use-browser-location';
import type { Selection } from './api/console';

export type Parameters = Record<string, string | undefined>;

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

const parametersOf = (search: string): Parameters => Object.fromEntries(new URLSearchParams(search));

/** An empty value removes a parameter. With `push`, the browser's Back undoes the change. */
function setParameters(changes: Parameters, { push = false } = {}) {
  const address = withQuery(location.pathname, { ...parametersOf(location.search), ...changes });
  navigate(address + location.hash, { replace: !push });
}

/** The parameters of the address, and a function that changes some of them. */
export const useParameters = () => [parametersOf(useSearch()), setParameters] as const;

/**
 * Writes into the address what a page has chosen for it, such as the first namespace. The choice then stays when the
 * list changes, and a link leads a colleague to the same place.
 */
export function usePinned(chosen: Parameters) {
  useLayoutEffect(() => {
    const now = parametersOf(location.search);
    const changes = Object.entries(chosen).filter(([name, value]) => value && value !== now[name]);
    if (changes.length) setParameters(Object.fromEntries(changes));
  });
}

export const metricPath = ({ metric, where, by }: Selection, column?: string) =>
  withQuery(`/metrics/${metric}`, { ...where, by: by?.[0], column });
export const machinePath = (machine = '') => `/machines/${encodeURIComponent(machine)}`;
export const projectPath = (project: string) => `/usage/${encodeURIComponent(project)}`;
/** Of "txserver/1", "agent:m2" or "master:m1". */
export const processPath = (process: string) =>
  process.includes('/') ? `/tasks/${process}` : machinePath(process.split(':')[1]);
