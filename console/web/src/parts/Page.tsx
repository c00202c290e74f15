// A page, and the panels on it.
import { Group, NativeSelect, Stack, Title } from '@mantine/core';
import { useDocumentTitle } from '@mantine/hooks';
import { type CSSProperties, type ReactNode, useEffect } from 'react';
import { Link, useLocation } from 'wouter';
import { RANGES, useSeconds } from '@/api/figures';
import { period } from '@/format';
import { useParameters, usePinned } from '@/paths';
import { Plain } from './Figure';
import { Findings, useStatus } from './Findings';

type Frame = { title: string; about?: ReactNode; tools?: ReactNode; children?: ReactNode };

/** `tabs`: names and addresses. A page begins with the verdict's messages that point to it. */
export function Page({ title, about, tools, tabs, children }: Frame & { tabs?: Record<string, string> }) {
  const [path] = useLocation();
  const messages = useStatus().data?.messages?.filter(({ page }) => page !== 'health' && `/${page}` === path);
  useDocumentTitle(`${title} · Strata`);
  return (
    <Stack maw={1500} mx="auto">
      <Group justify="space-between" gap="xs">
        <div style={{ overflowWrap: 'anywhere' }}>
          <Title size="h3" data-plain="id">
            {title}
          </Title>
          <p className="quiet">{about}</p>
        </div>
        <Group gap="xs">{tools}</Group>
      </Group>
      {tabs && (
        <nav className="tabs" aria-label={title}>
          {Object.entries(tabs).map(([name, href]) => (
            <Link key={name} href={href} aria-current={href.split('?')[0] === path ? 'page' : undefined}>
              {name}
            </Link>
          ))}
        </nav>
      )}
      <Findings findings={messages} />
      {children}
    </Stack>
  );
}

/** `figure` follows the title. */
export function Panel({ title, figure, about, tools, children }: Frame & { figure?: ReactNode }) {
  return (
    <Stack
      component="section"
      className="panel"
      gap="sm"
      aria-label={title}
      id={title.toLowerCase().replaceAll(' ', '-')}
    >
      <Group justify="space-between" gap="xs" align="start">
        <div style={{ overflowWrap: 'anywhere' }}>
          <Title order={2} fz={15} fw={600}>
            <Plain is="id">{title}</Plain> {figure}
          </Title>
          {about && <small className="quiet">{about}</small>}
        </div>
        {tools}
      </Group>
      {children}
    </Stack>
  );
}

/** As many columns as fit, each at least so many rem wide. */
export function Columns({ least = 26, children }: { least?: number; children: ReactNode }) {
  return (
    <div className="columns" style={{ '--least': `${least}rem` } as CSSProperties}>
      {children}
    </div>
  );
}

export function TimeRange() {
  const [, set] = useParameters();
  const [seconds, setLast] = useSeconds();
  usePinned({ seconds: `${seconds}` });
  useEffect(() => setLast(seconds), [seconds]);
  const ranges = RANGES.map(n => ({
    value: `${n}`,
    label: `Last ${period(n)}`,
  }));
  return (
    <NativeSelect
      aria-label="Time range"
      data={ranges}
      value={seconds}
      onChange={event => set({ seconds: event.target.value })}
    />
  );
}
