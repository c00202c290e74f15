// One entity: as it is stored now, or in the editor.
import { Button, Drawer, Group, Stack } from '@mantine/core';
import { useLayoutEffect, useState } from 'react';
import { mutate } from 'swr';
import { useAsk } from '@/api/client';
import { type Found, type Key, Lookup } from '@/api/datastore';
import { clock } from '@/format';
import { Action } from '@/parts/Action';
import { Answer, Empty, Problem } from '@/parts/Answer';
import { openDialogs, useFocusRescue } from '@/parts/dialogs';
import { READ_ONLY } from '@/paths';
import { placeName } from './DataPage';
import { Editor } from './Editor';
import { PropertyRows } from './PropertyRows';
import { cut, isReserved, keyText } from './values';
import { databaseOf, homeOf, write } from './writes';

/** A result of a query, or the place and kind for a new entity. */
export type Opened = { found: Found; like?: never } | { like: Key; found?: never };

type Props = { opened: Opened; onCreated: (key: Key) => void; onClose: () => void };

export function EntityDrawer({ opened: { found, like }, onCreated, onClose }: Props) {
  const [edited, setEdited] = useState<Found>();
  const key = like ?? found.entity.key!;
  const editing = Boolean(like ?? edited);
  const leave = like ? onClose : () => setEdited(undefined);
  const noteFocus = useFocusRescue();
  useLayoutEffect(() => noteFocus(document.activeElement), []);
  function deleted() {
    noteFocus(document.getElementById('main')); // the entity's row is about to go
    onClose();
  }
  return (
    <Drawer
      opened
      onClose={() => openDialogs() > 1 || onClose()} // Escape in a dialog above the drawer also arrives here
      position="right"
      size="52rem"
      title={<b className="verbatim">{like ? 'New entity' : keyText(key)}</b>}
      styles={{ title: { overflowWrap: 'anywhere' } }}
      closeButtonProps={{ 'aria-label': 'Close' }}
      // No stray key or click ends the editor.
      withCloseButton={!editing}
      closeOnEscape={!editing}
      closeOnClickOutside={!editing}
    >
      {editing ? (
        <Editor
          like={key}
          first={edited}
          onCancel={leave}
          onSaved={saved => {
            if (like) onCreated(saved);
            leave();
          }}
        />
      ) : isReserved(key) ? (
        <PropertyRows properties={found?.entity.properties} home={homeOf(key)} />
      ) : (
        <Stored of={key} onEdit={setEdited} onDeleted={deleted} />
      )}
    </Drawer>
  );
}

/** It looks the entity up, because a query's result may be old, or a projection. */
function Stored({ of: key, onEdit, onDeleted }: { of: Key; onEdit: (found: Found) => void; onDeleted: () => void }) {
  const [refused, setRefused] = useState(false);
  const request = { ...databaseOf(key), keys: [key] };
  const asked = useAsk(Lookup, request, 0);

  async function remove({ version }: Found) {
    const conflict = await write(key, { delete: key, baseVersion: version! });
    if (!conflict?.stored) return onDeleted();
    await mutate([Lookup, request], { found: [conflict.stored] });
    setRefused(true);
  }

  // What an earlier look has left in the cache is not offered for a change.
  const fresh = { error: asked.error, data: asked.isValidating && !refused ? undefined : asked.data };
  return (
    <Answer to={fresh}>
      {({ found: [found] = [] }: { found?: Found[] }) =>
        found ? (
          <Stack>
            {refused && <Problem>Nothing was deleted, because the entity has changed. This is how it is now.</Problem>}
            <Group gap="xs">
              <p className="quiet" style={{ flex: 1 }}>
                In {placeName(key)}. {found.updateTime && `Last written ${clock(Date.parse(found.updateTime) / 1000)}`}
              </p>
              <Button variant="default" disabled={READ_ONLY} onClick={() => onEdit(found)}>
                Edit
              </Button>
              <Action destroys verb="Delete" question={`Delete ${cut(keyText(key))}?`} run={() => remove(found)}>
                It is removed from {placeName(key)}. Entities below its key stay.
              </Action>
            </Group>
            <PropertyRows properties={found.entity.properties} home={homeOf(key)} />
          </Stack>
        ) : (
          <Empty>This entity does not exist, or has been deleted.</Empty>
        )
      }
    </Answer>
  );
}
