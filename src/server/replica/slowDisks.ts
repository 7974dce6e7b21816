import type { NodeListener, TimedOperation } from '../../driver/listener.js';
import type { NodeId } from '../../raft/types.js';

/** A peer repeats its report every second while its disk is slow. */
const FRESH_MS = 3_000;

/**
 * The servers whose last disk write was too slow for a promotion. A learner must fetch a round of entries within an
 * election timeout (rule C6), and a round can take two writes.
 */
export class SlowDisks implements NodeListener {
  /** The duration of this server's last write, if it was slow. */
  slowWriteMs: number | undefined;
  private readonly reports = new Map<NodeId, { readonly writeMs: number; readonly atMs: number }>();

  constructor(private readonly electionMaxMs: number) {}

  /** `NodeMetrics` sets `startedAt` from this same clock. */
  persisted({ startedAt }: TimedOperation): void {
    const writeMs = Math.round(performance.now() - startedAt);
    this.slowWriteMs = 2 * writeMs >= this.electionMaxMs ? writeMs : undefined;
  }

  heard(peer: NodeId, writeMs: number | undefined): void {
    if (writeMs === undefined) this.reports.delete(peer);
    else this.reports.set(peer, { writeMs, atMs: performance.now() });
  }

  slowWriteMsOf(peer: NodeId): number | undefined {
    const report = this.reports.get(peer);
    return report !== undefined && performance.now() - report.atMs < FRESH_MS ? report.writeMs : undefined;
  }
}
