import type { FrameWriter } from './frameWriter.js';
import { DEFAULT_WINDOW, ERROR, type ErrorCode, FRAME, PAYLOAD_BYTES_MAX } from './frames.js';

/** With this many unsent bytes, the streams of a connection wait. */
export const UNSENT_BYTES_MAX = 128 * 1024;

/** The events of a stream. None is called from within a method of the stream, and none may throw. */
export interface StreamListener {
  /** A part of the request's body. It shares the memory of the socket's buffer. */
  data(chunk: Buffer): void;
  /** Follows the headers, the parts and the end that were read together, unless the stream was reset with them. */
  received(): void;
  /** A write that had to wait has been sent. */
  drained(): void;
  /** The last event. */
  closed(): void;
}

/** What the streams of a connection share for sending. */
export class Sender {
  window = DEFAULT_WINDOW;
  initialWindow = DEFAULT_WINDOW;
  /** The number of DATA frames so far. A frame that a small window has cut short counts only in part. */
  frames = 0;
  /** The number of DATA frames that had to wait for the client, and have been sent. */
  delayedFrames = 0;
  /** The streams that wait only for the connection, in the order of their turns, with the size of their next piece. */
  readonly waiting = new Map<Http2Stream, number>();
  /** The sum of those sizes. */
  waitingBytes = 0;

  constructor(
    readonly writer: FrameWriter,
    readonly onClosed: (stream: Http2Stream) => void,
  ) {}

  get hasRoom(): boolean {
    return this.window > 0 && this.writer.unsent < UNSENT_BYTES_MAX;
  }

  /** A stream that is waiting already keeps its place. */
  enqueue(stream: Http2Stream, bytes: number): void {
    this.waitingBytes += bytes - (this.waiting.get(stream) ?? 0);
    this.waiting.set(stream, bytes);
  }

  dequeue(stream: Http2Stream): void {
    this.waitingBytes -= this.waiting.get(stream) ?? 0;
    this.waiting.delete(stream);
  }

  /** Gives each waiting stream one frame in turn, so that a long response delays no other. */
  resume(): void {
    for (const stream of this.waiting.keys()) {
      if (!this.hasRoom) return;
      this.dequeue(stream);
      stream.takeTurn();
    }
  }
}

/** A request and its response. All methods do nothing once the stream is closed. */
export class Http2Stream {
  listener: StreamListener | undefined;
  /** The client has ended its request. */
  isComplete = false;
  isClosed = false;
  /** The bytes that have arrived since the last WINDOW_UPDATE for this stream. */
  unacknowledged = 0;
  /** The distance of the send window from the client's initial window, which may change. */
  private credit = 0;
  private unsent: Buffer[] | undefined;
  private trailers: Buffer | undefined;
  private sentBytes = 0;

  /** @param expectedBytes what is left of the request's `content-length` */
  constructor(
    readonly id: number,
    private readonly sender: Sender,
    public expectedBytes: number | undefined,
  ) {}

  get window(): number {
    return this.sender.initialWindow + this.credit;
  }

  /** Rises while the client reads any of the responses that wait on this connection. */
  get progress(): number {
    return this.sender.delayedFrames;
  }

  /** In bytes. A stream that has used up its own window moves only if the client reads that stream. */
  get ownProgress(): number {
    return this.window > 0 ? this.progress * PAYLOAD_BYTES_MAX : this.sentBytes;
  }

  get backlog(): Pick<Sender, 'waitingBytes'> {
    return this.sender;
  }

  /** @param head a block of `encodeFields` */
  respond(head: Buffer): void {
    if (!this.isClosed) this.sender.writer.fields(this.id, head, false);
  }

  /** After a result of false, wait for `drained`. */
  write(piece: Buffer): boolean {
    if (this.isClosed) return false;
    const { sender } = this;
    let rest = piece.length > 0 ? piece : undefined;
    if (this.unsent === undefined && sender.waiting.size === 0)
      while (rest !== undefined && this.window > 0 && sender.hasRoom) rest = this.sendSome(rest);
    if (rest !== undefined) (this.unsent ??= []).push(rest);
    this.widen(0);
    return this.unsent === undefined;
  }

  /** Ends the response after its data, with trailers or with its only block. */
  end(fields: Buffer): void {
    if (this.isClosed) return;
    this.trailers = fields;
    if (this.unsent !== undefined) return;
    this.sender.writer.fields(this.id, fields, true);
    // Section 8.1: the rest of the request is not needed.
    this.close(this.isComplete ? undefined : ERROR.none);
  }

  /** Discards what is unsent. @param code resets the stream */
  close(code?: ErrorCode): void {
    if (this.isClosed) return;
    if (code !== undefined) this.sender.writer.number(FRAME.reset, this.id, code);
    if (this.unsent !== undefined) this.sender.dequeue(this);
    this.isClosed = true;
    this.unsent = undefined;
    this.sender.onClosed(this);
  }

  widen(increment: number): void {
    this.credit += increment;
    const piece = this.unsent?.[0];
    if (piece !== undefined && this.window > 0) this.sender.enqueue(this, piece.length);
  }

  takeTurn(): void {
    const { unsent = [] } = this;
    const [piece] = unsent;
    if (piece === undefined || this.window <= 0) return;
    const rest = this.sendSome(piece);
    this.sender.delayedFrames += 1;
    if (rest === undefined) unsent.shift();
    else unsent[0] = rest;
    if (unsent.length > 0) {
      this.widen(0);
      return;
    }
    this.unsent = undefined;
    if (this.trailers === undefined) this.listener?.drained();
    else this.end(this.trailers);
  }

  /** Sends one frame, and returns the rest of the piece. */
  private sendSome(piece: Buffer): Buffer | undefined {
    const { sender } = this;
    const bytes = Math.min(piece.length, PAYLOAD_BYTES_MAX, this.window, sender.window);
    const isWhole = bytes === piece.length;
    sender.writer.frame(FRAME.data, 0, this.id, isWhole ? piece : piece.subarray(0, bytes));
    sender.frames += isWhole ? 1 : bytes / PAYLOAD_BYTES_MAX;
    sender.window -= bytes;
    this.credit -= bytes;
    this.sentBytes += bytes;
    return isWhole ? undefined : piece.subarray(bytes);
  }
}
