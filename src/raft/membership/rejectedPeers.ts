import type { PeerMismatch } from '../output.js';
import type { NodeId, MismatchReason } from '../types.js';

/** A rejected peer stays listed for at least this long, because two processes may share one id. */
const PRESENT_TICKS = 1_000;
/** A rejected peer that has been silent for this long is no longer listed. */
const GONE_TICKS = 6_000;
/** Bounds the number of reported mismatches, because a message can claim any peer list. */
const REPORTED_MAX = 1_000;

interface RejectedPeer {
  readonly reason: MismatchReason;
  readonly claim: string;
  readonly heardAt: number;
}

/**
 * The peers that this server rejects, and why. A rejected peer is identified by what it claims to be, not by its id
 * alone: after a mistake in a cluster file, a foreign server can have the same id as a member, and messages from the
 * two are interleaved.
 */
export class RejectedPeers {
  private readonly known = new Map<NodeId, RejectedPeer>();
  private readonly reported = new Set<string>();

  isKnown(peer: NodeId, reason: MismatchReason): boolean {
    return this.known.get(peer)?.reason === reason;
  }

  /**
   * Records the rejection of a server that identifies itself as `peer`.
   *
   * @param claim its peer-list hash, cluster id or directory id, depending on the reason
   */
  ignored(peer: NodeId, reason: MismatchReason, claim: string, tick: number): void {
    this.known.set(peer, { reason, claim, heardAt: tick });
  }

  /** Marks this mismatch as reported, and returns whether it is new. */
  isNews({ peer, reason }: PeerMismatch, claim: string): boolean {
    const key = `${peer} ${reason} ${claim}`;
    if (this.reported.has(key) || this.reported.size >= REPORTED_MAX) return false;
    this.reported.add(key);
    return true;
  }

  /** Records a valid message from `peer`. Returns whether this resolves a reported mismatch. */
  accepted(peer: NodeId, tick: number): boolean {
    const rejected = this.known.get(peer);
    if (rejected === undefined) return false;
    const { reason, claim, heardAt } = rejected;
    const mayBeOtherServer = reason === 'roster' || reason === 'cluster';
    if (mayBeOtherServer && tick - heardAt < PRESENT_TICKS) return false;
    this.known.delete(peer);
    return this.reported.delete(`${peer} ${reason} ${claim}`);
  }

  /** The rejected peers that were heard from recently. */
  present(tick: number): ReadonlyMap<NodeId, MismatchReason> {
    const present = [...this.known].filter(([, { heardAt }]) => tick - heardAt < GONE_TICKS);
    return new Map(present.map(([peer, { reason }]) => [peer, reason]));
  }
}
