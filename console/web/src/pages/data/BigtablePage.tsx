// What the pages Rows and SQL share: the choice of a table, and paging that the address holds.
import './bigtable.css';
import { Button, Group, NativeSelect } from '@mantine/core';
import { useSessionStorage } from '@mantine/hooks';
import { Fragment, type ReactNode, useEffect, useState } from 'react';
import { FindTables, shortName } from '@/api/bigtable';
import { useAsk } from '@/api/client';
import { distinct } from '@/format';
import { Answer, Caveat, Empty } from '@/parts/Answer';
import { Page } from '@/parts/Page';
import { useParameters, usePinned } from '@/paths';
import { useTabs } from './DataPage';

/** The parameters that mean nothing for another table. */
const OF_A_TABLE = { key: '', prefix: '', start: '', family: '', versions: '', query: '', page: '' };

export function BigtablePage({ children }: { children: (table: string) => ReactNode }) {
  const [parameters, set] = useParameters();
  const [last, setLast] = useSessionStorage({ key: 'table', defaultValue: '', getInitialValueInEffect: false });
  const list = useAsk(FindTables, {}, 30);
  const all = list.data?.names ?? [];
  const chosen = parameters.table ?? (all.includes(last) ? last : all.at(0));
  usePinned({ table: chosen });
  useEffect(() => {
    if (chosen) setLast(chosen);
  }, [chosen]);

  const choice = chosen && (
    <NativeSelect
      aria-label="Project, instance and table"
      maw="85vw"
      value={chosen}
      onChange={event => set({ ...OF_A_TABLE, table: event.target.value }, { push: true })}
      data={distinct([...all, chosen]).map(value => ({ value, label: shortName(value) || value }))}
    />
  );
  return (
    <Page title="Data" tabs={useTabs()} tools={choice}>
      {list.data?.truncated && (
        <Caveat text="The menu has only the first tables. For another, put table=ITS_FULL_NAME into this page's address." />
      )}
      <Answer to={list}>
        {() =>
          chosen ? (
            <Fragment key={chosen}>{children(chosen)}</Fragment>
          ) : (
            <Empty>There are no Bigtable tables yet. Any Bigtable client can create one.</Empty>
          )
        }
      </Answer>
    </Page>
  );
}

/** For a user's text in a table. Only a long one wraps, so that it does not squeeze the short ones. */
export const bytesClass = (text = '') => (text.length > 26 ? 'bytes long' : 'bytes');

/** A number from the address, which anybody may have edited. */
export const wholeNumber = (text = '') => (/^\d{1,9}$/.test(text) ? +text : 0);

/**
 * The parameter `page` says where a page begins. Only this visit knows where the earlier ones began,
 * so after a link or a reload the way back leads to the first.
 */
export function AddressPager({ table, next }: { table: string; next?: string }) {
  const [{ page = '' }, set] = useParameters();
  const [before, setBefore] = useState(new Map<string, string>());
  const previous = before.get(page);
  function forward() {
    if (!next) return;
    setBefore(new Map(before).set(next, page));
    set({ table, page: next });
  }
  if (!page && !next) return null;
  return (
    <Group gap="xs">
      <Button variant="default" size="xs" disabled={!page} onClick={() => set({ page: previous })}>
        {page && previous === undefined ? 'First' : 'Previous'}
      </Button>
      {/* It keeps the keyboard's focus while the next page loads. */}
      <Button variant="default" size="xs" data-disabled={!next} aria-disabled={!next} onClick={forward}>
        Next
      </Button>
    </Group>
  );
}
