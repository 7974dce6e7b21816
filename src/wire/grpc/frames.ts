import type { Budget, Share } from '../../util/budget.js';
import { GRPC, GrpcError } from './status.js';

/** Each message follows a compression flag and its length in four bytes. */
export const PREFIX_BYTES = 5;

/** How far a client may usually send ahead of the messages that its call has taken. */
export const BACKLOG_BYTES_MAX = 8 * 1024 * 1024;
const NO_BYTES: Buffer = Buffer.alloc(0);

export function messageTooLarge(bytes: number, bytesMax: number): GrpcError {
  return new GrpcError(
    GRPC.resourceExhausted,
    `grpc: received message larger than max (${bytes} vs. ${bytesMax})`,
  );
}

/** Splits the bytes of one call into messages. A message that arrives whole and is read at once is rarely copied. */
export class FrameReader {
  private buffer = NO_BYTES;
  private from = 0;
  private to = 0;
  private isBorrowed = false;
  private share: Share | undefined;

  /** @param owner is told when a limit on buffered requests is exceeded; the bytes are lost then */
  constructor(
    private readonly owner: { overflowed(): void },
    private readonly arriving: Budget,
  ) {}

  get length(): number {
    return this.to - this.from;
  }

  /** Call {@link retain} after reading the messages that are wanted now. */
  add(chunk: Buffer): void {
    if (this.length === 0) {
      this.use(chunk, chunk.length, true);
      return;
    }
    if (this.to + chunk.length > this.buffer.length) this.grow(this.length + chunk.length);
    this.to += chunk.copy(this.buffer, this.to);
  }

  /** @param encoding the call's `grpc-encoding` @throws GrpcError */
  read(bytesMax: number, encoding: unknown = 'identity'): Buffer | undefined {
    const { buffer, from } = this;
    if (this.length < PREFIX_BYTES) return undefined;
    if (buffer[from] !== 0)
      throw encoding === 'identity' || encoding === '' || buffer[from] !== 1
        ? new GrpcError(GRPC.internal, 'grpc: compressed flag set with identity or empty encoding')
        : new GrpcError(GRPC.unimplemented, 'grpc: compressed messages are not supported');
    const bytes = buffer.readUInt32BE(from + 1);
    if (bytes > bytesMax) throw messageTooLarge(bytes, bytesMax);
    const end = from + PREFIX_BYTES + bytes;
    if (end > this.to) return undefined;
    this.from = end;
    if (this.length === 0) this.clear();
    const message = buffer.subarray(from + PREFIX_BYTES, end);
    // A small request that waits must not keep a large read buffer of its connection in memory.
    return buffer.buffer.byteLength > 2 * bytes + Buffer.poolSize ? Buffer.from(message) : message;
  }

  /** Counts the unread bytes towards the limits. */
  retain(backlogBytesMax = BACKLOG_BYTES_MAX): void {
    if (this.length === 0) return;
    // A chunk would keep the whole read buffer of its connection in memory.
    if (this.isBorrowed) this.reallocate(this.length);
    this.share ??= this.arriving.open({ evict: () => this.overflow() });
    if (this.length > backlogBytesMax) this.overflow();
    else this.share.hold(this.buffer.length);
  }

  clear(): void {
    this.use(NO_BYTES, 0, false);
    this.share?.release();
  }

  private overflow(): void {
    this.clear();
    this.owner.overflowed();
  }

  /** The declared length of a message only limits the growth, because the client may never send that much. */
  private grow(needed: number): void {
    const declared = this.length < PREFIX_BYTES ? 0 : PREFIX_BYTES + this.buffer.readUInt32BE(this.from + 1);
    this.reallocate(needed <= declared ? Math.min(4 * needed, declared) : 2 * needed);
  }

  private reallocate(capacity: number): void {
    const buffer = Buffer.allocUnsafeSlow(capacity);
    this.use(buffer, this.buffer.copy(buffer, 0, this.from, this.to), false);
  }

  private use(buffer: Buffer, length: number, isBorrowed: boolean): void {
    this.buffer = buffer;
    this.from = 0;
    this.to = length;
    this.isBorrowed = isBorrowed;
  }
}
