const CHUNK_BITS = 16;
const CHUNK_MASK = 2 ** CHUNK_BITS - 1;

/** A list of 32-bit numbers outside the heap, which grows without being copied. */
export class IntList {
  length = 0;
  private readonly chunks: (Int32Array | undefined)[] = [];
  private newest = new Int32Array(0);

  push(value: number): void {
    const offset = this.length & CHUNK_MASK;
    if (offset === 0) {
      this.newest = new Int32Array(CHUNK_MASK + 1);
      this.chunks.push(this.newest);
    }
    this.newest[offset] = value;
    this.length += 1;
  }

  at(position: number): number {
    return this.chunks[position >>> CHUNK_BITS]?.[position & CHUNK_MASK] ?? 0;
  }

  /** Frees the chunk before this position, which will not be read again. */
  releaseBefore(position: number): void {
    const chunk = position >>> CHUNK_BITS;
    if (chunk > 0) this.chunks[chunk - 1] = undefined;
  }
}
