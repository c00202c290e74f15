// A box for GQL, and filters that write into it. The address holds the query that ran.
import { Button, Checkbox, Group, NativeSelect, Textarea, TextInput } from '@mantine/core';
import { getHotkeyHandler, useSessionStorage } from '@mantine/hooks';
import { useState } from 'react';
import { useAsk } from '@/api/client';
import { type Found, gql, gqlName, type Partition, type Properties, RunQuery } from '@/api/datastore';
import { Panel } from '@/parts/Page';
import { useTyped } from '@/parts/unsaved';
import { useParameters } from '@/paths';
import { type Draft, newDraft, valueOf, withType } from './drafts';
import { AddButton, RemoveButton, TypeInput, ValueInput } from './Fields';
import { conditionIn, gqlLiteral, trimmed, withConditions, withOrder } from './gql';
import { Plan } from './Plan';
import { Results } from './Results';
import { typeOf } from './values';

type Filter = Draft & { operator: string };

const OPERATORS = ['=', '!=', '<', '<=', '>', '>='];
const WITHOUT_LITERAL = ['array', 'entity', 'geoPoint'];

/** A filter without a property is not yet one. */
function conditionOf(filter: Filter): { text?: string; problem?: string } {
  try {
    return filter.name ? { text: `${gqlName(filter.name)} ${filter.operator} ${gqlLiteral(valueOf(filter))}` } : {};
  } catch (error) {
    return { problem: (error as Error).message };
  }
}

type Props = { partition: Partition; kind: string; onOpen: (found: Found) => void };

export function QueryBox({ partition, kind, onOpen }: Props) {
  const all = `SELECT * FROM ${gqlName(kind)}`;
  const [{ gql: ran = all, plan }, set] = useParameters();
  const [text, type] = useTyped([partition, kind], ran);
  // The filters are shown only while the box has the text that they wrote. `typed` is the condition that it had before.
  const [built, setBuilt] = useState({ text: '', typed: '', filters: [] as Filter[] });
  const filters = built.text === text ? built.filters : [];
  const [adHoc, setAdHoc] = useSessionStorage({ key: 'adHoc', defaultValue: false, getInitialValueInEffect: false });
  // The last query that a person ran here. Any other came with the address, and opening a link must not create an index.
  const [asked, setAsked] = useState({ text: all, adHoc, times: 0 });
  const linked = ran !== asked.text && ran !== all;
  const sentAdHoc = linked || asked.adHoc;
  const sample = useAsk(RunQuery, filters.length ? { ...partition, ...gql(`${all} LIMIT 25`) } : null, 0);
  const types = typesOf(sample.data?.batch.entityResults?.map(({ entity }) => entity.properties) ?? []);
  const broken = filters.some(filter => conditionOf(filter).problem);
  const onKeyDown = getHotkeyHandler(['Enter', 'mod+Enter'].map(keys => [keys, () => broken || run()]));

  function run(plan?: 'explain' | 'analyze', query = text || all) {
    type();
    setAsked({ text: query, adHoc, times: asked.times + 1 });
    set({ gql: query === all ? '' : query, plan });
  }

  function filter(next: Filter[]) {
    const typed = filters.length ? built.typed : conditionIn(text);
    const query = withConditions(text.trim() || all, [typed, ...next.map(one => conditionOf(one).text ?? '')]);
    setBuilt({ text: query, typed, filters: next });
    type(query);
  }

  function sort(property?: string, descending?: boolean) {
    const sorted = withOrder(text, property, descending);
    setBuilt({ ...built, text: sorted, filters });
    run(undefined, sorted);
  }

  function repeatAdHoc() {
    setAdHoc(true);
    setAsked({ text: ran, adHoc: true, times: asked.times + 1 });
  }

  const sent = { partition, text: trimmed(ran), adHoc: sentAdHoc, onAdHoc: sentAdHoc ? undefined : repeatAdHoc };
  const attempt = `${asked.times} ${ran}`;
  return (
    <>
      <Panel
        title="Query"
        about="GQL, such as … WHERE name = 'Bern' ORDER BY size DESC. Enter runs it, and Shift+Enter begins a new line. Its reads count for the project."
        tools={
          <AddButton onClick={() => filter([...filters, { ...newDraft(undefined), operator: '=' }])}>
            Add filter
          </AddButton>
        }
      >
        {filters.length > 0 && (
          <div
            className="fields"
            data-of="query"
            data-plain="data"
            onKeyDown={event => (event.target as Element).matches('input, textarea') && onKeyDown(event)}
          >
            {filters.map((one, i) => (
              <FilterInputs
                key={one.id}
                label={`filter ${i + 1}`}
                filter={one}
                types={types}
                onChange={next => filter(next ? filters.with(i, next) : filters.toSpliced(i, 1))}
              />
            ))}
            <datalist id="properties">
              {[...types.keys()].sort().map(name => (
                <option key={name} value={name} />
              ))}
            </datalist>
          </div>
        )}
        <Group align="start" gap="xs">
          <Textarea
            aria-label="GQL"
            flex={1}
            autosize
            spellCheck={false}
            styles={{ input: { fontFamily: 'var(--mantine-font-family-monospace)' } }}
            value={text}
            onChange={event => type(event.target.value)}
            onKeyDown={onKeyDown}
          />
          <Button disabled={broken} onClick={() => run()}>
            Run
          </Button>
        </Group>
        <Group justify="space-between" align="start" gap="xs">
          <Checkbox
            radius="sm"
            label="Without creating an index"
            description="If a composite index is missing, the server filters and sorts a limited number of entities in memory."
            checked={adHoc}
            onChange={() => setAdHoc(!adHoc)}
          />
          <Group gap="xs">
            <Button variant="default" size="xs" disabled={broken} onClick={() => run('explain')}>
              Explain
            </Button>
            <Button variant="default" size="xs" disabled={broken} onClick={() => run('analyze')}>
              Explain and run
            </Button>
          </Group>
        </Group>
        {linked && !adHoc && (
          <small className="quiet">This query came with the address, so it was sent without creating an index.</small>
        )}
      </Panel>
      {plan ? (
        <Plan key={attempt} {...sent} analyze={plan === 'analyze'} />
      ) : (
        <Results key={attempt} {...sent} onOpen={onOpen} onSort={sort} />
      )}
    </>
  );
}

/** The properties that some entities have, each with the type of one of its values. */
function typesOf(entities: (Properties | undefined)[]) {
  const types = new Map([['__key__', 'key']]);
  const note = (properties: Properties = {}, prefix = '') => {
    for (const [name, whole] of Object.entries(properties)) {
      const value = whole.arrayValue?.values?.[0] ?? whole;
      if (value.entityValue) note(value.entityValue.properties, `${prefix}${name}.`);
      else if (!WITHOUT_LITERAL.includes(typeOf(value)) && (types.get(prefix + name) ?? 'null') === 'null')
        types.set(prefix + name, typeOf(value));
    }
  };
  entities.forEach(properties => note(properties));
  return types;
}

type FilterProps = { label: string; filter: Filter; types: Map<string, string>; onChange: (filter?: Filter) => void };

function FilterInputs({ label, filter, types, onChange }: FilterProps) {
  const of = { draft: filter, onChange: (draft: Draft) => onChange({ ...filter, ...draft }) };
  const operatorsOf = (name: string) => (name === '__key__' ? [...OPERATORS, 'HAS ANCESTOR'] : OPERATORS);
  const rename = (name: string) =>
    onChange({
      ...withType(filter, types.get(name) ?? filter.type),
      name,
      operator: operatorsOf(name).includes(filter.operator) ? filter.operator : '=',
    });
  return (
    <div role="group" aria-label={label} className="field">
      <TextInput
        className="name"
        size="xs"
        aria-label="Property"
        placeholder="Property"
        list="properties"
        autoFocus
        value={filter.name}
        onChange={event => rename(event.target.value)}
      />
      <NativeSelect
        size="xs"
        aria-label="Operator"
        data={operatorsOf(filter.name)}
        value={filter.operator}
        onChange={event => onChange({ ...filter, operator: event.target.value })}
      />
      <TypeInput {...of} without={WITHOUT_LITERAL} />
      <ValueInput {...of} problem={conditionOf(filter).problem} />
      <RemoveButton what={label} onClick={() => onChange()} />
    </div>
  );
}
