// A button that changes the cell. It says what will happen, and asks first.
import { Button, Group, Modal, Stack } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import { mutate } from 'swr';
import { READ_ONLY } from '@/paths';
import { Problem } from './Answer';
import { useFocusRescue } from './dialogs';
import { DISCARD, useLeaveQuestion } from './unsaved';

type Props = {
  verb: string;
  question: string;
  run: () => Promise<unknown>;
  small?: boolean;
  destroys?: boolean;
  /** It is what the form around it is for. */
  main?: boolean;
  disabled?: boolean;
  /** A table or a form, below the sentence. */
  details?: ReactNode;
  /** A person has typed into that form. */
  typed?: boolean;
  children: ReactNode;
};

const RUNNING = 'Leave this page? The change goes on, and you will not see whether it succeeds.';

export function Action({ verb, question, run, small, destroys, main, disabled, details, typed, children }: Props) {
  const [state, setState] = useState<'closed' | 'asking' | 'running' | Error>('closed');
  const close = () => setState('closed');
  // A request that was sent cannot be taken back, so nothing closes the dialog until its outcome is known.
  const running = state === 'running';
  const noteFocus = useFocusRescue(); // many actions remove their own button
  useLeaveQuestion(running ? RUNNING : state !== 'closed' && !!typed && DISCARD, close);

  async function confirm() {
    setState('running');
    try {
      await run();
      close();
      void mutate(() => true);
    } catch (error) {
      setState(error as Error);
    }
  }

  return (
    <>
      <Button
        variant={main ? 'filled' : 'default'}
        size={small ? 'xs' : 'sm'}
        disabled={disabled || READ_ONLY}
        title={READ_ONLY ? 'This console is read-only' : undefined}
        onClick={event => {
          noteFocus(event.currentTarget);
          setState('asking');
        }}
      >
        {verb}…
      </Button>
      <Modal
        opened={state !== 'closed'}
        onClose={() => running || close()}
        title={<b>{question}</b>}
        withCloseButton={false}
        size={details ? 'lg' : 'md'}
        centered
      >
        <Stack>
          <p>{children}</p>
          {details}
          {state instanceof Error && <Problem>{state.message}</Problem>}
          <Group justify="end" gap="xs">
            <Button variant="default" disabled={running} onClick={close} data-autofocus>
              Cancel
            </Button>
            <Button color={destroys ? 'red.9' : undefined} loading={running} onClick={confirm}>
              {verb}
            </Button>
          </Group>
        </Stack>
      </Modal>
    </>
  );
}
