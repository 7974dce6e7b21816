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

/** Each of these blocks may have 8 MiB, and both queues run at the same time. */
const BLOCKS_AT_ONCE = 4;
const SMALL_FILE_BLOCKS = 4;
const RETRY_MS = { first: 1_000, most: 30_000 };

/** Versions whose blocks are fetched together. */
interface Job {
  readonly size: 'small' | 'large';
  readonly versions: readonly PendingVersion[];
}

export class BlockFetcher {
  /** Oldest first. A finished version stays until the follower has recorded its outcome. */
  readonly versions = new Set<PendingVersion>();
  private readonly queues = { small: Promise.resolve(), large: Promise.resolve() };
  private readonly failing = new Set<Job>();

  /** @param report receives each failure, and the end of the last one. The fetcher tries again by itself */
  constructor(
    private readonly source: Pick<BackupSource, 'stored' | 'block'>,
    private readonly blocks: { readonly store: DirectoryBlockStore; readonly folder: string },
    private readonly report: Report,
  ) {}

  /** Whether the blocks of a file that is still current cannot be saved. */
  get isStuck(): boolean {
    return [...this.failing].some((job) =>
      this.openAmong(job.versions).some(({ replacedBy }) => replacedBy === undefined),
    );
  }

  /** The changes must be in their file already: see {@link PruneFence}. */
  add(versions: readonly PendingVersion[]): void {
    const sizeOf = ({ wanted }: PendingVersion): Job['size'] =>
      wanted.size > SMALL_FILE_BLOCKS ? 'large' : 'small';
    for (const version of versions) this.versions.add(version);
    for (const size of ['small', 'large'] as const) {
      const job = { size, versions: versions.filter((version) => sizeOf(version) === size) };
      if (job.versions.length > 0) this.enqueue(job);
    }
  }

  /** Removes the blocks that the directory has from what these versions want. */
  async skipSaved(versions: readonly PendingVersion[]): Promise<void> {
    await PruneFence.revokeAll(this.blocks.folder);
    const users = usersOf(versions);
    for (const part of partsOf([...users.keys()]))
      for (const hash of await this.blocks.store.has(part))
        for (const { wanted } of users.get(hash) ?? []) wanted.delete(hash);
  }

  /** A job that fails goes to the end of its queue, because its block may be on a server that stays down. */
  private enqueue(job: Job, retryMs = RETRY_MS.first): void {
    this.queues[job.size] = this.queues[job.size].then(async () => {
      try {
        await this.skipSaved(this.openAmong(job.versions));
        // A version that has been replaced must not keep the present from becoming complete.
        await this.fetch(job.versions.filter(({ replacedBy }) => replacedBy === undefined));
        await this.fetch(job.versions);
        this.failing.delete(job);
        if (this.failing.size === 0) this.report(undefined);
      } catch (error) {
        this.failing.add(job);
        const open = this.openAmong(job.versions);
        if (open.length > 0) this.report(error, namesText(open.map(({ name }) => name)));
        const again = (): void => this.enqueue(job, Math.min(2 * retryMs, RETRY_MS.most));
        if (open.length === 0) this.failing.delete(job);
        else void sleep(retryMs, undefined, { ref: false }).then(again);
        // Each further job would download blocks in vain.
        if (error instanceof BlockStoreFullError) await sleep(RETRY_MS.first);
      }
    });
  }

  private openAmong(versions: readonly PendingVersion[]): PendingVersion[] {
    return versions.filter((version) => version.wanted.size > 0 && this.versions.has(version));
  }

  private async fetch(versions: readonly PendingVersion[]): Promise<void> {
    const { source, blocks } = this;
    const users = usersOf(this.openAmong(versions));
    for (const part of partsOf([...users.keys()])) {
      if (!versions.some((version) => this.versions.has(version))) return;
      // The request also restarts the grace period of these blocks. The blocks that may fail come last.
      const stored = await source.stored(part);
      part.sort((a, b) => Number(stored.has(b)) - Number(stored.has(a)));
      await forEachOf(part, BLOCKS_AT_ONCE, async (hash) => {
        const block = await source.block(hash);
        // The first blocks of a file that does not fit would take the room of all later files.
        const others = (users.get(hash) ?? []).reduce(
          (least, { wanted }) => Math.min(least, wanted.size - 1),
          Infinity,
        );
        if (block !== undefined && others > 0) await blocks.store.requireSpaceFor(others * block.length);
        if (block !== undefined) await blocks.store.put(block, hash);
        for (const { wanted, absent } of users.get(hash) ?? []) {
          if (block === undefined) absent.push(hash);
          wanted.delete(hash);
        }
      });
    }
  }
}

/** By block: the versions that want it. */
function usersOf(versions: readonly PendingVersion[]): Map<string, PendingVersion[]> {
  const users = new Map<string, PendingVersion[]>();
  for (const version of versions)
    for (const hash of version.wanted)
      if (users.get(hash)?.push(version) === undefined) users.set(hash, [version]);
  return users;
}
