import { ServiceError } from '../../protocol/errors.js';
import type { Command } from '../stateMachine/commandTable.js';
import { KEYS_IN_FLIGHT_MAX, keysTouchedBy } from '../stateMachine/keysTouched.js';
import type { KeyValue } from '../stateMachine/keyValue.js';
import type { WaitContext } from './context.js';

/** An entry that touches fewer keys never waits. */
const FEW_KEYS = 64;

/**
 * Spaces out the short commands that delete or compare many keys. Entries that are committed together are applied
 * without a pause, so a few of these would delay the heartbeats for longer than an election timeout.
 */
export class LargeEntries {
  private keysInFlight = 0;
  /** In order. Each function starts its proposal and returns true if there is room. */
  private readonly waiting = new Set<() => boolean>();

  constructor(private readonly keys: KeyValue) {}

  /**
   * Calls `propose` when it is the command's turn.
   * @throws ServiceError `overloaded` if the deadline passes first
   */
  inTurn<Result>(
    command: Command,
    { caller, deadline }: WaitContext,
    propose: () => Promise<Result>,
  ): Promise<Result> {
    const keys = keysTouchedBy(command, this.keys);
    if (keys < FEW_KEYS) return propose();
    let held = 0;
    let start = (): boolean => false;
    const turn = new Promise<void>((resolve) => {
      start = () => {
        if (this.keysInFlight > 0 && this.keysInFlight + keys > KEYS_IN_FLIGHT_MAX) return false;
        this.keysInFlight += held = keys;
        resolve();
        return true;
      };
    });
    const leave = (): void => {
      this.waiting.delete(start);
      this.keysInFlight -= held;
      held = 0;
      this.startWaiting();
    };
    this.waiting.add(start);
    this.startWaiting();
    caller.onHangUp(leave);
    const tooLate = (): Error =>
      new ServiceError(
        'overloaded',
        'other calls that delete or compare many keys came first; try again later',
      );
    return (deadline?.limit(turn, tooLate) ?? turn).then(propose).finally(leave);
  }

  private startWaiting(): void {
    for (const start of this.waiting) {
      if (!start()) return;
      this.waiting.delete(start);
    }
  }
}
