// One task: why it is where it is, what it does, and its log.
import { Why } from '@/api/cell';
import { call, useAsk } from '@/api/client';
import { GetLog, RestartTask, type TaskName } from '@/api/console';
import { CPU, MEMORY } from '@/api/figures';
import { clock, count, sentence } from '@/format';
import { Action } from '@/parts/Action';
import { Answer } from '@/parts/Answer';
import { Clock, Figure, Plain } from '@/parts/Figure';
import { Command, Facts, MachineLink, Tag } from '@/parts/marks';
import { Metric } from '@/parts/Metric';
import { Columns, Page, Panel, TimeRange } from '@/parts/Page';
import { type Column, Rows } from '@/parts/Rows';
import { machinePath } from '@/paths';
import { nameOf, TaskState } from './Tasks';

export function TaskPage(id: TaskName) {
  const name = nameOf(id);
  const why = useAsk(Why, id, 3);
  const where = { process: name };
  const restart = (
    <Action verb="Restart" question={`Restart ${name}?`} run={() => call(RestartTask, id)}>
      The task hands over its work and stops. Its agent then starts it again. Clients may see a pause, above all while
      another task of this job is down.
    </Action>
  );
  return (
    <Page
      title={`Task ${name}`}
      tools={
        why.data && (
          <>
            {restart}
            <TimeRange />
          </>
        )
      }
    >
      <Answer to={why}>
        {({ task, machines, scale }) => (
          <>
            <Columns>
              <Panel title="State" tools={<TaskState task={task} />}>
                <Facts
                  of={{
                    Machine: <MachineLink name={task.machine} />,
                    Since: task.sinceUs && <Clock at={+task.sinceUs / 1e6} />,
                    Process: task.pid && <Plain is="id">{task.pid}</Plain>,
                    Address: task.endpoint && <Plain is="id">{task.endpoint}</Plain>,
                    'Front door': task.front && <Plain is="id">{task.front}</Plain>,
                    Restarts: <Figure parts="#log">{count(task.restarts)}</Figure>,
                    'Last end': task.lastExit && <Plain is="quote">{task.lastExit}</Plain>,
                  }}
                />
              </Panel>
              <Panel title={task.machine ? 'Why it is there' : 'Why it waits'}>
                <p data-plain="quote">
                  {sentence(task.reason)}. {sentence(scale)}
                </p>
                <Rows
                  rows={machines}
                  columns={[
                    {
                      head: 'Machines now',
                      show: line => <Figure parts={machinePath(line.split(/[ :]/)[0])}>{line}</Figure>,
                      wraps: true,
                    },
                  ]}
                  first={5}
                  empty="There are no machines."
                />
              </Panel>
            </Columns>
            <Columns least={20}>
              <Metric title="Calls served" metric="strata_rpc_server_calls_total" where={where} by={['code']} />
              <Metric title="CPU" metric={CPU} where={where} />
              <Metric title="Memory" metric={MEMORY} where={where} />
            </Columns>
            <Log {...id} />
          </>
        )}
      </Answer>
    </Page>
  );
}

type Line = { time?: string; level?: string; message: string };

/** Our programs log JSON. Anything else, such as a crash, is shown as it is. */
function lineOf(text: string): Line {
  try {
    const { time, level, message } = JSON.parse(text);
    return [time, level, message].every(field => typeof field === 'string')
      ? { time, level, message }
      : { message: text };
  } catch {
    return { message: text };
  }
}

function linesOf(base64 = '') {
  const text = new TextDecoder().decode(Uint8Array.from(atob(base64), letter => letter.charCodeAt(0)));
  return text.split('\n').filter(Boolean).reverse().map(lineOf);
}

const LOG_COLUMNS: Column<Line>[] = [
  { head: 'Time', show: ({ time }) => time && clock(Date.parse(time) / 1000), plain: 'time' },
  {
    head: 'Level',
    show: ({ level }) =>
      level && <Tag tone={level === 'error' ? 'bad' : level.startsWith('warn') ? 'warn' : 'quiet'}>{level}</Tag>,
  },
  { head: 'Message', show: line => <code>{line.message}</code>, wraps: true, plain: 'quote' },
];

function Log(id: TaskName) {
  return (
    <Panel title="Log" about="Newest first" tools={<Command>{`strata logs ${nameOf(id)} -f`}</Command>}>
      <Answer to={useAsk(GetLog, id)}>
        {({ text }) => <Rows rows={linesOf(text)} columns={LOG_COLUMNS} empty="The log is empty." />}
      </Answer>
    </Panel>
  );
}
