import type { RequestContext } from '../../service/context.js';
import type { KeyRangeService } from '../../service/keyRangeService.js';
import type { RangeAction } from '../../service/txnAnswers.js';
import type { Txn } from '../../stateMachine/etcdTxn.js';
import type { KeyRange } from '../../stateMachine/keyRange.js';

/** The key of a contender, as one call has written it. */
export interface WrittenKey {
  readonly key: string;
  readonly created: number;
  readonly revision: number;
  /** The keys of all contenders for the same name. */
  readonly contenders: KeyRange;
}

/**
 * The calls of Lock and Campaign that wait on this server. When the last call for a key is canceled, the key is removed.
 *
 * That removal may reach the log long after the client has repeated its call on another server, and has got the lock
 * there. So every call writes the key, even if it exists, and a removal requires that no later call has written it.
 */
export class WaitingContenders {
  private readonly byKey = new Map<string, { calls: number; latest: WrittenKey }>();

  constructor(private readonly ranges: Pick<KeyRangeService, 'transact'>) {}

  /** @returns the function that ends the wait; only its first call counts */
  add(written: WrittenKey, context: RequestContext): (end: 'canceled' | 'answered') => void {
    const waiting = this.byKey.get(written.key) ?? { calls: 0, latest: written };
    this.byKey.set(written.key, waiting);
    waiting.calls += 1;
    if (written.revision > waiting.latest.revision) waiting.latest = written;
    let hasEnded = false;
    return (end) => {
      if (hasEnded) return;
      hasEnded = true;
      if ((waiting.calls -= 1) > 0) return;
      this.byKey.delete(written.key);
      // If the removal fails, the key remains until its lease ends.
      if (end === 'canceled') this.ranges.transact(removalOf(waiting.latest), context).catch(() => undefined);
    };
  }
}

/** An earlier call may hold the lock with the same key, unless an older contender is still ahead of that key. */
function removalOf({ key, created, revision, contenders }: WrittenKey): Txn<RangeAction> {
  const remove = [{ delete: { key } }];
  const isOldest = { ...contenders, target: 'created', is: '>', operand: String(created - 1) } as const;
  return {
    compare: [{ key, target: 'revision', is: '=', operand: String(revision) }],
    success: revision === created ? remove : [{ compare: [isOldest], success: [], failure: remove }],
    failure: [],
  };
}
