import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { HashList } from '../../protocol/command.js';
import { CompactSet } from '../../util/compactSet.js';
import { forEachOf } from '../../util/concurrency.js';
import { BlockStoreFullError, isTruncated } from './blockStore.js';
import { PeersSilentError, type ClusterBlocks } from './clusterBlocks.js';
import type { CollectedStore } from './collectedStore.js';
import { MissingBlocks } from './missingBlocks.js';
import { visitBlocks } from './referencedBlocks.js';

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
 * The pause between full scans is at least this multiple of the time that the last one took, so that a large store does
 * not keep its server busy. Time spent waiting for peers is excluded: during their restart it would delay the next scan
 * by minutes.
 */
const SCAN_FACTOR = { lacking: 50, complete: 500 };
/** How long a check waits for its pass. Its caller must answer before the client gives up the attempt. */
const CHECK_MS = 2_000;
/** Within this time after a slow scan, a check counts as a repetition of the one that began the scan. */
const REPEATED_MS = 30_000;
/** Concurrent fetches. Kept low, because clients have priority. */
const AT_ONCE = 2;
/** Kept low, because lookups share their threads with the write-ahead log. */
const LOOKED_UP_AT_ONCE = 32;

type HashLists = Promise<Iterable<HashList>>;

/** The parts of one server that its backfill uses. */
interface BackfillParts {
  readonly localStore: Pick<CollectedStore, 'list' | 'has'>;
  readonly blocks: Pick<ClusterBlocks, 'isHome' | 'copyHere'>;
  /** Brings the file map up to date before a pass; rejects if that is not possible. */
  readonly catchUp?: (isChecking: boolean) => Promise<void>;
  /** The hash lists of all files. */
  readonly needed: () => HashLists;
  /** If `needed` includes the old versions of files. */
  readonly history?: {
    /** The hash lists of the current versions. */
    readonly current: () => HashLists;
    /** Whether a retention time is set. Without one, the next garbage collection discards the old versions. */
    readonly isRetained: () => boolean;
  };
  /** The same as `needed` for the files that were written since the last call. If undefined, the pass is a full scan. */
  readonly changed?: () => HashLists | undefined;
  /** Called with the number of blocks that were copied to this server. */
  readonly copied: (blocks: number) => void;
}

/**
 * Fetches the blocks that are assigned to this server but missing, because its data directory is new or it was down
 * when they were stored. Without this, losing one disk after another would destroy the last copy of a block.
 *
 * Most passes look only at the files that have changed. A full scan compares the whole map with the whole store.
 */
export class Backfill {
  /**
   * Whether a pass has fetched every assigned block that a peer has. Later blocks go to a majority, so it stays true
   * until the members change.
   */
  isFilled = false;
  private lacking = new MissingBlocks();
  /** The findings of the full scan in progress. */
  private scanning: { readonly stored: CompactSet; readonly lacking: MissingBlocks } | undefined;
  /** Counts the events after which earlier passes do not count, such as changes of the members. */
  private generation = 0;
  private running: Promise<boolean> | undefined;
  private queued: Promise<boolean> | undefined;
  private lastScan: { readonly endedAt: number; readonly tookMs: number } | undefined;
  private isScanRequired = true;
  /** The number of checks whose pass has not ended. */
  private checks = 0;
  /** Until then, checks share the scan that an earlier check has begun. */
  private repeatedUntil = Number.NEGATIVE_INFINITY;
  /** When the last pass that fetched a block ended. */
  private fetchedAt = Number.NEGATIVE_INFINITY;
  private timer: NodeJS.Timeout | undefined;
  private isClosed = false;

  constructor(private readonly parts: BackfillParts) {}

  /** The number of blocks found missing by the last pass and not stored since; undefined before the first pass. */
  get missing(): number | undefined {
    return this.lastScan && this.lacking.size;
  }

  /** Whether, as of the last pass, no peer has a block that this server lacks under the present members. */
  get hasAllBlocks(): boolean {
    return this.isFilled && !this.isLacking;
  }

  /** Records that a block was stored here, for example by a read repair, without waiting for the next pass. */
  arrived(hash: string): void {
    this.lacking.delete(hash);
    this.scanning?.stored.add(hash);
    this.scanning?.lacking.delete(hash);
  }

  start(): void {
    this.schedulePass(FIRST_MS);
  }

  /** The results of earlier passes no longer count, for example because the store has failed. */
  invalidate(): void {
    this.generation += 1;
    this.isFilled = false;
    this.isScanRequired = true;
  }

  /** The members have changed, and with them the blocks that are assigned to this server. */
  reset(): void {
    this.invalidate();
    this.schedulePass(CHANGED_MS);
  }

  /**
   * {@link hasAllBlocks} according to a pass that began after this call; false if that pass fails or is still running.
   * The caller then repeats the check. Only the first one requires a full scan, or a slow store would never pass.
   */
  async check(waitMs = CHECK_MS): Promise<boolean> {
    const isRepeated = this.checks > 0 || performance.now() < this.repeatedUntil;
    this.isScanRequired ||= !isRepeated;
    this.checks += 1;
    let isLate = false;
    const pass = this.runPass().finally(() => {
      this.checks -= 1;
      if (isLate || isRepeated) this.repeatedUntil = performance.now() + REPEATED_MS;
    });
    const result = await Promise.race([pass, sleep(waitMs, false, { ref: false })]);
    isLate = true;
    return result;
  }

  /**
   * Makes a pass as soon as the one in progress has ended, and schedules the next. Never rejects.
   * @returns whether the pass was completed, and has left this server with all its blocks
   */
  runPass(): Promise<boolean> {
    if (this.running !== undefined)
      return (this.queued ??= this.running.then(() => {
        this.queued = undefined;
        return this.runPass();
      }));
    const { generation } = this;
    const end = (pauseMs: number, hasAllBlocks: boolean): boolean => {
      this.running = undefined;
      this.schedulePass(generation === this.generation ? pauseMs : CHANGED_MS);
      return hasAllBlocks;
    };
    this.running = this.look().then(
      () => end(this.pauseMs, this.hasAllBlocks),
      // Without a majority, or with a full disk, the next pass may do better.
      () => end(FIRST_MS, false),
    );
    return this.running;
  }

  close(): void {
    this.isClosed = true;
    clearTimeout(this.timer);
  }

  /** Makes one pass, copying missing blocks from the servers that have them. */
  async look(): Promise<void> {
    const { generation } = this;
    await this.parts.catchUp?.(this.checks > 0);
    const isScan = await this.findMissing().catch((error: unknown) => {
      // The changes that this pass has taken would otherwise never be looked at.
      this.isScanRequired = true;
      throw error;
    });
    for await (const page of this.lacking.pages(isScan, this.parts.needed)) {
      if (this.isClosed) return;
      await this.fetch(page);
    }
    if (!this.isLacking && generation === this.generation) this.isFilled = true;
  }

  /** @returns whether it has made a full scan */
  private async findMissing(): Promise<boolean> {
    const { localStore, blocks, changed } = this.parts;
    const { lacking } = this;
    const written = await changed?.();
    const assigned = new CompactSet();
    await visitBlocks(written ?? [], (hash) => {
      // A client may have stored such a block since.
      if (lacking.delete(hash)) lacking.wanted.add(hash);
      if (blocks.isHome(hash)) assigned.add(hash);
    });
    const hashes = assigned.list();
    if (written === undefined || hashes === undefined || this.isScanDue) {
      await this.scan().finally(() => (this.scanning = undefined));
      return true;
    }
    for (let at = 0; at < hashes.length; at += LOOKED_UP_AT_ONCE) {
      const part = hashes.slice(at, at + LOOKED_UP_AT_ONCE);
      const stored = new Set(await localStore.has(part));
      for (const hash of part) if (!stored.has(hash)) lacking.wanted.add(hash);
    }
    return false;
  }

  private async scan(): Promise<void> {
    const { localStore, blocks, needed, history } = this.parts;
    this.isScanRequired = false;
    const begunAt = performance.now();
    const { stored, lacking } = (this.scanning = { stored: new CompactSet(), lacking: new MissingBlocks() });
    for await (const { hash, bytes } of localStore.list()) if (!isTruncated(hash, bytes)) stored.add(hash);
    const wanted = history === undefined ? lacking.wanted : lacking.wantedForHistory;
    await visitBlocks(await needed(), (hash) => {
      if (!stored.has(hash) && blocks.isHome(hash))
        (this.lacking.nowhere.has(hash) ? lacking.nowhere : wanted).add(hash);
    });
    if (history !== undefined && wanted.size > 0)
      await visitBlocks(await history.current(), (hash) => wanted.delete(hash) && lacking.wanted.add(hash));
    const endedAt = performance.now();
    this.lastScan = { endedAt, tookMs: endedAt - begunAt };
    this.lacking = lacking;
  }

  private async fetch(hashes: readonly string[]): Promise<void> {
    const { blocks, copied } = this.parts;
    const { lacking } = this;
    let fetched = 0;
    let tried = 0;
    try {
      await forEachOf(hashes, AT_ONCE, async (hash) => {
        // Requests to peers that are skipped fail without any I/O.
        if ((tried += 1) % LOOKED_UP_AT_ONCE === 0) await nextTurn();
        if (this.isClosed) return;
        try {
          if (await blocks.copyHere(hash)) {
            this.arrived(hash);
            fetched += 1;
          } else if (lacking.delete(hash)) lacking.nowhere.add(hash);
        } catch (error) {
          if (!(error instanceof PeersSilentError) && lacking.nowhere.delete(hash)) lacking.wanted.add(hash);
          // A block that fails must not hold up the others, but in a full store all would fail.
          if (error instanceof BlockStoreFullError) throw error;
        }
      });
    } finally {
      if (fetched > 0) {
        this.fetchedAt = performance.now();
        copied(fetched);
      }
    }
  }

  /** Old versions are copied like current ones, but only a retention time makes anybody wait for a copy that has failed. */
  private get isLacking(): boolean {
    const isRetained = this.parts.history?.isRetained() ?? true;
    return this.lacking.wanted.size > 0 || (isRetained && this.lacking.wantedForHistory.size > 0);
  }

  private get isScanDue(): boolean {
    const { lastScan } = this;
    if (this.isScanRequired || lastScan === undefined) return true;
    const factor = this.missing === 0 ? SCAN_FACTOR.complete : SCAN_FACTOR.lacking;
    const pauseMs = Math.max(this.hasAllBlocks ? PAUSE_MS / 2 : FIRST_MS, factor * lastScan.tookMs);
    return performance.now() - lastScan.endedAt >= pauseMs;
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
