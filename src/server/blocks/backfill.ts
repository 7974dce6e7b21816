import { setImmediate as nextTurn } from 'node:timers/promises';
import { forEachOf } from '../../util/concurrency.js';
import { BlockStoreFullError } from './blockStore.js';
import type { ClusterBlocks } from './clusterBlocks.js';
import type { CollectedStore } from './collectedStore.js';

/** The pause between passes until one succeeds; after that, pauses last at least a minute. */
const FIRST_MS = 5_000;
const PAUSE_MS = 60_000;
/**
 * A pause lasts this many times as long as the search of the own store before it, so that a large store does not wear out its
 * disk. Waiting for other servers does not count: while they are restarted, it would put the next pass off for minutes.
 */
const PAUSE_FACTOR = 50;
/** Few at a time: clients come first. */
const AT_ONCE = 2;
/** The number of blocks whose placement is computed between two turns of the event loop: a few milliseconds. */
const PLACED_PER_TURN = 1_024;

/** The parts of one server that its backfill uses. */
interface BackfillParts {
  readonly own: Pick<CollectedStore, 'list'>;
  readonly blocks: Pick<ClusterBlocks, 'isHome' | 'copyHere'>;
  /** The keys of the blocks that files need, in a state that a majority has confirmed; rejects while there is none. */
  readonly needed: () => Promise<ReadonlySet<string>>;
  /** Called with the number of blocks that were copied to this server. */
  readonly copied: (blocks: number) => void;
}

/**
 * Fetches the blocks that a server should have but lacks, because its directory is new, or it was down when they were
 * stored. Without it, losing one disk after another would destroy the last copy of a block.
 */
export class Backfill {
  /** Whether a pass has brought all that the other servers have for this one. It stays so: later blocks go to a majority. */
  isFilled = false;
  private lacking: Set<string> | undefined;
  private searchMs = 0;
  private timer: NodeJS.Timeout | undefined;
  private isClosed = false;

  constructor(private readonly parts: BackfillParts) {}

  /** The number of blocks that the last pass missed, and that have not come since; undefined before the first pass. */
  get missing(): number | undefined {
    return this.lacking?.size;
  }

  /** A block was stored here, perhaps by a repair: the next pass would notice that a minute later. */
  arrived(hash: string): void {
    this.lacking?.delete(hash);
  }

  start(): void {
    this.schedulePass(FIRST_MS);
  }

  close(): void {
    this.isClosed = true;
    clearTimeout(this.timer);
  }

  /** Makes one pass, copying missing blocks from the servers that have them. */
  async look(): Promise<void> {
    const { own, blocks, needed, copied } = this.parts;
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
    let fetched = 0;
    let skipped = 0;
    // A block that cannot be fetched or written stays missing, and must not hold up the others; with a full store all would fail.
    const skip = (error: unknown): false => {
      if (error instanceof BlockStoreFullError) throw error;
      skipped += 1;
      return false;
    };
    try {
      await forEachOf([...missing], AT_ONCE, async (hash) => {
        if (this.isClosed || !(await blocks.copyHere(hash).catch(skip))) return;
        missing.delete(hash);
        fetched += 1;
      });
      if (skipped === 0) this.isFilled = true;
    } finally {
      if (fetched > 0) copied(fetched);
    }
  }

  private schedulePass(pauseMs: number): void {
    if (this.isClosed) return;
    this.timer = setTimeout(() => {
      this.look().then(
        () => this.schedulePass(Math.max(this.isFilled ? PAUSE_MS : FIRST_MS, PAUSE_FACTOR * this.searchMs)),
        // Without a majority, or with a full disk, the next pass may do better.
        () => this.schedulePass(FIRST_MS),
      );
    }, pauseMs);
    this.timer.unref();
  }
}
