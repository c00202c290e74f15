// A month's cost as a bar for each day.
import { Flex } from '@mantine/core';
import { COLOURS, colourOf, Dot } from '@/parts/marks';
import { type Account, costOf, money } from './bill';

const HEIGHT = 130;

type Props = { days: string[]; accounts: Account[]; currency?: string; parts: string };

export function Days({ days, accounts, currency, parts }: Props) {
  const stacks = accounts.toSorted((a, b) => costOf(b.rows) - costOf(a.rows));
  const others = stacks.splice(COLOURS.length - 1).flatMap(account => account.rows);
  if (others.length) stacks.push({ name: 'all others', rows: others });
  const costOn = (day: string, some: Account[]) =>
    costOf(some.flatMap(({ rows }) => rows.filter(row => row.period === day)));
  const most = Math.max(...days.map(day => costOn(day, stacks)));
  return (
    <>
      <div data-plain="scale" aria-hidden>
        <Flex fz={11} c="dimmed" style={{ borderBottom: '1px dashed var(--line)' }}>
          {money(most, currency)}
        </Flex>
        <Flex gap="0.5%">
          {days.map((day, at) => (
            <Flex
              key={day}
              flex={1}
              miw={0}
              direction="column"
              align="center"
              fz={11}
              c="dimmed"
              title={`${day}: ${money(costOn(day, stacks), currency)}`}
            >
              <Flex direction="column-reverse" w="100%" h={HEIGHT} style={{ borderBottom: '3px solid var(--line)' }}>
                {stacks.map((stack, i) => (
                  <div
                    key={i}
                    style={{ height: (HEIGHT * costOn(day, [stack])) / (most || 1), background: colourOf(i) }}
                  />
                ))}
              </Flex>
              <span style={{ whiteSpace: 'nowrap' }}>{at % 2 === 0 && at + 1}</span>
            </Flex>
          ))}
        </Flex>
      </div>
      <div className="legend">
        {stacks.map(({ name, rows }, i) => (
          <a key={i} href={parts}>
            <Dot colour={colourOf(i)} /> {name || '(default)'} <b>{money(costOf(rows), currency)}</b>
          </a>
        ))}
      </div>
    </>
  );
}
