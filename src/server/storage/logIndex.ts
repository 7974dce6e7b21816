import { open } from 'node:fs/promises';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { entryBytes } from '../../raft/log.js';
import type { TermRuns } from '../../raft/termRuns.js';
import type { Entry, EntryId } from '../../raft/types.js';
import { segmentNameOf } from './fileNames.js';
import { segmentPathOf } from './logFiles.js';
import { groupAt, recordsOf, seedOf, type Group } from './records.js';
import { Corruption } from './storage.js';

/** Smaller groups share an extent. */
const EXTENT_BYTES = 512 * 1024;
/** One read returns as much as one append can carry, which takes a few milliseconds to apply. */
const PAGE_ENTRIES = 1024;
const PAGE_BYTES = 1024 * 1024;

/** Consecutive groups of one segment. They hold the entries from `firstIndex` up to those of the next extent. */
interface Extent {
  readonly firstIndex: number;
  readonly segment: number;
  readonly from: number;
  readonly to: number;
}

/** The verified bytes of an extent. */
interface ExtentContents {
  readonly extent: Extent;
  readonly bytes: Buffer;
  readonly groups: readonly Group[];
}

/** A sparse index of the durable entries, by which they are read back from their segments. */
export class LogIndex {
  private extents: Extent[] = [];
  /** A page usually begins in the extent in which the previous one ended. */
  private lastRead: WeakRef<ExtentContents> | undefined;

  constructor(
    private readonly directory: string,
    private readonly logId: string,
  ) {}

  /** Notes a group whose lowest entry is `firstIndex`. Its entries replace all that were written from there on. */
  add(group: Extent): void {
    const { extents } = this;
    while ((extents.at(-1)?.firstIndex ?? 0) >= group.firstIndex) extents.pop();
    const last = extents.at(-1);
    if (last?.segment === group.segment && group.to - last.from <= EXTENT_BYTES)
      extents[extents.length - 1] = { ...last, to: group.to };
    else extents.push(group);
  }

  forgetSegment(number: number): void {
    this.extents = this.extents.filter(({ segment }) => segment !== number);
  }

  /**
   * Reads a page of entries, which begins with `from`. It spans extents, because a follower gets one page per round trip.
   * @param terms of the log, to tell its entries from truncated ones with the same indexes
   * @throws Corruption, or a file system error
   */
  async read(from: number, terms: TermRuns): Promise<Entry[]> {
    let extent = this.extentOf(from);
    if (extent === undefined) throw new Corruption(`entry ${from} is missing`);
    const page: Entry[] = [];
    let pageBytes = 0;
    const isNext = ({ index, term }: EntryId): boolean =>
      index === from + page.length && index <= terms.lastIndex && term === terms.termAt(index);
    for (;;) {
      const { bytes, groups } = await this.contentsOf(extent);
      for (const group of groups)
        for (const record of recordsOf(bytes, group, isNext)) {
          if (record.kind !== 'entry' || !isNext(record.entry)) continue;
          pageBytes += entryBytes(record.entry);
          if (page.push(record.entry) === PAGE_ENTRIES || pageBytes >= PAGE_BYTES) return page;
        }
      if (page.length === 0)
        throw new Corruption(`entry ${from} is missing from the file ${segmentNameOf(extent.segment)}`);
      const next = this.extentOf(from + page.length);
      if (next === undefined || next.firstIndex <= extent.firstIndex) return page;
      extent = next;
    }
  }

  private extentOf(index: number): Extent | undefined {
    return this.extents.findLast(({ firstIndex }) => firstIndex <= index);
  }

  private async contentsOf(extent: Extent): Promise<ExtentContents> {
    const cached = this.lastRead?.deref();
    if (cached?.extent === extent) return nextTurn(cached);
    const bytes = await readExtent(this.directory, extent);
    const seed = seedOf(this.logId, extent.segment);
    const groups: Group[] = [];
    for (let at = 0; at < extent.to - extent.from;) {
      const group = groupAt(bytes, at, seed);
      if (group === null)
        throw new Corruption(
          `byte ${extent.from + at} of the file ${segmentNameOf(extent.segment)} does not begin a group`,
        );
      groups.push(group);
      at = group.end;
    }
    const contents = { extent, bytes, groups };
    this.lastRead = new WeakRef(contents);
    return contents;
  }
}

async function readExtent(directory: string, { segment, from, to }: Extent): Promise<Buffer> {
  const handle = await open(segmentPathOf(directory, segment), 'r');
  try {
    const { buffer, bytesRead } = await handle.read(Buffer.allocUnsafe(to - from), 0, to - from, from);
    return buffer.subarray(0, bytesRead);
  } finally {
    await handle.close();
  }
}
