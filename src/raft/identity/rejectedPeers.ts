import type { PeerMismatch } from '../output.js';
import type { NodeId, MismatchReason } from '../types.js';

/** A stranger that was heard within this time is still there: its number may be that of two servers. */
const PRESENT_TICKS = 1_000;
/** A stranger that is silent for this time is gone. */
const GONE_TICKS = 6_000;
/** The number of strangers that are reported: a message can claim any list. */
const REPORTED_MAX = 1_000;

interface RejectedPeer {
  readonly reason: MismatchReason;
  readonly claim: string;
  readonly heardAt: number;
}

/**
 * The servers that this one ignores, and why. A stranger is identified by what it claims to be, and not by its number
 * alone: with a mistake in a cluster file a foreign server has the number of a member, and both are heard in turn.
 */
export class RejectedPeers {
  private readonly known = new Map<NodeId, RejectedPeer>();
  private readonly reported = new Set<string>();

  isKnown(peer: NodeId, reason: MismatchReason): boolean {
    return this.known.get(peer)?.reason === reason;
  }

  /**
   * Records that a server which calls itself `peer` is ignored.
   *
   * @param claim its list of servers, cluster or directory, whichever is the reason
   */
  ignored(peer: NodeId, reason: MismatchReason, claim: string, tick: number): void {
    this.known.set(peer, { reason, claim, heardAt: tick });
  }

  /** Whether this has not been reported yet. */
  isNews({ peer, reason }: PeerMismatch, claim: string): boolean {
    const key = `${peer} ${reason} ${claim}`;
    if (this.reported.has(key) || this.reported.size >= REPORTED_MAX) return false;
    this.reported.add(key);
    return true;
  }

  /** A valid message from `peer` has arrived; returns whether it counts as a member again. */
  accepted(peer: NodeId, tick: number): boolean {
    const stranger = this.known.get(peer);
    if (stranger === undefined) return false;
    const { reason, claim, heardAt } = stranger;
    const mayBeOtherServer = reason === 'roster' || reason === 'cluster';
    if (mayBeOtherServer && tick - heardAt < PRESENT_TICKS) return false;
    this.known.delete(peer);
    return this.reported.delete(`${peer} ${reason} ${claim}`);
  }

  /** The strangers that were heard recently. */
  present(tick: number): ReadonlyMap<NodeId, MismatchReason> {
    const present = [...this.known].filter(([, { heardAt }]) => tick - heardAt < GONE_TICKS);
    return new Map(present.map(([peer, { reason }]) => [peer, reason]));
  }
}
