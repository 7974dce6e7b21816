// The server's side of an HTTP/2 connection, without push and priorities.
import type { Duplex } from 'node:stream';
import { Allowance } from './allowance.js';
import { areTrailers, type Field, type Headers, isTooLong, LIST_BYTES_MAX, requestOf } from './fields.js';
import { type FrameHandler, FrameParser } from './frameParser.js';
import {
  ConnectionError,
  DEFAULT_WINDOW,
  ERROR,
  type ErrorCode,
  FLAG,
  FRAME,
  INT31_MAX,
  protocolError,
  SETTING,
} from './frames.js';
import { FrameWriter } from './frameWriter.js';
import { Http2Stream, Sender, type StreamListener, UNSENT_BYTES_MAX } from './stream.js';
import { StreamTable } from './streamTable.js';

/** Clients queue further calls. */
const STREAMS_MAX = 4_096;
/**
 * Both receive windows are renewed when half is used, so no frame can exceed them. The listeners limit what they
 * buffer, because 4,096 windows of a useful size would be no limit.
 */
const WINDOW_BYTES = 4 * 1024 * 1024;
/** After this much input, the other connections get a turn. */
const TURN = { frames: 1_000, bytes: 256 * 1024 };
/** Frames that serve no call. More of them end the connection. gRPC clients answer data with pings and settings. */
const OVERHEAD = { burst: 2_000, perSecond: 200, perDataFrame: 4, perStreamVisited: 1 / 64 };
/** More cancellations only slow their connection down, because correct clients cancel calls in any number. */
const RESETS = { burst: 2 * STREAMS_MAX, perSecond: 10_000 };
/** Closing a socket with unread input would discard the GOAWAY, so the client gets this long to close first. */
const LINGER_MS = 1_000;
/** A graceful shutdown waits this long for the answer to its ping. */
const ROUND_TRIP_MS_MAX = 1_000;

/**
 * Go's gRPC answers a response with this ping, to estimate the bandwidth, unless an earlier one is unacknowledged. Short
 * responses need no estimate, so the acknowledgment waits for a long one, which halves the client's messages.
 */
const BANDWIDTH_PING = Buffer.of(2, 4, 16, 16, 9, 14, 7, 7);
const PING_HELD = { msMax: 1_000, belowBytes: 8 * 1024 };

const NO_BYTES = Buffer.alloc(0);
const SETTINGS = Buffer.concat([
  settingOf(SETTING.streamsMax, STREAMS_MAX),
  settingOf(SETTING.initialWindow, WINDOW_BYTES),
  settingOf(SETTING.listBytesMax, LIST_BYTES_MAX),
]);

function settingOf(setting: number, value: number): Buffer {
  return Buffer.of(0, setting, value >> 24, value >> 16, value >> 8, value);
}

export class Http2Connection implements FrameHandler {
  private readonly streams = new StreamTable();
  private readonly parser = new FrameParser(this);
  private readonly writer: FrameWriter;
  private readonly sender: Sender;
  private readonly overhead = new Allowance(OVERHEAD.burst, OVERHEAD.perSecond);
  private readonly resets = new Allowance(RESETS.burst, RESETS.perSecond);
  /** The streams whose listeners have not been told yet. */
  private received: Http2Stream[] = [];
  private closed: Http2Stream[] = [];
  private lastId = 0;
  /** The id in our final GOAWAY. Clients repeat the calls above it, so those calls must never run. */
  private lastAcceptedId: number | undefined;
  private unacknowledged = 0;
  private rewardedFrames = 0;
  /** The share of {@link TURN} that is used. */
  private work = 0;
  private throttle: NodeJS.Timeout | undefined;
  private heldPing: NodeJS.Timeout | undefined;
  /** Set from the first GOAWAY of a graceful shutdown on. */
  private closing: NodeJS.Timeout | undefined;
  private isScheduled = false;
  private isOver = false;

  /** @param accept should leave the work on a request to the listener's `received`, which a quick reset skips */
  constructor(
    readonly socket: Duplex,
    private readonly accept: (stream: Http2Stream, headers: Headers) => StreamListener,
  ) {
    this.writer = new FrameWriter(socket, () => this.schedule());
    this.sender = new Sender(this.writer, (stream) => {
      this.streams.delete(stream.id);
      this.closed.push(stream);
      this.schedule();
    });
    this.writer.frame(FRAME.settings, 0, 0, SETTINGS);
    this.writer.number(FRAME.windowUpdate, 0, WINDOW_BYTES - DEFAULT_WINDOW);
    socket.on('data', (chunk: Buffer) => this.receive(chunk));
    socket.once('end', () => this.destroy()).once('close', () => this.destroy());
  }

  get openStreams(): number {
    return this.streams.size;
  }

  get hasPreface(): boolean {
    return this.parser.hasPreface;
  }

  get acceptsStreams(): boolean {
    return this.lastAcceptedId === undefined && !this.isOver;
  }

  /** Takes bytes that were read from the socket. */
  receive(chunk: Buffer): void {
    if (this.isOver) return;
    try {
      this.work += this.parser.parse(chunk) / TURN.frames + chunk.length / TURN.bytes;
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      this.fail(error);
    }
    this.reportClosed();
    const { received } = this;
    this.received = [];
    for (const stream of received) if (!stream.isClosed) stream.listener?.received();
    if (this.mustPause) this.socket.pause();
    if (this.work >= 1 || this.sender.waiting.size > 0) this.schedule();
  }

  /**
   * A graceful shutdown (section 6.8). The first GOAWAY only tells the client to open no more streams, because a proxy
   * cannot repeat the requests that are on their way. The second follows a round trip later, and refuses further streams.
   * The connection closes after the last response.
   */
  close(): void {
    if (this.closing !== undefined || !this.acceptsStreams) return;
    this.goAway(INT31_MAX, ERROR.none, '');
    this.writer.frame(FRAME.ping, 0, 0, Buffer.alloc(8));
    this.closing = setTimeout(() => this.refuseStreams(), ROUND_TRIP_MS_MAX).unref();
  }

  /** Ends all streams and the connection, and tells the client why. */
  fail({ code, message }: ConnectionError): void {
    this.goAway((this.lastAcceptedId ??= this.lastId), code, message);
    this.end();
    this.reportClosed();
  }

  /** Frees the socket without waiting for the client, unless a response is still in progress. @returns whether it does */
  closeIfIdle(): boolean {
    if (this.streams.size > 0 || this.writer.unsent > 0 || this.isOver) return false;
    this.refuseStreams();
    this.socket.once('finish', () => this.destroy());
    this.end();
    return true;
  }

  destroy(): void {
    this.socket.destroy();
    this.end();
    this.reportClosed();
  }

  onHeaders(id: number, fields: readonly Field[], isLast: boolean): void {
    if (id % 2 === 0) throw protocolError('a client must use odd stream ids');
    if (id <= this.lastId) this.onTrailers(id, fields, isLast);
    else this.onRequest(id, fields, isLast);
  }

  private onRequest(id: number, fields: readonly Field[], isLast: boolean): void {
    this.lastId = id;
    // A correct client may not have seen the GOAWAY or the settings yet.
    if (this.lastAcceptedId !== undefined || this.streams.size >= STREAMS_MAX) {
      this.writer.number(FRAME.reset, id, ERROR.refusedStream);
      this.countReset();
      return;
    }
    const headers = isTooLong(fields) ? undefined : requestOf(fields);
    if (headers === undefined) {
      this.streamError(id, isTooLong(fields) ? ERROR.enhanceYourCalm : ERROR.protocol);
      return;
    }
    const length = headers['content-length'];
    const stream = new Http2Stream(id, this.sender, length === undefined ? undefined : Number(length));
    this.streams.add(stream);
    stream.listener = this.accept(stream, headers);
    this.deliver(stream, NO_BYTES, isLast);
  }

  onData(id: number, data: Buffer, counted: number, isLast: boolean): void {
    const stream = this.streamOf(id);
    if (data.length === 0 && !isLast) this.onIgnored();
    this.unacknowledged = this.acknowledge(0, this.unacknowledged + counted);
    if (stream === undefined) this.countReset();
    else if (stream.isComplete) this.streamError(id, ERROR.streamClosed);
    else {
      stream.unacknowledged = this.acknowledge(id, stream.unacknowledged + counted);
      this.deliver(stream, data, isLast);
    }
  }

  onReset(id: number): void {
    this.streamOf(id)?.close();
    this.countReset();
  }

  onWindowUpdate(id: number, increment: number): void {
    if (id === 0) {
      if (increment === 0) throw protocolError('a window increment of 0');
      requireWindow((this.sender.window += increment));
      return;
    }
    const stream = this.streamOf(id);
    if (stream === undefined) return;
    if (increment === 0) this.streamError(id, ERROR.protocol);
    else if (stream.window + increment > INT31_MAX) this.streamError(id, ERROR.flowControl);
    else stream.widen(increment);
  }

  onSettings(initialWindow = this.sender.initialWindow): void {
    const hasGrown = initialWindow > this.sender.initialWindow;
    this.onIgnored();
    if (hasGrown) this.spendOverhead(this.streams.size * OVERHEAD.perStreamVisited);
    this.sender.initialWindow = initialWindow;
    if (hasGrown)
      for (const stream of this.streams.values()) {
        requireWindow(stream.window);
        stream.widen(0);
      }
    this.writer.frame(FRAME.settings, FLAG.ack, 0, NO_BYTES);
  }

  onPing(data: Buffer): void {
    this.onIgnored();
    this.releasePing();
    if (data.equals(BANDWIDTH_PING) && !this.isSendingMuch)
      this.heldPing = setTimeout(this.releasePing, PING_HELD.msMax).unref();
    else this.writer.frame(FRAME.ping, FLAG.ack, 0, data);
  }

  private readonly releasePing = (): void => {
    if (this.heldPing === undefined) return;
    clearTimeout(this.heldPing);
    this.heldPing = undefined;
    this.writer.frame(FRAME.ping, FLAG.ack, 0, BANDWIDTH_PING);
  };

  private get isSendingMuch(): boolean {
    return this.sender.waiting.size > 0 || this.writer.unsent >= PING_HELD.belowBytes;
  }

  onPingAck(): void {
    this.onIgnored();
    if (this.closing !== undefined) this.refuseStreams();
  }

  onIgnored(): void {
    // The reward is spent only when needed, because a client may answer much data long after it was sent.
    if (this.rewardedFrames < this.sender.frames) this.rewardedFrames += 1 / OVERHEAD.perDataFrame;
    else this.spendOverhead(1);
  }

  private spendOverhead(cost: number): void {
    if (this.overhead.spend(cost) > 0)
      throw new ConnectionError(ERROR.enhanceYourCalm, 'too many frames that serve no call');
  }

  private onTrailers(id: number, fields: readonly Field[], isLast: boolean): void {
    const stream = this.streams.get(id);
    const isValid = isLast && areTrailers(fields);
    if (stream === undefined) {
      // Trailers may have crossed our RST_STREAM.
      if (fields[0]?.kind === 'pseudo') throw protocolError('stream ids must increase');
      this.onIgnored();
    } else if (stream.isComplete) this.streamError(id, ERROR.streamClosed);
    else if (isValid) this.deliver(stream, NO_BYTES, true);
    else this.streamError(id, ERROR.protocol);
  }

  private deliver(stream: Http2Stream, data: Buffer, isLast: boolean): void {
    if (stream.expectedBytes !== undefined) {
      const left = (stream.expectedBytes -= data.length);
      if (left < 0 || (isLast && left > 0)) {
        this.streamError(stream.id, ERROR.protocol);
        return;
      }
    }
    if (data.length > 0) stream.listener?.data(data);
    stream.isComplete = isLast;
    if (this.received.at(-1) !== stream) this.received.push(stream);
  }

  /** Undefined for a closed stream, whose frames are discarded (section 5.1). */
  private streamOf(id: number): Http2Stream | undefined {
    if (id > this.lastId || id % 2 === 0) throw protocolError('a frame on an idle stream');
    return this.streams.get(id);
  }

  /** Returns the bytes that remain unacknowledged. */
  private acknowledge(id: number, bytes: number): number {
    if (bytes < WINDOW_BYTES / 2) return bytes;
    this.writer.number(FRAME.windowUpdate, id, bytes);
    return 0;
  }

  private streamError(id: number, code: ErrorCode): void {
    this.writer.number(FRAME.reset, id, code);
    this.streams.get(id)?.close();
    this.countReset();
    this.onIgnored();
  }

  private countReset(): void {
    if (this.resets.spend(1) > 0 && this.throttle === undefined) this.payResets(1);
  }

  private payResets(debtMs: number): void {
    this.throttle =
      debtMs > 0 ? setTimeout(() => this.payResets(this.resets.spend(0)), debtMs).unref() : undefined;
    this.schedule();
  }

  /** A client that does not read is not read either, so it cannot pile up acknowledgments, resets or errors. */
  private get mustPause(): boolean {
    return this.work >= 1 || this.throttle !== undefined || this.writer.unsent > 2 * UNSENT_BYTES_MAX;
  }

  private schedule(): void {
    if (!this.isScheduled) setImmediate(this.endTurn);
    this.isScheduled = true;
  }

  private readonly endTurn = (): void => {
    const { sender, socket } = this;
    if (sender.waiting.size > 0) sender.resume();
    if (this.isSendingMuch) this.releasePing();
    this.writer.flush();
    this.isScheduled = false;
    this.work = 0;
    this.reportClosed();
    if (sender.waiting.size > 0 && sender.hasRoom) this.schedule();
    if (this.lastAcceptedId !== undefined && this.streams.size === 0 && this.writer.unsent === 0) this.end();
    if (socket.isPaused() && !this.mustPause) socket.resume();
  };

  private reportClosed(): void {
    const { closed } = this;
    if (closed.length === 0) return;
    this.closed = [];
    for (const stream of closed) stream.listener?.closed();
  }

  private refuseStreams(): void {
    if (this.acceptsStreams) this.goAway((this.lastAcceptedId = this.lastId), ERROR.none, '');
  }

  private goAway(lastId: number, code: ErrorCode, reason: string): void {
    const payload = Buffer.concat([Buffer.alloc(8), Buffer.from(reason)]);
    payload.writeUInt32BE(lastId);
    payload.writeUInt32BE(code, 4);
    this.writer.frame(FRAME.goAway, 0, 0, payload);
  }

  private end(): void {
    if (this.isOver) return;
    this.isOver = true;
    clearTimeout(this.heldPing);
    for (const stream of this.streams.values()) stream.close();
    if (this.socket.destroyed) return;
    this.writer.end();
    const timer = setTimeout(() => this.destroy(), LINGER_MS);
    this.socket.once('close', () => clearTimeout(timer));
  }
}

function requireWindow(bytes: number): void {
  if (bytes > INT31_MAX) throw new ConnectionError(ERROR.flowControl, 'a window exceeds 2^31 - 1');
}
