import type { ServerOptions } from '../../config/options.js';
import { ServiceError } from '../../protocol/errors.js';
import { FREE_REQUEST_BYTES } from '../../wire/ticket.js';
import type { ServerBudgets } from '../admission/budgets.js';
import { type Command, definitionOf } from '../stateMachine/commandTable.js';
import type { KeyValue } from '../stateMachine/keyValue.js';
import type { Caller } from './context.js';
import type { Proposal } from './proposals.js';

/** An entry that touches fewer keys never waits. */
const FEW_KEYS = 64;

interface Parts {
  readonly budgets: Pick<ServerBudgets, 'entries' | 'touchedKeys'>;
  readonly keys: KeyValue;
  readonly limits: Pick<ServerOptions, 'uncommittedBytesMax' | 'waitingCallsMax'>;
  /** The calls that wait for the log. */
  readonly waitingCalls: () => number;
}

/** Makes costly commands wait in front of the log, where heartbeats and renewals can still pass them. */
export class LogAdmission {
  constructor(private readonly parts: Parts) {}

  /**
   * For the short commands that delete or compare many keys. Entries that are committed together are applied without a
   * pause, so a few of these would delay the heartbeats for longer than an election timeout.
   */
  byKeys<Result>(
    command: Command,
    { ticket }: Caller,
    givesUp: () => boolean,
    propose: () => Promise<Result>,
  ): Promise<Result> {
    const { budgets, keys } = this.parts;
    const count = definitionOf(command).keysTouched(keys, command);
    return count < FEW_KEYS || ticket === undefined
      ? propose()
      : ticket.during(budgets.touchedKeys, count, propose, givesUp);
  }

  /**
   * For long commands. The log keeps its order, so a burst of these would hold up a renewal until its lock is lost.
   * @throws ServiceError `overloaded` at once, if the waiting commands reach the limits that the log itself has
   */
  byLength<Result>(
    { text, urgency }: Proposal,
    { ticket }: Caller,
    givesUp: () => boolean,
    propose: () => Promise<Result>,
  ): Promise<Result> {
    if (text.length <= FREE_REQUEST_BYTES || ticket?.isBatch !== false || urgency !== 'none')
      return propose();
    const { budgets, limits, waitingCalls } = this.parts;
    const { demand, waiting, capacity } = budgets.entries;
    if (waiting > 0 && waiting + waitingCalls() >= limits.waitingCallsMax)
      throw new ServiceError(
        'overloaded',
        `${limits.waitingCallsMax} calls are waiting already; try again later`,
      );
    if (demand + text.length > Math.max(capacity, limits.uncommittedBytesMax) && demand > 0)
      throw new ServiceError('overloaded', 'too much of the log is uncommitted; try again later');
    return ticket.during(budgets.entries, text.length, propose, givesUp);
  }
}
