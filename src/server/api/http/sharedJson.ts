import type { JsonValue } from '../../../protocol/command.js';
import type { Budget } from '../../../util/budget.js';
import { isShort } from '../../../util/slices/values.js';
import { jsonPieces } from '../../../util/slices/writeJson.js';

/** The JSON of a long value, as far as its fastest reader has needed it. */
interface Rendering {
  readonly value: JsonValue;
  readonly made: Buffer[];
  readonly rest: Iterator<string, void>;
  readers: number;
}

/**
 * Serializes values for readers. A long value is the same object until it changes, and many clients may read long
 * values at once. So each is serialized once for all its readers, and the last one stays cached.
 */
export class SharedJson {
  private readonly inFlight = new Map<JsonValue, Rendering>();
  private last: { readonly rendering: Rendering; release(): void } | undefined;

  /** The JSON of the value between two texts. The pieces of a long value are produced on demand. */
  of(value: JsonValue, caches: Budget, before = '', after = ''): Iterable<string | Buffer> {
    return isShort(value)
      ? [before + JSON.stringify(value) + after]
      : this.longPieces(value, caches, before, after);
  }

  private *longPieces(
    value: JsonValue,
    caches: Budget,
    before: string,
    after: string,
  ): Generator<string | Buffer, void, undefined> {
    const known = this.last?.rendering.value === value ? this.last.rendering : this.inFlight.get(value);
    const rendering = known ?? { value, made: [], rest: jsonPieces(value), readers: 0 };
    const { made, rest } = rendering;
    rendering.readers += 1;
    if (known === undefined) this.inFlight.set(value, rendering);
    try {
      yield before;
      for (let at = 0; ; at += 1) {
        const next = at < made.length ? undefined : rest.next();
        if (next?.done === true) break;
        if (next !== undefined) made.push(Buffer.from(next.value));
        yield made[at] ?? '';
      }
      this.keep(rendering, caches);
      yield after;
    } finally {
      if ((rendering.readers -= 1) === 0) this.inFlight.delete(value);
    }
  }

  private keep(rendering: Rendering, caches: Budget): void {
    const bytes = rendering.made.reduce((sum, { length }) => sum + length, 0);
    if (this.last?.rendering === rendering || bytes > caches.capacity) return;
    this.last?.release();
    const share = caches.open({ evict: () => (this.last = undefined) });
    this.last = { rendering, release: () => share.release() };
    share.hold(bytes);
  }
}

export function isListOfStrings(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((item) => typeof item === 'string');
}
