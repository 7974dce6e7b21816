/** In UTF-16 code units. Processing a chunk of the smallest size takes less than a millisecond. */
const CHARS_MIN = 32 * 1024;
const CHARS_MAX = 512 * 1024;
/** A follower gets one chunk per round trip, so the chunks of a large state grow in size rather than in number. */
const CHUNKS = 4096;

/** The size of the chunks of a snapshot, given the size of the state and its history. */
export function snapshotChunkChars(dataBytes: number): number {
  return Math.min(CHARS_MAX, Math.max(CHARS_MIN, Math.ceil(dataBytes / CHUNKS)));
}
