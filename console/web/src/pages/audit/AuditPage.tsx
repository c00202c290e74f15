// Who changed what, and which logins were refused. Newest first.
import { Group, TextInput } from '@mantine/core';
import { useState } from 'react';
import { type AuditRecord, ListAudit } from '@/api/audit';
import { useAsk } from '@/api/client';
import { clock, count, sentence } from '@/format';
import { Answer } from '@/parts/Answer';
import { Command, Tag } from '@/parts/marks';
import { Page, Panel } from '@/parts/Page';
import { type Column, Pager, Rows } from '@/parts/Rows';
import { useParameters } from '@/paths';

const PAGE_RECORDS = 50;

const COLUMNS: Column<AuditRecord>[] = [
  { head: 'Time', plain: 'time', show: ({ time }) => clock(Date.parse(time) / 1000) },
  { head: 'Who', plain: 'id', wraps: true, show: ({ who }) => who },
  { head: 'From', plain: 'id', show: ({ from, via }) => <Pair first={from} second={via} /> },
  {
    head: 'Action',
    early: true,
    plain: 'id',
    show: ({ action, suppressed }) => (suppressed ? `${count(suppressed)} more ${action ?? ''}` : action),
  },
  {
    head: 'Resource',
    plain: 'data',
    wraps: true,
    show: ({ resource, details }) => <Pair first={resource} second={details} />,
  },
  { head: 'Outcome', show: record => <Outcome {...record} /> },
];

/** A command announces itself before it begins, so that record says nothing of how the command ended. */
function Outcome({ action, outcome }: AuditRecord) {
  if (outcome !== 'OK') return <Tag tone="bad">{outcome}</Tag>;
  return action === 'Audit.Announce' ? <Tag tone="quiet">announced</Tag> : <Tag tone="good">OK</Tag>;
}

const Pair = ({ first, second }: { first?: string; second?: string }) => (
  <>
    {first} <small className="quiet">{second}</small>
  </>
);

/** Records have \xNN for all but printable ASCII. A backslash stays, so that such a text can be pasted. */
const asRecorded = (text = '') =>
  [...new TextEncoder().encode(text)]
    .map(byte => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : `\\x${byte.toString(16).padStart(2, '0')}`))
    .join('');

function Records({ who, resource }: { who: string; resource: string }) {
  const [trail, setTrail] = useState<string[]>([]);
  return (
    <Answer to={useAsk(ListAudit, { who, resource, before: trail.at(-1), limit: PAGE_RECORDS })}>
      {({ records, more, full }) => (
        <>
          <Rows rows={records} columns={COLUMNS} first={PAGE_RECORDS} empty="No record matches." />
          <Pager trail={trail} next={more ? records?.at(-1)?.sequence : undefined} onChange={setTrail} />
          {full && (
            <p className="quiet">
              The log is full of {full.join(' and ').toLowerCase()} records, so new ones replace the oldest.
            </p>
          )}
        </>
      )}
    </Answer>
  );
}

export function AuditPage() {
  const [{ who, resource }, set] = useParameters();
  return (
    <Page
      title="Audit log"
      about="Changes to the cluster, credentials and schemas, edits in the console, and refused logins."
    >
      <Panel title="Records" tools={<Command>strata audit --json</Command>}>
        <Group>
          {Object.entries({ who, resource }).map(([name, value = '']) => (
            <TextInput
              key={name}
              label={sentence(name)}
              placeholder="any"
              value={value}
              onChange={event => set({ [name]: event.target.value })}
            />
          ))}
        </Group>
        <Records key={`${who} ${resource}`} who={asRecorded(who)} resource={asRecorded(resource)} />
      </Panel>
    </Page>
  );
}
