import { setImmediate as nextTurn } from 'node:timers/promises';
import { forEachOf } from '../../util/concurrency.js';
import { BlockStoreFullError } from './blockStore.js';
import type { ClusterBlocks } from './clusterBlocks.js';
import type { CollectedStore } from './collectedStore.js';

/** The pause between passes until one succeeds, and the usual pause after that. */
const FIRST_MS = 5_000;
const PAUSE_MS = 60_000;
/**
 * The pause during the minute after a pass has fetched blocks. A pass sees only the blocks that files refer to, and
 * clients store blocks before they update the file, so this server may also lack the blocks of uploads in progress.
 */
const RECHECK_MS = 1_000;
/** The pause after a change of the members, which lets the changes of one command share a pass. */
const CHANGED_MS = 250;
/**
 * The pause is this multiple of the time that the last scan of the local store took, so that a large store does not
 * keep its disk busy. Time spent waiting for peers is excluded: during their restart it would delay the next pass by
 * minutes.
 */
const PAUSE_FACTOR = 50;
/** Concurrent fetches. Kept low, because clients have priority. */
const AT_ONCE = 2;
/** The number of placements computed before yielding to the event loop: a few milliseconds of work. */
const PLACED_PER_TURN = 1_024;

/** The parts of one server that its backfill uses. */
interface BackfillParts {
  readonly own: Pick<CollectedStore, 'list'>;
  readonly blocks: Pick<ClusterBlocks, 'isHome' | 'copyHere'>;
  /** The keys of the blocks that files refer to, after a linearizable read; rejects if that is not possible. */
  readonly needed: () => Promise<ReadonlySet<string>>;
  /** Called with the number of blocks that were copied to this server. */
  readonly copied: (blocks: number) => void;
}

/**
 * Fetches the blocks that are assigned to this server but missing, because its data directory is new or it was down
 * when they were stored. Without this, losing one disk after another would destroy the last copy of a block.
 */
export class Backfill {
  /**
   * Whether a pass has fetched every assigned block that a peer has. Later blocks go to a majority, so it stays true
   * until the members change.
   */
  isFilled = false;
  private lacking: Set<string> | undefined;
  /** The blocks that no server had when all of them last answered. */
  private nowhere: ReadonlySet<string> = new Set();
  /** Whether the last pass left a block behind that a peer may have. */
  private isBehind = false;
  /** Counts the changes of the members, so that a pass that began before a change does not count. */
  private generation = 0;
  private running: Promise<void> | undefined;
  private queued: Promise<void> | undefined;
  private searchMs = 0;
  /** When the last pass that fetched a block ended. */
  private fetchedAt = Number.NEGATIVE_INFINITY;
  private timer: NodeJS.Timeout | undefined;
  private isClosed = false;

  constructor(private readonly parts: BackfillParts) {}

  /** The number of blocks found missing by the last pass and not stored since; undefined before the first pass. */
  get missing(): number | undefined {
    return this.lacking?.size;
  }

  /** Whether this server has every block that is assigned to it under the present members, as of the last pass. */
  get hasAllBlocks(): boolean {
    return this.isFilled && !this.isBehind;
  }

  /** Records that a block was stored here, for example by a read repair, without waiting for the next pass. */
  arrived(hash: string): void {
    this.lacking?.delete(hash);
  }

  start(): void {
    this.schedulePass(FIRST_MS);
  }

  /** The members have changed, and with them the blocks that are assigned to this server. */
  reset(): void {
    this.generation += 1;
    this.isFilled = false;
    this.schedulePass(CHANGED_MS);
  }

  /** Makes a pass as soon as the one in progress has ended, and schedules the next. Never rejects. */
  runPass(): Promise<void> {
    if (this.running !== undefined)
      return (this.queued ??= this.running.then(() => {
        this.queued = undefined;
        return this.runPass();
      }));
    const { generation } = this;
    this.running = this.look()
      .then(
        () => Math.max(this.pauseMs, PAUSE_FACTOR * this.searchMs),
        // Without a majority, or with a full disk, the next pass may do better.
        () => FIRST_MS,
      )
      .then((pauseMs) => {
        this.running = undefined;
        this.schedulePass(generation === this.generation ? pauseMs : CHANGED_MS);
      });
    return this.running;
  }

  close(): void {
    this.isClosed = true;
    clearTimeout(this.timer);
  }

  /** Makes one pass, copying missing blocks from the servers that have them. */
  async look(): Promise<void> {
    const { own, blocks, needed, copied } = this.parts;
    const { generation } = this;
    const missing = new Set<string>();
    let placed = 0;
    const hashes = await needed();
    const begunAt = performance.now();
    for (const hash of hashes) {
      if (blocks.isHome(hash)) missing.add(hash);
      if ((placed += 1) % PLACED_PER_TURN === 0) await nextTurn();
    }
    for await (const { hash } of own.list()) missing.delete(hash);
    this.searchMs = performance.now() - begunAt;
    this.lacking = missing;
    const isNew = (hash: string): boolean => !this.nowhere.has(hash);
    this.isBehind = [...missing].some(isNew);
    let fetched = 0;
    const skipped = new Set<string>();
    // Skip a block that cannot be fetched or written, so that it does not block the others. A full store ends the pass,
    // because all would fail.
    const skip = (hash: string, error: unknown): false => {
      if (error instanceof BlockStoreFullError) throw error;
      skipped.add(hash);
      return false;
    };
    try {
      await forEachOf([...missing], AT_ONCE, async (hash) => {
        if (this.isClosed || !(await blocks.copyHere(hash).catch((error: unknown) => skip(hash, error))))
          return;
        missing.delete(hash);
        fetched += 1;
      });
      const unresolved = new Set([...skipped].filter(isNew));
      this.isBehind = unresolved.size > 0;
      this.nowhere = new Set([...missing].filter((hash) => !unresolved.has(hash)));
      if (!this.isBehind && generation === this.generation) this.isFilled = true;
    } finally {
      if (fetched > 0) {
        this.fetchedAt = performance.now();
        copied(fetched);
      }
    }
  }

  private get pauseMs(): number {
    if (!this.isFilled) return FIRST_MS;
    return performance.now() - this.fetchedAt < PAUSE_MS ? RECHECK_MS : PAUSE_MS;
  }

  private schedulePass(pauseMs: number): void {
    if (this.isClosed) return;
    clearTimeout(this.timer);
    this.timer = setTimeout(() => void this.runPass(), pauseMs).unref();
  }
}
