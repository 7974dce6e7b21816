import type { Logger } from 'pino';
import type { NodeId } from '../../raft/types.js';
import type { ResultChecksum } from '../../protocol/sample.js';

/** A mismatch expires unless it is seen again, because followers do not hear from each other and would miss a fix. */
const EXPIRY_MS = 5 * 60_000;

/** Compares the checksums that peers report with this server's own at the same index. */
export class ChecksumComparison {
  private readonly differedAt = new Map<NodeId, number>();

  constructor(
    private readonly localChecksums: { readonly sums: readonly ResultChecksum[] },
    private readonly log: Pick<Logger, 'error'>,
  ) {}

  /** The peers whose results differ from this server's. */
  get differing(): NodeId[] {
    const now = performance.now();
    return [...this.differedAt].flatMap(([peer, atMs]) => (now - atMs < EXPIRY_MS ? peer : []));
  }

  /** Only the server that is ahead can compare, because it still has its checksum for the earlier index. */
  compare(peer: NodeId, { index, crc }: ResultChecksum): void {
    const localSum = this.localChecksums.sums.find((sum) => sum.index === index);
    if (localSum === undefined) return;
    if (localSum.crc === crc) {
      this.differedAt.delete(peer);
      return;
    }
    if (!this.differing.includes(peer))
      this.log.error({ peer, index }, 'a peer has computed different results: run surfstore health');
    this.differedAt.set(peer, performance.now());
  }
}
