// What all projects, or one, have used in a month, and what that costs.
import { NativeSelect } from '@mantine/core';
import { Link } from 'wouter';
import { useAsk } from '@/api/client';
import { GetUsage, ListDatabases, type Price, type Quota, type Usage } from '@/api/console';
import { bytes, count, shellWord } from '@/format';
import { Answer, Caveat, Empty, Problem } from '@/parts/Answer';
import { Figure } from '@/parts/Figure';
import { Command, Meter } from '@/parts/marks';
import { Columns, Page, Panel } from '@/parts/Page';
import { type Column, numbers, Rows } from '@/parts/Rows';
import { projectPath, useParameters, usePinned, withQuery } from '@/paths';
import { type Account, accountsOf, amountOf, amountText, costOf, measureName, money, months } from './bill';
import { Days } from './Days';

const DEFAULT = '(default)';
const NOTHING = 'No usage was recorded in this time.';

export function UsagePage({ project }: { project?: string }) {
  const [{ day: wantedDay, month = wantedDay?.slice(0, 7), database }, set] = useParameters();
  const all = months();
  const { value, label, days } = all.find(one => one.value === month) ?? all[0];
  const day = days.find(one => one === wantedDay);
  const mismatch =
    month && month !== value
      ? `The month “${month}” is not one of the last thirteen. This is ${label}.`
      : wantedDay && !day && `“${wantedDay}” is not a day of ${label}. This is the whole month.`;
  usePinned({ month: month ?? value });
  const usage = useAsk(GetUsage, { from: day ?? days[0], to: day ?? days.at(-1)!, project }, 10);
  const tools = (
    <>
      <NativeSelect
        aria-label="Month"
        data={all.map(({ value, label }) => ({ value, label }))}
        value={value}
        onChange={event => set({ month: event.target.value, day: '' })}
      />
      <NativeSelect
        aria-label="Day"
        data={[{ value: '', label: 'All days' }, ...days]}
        value={day ?? ''}
        onChange={event => set({ month: value, day: event.target.value })}
      />
    </>
  );
  return (
    <Page title={project ? `Usage of ${project}${database ? ` / ${database}` : ''}` : 'Usage'} tools={tools}>
      {mismatch && <Problem>{mismatch}</Problem>}
      <Caveat text={usage.data?.incomplete} />
      <Answer to={usage} height={300}>
        {usage => <Bill {...usage} project={project} month={value} day={day} days={days} />}
      </Answer>
    </Page>
  );
}

function Bill({
  currency,
  prices = [],
  rows: all = [],
  quotas,
  project,
  month,
  day,
  days,
}: Usage & { project?: string; month: string; day?: string; days: string[] }) {
  const [{ database }] = useParameters();
  const hasToday = (day ? [day] : days).includes(new Date().toISOString().slice(0, 10));
  const rows = all.filter(row => !database || row.database === database);
  const billed = rows.filter(row => row.project);
  const part = project ? 'database' : 'project';
  const parts = `#by-${part}`;
  const cost = (amount: number | null) => money(amount, currency);
  const databases = useAsk(ListDatabases, project ? {} : null, 30).data;
  // Bigtable instances are billed beside databases, and have tables instead of entities.
  const dataPath = ({ name }: Account) =>
    name && name !== DEFAULT && databases && !databases.databases?.includes(`${project}/${name}`)
      ? '/data/tables'
      : withQuery('/data', { database: `${project}/${name === DEFAULT ? '' : name}` });
  const columnsOf = (
    head: string,
    unnamed: string,
    href: (account: Account) => string,
    finer = href,
  ): Column<Account>[] => [
    { head, show: account => <Link href={href(account)}>{account.name || unnamed}</Link> },
    numbers('Cost', ({ rows }) => costOf(rows), cost, finer),
    ...prices.map(price =>
      numbers<Account>(
        measureName(price.measure),
        ({ rows }) => amountOf(rows, price),
        amount => amountText(price, amount),
        finer,
      ),
    ),
  ];
  const partColumns = project
    ? columnsOf('Database', DEFAULT, dataPath, ({ name }) =>
        database ? '#by-day' : withQuery(projectPath(project), { month, day, database: name }),
      )
    : columnsOf('Project', '(the system)', ({ name }) =>
        name ? withQuery(projectPath(name), { month, day }) : '/machines',
      );
  const priceColumns: Column<Price>[] = [
    { head: 'Measure', show: price => measureName(price.measure) },
    { head: 'Used', show: price => <Figure parts={parts}>{amountText(price, amountOf(billed, price))}</Figure> },
    {
      head: 'Price',
      plain: 'setting',
      show: price => (
        <span className="quiet">{price.price ? `${price.price} for ${amountText(price, price.per)}` : 'free'}</span>
      ),
    },
    numbers(
      'Cost',
      price => (amountOf(billed, price) * (price.price ?? 0)) / price.per,
      cost,
      () => parts,
    ),
  ];
  return (
    <>
      <Panel
        title="Cost"
        figure={<Figure parts={parts}>{cost(costOf(billed))}</Figure>}
        about={`Days are in UTC.${hasToday ? " Today's cost is provisional, because usage is still being collected." : ''}`}
        tools={
          <Command>{`strata usage --to ${month} --csv${project ? ` --project ${shellWord(project)}` : ''}`}</Command>
        }
      >
        <Days parts={parts} days={days} accounts={accountsOf(billed, part)} currency={currency} />
      </Panel>
      <Panel title={`By ${part}`}>
        <Rows rows={accountsOf(rows, part)} columns={partColumns} sort="Cost" empty={NOTHING} />
      </Panel>
      <Columns>
        <Panel title="Prices">
          <Rows rows={prices} columns={priceColumns} empty="There is no price list." />
        </Panel>
        <Panel title="Quotas">
          {quotas?.map((quota, i) => <QuotaMeter key={i} {...quota} />) ?? (
            <Empty>
              There are no quotas. <Command>strata quota --help</Command>
            </Empty>
          )}
        </Panel>
      </Columns>
      <Panel title="By day">
        <Rows
          rows={accountsOf(billed, 'period').sort((a, b) => b.name.localeCompare(a.name))}
          columns={columnsOf('Day', '', ({ name }) => withQuery(location.pathname, { month, day: name, database }))}
          first={31}
          empty={NOTHING}
        />
      </Panel>
    </>
  );
}

function QuotaMeter({ project, name, used, limit }: Quota) {
  const format = name.includes('bytes') ? bytes : count;
  return (
    <Meter
      label={`${measureName(name)} of ${project}`}
      href={projectPath(project)}
      parts={projectPath(project)}
      part={used}
      whole={limit}
      text={`${format(used)} of ${format(limit)}`}
    />
  );
}
