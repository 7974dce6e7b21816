// Copies the blocks of recorded changes in the background, so that a large file delays neither keys nor small files.
import { setTimeout as sleep } from 'node:timers/promises';
import { BlockStoreFullError } from '../../server/blocks/blockStore.js';
import type { DirectoryBlockStore } from '../../server/blocks/directoryBlockStore.js';
import { forEachOf } from '../../util/concurrency.js';
import type { BackupSource } from '../backupSource.js';
import { PruneFence } from '../pruneFence.js';
import { partsOf } from '../save.js';
import { namesText } from '../savedBlocks.js';
import type { PendingVersion } from './pendingVersions.js';
import type { Report } from './reporter.js';

/** The downloads that one queue runs at a time. A block may have 8 MiB, and both queues run at the same time. */
const BLOCKS_AT_ONCE = 4;
/** A version that wants more blocks than this goes to the queue of large files. */
const SMALL_FILE_BLOCKS = 4;
const RETRY_MS = { first: 1_000, most: 30_000 };

/** Versions whose blocks are fetched together. */
interface Job {
  readonly size: 'small' | 'large';
  readonly versions: readonly PendingVersion[];
}

/** Runs one job at a time for small files, and one for large files. */
export class BlockFetcher {
  /** The versions that the follower waits for, oldest first. It removes a version once it has recorded the outcome. */
  readonly versions = new Set<PendingVersion>();
  private readonly queues = { small: Promise.resolve(), large: Promise.resolve() };
  /** The jobs whose last attempt has failed. */
  private readonly failedJobs = new Set<Job>();

  /** @param report receives each failure, and undefined when a job succeeds and no failed job is left */
  constructor(
    private readonly source: Pick<BackupSource, 'stored' | 'block'>,
    private readonly blocks: { readonly store: DirectoryBlockStore; readonly folder: string },
    private readonly report: Report,
  ) {}

  /** Whether the blocks of a file that is still current cannot be saved. */
  get isStuck(): boolean {
    return [...this.failedJobs].some((job) => this.selectUnfinished(job.versions).some(isCurrent));
  }

  /**
   * Queues the blocks of these versions, and retries until they are fetched. The caller must have written the versions
   * to a file of changes, so that a prune keeps their blocks: see {@link PruneFence}.
   */
  add(versions: readonly PendingVersion[]): void {
    for (const version of versions) this.versions.add(version);
    for (const size of ['small', 'large'] as const) {
      const job = { size, versions: versions.filter((version) => classifyBySize(version) === size) };
      if (job.versions.length > 0) this.enqueue(job);
    }
  }

  /** Removes the blocks that the directory already has from each version's `wanted`. */
  async skipSaved(versions: readonly PendingVersion[]): Promise<void> {
    await PruneFence.revokeAll(this.blocks.folder);
    const versionsByBlock = groupByWantedBlock(versions);
    for (const hashes of partsOf([...versionsByBlock.keys()]))
      for (const hash of await this.blocks.store.has(hashes))
        for (const { wanted } of versionsByBlock.get(hash) ?? []) wanted.delete(hash);
  }

  /** @param retryMs the delay before the next attempt, if this one fails */
  private enqueue(job: Job, retryMs = RETRY_MS.first): void {
    this.queues[job.size] = this.queues[job.size].then(() => this.run(job, retryMs));
  }

  private async run(job: Job, retryMs: number): Promise<void> {
    try {
      await this.skipSaved(this.selectUnfinished(job.versions));
      // Current versions come first: the latest moment can be restored without the blocks of replaced versions.
      await this.fetchVersions(job.versions.filter(isCurrent));
      await this.fetchVersions(job.versions);
      this.failedJobs.delete(job);
      if (this.failedJobs.size === 0) this.report(undefined);
    } catch (error) {
      this.handleFailure(job, error, retryMs);
      // A full disk pauses the whole queue, because the next jobs would download blocks that they cannot save.
      if (error instanceof BlockStoreFullError) await sleep(RETRY_MS.first);
    }
  }

  /** A failed job returns to the end of its queue, because its block may be on a server that stays down. */
  private handleFailure(job: Job, error: unknown, retryMs: number): void {
    const unfinished = this.selectUnfinished(job.versions);
    if (unfinished.length === 0) {
      this.failedJobs.delete(job);
      return;
    }
    this.failedJobs.add(job);
    this.report(error, namesText(unfinished.map(({ name }) => name)));
    const nextRetryMs = Math.min(2 * retryMs, RETRY_MS.most);
    void sleep(retryMs, undefined, { ref: false }).then(() => this.enqueue(job, nextRetryMs));
  }

  /** The versions that still want blocks, and that the follower still waits for. */
  private selectUnfinished(versions: readonly PendingVersion[]): PendingVersion[] {
    return versions.filter((version) => version.wanted.size > 0 && this.versions.has(version));
  }

  private async fetchVersions(versions: readonly PendingVersion[]): Promise<void> {
    const versionsByBlock = groupByWantedBlock(this.selectUnfinished(versions));
    for (const hashes of partsOf([...versionsByBlock.keys()])) {
      const isAwaited = versions.some((version) => this.versions.has(version));
      if (!isAwaited) return;
      // Asking which blocks the cluster stores also restarts their grace period.
      const stored = await this.source.stored(hashes);
      // The other blocks come last, because their download may fail and end the attempt.
      hashes.sort((a, b) => Number(stored.has(b)) - Number(stored.has(a)));
      await forEachOf(hashes, BLOCKS_AT_ONCE, (hash) =>
        this.fetchBlock(hash, versionsByBlock.get(hash) ?? []),
      );
    }
  }

  /** Saves a block, or records that the cluster lacks it. @param versions the versions that want the block */
  private async fetchBlock(hash: string, versions: readonly PendingVersion[]): Promise<void> {
    const { store } = this.blocks;
    const block = await this.source.block(hash);
    if (block !== undefined) {
      // A block is saved only if the rest of one of its files fits too. Otherwise the first blocks of a file that is
      // too large would use up the space for all later files.
      const fewestWanted = versions.reduce((fewest, { wanted }) => Math.min(fewest, wanted.size), Infinity);
      const furtherBlocks = fewestWanted - 1;
      if (furtherBlocks > 0) await store.requireSpaceFor(furtherBlocks * block.length);
      await store.put(block, hash);
    }
    for (const { wanted, absent } of versions) {
      if (block === undefined) absent.push(hash);
      wanted.delete(hash);
    }
  }
}

function isCurrent({ replacedBy }: PendingVersion): boolean {
  return replacedBy === undefined;
}

function classifyBySize({ wanted }: PendingVersion): Job['size'] {
  return wanted.size > SMALL_FILE_BLOCKS ? 'large' : 'small';
}

/** Maps the hash of each wanted block to the versions that want it. */
function groupByWantedBlock(versions: readonly PendingVersion[]): Map<string, PendingVersion[]> {
  const groups = new Map<string, PendingVersion[]>();
  for (const version of versions)
    for (const hash of version.wanted) {
      const group = groups.get(hash);
      if (group === undefined) groups.set(hash, [version]);
      else group.push(version);
    }
  return groups;
}
