// Shows in a plan what each step would change.
import { contentIn, EMPTY_BLOCK } from '../protocol/hashLists.js';
import type { Listing } from '../protocol/pagedReads.js';
import { type FileRecord, liveRecord } from '../protocol/records.js';
import { forEachOf } from '../util/concurrency.js';
import { bytes, counted } from '../util/format.js';
import type { Comparison, Plan } from './plan.js';
import { bytesOf, type Past, type RevertStore } from './store.js';

const VALUE_CHARS_MAX = 40;
/** The characters that are shown before the first difference of two long values. */
const CONTEXT_CHARS = 12;
/** A size costs up to two blocks, so further files are shown with their number of blocks. */
const SIZED_FILES_MAX = 200;
const FILES_AT_ONCE = 4;

/** For each step, such as `8080 → 5432` or `(none) → 12 KiB`: the present first. */
export async function previewsOf(
  store: RevertStore,
  { past, present }: Comparison,
  { steps }: Plan,
): Promise<Map<string, string>> {
  const previews = new Map<string, string>();
  await forEachOf([...steps.keys()].entries(), FILES_AT_ONCE, async ([at, name]) => {
    const describe = async (listing: Listing, source: Pick<Past, 'read'>): Promise<string> => {
      const record = liveRecord(listing.records.get(name));
      if (record === undefined) return '(none)';
      if ('hashlist' in record) return fileText(record, at < SIZED_FILES_MAX ? source : undefined);
      const { value, encoding } = record;
      return encoding ? `(binary, ${bytes(atob(value as string).length)})` : JSON.stringify(value);
    };
    previews.set(name, shortened(await describe(present, store), await describe(past, past)).join(' → '));
  });
  return previews;
}

async function fileText(file: FileRecord, source: Pick<Past, 'read'> | undefined): Promise<string> {
  const content = contentIn(file.hashlist) ?? [];
  if ('reason' in content) return '(no content)';
  const hashes = content.filter((hash) => hash !== EMPTY_BLOCK);
  const blocks = counted(hashes.length, 'block');
  if (source === undefined) return blocks;
  const sizeAt = async (at: number): Promise<number> =>
    (await bytesOf(source.read({ ...file, hashlist: hashes.slice(at, at + 1) }), Infinity)).length;
  // A missing block must not fail the plan.
  return sizeText(hashes.length, sizeAt).catch(() => blocks);
}

/** The store records no sizes. Beyond two blocks, this assumes that all blocks but the last are as large as the first. */
export async function sizeText(blocks: number, sizeAt: (at: number) => Promise<number>): Promise<string> {
  const full = blocks - 1;
  const size = (full > 0 ? full * (await sizeAt(0)) : 0) + (full < 0 ? 0 : await sizeAt(full));
  return full > 1 ? `about ${bytes(size)}` : bytes(size);
}

/** Cuts both texts around their first difference. */
function shortened(one: string, other: string): string[] {
  let same = 0;
  while (same < one.length && one[same] === other[same]) same += 1;
  return [one, other].map((text) => {
    const start =
      same < VALUE_CHARS_MAX - CONTEXT_CHARS || text.length <= VALUE_CHARS_MAX ? 0 : same - CONTEXT_CHARS;
    const end = start + VALUE_CHARS_MAX;
    // A plain slice would keep the whole value in memory.
    const part = Array.from(text.slice(start, end).toWellFormed()).join('');
    return `${start > 0 ? '…' : ''}${part}${end < text.length ? '…' : ''}`;
  });
}
