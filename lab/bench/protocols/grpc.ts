import type { Conversation } from './conversation.js';

// gRPC over HTTP/2 (RFC 9113) by hand: one call at a time needs a handful of frames. All systems are driven over plain
// sockets, so that the generator takes about the same CPU time away from each of them.

const FRAME_HEAD_BYTES = 9;
const frameTypes = { data: 0, headers: 1, resetStream: 3, settings: 4, ping: 6, goAway: 7, windowUpdate: 8 };
const END_STREAM = 1;
const END_HEADERS = 4;
const ACK = 1;
const INITIAL_WINDOW_SIZE = 4;
const WINDOW_BYTES_MAX = 2 ** 31 - 1;
const DEFAULT_WINDOW_BYTES = 65_535;
const CONNECTION = 0;

/** A flag that says whether the message is compressed, and the length of the message. */
const MESSAGE_HEAD_BYTES = 5;

const preface = Buffer.concat([
  Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
  frame(frameTypes.settings, 0, CONNECTION, setting(INITIAL_WINDOW_SIZE, WINDOW_BYTES_MAX)),
  // No connection ever receives this much, so no window has to grow during a measurement.
  frame(frameTypes.windowUpdate, 0, CONNECTION, uint32(WINDOW_BYTES_MAX - DEFAULT_WINDOW_BYTES)),
]);

/** `:method: POST` and `:scheme: http`, by their indexes in HPACK's static table. */
const STATIC_HEADERS = [0x83, 0x86];

/** The four headers below, by the indexes that the first request gave them: the last added is 62. */
const indexedHeaders = Buffer.from([...STATIC_HEADERS, 0xc1, 0xc0, 0xbf, 0xbe]);

/** Sends the headers as literals and adds them to the connection's dynamic table, as every gRPC client does. */
function firstHeaders(path: string): Buffer {
  const named = (index: number, value: string): Buffer => Buffer.from([0x40 | index, ...text(value)]);
  return Buffer.concat([
    Buffer.from(STATIC_HEADERS),
    named(4, path),
    named(1, 'bench'),
    named(31, 'application/grpc'),
    Buffer.from([0x40, ...text('te'), ...text('trailers')]),
  ]);
}

/** Calls of one method, each on a stream of its own. */
export class GrpcConversation implements Conversation {
  private calls = 0;
  /** Acknowledgements that the server waits for; they go with the next request. */
  private owed: Buffer[] = [preface];

  /**
   * @param accepts checks the message of a reply, which is empty if the call has failed
   * @param isStreaming only the first call sends a message, and each call waits for the next message on that stream
   */
  constructor(
    private readonly path: string,
    private readonly messageOf: (call: number) => Buffer,
    private readonly accepts: (reply: Buffer) => boolean,
    private readonly isStreaming = false,
  ) {}

  nextRequest(): Buffer {
    if (this.isStreaming && this.calls > 0) return Buffer.concat(this.owed.splice(0));
    this.calls += 1;
    const headers = this.calls === 1 ? firstHeaders(this.path) : indexedHeaders;
    const message = this.messageOf(this.calls);
    const request = Buffer.concat([
      ...this.owed,
      frame(frameTypes.headers, END_HEADERS, this.stream, headers),
      frame(
        frameTypes.data,
        this.isStreaming ? 0 : END_STREAM,
        this.stream,
        Buffer.concat([Buffer.from([0]), uint32(message.length), message]),
      ),
    ]);
    this.owed = [];
    return request;
  }

  replyLength(received: Buffer): number | undefined {
    for (const { end, ends } of this.framesIn(received)) if (ends) return end;
    return undefined;
  }

  /** A call that fails is answered by headers alone. */
  takeReply(reply: Buffer): boolean {
    const parts: Buffer[] = [];
    for (const { type, stream, payload } of this.framesIn(reply)) {
      if (type === frameTypes.data && stream === this.stream) parts.push(payload);
      if (type === frameTypes.resetStream || type === frameTypes.goAway) return false;
      this.acknowledge(type, payload);
    }
    return this.accepts(Buffer.concat(parts).subarray(MESSAGE_HEAD_BYTES));
  }

  private get stream(): number {
    return 2 * this.calls - 1;
  }

  private acknowledge(type: number, payload: Buffer): void {
    if (type === frameTypes.settings) this.owed.push(frame(type, ACK, CONNECTION, Buffer.alloc(0)));
    if (type === frameTypes.ping) this.owed.push(frame(type, ACK, CONNECTION, Buffer.from(payload)));
  }

  /** The complete frames, without those that only acknowledge. */
  private *framesIn(bytes: Buffer): Iterable<Frame> {
    for (let start = 0; start + FRAME_HEAD_BYTES <= bytes.length;) {
      const payloadStart = start + FRAME_HEAD_BYTES;
      const end = payloadStart + bytes.readUIntBE(start, 3);
      if (end > bytes.length) return;
      const type = bytes.readUInt8(start + 3);
      const flags = bytes.readUInt8(start + 4);
      const stream = bytes.readUInt32BE(start + 5) & WINDOW_BYTES_MAX;
      const isOfStream = type === frameTypes.data || type === frameTypes.headers;
      const ends =
        stream === this.stream && isOfStream
          ? (flags & END_STREAM) !== 0 || (this.isStreaming && type === frameTypes.data)
          : type === frameTypes.resetStream || type === frameTypes.goAway;
      const isAck = (type === frameTypes.settings || type === frameTypes.ping) && (flags & ACK) !== 0;
      if (!isAck) yield { type, stream, payload: bytes.subarray(payloadStart, end), end, ends };
      start = end;
    }
  }
}

interface Frame {
  readonly type: number;
  readonly stream: number;
  readonly payload: Buffer;
  /** Where the next frame begins. */
  readonly end: number;
  /** Whether this frame ends the current call. */
  readonly ends: boolean;
}

function frame(type: number, flags: number, stream: number, payload: Buffer): Buffer {
  const head = Buffer.alloc(FRAME_HEAD_BYTES);
  head.writeUIntBE(payload.length, 0, 3);
  head.writeUInt8(type, 3);
  head.writeUInt8(flags, 4);
  head.writeUInt32BE(stream, 5);
  return Buffer.concat([head, payload]);
}

function setting(name: number, value: number): Buffer {
  return Buffer.concat([Buffer.from([0, name]), uint32(value)]);
}

/** An HPACK string literal, without Huffman coding; shorter than 127 bytes. */
function text(value: string): readonly number[] {
  return [value.length, ...Buffer.from(value)];
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}
