// The cell's verdict, its messages and its forecasts, which several pages show.
import { Group, Stack } from '@mantine/core';
import { CircleAlert, Info, TriangleAlert } from 'lucide-react';
import { Fragment } from 'react';
import { Link, useLocation } from 'wouter';
import { type Asked, useAsk } from '@/api/client';
import { type Finding, type Forecast, GetStatus, type Status } from '@/api/console';
import { DISK, MEMORY } from '@/api/figures';
import { bytes, period, sentence } from '@/format';
import { machinePath, metricPath } from '@/paths';
import { Empty } from './Answer';
import { DATA_ONLY } from '@/paths';
import { Figure, Plain } from './Figure';
import { Command, Meter, type Tone } from './marks';

export const SEVERITIES = {
  NOTE: { tone: 'accent', Icon: Info },
  WARNING: { tone: 'warn', Icon: TriangleAlert },
  CRITICAL: { tone: 'bad', Icon: CircleAlert },
} as const;

export const useStatus = () => useAsk(GetStatus, DATA_ONLY ? null : {}, 3);

/** An old verdict is none: the page never says "Healthy" of a cell that it cannot reach. */
export function verdictOf({ data, error }: Asked<Status>): { tone: Tone; word: string } {
  const worst = data?.messages?.[0]?.severity;
  if (error) return { tone: 'bad', word: 'No contact' };
  if (!data) return { tone: 'quiet', word: 'Asking…' };
  if (!data.healthy) return { tone: 'bad', word: 'Not healthy' };
  return worst === 'WARNING' ? { tone: 'warn', word: 'Needs attention' } : { tone: 'good', word: 'Healthy' };
}

export function Findings({ findings = [] }: { findings?: Finding[] }) {
  return findings.map((finding, i) => {
    const { severity = 'NOTE' } = finding;
    const { tone, Icon } = SEVERITIES[severity];
    return (
      <div key={i} className="notice" data-tone={tone} data-finding={finding.name}>
        <Icon size={18} role="img" aria-label={severity.toLowerCase()} />
        <FindingText {...finding} />
      </div>
    );
  });
}

export function FindingText({ text, cause, command, page, consequences, advice }: Finding) {
  const [path] = useLocation();
  const elsewhere = page && `/${page}` !== path;
  const said = (words: string) =>
    elsewhere ? <Figure parts={`/${page}`}>{words}</Figure> : <Plain is="quote">{words}</Plain>;
  // Advice is written for a terminal too, and has its commands in backticks.
  const withCommands = (words: string) =>
    words
      .split(/`([^`]+)`/)
      .map((piece, i) => <Fragment key={i}>{i % 2 ? <Command>{piece}</Command> : piece && said(piece)}</Fragment>);
  return (
    <Group flex={1} justify="space-between" align="start" gap="xs">
      <Stack gap={2} flex="1 1 26rem">
        <b>{said(sentence(text))}</b>
        {cause && <div>{said(sentence(cause))}</div>}
        {advice && <div>{withCommands(`What would help: ${advice}`)}</div>}
        {consequences && <small className="quiet">{said(`As a result: ${consequences.join('; ')}`)}</small>}
      </Stack>
      <Group gap="xs">
        {command && <Command>{command}</Command>}
        {elsewhere && <Link href={`/${page}`}>Open {page} →</Link>}
      </Group>
    </Group>
  );
}

export const outlookOf = ({ fullInSeconds: left }: Forecast) =>
  left === undefined ? 'not growing' : left ? `full in ${period(left)}` : 'full';

export function Forecasts({ forecasts = [] }: { forecasts?: Forecast[] }) {
  const [path] = useLocation();
  if (!forecasts.length) return <Empty>There is no forecast.</Empty>;
  return forecasts.map((forecast, i) => {
    const { what, subject, machine = '', usedBytes, limitBytes } = forecast;
    const href = machinePath(machine);
    // Only a machine's own page names the folders of its disks.
    const name = what === 'disk' && machine && href !== path ? machine : subject;
    return (
      <Meter
        key={i}
        label={`${sentence(what)} of ${name}`}
        href={href === path ? undefined : href}
        parts={metricPath({ metric: what === 'disk' ? DISK : MEMORY, where: { machine } })}
        part={usedBytes}
        whole={limitBytes}
        text={`${bytes(usedBytes)} of ${bytes(limitBytes)} · ${outlookOf(forecast)}`}
      />
    );
  });
}
