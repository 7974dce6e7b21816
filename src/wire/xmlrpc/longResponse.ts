// Sends a response in pieces, and decides whether it is worth holding them all.
import { bytesOf } from '../http/body.js';
import type { HttpCall } from '../http/httpCall.js';
import { WHOLE_REPLIES_SHARE } from '../replyMemory.js';
import { PrebuiltXml, type XmlRpcValue } from './types.js';
import { methodResponsePieces } from './writer.js';

/** Rejects as `HttpCall.sendPieces` does; nothing has been sent then. */
export function sendLongResponse(call: HttpCall, contentType: string, value: XmlRpcValue): Promise<void> {
  // The pieces of a file map are cached, so holding them all costs little, unless the map is too large for that.
  const sharedBytesMax = WHOLE_REPLIES_SHARE * call.budgets.replies.capacity;
  const cachedBytes = cachedBytesOf(value);
  const isCached = cachedBytes > 0 && cachedBytes <= sharedBytesMax;
  let isShared = false;
  function* pieces(): Generator<Uint8Array, void, undefined> {
    for (const piece of methodResponsePieces(value)) {
      // Only the bytes that many replies share come as bytes.
      isShared ||= typeof piece !== 'string';
      yield bytesOf(piece);
    }
  }
  return call.sendPieces(200, contentType, pieces, undefined, {
    wholeBytesMax: isCached ? sharedBytesMax : undefined,
    isShared: () => isShared,
  });
}

/** Includes the results of a multicall, each of which is in an array of its own. */
function cachedBytesOf(value: XmlRpcValue, depth = 0): number {
  if (value instanceof PrebuiltXml) return value.bytes;
  if (depth === 2 || !Array.isArray(value)) return 0;
  return (value as XmlRpcValue[]).reduce<number>((sum, item) => sum + cachedBytesOf(item, depth + 1), 0);
}
