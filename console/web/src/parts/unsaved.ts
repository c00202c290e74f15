// What a person has typed is never lost without a question. A form asks before the page is left. A query's text is kept.
import { useEffect, useEffectEvent, useState } from 'react';
import { usePathname, useSearch } from 'wouter/use-browser-location';

type Guard = { question: string; address: string; onLeave: () => void };

const guards = new Set<Guard>();

addEventListener('beforeunload', event => guards.size > 0 && event.preventDefault());

// Back and Forward cannot be cancelled. But this listener precedes the router's, so it can put the address back before
// any page sees the change.
addEventListener('popstate', () => {
  const newest = [...guards].at(-1);
  if (!newest) return;
  if (confirm(newest.question)) guards.forEach(guard => guard.onLeave());
  else history.pushState(null, '', newest.address);
});

export const DISCARD = 'Leave this page, and discard what you have typed?';

/** While there is a question, the browser's buttons ask it. It is for dialogs, which cover the page's own links. */
export function useLeaveQuestion(question: string | false, onLeave: () => void) {
  const address = usePathname() + useSearch();
  const leave = useEffectEvent(onLeave);
  useEffect(() => {
    if (!question) return;
    const guard = { question, address, onLeave: () => leave() };
    guards.add(guard);
    return () => void guards.delete(guard);
  }, [question, address]);
}

type Typed = { over: string; text: string };

/**
 * The text of a query box. The address holds the query that `ran`, and the browser's tab keeps what was typed over it.
 * Setting no text forgets that. `scope` says whose box it is, and must stay the same while the box is mounted.
 */
export function useTyped(scope: unknown, ran: string): [string, (text?: string) => void] {
  const key = `typed ${JSON.stringify(scope)}`;
  const [typed, setTyped] = useState<Typed | null>(() => JSON.parse(sessionStorage.getItem(key) ?? 'null'));
  function type(text?: string) {
    const next = text === undefined ? null : { over: ran, text };
    setTyped(next);
    if (next) sessionStorage.setItem(key, JSON.stringify(next));
    else sessionStorage.removeItem(key);
  }
  return [typed?.over === ran ? typed.text : ran, type];
}
