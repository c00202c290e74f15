// The states of a question: waiting, failed, answered, or answered earlier and failing now.
import { Skeleton, Stack } from '@mantine/core';
import { CircleAlert } from 'lucide-react';
import { Component, type ReactNode } from 'react';
import type { Asked } from '@/api/client';
import { sentence } from '@/format';
import { Plain } from './Figure';

export function Answer<Reply>({
  to,
  height = 90,
  children,
}: {
  to: Asked<Reply>;
  height?: number;
  children: (reply: Reply) => ReactNode;
}) {
  if (to.data === undefined)
    return to.error ? <Problem>{to.error.message}</Problem> : <Skeleton height={height} aria-busy />;
  return (
    <>
      {to.error && <Caveat text={`Out of date. ${to.error.message}`} />}
      <Stack className={to.error && 'stale'}>{children(to.data)}</Stack>
    </>
  );
}

export function Problem({ children }: { children: ReactNode }) {
  return (
    <div className="notice" data-tone="bad" role="alert">
      <CircleAlert size={18} />
      <Plain is="quote">{children}</Plain>
    </div>
  );
}

export const Empty = ({ children }: { children: ReactNode }) => <p className="empty">{children}</p>;

export const Caveat = ({ text }: { text?: string }) =>
  text && (
    <small className="toned" data-tone="warn" data-plain="quote">
      {sentence(text)}
    </small>
  );

/** Names the machines or processes whose part of an answer is missing. */
export const Silent = ({ names }: { names?: string[] }) =>
  names && <Caveat text={`Incomplete: no answer from ${names.join(', ')}.`} />;

/** Keeps the menu alive when a page throws. */
export class Boundary extends Component<{ children: ReactNode }> {
  state: { error?: Error } = {};
  static getDerivedStateFromError = (error: Error) => ({ error });
  render() {
    const { error } = this.state;
    return error ? <Problem>This page has failed: {error.message}. Try to reload it.</Problem> : this.props.children;
  }
}
