import type { HashList } from '../../protocol/command.js';
import { CompactSet } from '../../util/compactSet.js';
import { visitBlocks } from './referencedBlocks.js';

/** A page ends with the file that gives it this many blocks. */
const PAGE_BLOCKS = 16_384;

/** The blocks that a server should have, and lacks. After the loss of a disk, these are all of its blocks. */
export class MissingBlocks {
  /** A peer may have these, so every pass tries them again. */
  readonly wanted = new CompactSet();
  /** The same, but only old versions need them, as of the last full scan. */
  readonly wantedForHistory = new CompactSet();
  /** No server had these when all of them last answered. Only full scans try them again. */
  readonly nowhere = new CompactSet();

  get size(): number {
    return this.wanted.size + this.wantedForHistory.size + this.nowhere.size;
  }

  /** @returns whether the block was missing */
  delete(hash: string): boolean {
    return this.wanted.delete(hash) || this.wantedForHistory.delete(hash) || this.nowhere.delete(hash);
  }

  /**
   * The blocks to ask the peers for. Large sets cannot list their members, so each page is found by a new look at the
   * files, which keeps no old values alive while the page is fetched. A block that is overlooked stays missing.
   */
  async *pages(
    isScan: boolean,
    needed: () => Promise<Iterable<HashList>>,
  ): AsyncGenerator<readonly string[], void, undefined> {
    const sets = [this.wanted, this.wantedForHistory, ...(isScan ? [this.nowhere] : [])].filter(
      ({ size }) => size > 0,
    );
    const lists = sets.map((set) => set.list());
    if (lists.every((list) => list !== undefined)) {
      yield lists.flat();
      return;
    }
    for (let from: number | undefined = 0; from !== undefined;) {
      const page = new Set<string>();
      const start: number = from;
      from = undefined;
      const untilFull = function* (hashLists: Iterable<HashList>): Generator<HashList, void, undefined> {
        let position = 0;
        for (const hashList of hashLists) {
          if (page.size >= PAGE_BLOCKS) {
            from = position;
            return;
          }
          // A list without blocks stands for a skipped one, so that skipping yields to the event loop too.
          yield (position += 1) > start ? hashList : 0;
        }
      };
      await visitBlocks(
        untilFull(await needed()),
        (hash) => sets.some((set) => set.has(hash)) && page.add(hash),
      );
      yield [...page];
    }
  }
}
