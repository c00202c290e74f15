// Saves all results of a query as a file.
import { Button, Group, Loader, Menu } from '@mantine/core';
import { Download } from 'lucide-react';
import { useEffect, useRef, useState } from 'react';
import { call } from '@/api/client';
import { type Entity, gql, type Partition, type Query, queryMethod, restOf } from '@/api/datastore';
import { bytes, count } from '@/format';
import { Problem } from '@/parts/Answer';
import { csvLines, jsonLine } from './files';

// The browser holds the whole result in memory.
const ENTITIES_MAX = 100_000;
const JSON_BYTES_MAX = 100 * 2 ** 20;
const LIMIT = `${count(ENTITIES_MAX)} entities or ${bytes(JSON_BYTES_MAX)} of JSON`;

const FORMATS = [
  { name: 'CSV', ending: 'csv', about: 'Loses some types inside arrays and entities.', linesOf: csvLines },
  { name: 'JSON lines', ending: 'jsonl', about: 'Keeps all types.', linesOf: (all: Entity[]) => all.map(jsonLine) },
];

type State = { read: number; file?: string; truncated?: boolean; error?: string };

/** The results in batches. All are read at the time of the first, so a concurrent write cannot repeat or hide an entity. */
async function* batchesOf(partition: Partition, text: string, adHoc: boolean) {
  const first = await call(queryMethod(adHoc), { ...partition, ...gql(text) });
  const readOptions = { readTime: first.batch.readTime };
  let batch = first.batch;
  let query: Query | undefined = first.query ?? {};
  for (;;) {
    yield batch.entityResults ?? [];
    query = restOf(query, batch);
    if (!query) return;
    batch = (await call(queryMethod(adHoc), { ...partition, query, readOptions })).batch;
  }
}

async function readAll(batches: ReturnType<typeof batchesOf>, stop: AbortSignal, onProgress: (read: number) => void) {
  const entities: Entity[] = [];
  const encoder = new TextEncoder();
  let size = 0;
  for await (const batch of batches) {
    stop.throwIfAborted();
    for (const { entity } of batch) {
      size += encoder.encode(JSON.stringify(entity)).length;
      if (entities.length === ENTITIES_MAX || size > JSON_BYTES_MAX) return { entities, truncated: true };
      entities.push(entity);
    }
    onProgress(entities.length);
  }
  return { entities, truncated: false };
}

function save(file: string, lines: string[]) {
  const href = URL.createObjectURL(new Blob(lines, { type: 'application/octet-stream' }));
  Object.assign(document.createElement('a'), { href, download: file }).click();
  URL.revokeObjectURL(href);
}

/** Returns the menu that begins a download, and the notice of its progress and outcome. Leaving the results stops it. */
export function useDownload(partition: Partition, text: string, adHoc: boolean) {
  const [state, setState] = useState<State>();
  const running = useRef<AbortController>(null);
  useEffect(() => () => running.current?.abort(), []);

  function stop() {
    running.current?.abort();
    setState(undefined);
  }

  async function download({ ending, linesOf }: (typeof FORMATS)[number]) {
    stop();
    const { signal } = (running.current = new AbortController());
    setState({ read: 0 });
    try {
      const batches = batchesOf(partition, text, adHoc);
      const { entities, truncated } = await readAll(batches, signal, read => setState({ read }));
      const kind =
        entities[0]?.key?.path
          .at(-1)
          ?.kind.replace(/[^\p{L}\p{N}]+/gu, '_')
          .slice(0, 50) ?? 'results';
      const file = `${kind}${truncated ? '-truncated' : ''}.${ending}`;
      save(file, linesOf(entities, partition));
      setState({ read: entities.length, file, truncated });
    } catch (error) {
      if (!signal.aborted) setState({ read: 0, error: (error as Error).message });
    }
  }

  const menu = (
    <Menu position="bottom-end" width={350} shadow="md" withInitialFocusPlaceholder={false}>
      <Menu.Target>
        <Button variant="default" size="xs" leftSection={<Download size={14} />}>
          Download
        </Button>
      </Menu.Target>
      <Menu.Dropdown>
        <Menu.Label>All pages, up to {LIMIT}</Menu.Label>
        {FORMATS.map(format => (
          <Menu.Item key={format.name} onClick={() => download(format)}>
            <div>{format.name}</div>
            <small className="quiet">{format.about}</small>
          </Menu.Item>
        ))}
      </Menu.Dropdown>
    </Menu>
  );
  return { menu, notice: state && <Notice {...state} onStop={stop} /> };
}

function Notice({ read, file, truncated, error, onStop }: State & { onStop: () => void }) {
  const entities = `${count(read)} ${read === 1 ? 'entity' : 'entities'}`;
  if (error) return <Problem>The download failed, and no file was saved. {error}</Problem>;
  if (truncated)
    return (
      <Problem>
        {file} has only the first {entities}, because a download holds at most {LIMIT}. Narrow the query, or use the
        command strata export.
      </Problem>
    );
  return (
    <Group gap="xs" role="status" data-plain="scale">
      {file ? (
        `${file} has the whole result, ${entities}.`
      ) : (
        <>
          <Loader size="xs" /> The download has read {entities}.
          <Button variant="default" size="compact-xs" onClick={onStop}>
            Stop
          </Button>
        </>
      )}
    </Group>
  );
}
