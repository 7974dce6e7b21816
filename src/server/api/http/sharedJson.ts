import type { JsonValue } from '../../../protocol/command.js';
import type { Budget, Share } from '../../../util/budget.js';
import { isShort } from '../../../util/slices/values.js';
import { jsonPieces } from '../../../util/slices/writeJson.js';
import type { ReplyBody } from '../../../wire/http/slicedWrite.js';

/** The JSON of a long value, as far as its fastest reader has needed it. */
interface Rendering {
  readonly value: JsonValue;
  readonly made: Buffer[];
  readonly rest: Iterator<string, void>;
  readonly share: Share;
}

/** A cached value stays in memory after it was replaced, so only a few are kept. */
const RENDERINGS_MAX = 4;

/**
 * Serializes values for readers. A long value is the same object until it changes, and many clients may read long
 * values at once. So the latest ones are serialized once for all their readers, as far as the cache has room.
 */
export class SharedJson {
  /** Oldest first. */
  private readonly renderings = new Set<Rendering>();

  /** The JSON of the value between two texts. The pieces of a long value are produced on demand. */
  of(value: JsonValue, caches: Budget, before = '', after = ''): ReplyBody {
    return isShort(value)
      ? [before + JSON.stringify(value) + after]
      : () => this.longPieces(value, caches, before, after);
  }

  private *longPieces(
    value: JsonValue,
    caches: Budget,
    before: string,
    after: string,
  ): Generator<string | Buffer, void, undefined> {
    yield before;
    const rendering = this.renderingOf(value, caches);
    let sent = 0;
    for (; this.renderings.has(rendering); sent += 1) {
      const piece = rendering.made[sent] ?? this.renderNext(rendering, caches);
      if (piece === undefined) {
        yield after;
        return;
      }
      yield piece;
    }
    // A slow reader outlasts the cache, and continues on its own.
    for (const text of jsonPieces(value)) yield (sent -= 1) >= 0 ? '' : text;
    yield after;
  }

  private renderingOf(value: JsonValue, caches: Budget): Rendering {
    const { renderings } = this;
    for (const known of renderings) if (known.value === value) return known;
    const share = caches.open({ evict: () => this.drop(rendering) });
    const rendering: Rendering = { value, made: [], rest: jsonPieces(value), share };
    for (const oldest of renderings.add(rendering)) if (renderings.size > RENDERINGS_MAX) this.drop(oldest);
    return rendering;
  }

  private renderNext(rendering: Rendering, caches: Budget): Buffer | undefined {
    const { made, rest, share } = rendering;
    const next = rest.next();
    if (next.done === true) return undefined;
    const piece = Buffer.from(next.value);
    made.push(piece);
    if (share.amount() + piece.length > caches.capacity) this.drop(rendering);
    else share.hold(share.amount() + piece.length);
    return piece;
  }

  private drop(rendering: Rendering): void {
    this.renderings.delete(rendering);
    rendering.made.length = 0;
    rendering.share.release();
  }
}

export function isListOfStrings(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((item) => typeof item === 'string');
}
