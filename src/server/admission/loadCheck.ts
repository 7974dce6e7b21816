import { ExplainedError } from '../../util/errors.js';
import type { Heap } from '../../process/heap.js';
import { toMiB } from '../../protocol/memory.js';

/** After a collection, V8 fills the gaps in its pages before it adds this much, unless the values do not fit into them. */
const GROWTH_BYTES = 1024 * 1024;
/** With a smaller margin, V8 aborts first. A larger margin would refuse states that can be loaded. */
const MARGIN_BYTES = 2 * 1024 * 1024;
/** Above 80% of its limit, V8 aborts after four collections that free little, as all do while a state is loaded. */
const NEARLY_FULL = 0.75;

/** The stored state does not fit into the heap. The message is for the operator. */
class HeapTooSmallError extends ExplainedError {
  override readonly name = 'HeapTooSmallError';
}

/**
 * Ends the loading of a state shortly before V8 would abort the process. It relies only on measurements, because a state
 * may take much less than its estimate.
 */
export class LoadCheck {
  /** The size of the pages after the last collection, if that has left them at the limit. */
  private fullPagesBytes: number | undefined;
  private isNearlyFull = false;

  constructor(private readonly heap: Heap) {}

  /** Call after each part of the state. @throws HeapTooSmallError */
  requireRoom(): void {
    const { heap } = this;
    const before = heap.read();
    const fullBytes = heap.bytesMax - MARGIN_BYTES;
    if (!this.isNearlyFull && before.usedBytes > NEARLY_FULL * heap.bytesMax) {
      this.isNearlyFull = true;
      heap.useUpToLimit();
    }
    const limitBytes = this.fullPagesBytes === undefined ? fullBytes : this.fullPagesBytes + GROWTH_BYTES;
    if (before.usedBytes + before.slackBytes < limitBytes && before.usedBytes < fullBytes) return;
    heap.collect();
    const { usedBytes, slackBytes } = heap.read();
    const pagesBytes = usedBytes + slackBytes;
    if (usedBytes >= fullBytes || pagesBytes >= (this.fullPagesBytes ?? Infinity) + GROWTH_BYTES)
      throw new HeapTooSmallError(
        `the heap of ${toMiB(heap.bytesMax)} MiB cannot hold the stored state, which is unchanged: start this server ` +
          `with a larger heap, such as NODE_OPTIONS=--max-old-space-size=${2 * toMiB(heap.bytesMax)}`,
      );
    this.fullPagesBytes = pagesBytes < fullBytes ? undefined : (this.fullPagesBytes ?? pagesBytes);
  }
}
