import { bytesOfRecord, CHANGE_BYTES } from '../../protocol/sizes.js';

/** What a page of V8's heap has room for. It is slightly more on later versions of Node.js than on 20. */
const PAGE_BYTES = 251 * 1024;
/** V8 gives a larger object a page of its own size. */
const REGULAR_BYTES_MAX = 128 * 1024;
/** Records below this size leave less than a thirtieth of a page unused. */
const SMALL_BYTES = 8 * 1024;

/** The memory of a part of the state on this server. Unlike the sizes of `protocol/sizes.ts`, no command may depend on it. */
export interface Footprint {
  readonly bytes: number;
  /** Replaced values that only a frozen view still needs. An upper bound: a history may hold them too. */
  readonly pinnedBytes: number;
  /** The sum of {@link estimatePadding} for the records that make up `bytes`. */
  readonly paddingBytes: number;
}

/**
 * The space that a record leaves unused in a page of records like it, if its value is one string. A page holds only two
 * values of 100 KB, and only one of 130 KB, so V8 runs out of memory when such values have used half of its heap.
 */
export function estimatePadding(name: string, recordBytes: number): number {
  if (recordBytes < SMALL_BYTES) return 0;
  const bytes = recordBytes - bytesOfRecord(name, 0);
  if (bytes < SMALL_BYTES || bytes > REGULAR_BYTES_MAX) return 0;
  return Math.floor(PAGE_BYTES / Math.floor(PAGE_BYTES / bytes)) - bytes;
}

/** Like {@link estimatePadding}, for the record that a change has replaced. */
export function paddingOfChange({ name, bytes }: { readonly name: string; readonly bytes: number }): number {
  return estimatePadding(name, bytes - CHANGE_BYTES);
}
