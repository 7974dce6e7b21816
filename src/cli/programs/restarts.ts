// Decides when a change of the keys reaches the program.
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../../util/errors.js';
import { CommandError, warn } from '../shared/command.js';
import type { KeyCopy } from './keyCopy.js';
import type { RestartLock } from './restartLock.js';
import type { Supervisor } from './supervisor.js';
import type { Settings } from './variables.js';

/** The pause after the cluster has refused a call, as it does once the token has expired. */
const RETRY_MS = 2_000;

interface Follower {
  readonly copy: KeyCopy;
  /** The present settings in the copy. @throws CommandError if they cannot be variables */
  readonly settings: () => Settings;
  readonly supervisor: Supervisor;
  readonly lock: RestartLock | undefined;
  readonly settleMs: number;
}

/** Gives the supervisor the settings after each burst, until the signal is aborted. Never rejects. */
export async function restartOnChanges(follower: Follower, ended: AbortSignal): Promise<void> {
  const { copy, settings, supervisor, settleMs } = follower;
  let reported: string | undefined;
  /** Whether a burst still waits for its turn, because the cluster has refused the lock. */
  let isPending = false;
  for (;;)
    try {
      if (!isPending) {
        await copy.awaitBurst(settleMs, ended);
        reported = undefined;
      }
      isPending = true;
      if (supervisor.needsRestart(settings())) await awaitTurn(follower, ended);
      isPending = false;
      supervisor.apply(settings());
      supervisor.releaseUnusedLock();
    } catch (error) {
      if (ended.aborted) return;
      supervisor.releaseUnusedLock();
      if (messageOf(error) !== reported) warn(`the command keeps its variables: ${messageOf(error)}`);
      reported = messageOf(error);
      if (error instanceof CommandError) isPending = false;
      else await sleep(RETRY_MS, undefined, { ref: false });
    }
}

/** Resolves when the lock is held, and the copy has the changes that were made during the wait. */
async function awaitTurn({ copy, lock, settleMs }: Follower, ended: AbortSignal): Promise<void> {
  while (lock?.isHeld === false) {
    await lock.acquire(ended);
    await copy.refresh(settleMs, ended);
  }
}
