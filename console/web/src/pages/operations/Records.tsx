// Long work on databases, and the backups among it.
import { Group, Progress, Stack } from '@mantine/core';
import { call, useAsk } from '@/api/client';
import { CancelOperation, ListOperations, type Operation } from '@/api/console';
import { bytes, count, percent, period, plural } from '@/format';
import { Action } from '@/parts/Action';
import { Answer, Caveat } from '@/parts/Answer';
import { Plain } from '@/parts/Figure';
import { Command, Tag, type Tone } from '@/parts/marks';
import { Panel } from '@/parts/Page';
import { Rows } from '@/parts/Rows';

const TONES: Record<string, Tone> = { running: 'accent', succeeded: 'good', failed: 'bad', cancelled: 'quiet' };
const isPartial = ({ kind, details = '' }: Operation) => kind === 'backup' && /^\S+-partial\b/.test(details);
const isBackup = (one: Operation) => isPartial(one) || (one.kind === 'backup' && one.state === 'SUCCEEDED');

export function Records({ backups = false }) {
  const about = backups ? 'Scheduled or made by hand, even if deleted since' : 'Unfinished ones come first';
  return (
    <Panel title={backups ? 'Recent backups' : 'Recent operations'} about={about}>
      <Answer to={useAsk(ListOperations, {}, 2)}>
        {({ operations = [], nowUs, incomplete, more }) => (
          <>
            <Caveat text={incomplete ?? (more ? 'strata operations --limit lists older ones.' : undefined)} />
            <Rows
              rows={operations.filter(one => isBackup(one) === backups)}
              keyOf={({ id }) => id}
              first={5}
              empty="There is no record from the last seven days."
              columns={[
                { head: backups ? 'Backup' : 'Operation', wraps: true, show: one => <One {...{ one, nowUs }} /> },
              ]}
            />
          </>
        )}
      </Answer>
    </Panel>
  );
}

function One({ one, nowUs }: { one: Operation; nowUs: string }) {
  const { id, kind, databases = [], details, runner, failure, resume, marks, waitsFor } = one;
  const state = isPartial(one) ? 'partial' : one.state.toLowerCase();
  const share = one.total ? +(one.done ?? 0) / +one.total : +(one.bytes ?? 0) / +(one.totalBytes ?? NaN);
  const where = databases.length > 1 ? plural(databases.length, 'database') : databases[0];
  const unfinished = "its unfinished databases refuse clients' writes, and backups leave them out.";
  return (
    <Stack gap={4} data-plain="quote">
      <Group gap="0.25rem 0.75rem">
        <Tag tone={TONES[state] ?? 'warn'}>{state}</Tag>
        <code>{isBackup(one) ? details : id}</code>
        <Plain is="time">{period(Math.max(1, (+nowUs - +one.begunUs) / 1e6))} ago</Plain>
        {['running', 'cancelling'].includes(state) || (state === 'interrupted' && resume) ? (
          <Action
            small
            destroys
            verb={`Stop ${kind}`}
            question={`Stop ${id}?`}
            run={() => call(CancelOperation, { id })}
          >
            The {kind} is cancelled, and nothing is undone. {marks && `Until you resume or abandon it, ${unfinished}`}
          </Action>
        ) : null}
      </Group>
      <small className="quiet">
        {[where, !isBackup(one) && details, runner].filter(Boolean).join(' · ')} · {count(one.done)} {one.unit}
        {one.bytes && `, ${bytes(one.bytes)}`}
        {state !== 'succeeded' && share < 1 && `, ${percent(share)}`}
      </small>
      {state === 'running' && share <= 1 && (
        <Progress value={Math.round(share * 100)} size={6} bg="var(--track)" aria-label={id} />
      )}
      {waitsFor && <Caveat text={`It is waiting for ${waitsFor}.`} />}
      {state !== 'cancelled' && <Caveat text={failure} />}
      {resume && (
        <>
          To finish it, run this on its host: <Command>{resume}</Command>
          {marks && (
            <Caveat text={`Until then ${unfinished} To keep the incomplete data instead, run strata backup abandon.`} />
          )}
        </>
      )}
    </Stack>
  );
}
