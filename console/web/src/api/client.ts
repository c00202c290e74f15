// Calls to the console's server.
import useSWR, { type SWRResponse } from 'swr';

/** The name of a method, which carries the types of its request and reply. */
export type Method<Request, Reply> = string & { types?: [Request, Reply] };
export type Asked<Reply> = Pick<SWRResponse<Reply, Failure>, 'data' | 'error'>;

export class Failure extends Error {
  constructor(
    message: string,
    readonly status = 'UNAVAILABLE',
  ) {
    super(message);
  }
}

const PATIENCE_MS = 30_000;
const RETRY_MS = 2000;

/** Takes the secret of `strata console` out of the address. No cookie holds it, because all ports of a host get those. */
export function keepSecret() {
  const secret = location.hash.match(/^#secret=(\w+)$/)?.[1];
  if (!secret) return false;
  localStorage.setItem('secret', secret);
  history.replaceState(null, '', location.pathname + location.search);
  return true;
}

/** JSON.stringify drops the sign of -0, and writes a large double as an integer. Proto3 JSON takes both as strings. */
export function exactly(_name: string, value: unknown) {
  if (Object.is(value, -0)) return '-0';
  return typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER ? String(value) : value;
}

export async function call<Request, Reply>(method: Method<Request, Reply>, request: NoInfer<Request>): Promise<Reply> {
  const response = await fetch(`/api/${method}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', authorization: `Bearer ${localStorage.getItem('secret') ?? ''}` },
    body: JSON.stringify(request, exactly),
    signal: AbortSignal.timeout(PATIENCE_MS),
  }).catch(() => {
    throw new Failure("The console's server does not answer.");
  });
  if (!response.headers.get('content-type')?.includes('json')) throw new Failure(await response.text());
  const body = await response.json();
  if (!response.ok) throw new Failure(body.error.message, body.error.status);
  return body;
}

/** Asks every so many seconds while the tab is visible; 0: once. A null request asks nothing. */
export function useAsk<Request, Reply>(method: Method<Request, Reply>, request: NoInfer<Request> | null, seconds = 5) {
  return useSWR<Reply, Failure>(request && [method, request], () => call(method, request!), {
    refreshInterval: seconds * 1000,
    dedupingInterval: seconds * 900,
    revalidateOnFocus: seconds > 0,
    focusThrottleInterval: 0,
    isOnline: () => true, // loopback needs no network
    // No growing pauses: a person waits for the cell to come back.
    onErrorRetry: (error, _key, _config, again) => {
      if (seconds > 0 || error.status === 'UNAVAILABLE') setTimeout(again, RETRY_MS, { dedupe: true });
    },
  });
}
