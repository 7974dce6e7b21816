import { forEachOf } from '../../util/concurrency.js';
import {
  type AsideBlock,
  type AsideBlocks,
  type BlockStore,
  BlockStoreFullError,
  type BlockUsage,
  type StoredBlock,
  type PutResult,
} from './blockStore.js';
import type { SweepResult } from '../../protocol/blockCollection.js';
import { Failures } from '../../util/failures.js';

/** The number of blocks that are removed in one batch. */
const BATCH = 500;
/** How long a request for the usage waits for a count. */
const COUNT_MS = 1_000;

/** A collection that this server does not know, or no longer knows. */
export class UnknownCollectionError extends Error {
  override readonly name = 'UnknownCollectionError';

  constructor() {
    super(
      'this collection is not the one that was begun here last, or the server was restarted since: start again',
    );
  }
}

/** One pass through a store. */
export interface Sweep {
  /** The id that was passed to `begin`. If undefined, this is a dry run and nothing is removed. */
  readonly collection: string | undefined;
  readonly isReferenced: (hash: string) => boolean;
  /** Blocks that were stored or queried within this time before the collection are kept. */
  readonly graceMs: number;
  /** Whether the caller has stopped waiting for the result. */
  readonly isAbandoned: () => boolean;
}

interface Collection {
  readonly id: string;
  readonly begunAt: number;
  /** Blocks that clients have stored or queried since the collection began. */
  readonly used: Set<string>;
}

/**
 * One server's block store with garbage collection. For a store that all servers share, see `collectShared`.
 *
 * During a collection, a client may be told that a block is stored and then refer to it in an update. So once a
 * collection has begun, every block that is stored or queried is marked as used **before** the store looks for it, and
 * a marked block is not removed. Either the request comes first and the block stays, or the removal comes first and the
 * block is not found. The marks are in memory, so a restarted server refuses to continue a collection. Blocks that were
 * queried earlier are protected by the epoch, which is raised after the collection begins (see docs/reference/blocks.md).
 */
export class CollectedStore {
  /** Called when a block has been stored. */
  onStored: ((hash: string) => void) | undefined;
  /** Called when a block was refused for lack of room. */
  onFull: (() => void) | undefined;
  /** The last such refusal, until there is room again. */
  private refusal: BlockStoreFullError | undefined;
  private collection: Collection | undefined;
  /** Undefined when the last count failed. */
  private lastUsage: BlockUsage | undefined;
  /** Set while a count is in progress. Resolves when the count ends or times out. */
  private counting: Promise<void> | undefined;

  constructor(
    private readonly store: BlockStore,
    private readonly now: () => number = Date.now,
  ) {}

  /** Whether all servers keep their blocks in this one store. */
  get isShared(): boolean {
    return this.store.aside !== undefined;
  }

  put(block: Uint8Array, hash: string): Promise<PutResult> {
    this.collection?.used.add(hash);
    const stored = this.store.put(block, hash);
    const { refusal } = this;
    // The caller handles a failure.
    stored.then(
      ({ isNew }) => {
        if (isNew && this.refusal === refusal) this.refusal = undefined;
        this.onStored?.(hash);
      },
      (error: unknown) => {
        if (!(error instanceof BlockStoreFullError)) return;
        this.refusal = error;
        this.onFull?.();
      },
    );
    return stored;
  }

  /** @throws Error with advice while the store is full. Its other problems are left to its probe. */
  async requireRoom(): Promise<void> {
    const { refusal } = this;
    try {
      await this.store.requireRoom?.(refusal?.blockBytes);
      if (this.refusal === refusal) this.refusal = undefined;
    } catch (error) {
      if (error instanceof BlockStoreFullError)
        throw new Error(
          `it is full: ${error.why}; give it more room, or delete files and run surfstore blocks gc, which spares ` +
            'the blocks of the last 24 hours and of retained versions; to discard the old versions of all files, ' +
            'first run: surfstore history compact --files --all',
          { cause: error },
        );
    }
  }

  get(hash: string): Promise<Uint8Array | undefined> {
    return this.store.get(hash);
  }

  has(hashes: readonly string[]): Promise<string[]> {
    for (const hash of hashes) this.collection?.used.add(hash);
    return this.store.has(hashes);
  }

  list(): AsyncIterable<StoredBlock> {
    return this.store.list();
  }

  /** The usage, however long the store takes to count it. */
  count(): Promise<BlockUsage> {
    return this.store.usage();
  }

  /**
   * The usage for metrics, which must not wait for a large or unresponsive store. If a count is slow, the previous
   * result is used.
   * @throws Error when there is no previous result
   */
  async usage(): Promise<BlockUsage> {
    await (this.counting ??= new Promise((resolve) => {
      const timer = setTimeout(resolve, COUNT_MS);
      const end = (usage?: BlockUsage): void => {
        this.lastUsage = usage;
        this.counting = undefined;
        clearTimeout(timer);
        resolve();
      };
      this.count().then(end, () => end());
    }));
    if (this.lastUsage === undefined) throw new Error('the blocks are not counted');
    return this.lastUsage;
  }

  close(): void {
    this.store.close?.();
  }

  /** Begins a collection, replacing any other. */
  begin(id: string): void {
    this.collection = { id, begunAt: this.now(), used: new Set() };
  }

  /** @throws UnknownCollectionError */
  end(id: string): void {
    this.known(id);
    this.collection = undefined;
  }

  /**
   * Scans the store and removes the blocks that no file refers to and no client may rely on.
   * @throws UnknownCollectionError
   */
  async sweep({ collection, isReferenced, graceMs, isAbandoned }: Sweep): Promise<SweepResult> {
    const oldest = (collection === undefined ? this.now() : this.known(collection).begunAt) - graceMs;
    const result = { blocks: 0, bytes: 0, referenced: 0, spared: 0, removed: 0, removedBytes: 0 };
    const sizes = new Map<string, number>();
    const failures = new Failures();
    const removeBatch = async (): Promise<void> => {
      const hashes = [...sizes.keys()];
      const removed = collection === undefined ? hashes : await this.remove(collection, hashes, failures);
      for (const hash of removed) result.removedBytes += sizes.get(hash) ?? 0;
      result.removed += removed.length;
      result.spared += hashes.length - removed.length;
      sizes.clear();
    };
    for await (const { hash, bytes, usedAt } of this.store.list(failures.add)) {
      if (isAbandoned()) break;
      result.blocks += 1;
      result.bytes += bytes;
      if (isReferenced(hash)) result.referenced += 1;
      else if (usedAt >= oldest) result.spared += 1;
      else sizes.set(hash, bytes);
      if (sizes.size === BATCH) await removeBatch();
    }
    if (!isAbandoned()) await removeBatch();
    return withFailures(result, [failures]);
  }

  /** Runs a complete collection of a shared store, instead of `begin`, `sweep` and `end`. */
  sweepShared(collection: SharedCollection): Promise<SweepResult> {
    const { aside } = this.store;
    if (aside === undefined) throw new Error('this store is not shared');
    return collectShared(this.store, aside, collection, this.now);
  }

  private async remove(id: string, hashes: readonly string[], failures: Failures): Promise<string[]> {
    this.known(id);
    // Keep everything if another collection has replaced this one, because its marks lack the earlier requests.
    const isKept = (hash: string): boolean => this.collection?.id !== id || this.collection.used.has(hash);
    return this.store.remove(hashes, isKept, failures.add);
  }

  private known(id: string): Collection {
    if (this.collection?.id !== id) throw new UnknownCollectionError();
    return this.collection;
  }
}

/** The number of blocks that are moved or removed at a time. */
const AT_ONCE = 16;
/** A block that another collection has set aside is left alone for this long: that collection may still be running. */
const OTHERS_MS = 60 * 60 * 1000;

/** The keys of the blocks that files refer to. */
export type Marks = Pick<ReadonlySet<string>, 'has'>;

/** One garbage collection of a store that all servers share. */
export interface SharedCollection {
  readonly id: string;
  readonly isDry: boolean;
  /** Blocks that were stored or set aside within this time before the collection are kept. */
  readonly graceMs: number;
  /** The keys of the blocks that files refer to, after a linearizable read. */
  readonly needed: () => Promise<Marks>;
  /** After this, updates that carry an earlier epoch are refused. */
  readonly raiseEpoch: () => Promise<void>;
  /** Whether the caller has stopped waiting for the result. */
  readonly isAbandoned: () => boolean;
}

/**
 * Garbage collection of a store that all servers share. No server knows what the others have told their clients, so a
 * block is deleted in two steps. First it is moved to a holding area ("set aside"), after which no client is told that
 * it is stored. Then the epoch is raised. If a client was told earlier, either its update is now part of the state and
 * the block is restored, or its update will be rejected and the block can be deleted. If the store fails on a block,
 * that block is left for the next collection.
 */
export async function collectShared(
  store: BlockStore,
  aside: AsideBlocks,
  collection: SharedCollection,
  now: () => number,
): Promise<SweepResult> {
  const { isDry, needed, raiseEpoch, isAbandoned } = collection;
  const sweep = new SharedSweep(store, aside, collection, now);
  let files = await needed();
  await sweep.setAsideAllBut(files);
  if (isAbandoned()) return sweep.result;
  if (!isDry) {
    await raiseEpoch();
    files = await needed();
  }
  await sweep.settleAside(files);
  return sweep.result;
}

/** The two steps of {@link collectShared}, and their results. */
class SharedSweep {
  private readonly counts = { blocks: 0, bytes: 0, referenced: 0, spared: 0, removed: 0, removedBytes: 0 };
  private readonly begunAt: number;
  /** Set aside by this collection. The store's listing may not show them yet. */
  private readonly moved = new Map<string, AsideBlock>();
  /** Blocks whose move failed. They may be in both places, and the original may still disappear. */
  private readonly stuck = new Set<string>();
  private readonly moving = new Failures();
  private readonly settling = new Failures();

  constructor(
    private readonly store: BlockStore,
    private readonly aside: AsideBlocks,
    private readonly collection: SharedCollection,
    private readonly now: () => number,
  ) {
    this.begunAt = now();
  }

  get result(): SweepResult {
    const { moving, settling } = this;
    const ending = moving.isHopeless || settling.isHopeless ? '; the collection has ended early' : '';
    return withFailures(this.counts, [moving, settling], ending);
  }

  async setAsideAllBut(files: Marks): Promise<void> {
    const { isDry, graceMs } = this.collection;
    await forEachOf(this.untilAborted(this.store.list(), this.moving), AT_ONCE, async (block) => {
      const { hash, bytes, usedAt } = block;
      if (files.has(hash)) this.count('referenced', bytes);
      else if (this.isYoung(usedAt)) this.count('spared', bytes);
      else if (isDry) this.count(graceMs > 0 ? 'spared' : 'removed', bytes);
      else if (!(await this.moving.attempt(() => this.setAside(block)))) {
        this.stuck.add(hash);
        this.count('spared', bytes);
      }
    });
  }

  /** Restores the blocks that files refer to, and deletes the others once their grace period is over. */
  async settleAside(files: Marks): Promise<void> {
    const { aside, settling } = this;
    const { id, isDry } = this.collection;
    await forEachOf(this.untilAborted(this.allAside(), settling), AT_ONCE, async (block) => {
      const { hash, collection, bytes, since } = block;
      if (collection !== id && since >= this.begunAt - OTHERS_MS) this.count('spared', bytes);
      else if (files.has(hash)) {
        this.count('referenced', bytes);
        // Copy it back even if the store still shows the original: it may not have caught up with the removal yet.
        if (!isDry) await settling.attempt(() => aside.copyBack(block).then(() => aside.remove(block)));
      } else if (this.isYoung(since)) this.count('spared', bytes);
      else
        this.count(
          isDry || (await settling.attempt(() => aside.remove(block))) ? 'removed' : 'spared',
          bytes,
        );
    });
  }

  private async setAside({ hash, bytes }: StoredBlock): Promise<void> {
    const { id } = this.collection;
    const since = this.now();
    if (!(await this.aside.copyOut(hash, id).catch(explainFull))) return;
    // After a long stall, another collection may have removed the copy.
    await this.store.remove([hash], () => this.now() - since > OTHERS_MS / 2);
    this.moved.set(hash, { hash, collection: id, bytes, since });
  }

  private async *allAside(): AsyncIterable<AsideBlock> {
    const { moved, stuck } = this;
    yield* moved.values();
    for await (const block of this.aside.list())
      if (block.collection !== this.collection.id || !(moved.has(block.hash) || stuck.has(block.hash)))
        yield block;
  }

  private async *untilAborted<T>(items: AsyncIterable<T>, failures: Failures): AsyncIterable<T> {
    for await (const item of items) {
      if (this.collection.isAbandoned() || failures.isHopeless) return;
      yield item;
    }
  }

  private isYoung(since: number): boolean {
    const { graceMs } = this.collection;
    return graceMs > 0 && since >= this.begunAt - graceMs;
  }

  private count(found: 'referenced' | 'spared' | 'removed', bytes: number): void {
    const { counts } = this;
    counts.blocks += 1;
    counts.bytes += bytes;
    counts[found] += 1;
    if (found === 'removed') counts.removedBytes += bytes;
  }
}

function explainFull(error: unknown): never {
  if (!(error instanceof BlockStoreFullError)) throw error;
  throw new Error(
    `the bucket is full, and a block is copied before it is removed: raise the quota by the size of ${AT_ONCE} blocks`,
  );
}

function withFailures(result: SweepResult, all: readonly Failures[], ending = ''): SweepResult {
  const failure = all.find(({ first }) => first !== undefined)?.first;
  if (failure === undefined) return result;
  const failed = all.reduce((sum, { count }) => sum + count, 0);
  return { ...result, failed, failure: `${failure}${ending}` };
}
