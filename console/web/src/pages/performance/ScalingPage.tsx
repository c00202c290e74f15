// Where the shards are and how busy, and what the cluster has added or moved by itself.
import { Group, TextInput } from '@mantine/core';
import { useAsk } from '@/api/client';
import { type Event, GetScaling, ListEvents, type Shard, type Txserver } from '@/api/console';
import { clock, count, percent, rate, sentence } from '@/format';
import { Answer, Silent } from '@/parts/Answer';
import { Plain } from '@/parts/Figure';
import { Command, MachineLink, ProcessLink, Tag } from '@/parts/marks';
import { Panel } from '@/parts/Page';
import { type Column, numbers, Rows } from '@/parts/Rows';
import { useParameters, withQuery } from '@/paths';
import { PerformancePage } from './PerformancePage';

const shardsOf = ({ process }: Txserver) => withQuery('/performance/scaling', { find: process });

const TXSERVER_COLUMNS: Column<Txserver>[] = [
  { head: 'Task', show: server => <ProcessLink name={server.process} /> },
  { head: 'Machine', show: server => <MachineLink name={server.machine} /> },
  numbers('Thread runs', server => server.busy, percent, 'leaf'),
  numbers('Waits for a core', server => server.starved, percent, 'leaf'),
  numbers('Leader of', server => server.leads, count, shardsOf),
  numbers('Member of', server => server.keeps, count, shardsOf),
  numbers('Commits', server => server.commits, rate, shardsOf),
  numbers('Reads', server => server.reads, rate, shardsOf),
];

const DECISION_COLUMNS: Column<Event>[] = [
  { head: 'Time', show: event => clock(event.time), plain: 'time' },
  { head: 'Process', show: event => <ProcessLink name={event.process} /> },
  { head: 'Decision and reason', show: event => sentence(event.text), wraps: true, plain: 'quote' },
];

export function ScalingPage() {
  const [{ find = '' }, set] = useParameters();
  const scaling = useAsk(GetScaling, {});
  const decisions = useAsk(ListEvents, { limit: 1000, scaling: true });
  const search = (
    <TextInput
      aria-label="Find shards"
      placeholder="Shard or txserver"
      value={find}
      onChange={event => set({ find: event.target.value })}
    />
  );
  return (
    <PerformancePage tools={null}>
      <Panel title="Scaling decisions" about="A process forgets its decisions when it restarts.">
        <Answer to={scaling} height={30}>
          {({ state }) => <State state={state} />}
        </Answer>
        <Answer to={decisions}>
          {({ events, silent }) => (
            <>
              <Silent names={silent} />
              <Rows rows={events} columns={DECISION_COLUMNS} first={5} empty="Nothing was added or moved lately." />
            </>
          )}
        </Answer>
      </Panel>
      <Panel title="Txservers" about="Each serves all its shards on one thread.">
        <Answer to={scaling}>
          {({ txservers, silent }) => (
            <>
              <Silent names={silent} />
              <Rows
                rows={txservers}
                columns={TXSERVER_COLUMNS}
                sort="Thread runs"
                first={8}
                empty="No txserver answers."
              />
            </>
          )}
        </Answer>
      </Panel>
      <Panel
        title="Shards"
        about="The members in this zone, and their load in about the last ten seconds."
        tools={search}
      >
        <Answer to={scaling}>
          {({ shards = [], txservers = [] }) => (
            <Rows
              rows={matching(shards, find.trim().toLowerCase())}
              columns={shardColumns(txservers)}
              sort="Commits"
              empty={find ? 'No shard matches.' : 'No shard is known.'}
            />
          )}
        </Answer>
      </Panel>
    </PerformancePage>
  );
}

function State({ state = 'off' }: { state?: string }) {
  const [tone, word, text] =
    state === 'active'
      ? (['good', 'active', 'Tasks and shards follow the machines and the load.'] as const)
      : state === 'off'
        ? (['quiet', 'off', 'Running tasks stay where they are, and only commands add shards.'] as const)
        : (['warn', 'not active', sentence(state)] as const);
  return (
    <Group justify="space-between" gap="xs">
      <div style={{ overflowWrap: 'anywhere' }}>
        <Tag tone={tone}>{word}</Tag> <Plain is="quote">{text}</Plain>
      </div>
      {state === 'off' && <Command>strata scaling on</Command>}
    </Group>
  );
}

/** A whole name matches only itself, so txserver/1 does not find the shards of txserver/10. */
function matching(shards: Shard[], text: string) {
  const namesOf = ({ name, members = [] }: Shard) => [name, ...members.map(member => member.process)];
  const exact = shards.filter(shard => namesOf(shard).includes(text));
  return exact.length ? exact : shards.filter(shard => namesOf(shard).some(name => name.includes(text)));
}

function shardColumns(txservers: Txserver[]): Column<Shard>[] {
  const servers = new Map(txservers.map(server => [server.process, server]));
  const answers = (process = '') => servers.has(process);
  function leaderOf({ leader }: Shard) {
    if (!leader) return <Tag tone="warn">none</Tag>;
    if (!servers.has(leader)) return leader; // it is in another zone, or does not answer
    return (
      <>
        <ProcessLink name={leader} /> <small className="quiet">{servers.get(leader)!.machine}</small>
      </>
    );
  }
  const nameOf = ({ name, wantsShard }: Shard) => (
    <>
      {name} {wantsShard && <Tag tone="warn">saturated by writes</Tag>}
    </>
  );
  const membersOf = ({ members }: Shard) => (
    <Group gap="md" wrap="nowrap">
      {members?.map(({ process, reads }) => (
        <span key={process}>
          <ProcessLink name={process} /> {reads && <small className="quiet">{rate(reads)}</small>}
        </span>
      ))}
    </Group>
  );
  return [
    { head: 'Shard', show: nameOf, plain: 'id' },
    { head: 'Leader', show: leaderOf, plain: 'id' },
    { head: 'Members and their reads', show: membersOf, plain: 'leaf' },
    numbers('Commits', shard => (answers(shard.leader) ? shard.commits : null), rate, 'leaf'),
    numbers('Reads', shard => shard.reads ?? (answers(shard.leader) ? 0 : null), rate, 'leaf'),
  ];
}
