import { type OpenReplies, UnfinishedReply } from '../../../wire/http/limits.js';
import { tooMuchUnread } from '../../../wire/http/message.js';
import { sliceQueue } from '../../../util/slices/sliceQueue.js';
import { isShort } from '../../../util/slices/values.js';
import { jsonPieces } from '../../../util/slices/writeJson.js';
import type { JsonValue } from '../../../protocol/command.js';
import { ServiceError } from '../../../protocol/errors.js';

/** The JSON of a value, in pieces. */
interface RenderedValue {
  readonly json: readonly (string | Buffer)[];
  readonly isListOfStrings: boolean;
}

/**
 * Serializes values for readers. A long value is the same object until it changes, and many clients may read long
 * values at once. So each is serialized once for all its readers, in slices between other work.
 */
export class SharedJson {
  private readonly inFlight = new Map<JsonValue, Promise<RenderedValue>>();
  /** The most recently serialized long value. */
  private last: { readonly value: JsonValue; readonly rendered: RenderedValue } | undefined;

  /** Returns synchronously for a short value. Rejects with `overloaded` at the limit on unread replies. */
  of(value: JsonValue, replies: OpenReplies): RenderedValue | Promise<RenderedValue> {
    if (isShort(value)) return { json: [JSON.stringify(value)], isListOfStrings: isListOfStrings(value) };
    if (this.last?.value === value) return this.last.rendered;
    const known = this.inFlight.get(value);
    if (known !== undefined) return known;
    const rendered = this.render(value, replies);
    const forget = (): boolean => this.inFlight.delete(value);
    this.inFlight.set(value, rendered);
    rendered.then(forget, forget);
    return rendered;
  }

  private render(value: JsonValue, replies: OpenReplies): Promise<RenderedValue> {
    const pieces = jsonPieces(value);
    const json: Buffer[] = [];
    const held = new UnfinishedReply(replies);
    return new Promise((resolve, reject) => {
      sliceQueue.begin(() => {
        const piece = pieces.next();
        if (piece.done !== true) {
          const bytes = Buffer.from(piece.value);
          json.push(bytes);
          if (held.add(bytes)) return true;
          held.release();
          reject(new ServiceError('overloaded', tooMuchUnread));
          return false;
        }
        held.release();
        const rendered = { json, isListOfStrings: isListOfStrings(value) };
        this.last = { value, rendered };
        resolve(rendered);
        return false;
      });
    });
  }
}

export function isListOfStrings(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((item) => typeof item === 'string');
}
