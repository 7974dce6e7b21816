// The content of files: the blocks that a hash list names, and their transfer over `/blocks`.
import { sha256 as digest } from '@noble/hashes/sha2.js';
import { bytesToHex } from '@noble/hashes/utils.js';
import type { HashList } from '../../protocol/command.js';
import { contentIn, EMPTY_BLOCK, isTombstone } from '../../protocol/hashLists.js';
import type { NamedRecord } from '../../protocol/records.js';
import { messageOf } from '../../util/errors.js';
import { bytes } from '../../util/format.js';
import { pushAll } from '../../util/arrays.js';
import { call, postJson } from './calls.js';

/** The default block size of `sync`. */
const BLOCK_BYTES = 65_536;
/** A browser opens six connections to a server, and the stream of samples uses one. */
const BLOCKS_AT_ONCE = 4;
const UPLOAD_BYTES_MAX = 1024 ** 3;
export const TEXT_BYTES_MAX = 256 * 1024;

type Progress = (share: number) => void;

/** Whether the record is that of a key, or of a file that is not deleted. */
export function exists(record: NamedRecord): boolean {
  return 'hashlist' in record ? !isTombstone(record.hashlist) : 'value' in record;
}

/** The blocks of a file, as `sync` reads a hash list; null unless all items are SHA-256 hashes. */
export function listHashes(hashList: HashList): string[] | null {
  const content = contentIn(hashList);
  if (content === null || 'reason' in content) return null;
  // Clients do not always store the empty block.
  return content.filter((hash) => hash !== EMPTY_BLOCK);
}

/** The whole content. The browser may keep the parts of a large blob on disk. */
export async function readContent(hashes: readonly string[], progress: Progress): Promise<Blob> {
  const parts: Blob[] = [];
  for (let first = 0; first < hashes.length; first += BLOCKS_AT_ONCE) {
    progress(first / hashes.length);
    const batch = hashes.slice(first, first + BLOCKS_AT_ONCE);
    parts.push(new Blob(await Promise.all(batch.map((_hash, at) => readBlock(hashes, first + at)))));
  }
  return new Blob(parts, { type: 'application/octet-stream' });
}

/** The content as text; null if it is not UTF-8 or is too large. Reads only as many blocks as it takes to tell. */
export async function readText(hashes: readonly string[]): Promise<string | null> {
  const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
  let text = '';
  let size = 0;
  for (const at of hashes.keys()) {
    const block = await readBlock(hashes, at);
    size += block.length;
    const isLast = at === hashes.length - 1;
    // The blocks of a file usually have one size, so the first block shows that a file is too large.
    if (Math.max(size, block.length * (hashes.length - 1 - at)) > TEXT_BYTES_MAX || block.includes(0))
      return null;
    try {
      text += decoder.decode(block, { stream: !isLast });
    } catch {
      return null;
    }
  }
  return text;
}

export async function readBlock(hashes: readonly string[], at: number): Promise<Uint8Array<ArrayBuffer>> {
  const hash = hashes[at] ?? '';
  try {
    const block = new Uint8Array(await (await call(`../blocks/${hash}`)).arrayBuffer());
    if ((await sha256(block)) !== hash) throw new Error('the bytes that arrived do not match the hash');
    return block;
  } catch (error) {
    throw new Error(`block ${at + 1} of ${hashes.length} cannot be read (${messageOf(error)})`, {
      cause: error,
    });
  }
}

/** Stores the blocks. The write of the hash list must carry the epoch, or a garbage collection could remove them. */
export async function storeContent(
  content: Blob,
  progress: Progress,
): Promise<{ readonly hashlist: string[]; readonly epoch: number }> {
  if (content.size > UPLOAD_BYTES_MAX)
    throw new Error(
      `the page uploads at most ${bytes(UPLOAD_BYTES_MAX)}; use surfstore sync for a larger file`,
    );
  const { epoch } = await postJson<{ epoch: number }>('../blocks/stored', { hashes: [] });
  // An empty file gets the empty block, because some clients treat an empty hash list as a deletion.
  const count = Math.max(1, Math.ceil(content.size / BLOCK_BYTES));
  const store = async (at: number): Promise<string> => {
    const body = new Uint8Array(await content.slice(at * BLOCK_BYTES, (at + 1) * BLOCK_BYTES).arrayBuffer());
    const hash = await sha256(body);
    await (await call(`../blocks/${hash}`, { method: 'PUT', body })).text();
    return hash;
  };
  const hashlist: string[] = [];
  for (let first = 0; first < count; first += BLOCKS_AT_ONCE) {
    progress(first / count);
    const length = Math.min(BLOCKS_AT_ONCE, count - first);
    pushAll(hashlist, await Promise.all(Array.from({ length }, (_, at) => store(first + at))));
  }
  return { hashlist, epoch };
}

/** How long the browser gets to begin saving a download. */
const SAVE_MS = 60_000;

/** Lets the browser save the content under the last part of the name. */
export function saveAs(name: string, content: Blob): void {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(content);
  link.download = name.slice(name.lastIndexOf('/') + 1);
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), SAVE_MS);
}

/** Browsers offer their own, faster SHA-256 only to pages from `localhost` or HTTPS. */
async function sha256(bytes: Uint8Array<ArrayBuffer>): Promise<string> {
  return bytesToHex(
    'subtle' in crypto ? new Uint8Array(await crypto.subtle.digest('SHA-256', bytes)) : digest(bytes),
  );
}
