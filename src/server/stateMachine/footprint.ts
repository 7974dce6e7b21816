/** V8 keeps an object of up to half this size within one page. A larger object gets a page of its own size. */
const PAGE_BYTES = 255 * 1024;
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
 * The space that a record leaves unused in a page of records like it, if it is one string. A page holds only two values
 * of 100 KB, so V8 runs out of memory when such values have used three quarters of its heap.
 */
export function estimatePadding(bytes: number): number {
  if (bytes < SMALL_BYTES || 2 * bytes > PAGE_BYTES) return 0;
  return Math.floor(PAGE_BYTES / Math.floor(PAGE_BYTES / bytes)) - bytes;
}
