import { cutOffText } from '../../protocol/errors.js';
import type { RaftNode } from '../../driver/raftNode.js';

/** The fault injection hooks. `caller` is the address that the call came from. */
export interface ChaosHooks {
  crash(caller?: string): void;
  restore(done: () => void, caller?: string): void;
  makeUnreachableFrom(peers: readonly number[], caller?: string): void;
}

/** Wraps a node's hooks to log one line for each call that changes something. */
export function reportingHooks(
  node: Pick<RaftNode<unknown>, keyof ChaosHooks | 'status'>,
  report: (line: string) => void,
): ChaosHooks {
  const from = (caller = 'an unknown address'): string => `by its hook, called from ${caller}`;
  return {
    crash: (caller) => {
      const before = node.status.lifecycle;
      node.crash();
      if (node.status.lifecycle !== before) report(`crashed ${from(caller)}: call restore to bring it back`);
    },
    restore: (done, caller) => {
      if (node.status.lifecycle === 'crashed') report(`restored ${from(caller)}`);
      node.restore(done);
    },
    makeUnreachableFrom: (peers, caller) => {
      const before = node.status.unreachableFrom;
      node.makeUnreachableFrom(peers);
      const after = node.status.unreachableFrom;
      if (after.join() === before.join()) return;
      report(after.length === 0 ? `healed ${from(caller)}` : `${cutOffText(after)} (${from(caller)})`);
    },
  };
}
