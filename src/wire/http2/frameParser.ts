// Splits a client's bytes into frames, and checks all that needs no knowledge of the streams (sections 3.4, 4 and 6).
import type { Field } from './fields.js';
import {
  ConnectionError,
  ERROR,
  FLAG,
  FRAME,
  HEAD_BYTES,
  INT31_MAX,
  PAYLOAD_BYTES_MAX,
  PREFACE,
  protocolError,
  SETTING,
} from './frames.js';
import { HpackDecoder } from './hpack.js';

const HEADER_BLOCK_BYTES_MAX = 64 * 1024;
const FRAGMENTS_MAX = 32;
const SETTING_BYTES = 6;
const PRIORITY_BYTES = 5;

/** Each method may throw a ConnectionError. */
export interface FrameHandler {
  onHeaders(id: number, fields: readonly Field[], isLast: boolean): void;
  /** @param counted the length with padding, which counts for flow control */
  onData(id: number, data: Buffer, counted: number, isLast: boolean): void;
  onReset(id: number): void;
  onWindowUpdate(id: number, increment: number): void;
  /** No other setting affects a server that pushes nothing, and sends neither large frames nor indexed fields. */
  onSettings(initialWindow: number | undefined): void;
  onPing(data: Buffer): void;
  onPingAck(): void;
  /** A valid frame that needs no action. */
  onIgnored(): void;
}

export class FrameParser {
  private readonly decoder = new HpackDecoder();
  private prefaceAt = 0;
  private hasSettings = false;
  /** Has the size of an incomplete frame, or of its head while the head is incomplete. */
  private partial: Buffer | undefined;
  private partialBytes = 0;
  /** A field block that waits for CONTINUATION frames. */
  private block:
    | { readonly id: number; readonly isLast: boolean; readonly fragments: Buffer[]; bytes: number }
    | undefined;

  constructor(private readonly handler: FrameHandler) {}

  /** The client's preface ends with its first SETTINGS frame. */
  get hasPreface(): boolean {
    return this.hasSettings;
  }

  /** @returns the number of frames @throws ConnectionError */
  parse(chunk: Buffer): number {
    let at = 0;
    let frames = 0;
    while (this.prefaceAt < PREFACE.length && at < chunk.length)
      if (chunk[at++] !== PREFACE[this.prefaceAt++]) throw protocolError('invalid preface');
    for (; at < chunk.length; frames += 1) {
      const end =
        this.partial === undefined && at + HEAD_BYTES <= chunk.length ? at + sizeOf(chunk, at) : Infinity;
      if (end > chunk.length) at += this.collect(chunk, at);
      else {
        this.frame(chunk, at, end);
        at = end;
      }
    }
    return frames;
  }

  /** Adds to the incomplete frame, and returns the number of bytes taken. */
  private collect(chunk: Buffer, at: number): number {
    const partial = (this.partial ??= Buffer.allocUnsafe(HEAD_BYTES));
    const taken = chunk.copy(partial, this.partialBytes, at);
    if ((this.partialBytes += taken) < partial.length) return taken;
    const size = sizeOf(partial, 0);
    if (size > partial.length) this.partial = Buffer.concat([partial], size);
    else {
      this.partial = undefined;
      this.partialBytes = 0;
      this.frame(partial, 0, size);
    }
    return taken;
  }

  private frame(bytes: Buffer, at: number, end: number): void {
    const type = bytes[at + 3] ?? 0;
    const flags = bytes[at + 4] ?? 0;
    const id = bytes.readInt32BE(at + 5) & INT31_MAX;
    if (!this.hasSettings && (type !== FRAME.settings || (flags & FLAG.ack) !== 0))
      throw protocolError('the first frame must be SETTINGS');
    this.hasSettings = true;
    if (this.block?.id !== (type === FRAME.continuation ? id : undefined))
      throw protocolError('missing or unexpected CONTINUATION');
    const isOfConnection = type === FRAME.settings || type === FRAME.ping || type === FRAME.goAway;
    if (id === 0 ? type <= FRAME.reset : isOfConnection)
      throw protocolError('invalid stream id for this type of frame');
    if (type <= FRAME.headers) this.messageFrame(type, flags, id, bytes, at + HEAD_BYTES, end);
    else this.controlFrame(type, flags, id, bytes.subarray(at + HEAD_BYTES, end));
  }

  private messageFrame(
    type: number,
    flags: number,
    id: number,
    bytes: Buffer,
    at: number,
    end: number,
  ): void {
    const isPadded = (flags & FLAG.padded) !== 0;
    const isLast = (flags & FLAG.endStream) !== 0;
    const from =
      at + Number(isPadded) + (type === FRAME.headers && (flags & FLAG.priority) !== 0 ? PRIORITY_BYTES : 0);
    requireSize(from <= end);
    const to = end - (isPadded ? (bytes[at] ?? 0) : 0);
    if (to < from) throw protocolError('too much padding');
    if (type === FRAME.data) this.handler.onData(id, bytes.subarray(from, to), end - at, isLast);
    else if ((flags & FLAG.endHeaders) !== 0)
      this.handler.onHeaders(id, this.decoder.decode(bytes, from, to), isLast);
    else {
      this.block = { id, isLast, fragments: [], bytes: 0 };
      this.fragment(flags, bytes.subarray(from, to));
    }
  }

  private controlFrame(type: number, flags: number, id: number, payload: Buffer): void {
    const { handler } = this;
    const { length } = payload;
    const isAck = (flags & FLAG.ack) !== 0;
    switch (type) {
      case FRAME.reset:
        requireSize(length === 4);
        handler.onReset(id);
        break;
      case FRAME.settings:
        requireSize(isAck ? length === 0 : length % SETTING_BYTES === 0);
        if (isAck) handler.onIgnored();
        else handler.onSettings(initialWindowIn(payload));
        break;
      case FRAME.ping:
        requireSize(length === 8);
        if (isAck) handler.onPingAck();
        else handler.onPing(payload);
        break;
      case FRAME.windowUpdate:
        requireSize(length === 4);
        handler.onWindowUpdate(id, payload.readInt32BE() & INT31_MAX);
        break;
      case FRAME.continuation:
        this.fragment(flags, payload);
        break;
      case FRAME.pushPromise:
        throw protocolError('a client cannot push');
      default:
        requireSize(
          (type !== FRAME.priority || length === PRIORITY_BYTES) && (type !== FRAME.goAway || length >= 8),
        );
        handler.onIgnored();
    }
  }

  private fragment(flags: number, fragment: Buffer): void {
    const { block } = this;
    if (block === undefined) return;
    // The copy lets go of the socket's buffer.
    if (
      block.fragments.push(Buffer.from(fragment)) > FRAGMENTS_MAX ||
      (block.bytes += fragment.length) > HEADER_BLOCK_BYTES_MAX
    )
      throw new ConnectionError(ERROR.enhanceYourCalm, 'the field block is too long');
    if ((flags & FLAG.endHeaders) === 0) return;
    this.block = undefined;
    this.handler.onHeaders(block.id, this.decoder.decode(Buffer.concat(block.fragments)), block.isLast);
  }
}

function sizeOf(bytes: Buffer, at: number): number {
  const length = bytes.readUInt32BE(at) >>> 8;
  requireSize(length <= PAYLOAD_BYTES_MAX);
  return HEAD_BYTES + length;
}

function requireSize(isValid: boolean): void {
  if (!isValid) throw new ConnectionError(ERROR.frameSize, 'invalid size of a frame');
}

/** Checks all settings (section 6.5.2). */
function initialWindowIn(payload: Buffer): number | undefined {
  let window: number | undefined;
  for (let at = 0; at < payload.length; at += SETTING_BYTES) {
    const setting = payload.readUInt16BE(at);
    const value = payload.readUInt32BE(at + 2);
    if (setting === SETTING.enablePush && value > 1) throw protocolError('invalid ENABLE_PUSH');
    if (setting === SETTING.frameBytesMax && (value < PAYLOAD_BYTES_MAX || value >= 2 ** 24))
      throw protocolError('invalid MAX_FRAME_SIZE');
    if (setting !== SETTING.initialWindow) continue;
    if (value > INT31_MAX) throw new ConnectionError(ERROR.flowControl, 'invalid INITIAL_WINDOW_SIZE');
    window = value;
  }
  return window;
}
