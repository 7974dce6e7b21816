/** In UTF-16 code units. Processing a chunk of the smallest size takes less than a millisecond. */
const CHARS_MIN = 32 * 1024;
const CHARS_MAX = 512 * 1024;
/** A follower gets one chunk per round trip, so the chunks of a large state grow in size rather than in number. */
const CHUNKS = 4096;
/** For the same reason they grow with the round trip, so that a transfer can reach 4 MB/s. */
const CHARS_PER_MS = 4 * 1024;

/** The size of the chunks of a snapshot, given the size of the state and its history, and the longest round trip. */
export function snapshotChunkChars(dataBytes: number, roundTripMs: number): number {
  const chars = Math.max(CHARS_MIN, dataBytes / CHUNKS, roundTripMs * CHARS_PER_MS);
  return Math.min(CHARS_MAX, Math.ceil(chars));
}
