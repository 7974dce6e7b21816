import { Socket } from 'node:net';
import type { Writable } from 'node:stream';
import { FLAG, FRAME, HEAD_BYTES, PAYLOAD_BYTES_MAX } from './frames.js';
import { NO_TABLE } from './hpack.js';

const BUFFER_BYTES = 16 * 1024;
/** Holds all that the streams of a connection may have unsent. */
const LARGE_BYTES = 160 * 1024;
const SPARES_MAX = 16;
/** Large buffers are reused, because V8 runs a full garbage collection for every 64 MiB of new ones. */
const spares: Buffer[] = [];
const word = Buffer.alloc(4);

/** Collects frames, so that all responses of one turn of the event loop take one system call. */
export class FrameWriter {
  private buffer: Buffer = Buffer.alloc(0);
  private from = 0;
  private to = 0;
  private hasSentFields = false;

  /** @param scheduleFlush is called when frames wait, and when the socket has taken a write that had to wait */
  constructor(
    private readonly socket: Writable,
    private readonly scheduleFlush: () => void,
  ) {}

  /** The bytes that the operating system has not taken yet. */
  get unsent(): number {
    return this.to - this.from + this.socket.writableLength;
  }

  frame(type: number, flags: number, id: number, payload: Uint8Array): void {
    const size = HEAD_BYTES + payload.length;
    if (this.to + size > this.buffer.length) this.grow(size);
    const { buffer, to } = this;
    buffer.writeInt32BE((payload.length << 8) | type, to);
    buffer[to + 4] = flags;
    buffer.writeInt32BE(id, to + 5);
    buffer.set(payload, to + HEAD_BYTES);
    this.to += size;
    this.scheduleFlush();
  }

  /** RST_STREAM or WINDOW_UPDATE. */
  number(type: number, id: number, value: number): void {
    word.writeUInt32BE(value);
    this.frame(type, 0, id, word);
  }

  fields(id: number, block: Buffer, isLast: boolean): void {
    let rest = this.hasSentFields ? block : Buffer.concat([NO_TABLE, block]);
    let type: number = FRAME.headers;
    let flags: number = isLast ? FLAG.endStream : 0;
    this.hasSentFields = true;
    for (; rest.length > PAYLOAD_BYTES_MAX; rest = rest.subarray(PAYLOAD_BYTES_MAX)) {
      this.frame(type, flags, id, rest.subarray(0, PAYLOAD_BYTES_MAX));
      type = FRAME.continuation;
      flags = 0;
    }
    this.frame(type, flags | FLAG.endHeaders, id, rest);
  }

  /** Keeps at most one write in the socket, where each small write would cost far more memory than its bytes. */
  flush(): void {
    const { socket, buffer } = this;
    if (this.to === this.from || socket.writableLength > 0 || !socket.writable) return;
    let hasWaited = false;
    socket.write(this.take(), (error) => {
      // Another kind of stream may still refer to the bytes.
      const isCopied = !error && socket instanceof Socket;
      if (isCopied && buffer.length === LARGE_BYTES && spares.length < SPARES_MAX) spares.push(buffer);
      if (hasWaited) this.scheduleFlush();
    });
    hasWaited = socket.writableLength > 0;
  }

  end(): void {
    if (this.socket.writable) this.socket.end(this.take());
  }

  private take(): Buffer {
    const bytes = this.buffer.subarray(this.from, this.to);
    this.from = this.to;
    if (this.buffer.length > BUFFER_BYTES) {
      this.buffer = Buffer.alloc(0);
      this.from = 0;
      this.to = 0;
    }
    return bytes;
  }

  private grow(size: number): void {
    const needed = this.to - this.from + size;
    const buffer =
      needed > BUFFER_BYTES && needed <= LARGE_BYTES
        ? (spares.pop() ?? Buffer.allocUnsafeSlow(LARGE_BYTES))
        : Buffer.allocUnsafeSlow(Math.max(BUFFER_BYTES, 2 * needed));
    this.to = this.buffer.copy(buffer, 0, this.from, this.to);
    this.buffer = buffer;
    this.from = 0;
  }
}
