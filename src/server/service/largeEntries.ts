import { bytesOfName } from '../../protocol/binaryNames.js';
import { ServiceError } from '../../protocol/errors.js';
import { REMOVED_KEYS_MAX } from '../../protocol/history.js';
import type { Command } from '../stateMachine/commandTable.js';
import { boundsOf } from '../stateMachine/keyRange.js';
import type { KeyValue } from '../stateMachine/keyValue.js';
import { AFTER_ALL_BYTES } from '../stateMachine/sortedKeys.js';
import { partsOfTxn } from '../stateMachine/etcdTxn.js';
import { BYTES_PER_KEY } from '../stateMachine/etcdTxnCommand.js';
import type { WaitContext } from './context.js';

/** An entry that touches fewer keys never waits. */
const FEW_KEYS = 64;
/** The keys of the entries that are in flight together, unless there is only one. */
const KEYS_MAX = REMOVED_KEYS_MAX / 4;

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
        if (this.keysInFlight > 0 && this.keysInFlight + keys > KEYS_MAX) return false;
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

/** An estimate from this server's state, for both branches of a transaction. */
function keysTouchedBy(command: Command, keys: KeyValue): number {
  if (command.type === 'revokeLease') return keys.leasedTo(command.id).size;
  if (command.type === 'kvDeletePrefix') {
    const from = bytesOfName(command.prefix);
    return keys.sorted.count({ from, end: from + AFTER_ALL_BYTES });
  }
  if (command.type !== 'kvTxn') return 0;
  let count = 0;
  for (const part of partsOfTxn(command)) {
    const range = 'delete' in part ? part.delete : 'target' in part ? part : undefined;
    const hasValues = 'target' in part && part.target === 'value';
    if (range?.end !== undefined) count += hasValues ? KEYS_MAX : keys.sorted.count(boundsOf(range));
    else if (hasValues) count += keys.bytesAt(part.key) / BYTES_PER_KEY;
  }
  return Math.floor(count);
}
