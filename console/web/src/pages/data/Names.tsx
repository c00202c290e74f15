// The namespaces of a database, or the kinds of a namespace. Where there are many, a person types a prefix, or turns pages.
import { ActionIcon, Group, TextInput } from '@mantine/core';
import { useDebouncedValue } from '@mantine/hooks';
import { ChevronLeft, ChevronRight } from 'lucide-react';
import { useState } from 'react';
import { useAsk } from '@/api/client';
import { type Batch, gql, gqlName, gqlQuoted, type Partition, RunQuery } from '@/api/datastore';

const PAGE = 100;
const TYPING_MS = 200;

export const namesOf = (batch?: Batch) =>
  batch?.entityResults?.map(({ entity }) => entity.key?.path[0].name ?? '') ?? [];
/** The key of a name in a kind of metadata or statistics. The default namespace has an id. */
export const keyOf = (kind: string, name: string) => `KEY(${gqlName(kind)}, ${name ? gqlQuoted("'", name) : 1})`;

/** `first` is the first page of all names, whatever was typed. A null partition asks nothing. */
export function useNames(partition: Partition | null, kind: '__namespace__' | '__kind__') {
  const scope = JSON.stringify(partition);
  const fresh = { scope, typed: '', afters: [] as string[] }; // `afters` has the last name of each earlier page
  const [state, setState] = useState(fresh);
  const [settled] = useDebouncedValue(state, TYPING_MS);
  const { typed: prefix, afters } = settled.scope === scope ? settled : fresh;
  const request = (where: string) =>
    partition && { ...partition, ...gql(`SELECT __key__ FROM ${kind}${where} LIMIT ${PAGE + 1}`) };
  const after = afters.at(-1);
  const bound = after !== undefined ? `> ${keyOf(kind, after)}` : prefix && `>= ${keyOf(kind, prefix)}`;
  const first = useAsk(RunQuery, request(''), 0);
  const page = useAsk(RunQuery, request(bound && ` WHERE __key__ ${bound}`), 0);
  const isCut = (batch?: Batch) => namesOf(batch).length > PAGE || batch?.moreResults === 'NOT_FINISHED';
  const found = namesOf(page.data?.batch);
  const names = found.filter(name => name.startsWith(prefix)).slice(0, PAGE);
  const more = isCut(page.data?.batch) && found.at(-1)?.startsWith(prefix);
  const turn = (to: string[]) => setState({ scope, typed: prefix, afters: to });
  const what = kind === '__kind__' ? 'kinds' : 'namespaces';
  const finder = (isCut(first.data?.batch) || !!bound) && (
    <Group gap={4} wrap="nowrap">
      <TextInput
        type="search"
        aria-label={`Find ${what} by prefix`}
        placeholder={`Find ${what} by prefix`}
        value={state.scope === scope ? state.typed : ''}
        onChange={event => setState({ ...fresh, typed: event.target.value })}
      />
      <ActionIcon
        variant="default"
        aria-label={`Previous ${what}`}
        disabled={!afters.length}
        onClick={() => turn(afters.slice(0, -1))}
      >
        <ChevronLeft size={16} />
      </ActionIcon>
      <ActionIcon
        variant="default"
        aria-label={`Next ${what}`}
        disabled={!more}
        onClick={() => turn([...afters, names.at(-1)!])}
      >
        <ChevronRight size={16} />
      </ActionIcon>
    </Group>
  );
  const problem =
    bound && (page.error?.message ?? (page.data && !names.length ? `No ${what} begin with “${prefix}”.` : ''));
  return { first, names, finder, problem };
}
