// For `endpoint status` and `defrag`, the Go client of etcd 3.4 opens a connection whose `:authority` is a whole URL.
// nghttp2 resets such a request, and Node has no option to allow it, so the header is replaced before nghttp2 sees it.
import type { Socket } from 'node:net';
import { receivingBytes } from '../http/limits.js';

const PREFACE_BYTES = 24;
const FRAME_HEAD_BYTES = 9;
const [HEADERS, SETTINGS, WINDOW_UPDATE] = [1, 4, 8];
const EMPTY_SETTINGS = Buffer.of(0, 0, 0, SETTINGS, 0, 0, 0, 0, 0);
const SETTINGS_ACK = Buffer.of(0, 0, 0, SETTINGS, 1, 0, 0, 0, 0);
/** The limit on what a client may send before it acknowledges the settings. */
const BYTES_MAX = 1024 * 1024;
const CHUNK_OVERHEAD_BYTES = 256;

/**
 * The Go client sends empty settings, and then waits for those of the server. Such a client gets empty settings here,
 * and its acknowledgment is removed from the input. Other clients proceed at once.
 *
 * @param proceed gets the bytes that have been read, and must take over the socket synchronously
 */
export function repairFirstRequest(socket: Socket, first: Buffer, proceed: (bytes: Buffer) => void): void {
  const settings = first.subarray(PREFACE_BYTES);
  if (first.length < PREFACE_BYTES || !(settings.length === 0 || settings.equals(EMPTY_SETTINGS))) {
    proceed(first);
    return;
  }
  const share = receivingBytes.open(() => socket.destroy());
  const kept = [first];
  let rest = Buffer.alloc(0);
  let [bytes, isAcknowledged, hasRequest] = [0, false, false];
  const onData = (chunk: Buffer): void => {
    const input = Buffer.concat([rest, chunk]);
    const frames: Buffer[] = [];
    rest = input;
    for (let frame; !(isAcknowledged && hasRequest) && (frame = frameIn(rest)) !== undefined;) {
      rest = rest.subarray(frame.length);
      if (frame.equals(SETTINGS_ACK)) isAcknowledged = true;
      else frames.push(withValidAuthority(frame));
      hasRequest ||= frame[3] !== SETTINGS && frame[3] !== WINDOW_UPDATE;
    }
    kept.push(Buffer.concat(frames));
    if (isAcknowledged && hasRequest) {
      socket.off('data', onData);
      share.hold(0);
      proceed(Buffer.concat([...kept.splice(0), rest]));
    } else if ((bytes += input.length + CHUNK_OVERHEAD_BYTES) > BYTES_MAX) socket.destroy();
    else share.hold(bytes);
  };
  socket.on('data', onData).once('close', () => share.hold(0));
  socket.write(EMPTY_SETTINGS);
}

/** The first frame, if it is complete. */
function frameIn(bytes: Buffer): Buffer | undefined {
  const length = bytes.length < FRAME_HEAD_BYTES ? Infinity : FRAME_HEAD_BYTES + bytes.readUIntBE(0, 3);
  return length > bytes.length ? undefined : bytes.subarray(0, length);
}

/**
 * Recognizes only Go's HPACK encoding (RFC 7541): an indexed method and scheme, then the path and the authority as short
 * literals. The new value is not longer than the old one, so the server's dynamic table keeps all the client's entries.
 */
function withValidAuthority(frame: Buffer): Buffer {
  const [END_HEADERS, AUTHORITY, LONG] = [4, 0x41, 0x7f];
  const pathAt = FRAME_HEAD_BYTES + 2;
  const endOfLiteral = (at: number): number => {
    const length = (frame[at + 1] ?? 0) & LONG;
    return length === 0 || length === LONG ? Infinity : at + 2 + length;
  };
  if (frame[3] !== HEADERS || frame[4] !== END_HEADERS) return frame;
  if (!/^838[67]4[45]$/.test(frame.toString('hex', FRAME_HEAD_BYTES, pathAt + 1))) return frame;
  const from = endOfLiteral(pathAt);
  const to = endOfLiteral(from);
  if (frame[from] !== AUTHORITY || to > frame.length) return frame;
  const repaired = Buffer.concat([frame.subarray(0, from + 1), Buffer.from('\x01x'), frame.subarray(to)]);
  repaired.writeUIntBE(repaired.length - FRAME_HEAD_BYTES, 0, 3);
  return repaired;
}
