// Copies the blocks of recorded changes in the background, so that a large file delays neither keys nor small files.
import { setTimeout as sleep } from 'node:timers/promises';
import type { ChangeRecord, Timestamp } from '../../protocol/allChanges.js';
import { type BlockStore, BlockStoreFullError } from '../../server/blocks/blockStore.js';
import { HASHES_MAX } from '../../server/blocks/clusterBlocks.js';
import { forEachOf } from '../../util/concurrency.js';
import type { BackupSource } from '../backupSource.js';
import { PruneFence } from '../pruneFence.js';
import { blocksOfChange } from './changeFile.js';

/** Each of these blocks may have 8 MiB, and both queues run at the same time. */
const BLOCKS_AT_ONCE = 4;
const SMALL_FILE_BLOCKS = 4;
const RETRY_MS = { first: 1_000, most: 30_000 };

/** The blocks of some changes. */
export interface BlockJob {
  readonly size: 'small' | 'large';
  /** The moment before those changes. */
  readonly before: Timestamp;
  /** The blocks that the directory may still lack, each with the revision of its first use. */
  readonly wanted: Map<string, number>;
  /** Likewise, the blocks that the cluster does not have. */
  readonly absent: Map<string, number>;
}

/** The jobs for the small and for the large files among these changes, as far as these have blocks. */
export function jobsFor(records: Iterable<ChangeRecord>, before: Timestamp): BlockJob[] {
  const jobFor = (size: BlockJob['size']): BlockJob => ({
    size,
    before,
    wanted: new Map(),
    absent: new Map(),
  });
  const [small, large] = [jobFor('small'), jobFor('large')];
  for (const record of records) {
    const hashes = blocksOfChange(record);
    const { wanted } = hashes.length > SMALL_FILE_BLOCKS ? large : small;
    for (const hash of hashes) if (!wanted.has(hash)) wanted.set(hash, record.revision);
  }
  return [small, large].filter(({ wanted }) => wanted.size > 0);
}

export class BlockFetcher {
  /** Oldest first. A finished job stays until the follower has recorded its outcome. */
  readonly jobs = new Set<BlockJob>();
  private readonly queues = { small: Promise.resolve(), large: Promise.resolve() };

  /** @param report receives each failure, and undefined after a success. The fetcher tries again by itself */
  constructor(
    private readonly source: Pick<BackupSource, 'stored' | 'block'>,
    private readonly blocks: { readonly store: BlockStore; readonly folder: string },
    private readonly report: (error: unknown) => void,
  ) {}

  /** The changes must be in their file already: see {@link PruneFence}. */
  add(jobs: readonly BlockJob[]): void {
    for (const job of jobs) this.jobs.add(job);
    for (const job of jobs) this.enqueue(job);
  }

  /** A job that fails goes to the end of its queue, because its block may be on a server that stays down. */
  private enqueue(job: BlockJob, retryMs = RETRY_MS.first): void {
    this.queues[job.size] = this.queues[job.size].then(async () => {
      try {
        await this.run(job);
        this.report(undefined);
      } catch (error) {
        if (!this.jobs.has(job)) return;
        this.report(error);
        const again = (): void => this.enqueue(job, Math.min(2 * retryMs, RETRY_MS.most));
        void sleep(retryMs, undefined, { ref: false }).then(again);
        // Each further job would download blocks in vain.
        if (error instanceof BlockStoreFullError) await sleep(RETRY_MS.first);
      }
    });
  }

  private async run(job: BlockJob): Promise<void> {
    const { source, blocks } = this;
    const { wanted, absent } = job;
    await PruneFence.revokeAll(blocks.folder);
    const all = [...wanted.keys()];
    for (let from = 0; from < all.length && this.jobs.has(job); from += HASHES_MAX) {
      const part = all.slice(from, from + HASHES_MAX);
      for (const hash of await blocks.store.has(part)) wanted.delete(hash);
      const lacked = part.filter((hash) => wanted.has(hash));
      // The request also restarts the grace period of these blocks. The blocks that may fail come last.
      const stored = lacked.length === 0 ? new Set() : await source.stored(lacked);
      lacked.sort((a, b) => Number(stored.has(b)) - Number(stored.has(a)));
      await forEachOf(lacked, BLOCKS_AT_ONCE, async (hash) => {
        const block = await source.block(hash);
        if (block === undefined) absent.set(hash, wanted.get(hash) ?? 0);
        else await blocks.store.put(block, hash);
        wanted.delete(hash);
      });
    }
  }
}
