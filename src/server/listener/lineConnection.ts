import { isUtf8 } from 'node:buffer';
import type { Socket } from 'node:net';
import { ClientCall, noCallEvents, writeInSlices, type CallEvents } from '../../wire/http/httpCall.js';
import { heapTooSmall } from '../../wire/http/requestMemory.js';
import type { Share } from '../../wire/http/limits.js';
import { tooMuchUnread } from '../../wire/http/message.js';
import { sliceQueue } from '../../util/slices/sliceQueue.js';
import type { LineApi } from '../api/apis.js';
import type { Budgets } from '../../wire/http/budgets.js';

/** The timeouts of a JSON lines connection, in milliseconds. */
export interface LineTimeouts {
  /** The idle timeout. It also limits how long a client that has half-closed may wait for a reply. */
  readonly lineIdleMs: number;
  /** After this long without a byte, a complete message needs no line feed. */
  readonly quietMs: number;
  /** How long the client may leave pending output unread. */
  readonly unreadMs: number;
  /** How long input is discarded after the server has ended the connection. */
  readonly discardMs: number;
}

/** Bytes read ahead while a message waits, so that the end of the connection is noticed. */
const READ_AHEAD_BYTES = 1_024 * 1_024;
/** The bytes that a connection may buffer without drawing on the budget shared by all connections. */
const FREE_BYTES = 16 * 1_024;
const DISCARD_BYTES_MAX = 16 * 1_024 * 1_024;
/** A longer message must end with a line feed, because scanning it at every pause would cost too much. */
const UNENDED_BYTES_MAX = 64 * 1_024;
/** A reply up to this size is copied into one write. */
const COPIED_BYTES_MAX = 16 * 1_024;
const NO_ROOM = 'the server holds too many unfinished lines, and these took the longest';
const LF = Buffer.from('\n');

/**
 * Serves one JSON lines connection: one message at a time, with one reply line each, in order. Backpressure applies
 * both ways: further input stays in the client's send buffer, and the next message waits until the client has read
 * enough of the replies. A client may half-close after its last message; it still gets all replies before the server
 * closes.
 */
export class LineConnection {
  private readonly lines: LineBuffer;
  private busy = false;
  /** Fires when no more input has followed an unterminated line. */
  private quiet: NodeJS.Timeout | undefined;
  /** No more input is accepted: messages that have arrived are answered, and then the connection ends. */
  private noMore = false;
  private discarded = 0;
  private readonly share: Share;
  /** A final error line that is not the reply to any message. */
  private lastWord: Buffer | undefined;

  /** @param socket with `allowHalfOpen` and a listener for `error`; nothing else reads from it or writes to it */
  constructor(
    private readonly socket: Socket,
    private readonly surface: LineApi,
    private readonly timeouts: LineTimeouts,
    private readonly budgets: Budgets,
    private readonly events: CallEvents = noCallEvents,
  ) {
    this.lines = new LineBuffer(surface.lineBytesMax);
    this.share = budgets.receiving.open(() => this.refuseRest('overloaded', NO_ROOM));
    socket.setTimeout(timeouts.lineIdleMs);
    socket.on('data', (chunk: Buffer) => this.take(chunk));
    socket.once('end', () => this.takeLast());
    socket.once('close', () => {
      clearTimeout(this.quiet);
      this.lines.clear();
      this.share.hold(0);
    });
    socket.once('timeout', () => socket.destroy());
  }

  /** Ends the connection: at once if it is idle, otherwise after the messages already received are answered. */
  close(): void {
    this.noMore = true;
    if (!this.busy) this.socket.destroySoon();
  }

  private take(chunk: Buffer): void {
    if (this.noMore) {
      this.discard(chunk.length);
      return;
    }
    this.lines.push(chunk);
    clearTimeout(this.quiet);
    if (!this.busy) void this.work();
    else if (this.lines.length > READ_AHEAD_BYTES) this.pauseUntilAnswered();
    this.account();
  }

  /** A paused socket does not notice a disconnect, so it gets the same timeout as a half-closed one. */
  private pauseUntilAnswered(): void {
    this.socket.pause();
    this.socket.setTimeout(this.timeouts.lineIdleMs);
  }

  private account(): void {
    const { capacity } = this.lines;
    this.share.hold(capacity > FREE_BYTES ? capacity : 0);
  }

  /**
   * Drops the queued messages and ends the connection with this error. The message in progress still gets its reply.
   */
  refuseRest(error: 'overloaded' | 'notAllowed', explanation: string): void {
    this.lines.clear();
    if (this.socket.writableEnded) return;
    this.noMore = true;
    clearTimeout(this.quiet);
    this.lastWord = failReply(`${error}: ${explanation}`, error, 'notDone');
    if (!this.busy) void this.work();
  }

  private takeLast(): void {
    if (this.noMore) return;
    this.noMore = true;
    this.lines.pushEnd();
    if (this.busy) this.socket.setTimeout(this.timeouts.lineIdleMs);
    else void this.work();
  }

  /** Never rejects. */
  private async work(): Promise<void> {
    this.busy = true;
    let isPipelined = false;
    for (let line = this.lines.next(); line !== undefined; line = this.lines.next()) {
      this.account();
      await (isPipelined ? this.serveInTurn(line) : this.serve(line));
      if (this.socket.destroyed) return;
      isPipelined = true;
    }
    this.busy = false;
    this.account();
    if (this.noMore) {
      this.end();
      return;
    }
    this.socket.resume();
    if (this.lines.length > 0) this.quiet = setTimeout(() => this.takeUnended(), this.timeouts.quietMs);
  }

  /** Takes a message without a line feed, whose client waits for the answer. */
  private takeUnended(): void {
    if (this.busy || this.noMore || this.lines.length > UNENDED_BYTES_MAX || !this.lines.looksComplete())
      return;
    this.lines.push(LF);
    void this.work();
  }

  /**
   * Serves a pipelined message within the time budget that all connections share. With a budget for each connection, a
   * few hundred of them would delay the heartbeats beyond the election timeout.
   */
  private serveInTurn(line: Line): Promise<void> {
    return new Promise((resolve) =>
      sliceQueue.begin(() => {
        resolve(this.socket.destroyed ? undefined : this.serve(line));
        return false;
      }),
    );
  }

  private async serve(line: Line): Promise<void> {
    // A client that waits for a reply is not idle, so there is no timeout, unless the socket is half-closed or paused
    // and a disconnect would go unnoticed.
    this.socket.setTimeout(this.noMore || this.socket.isPaused() ? this.timeouts.lineIdleMs : 0);
    const reply = 'text' in line ? await this.answer(line.text) : this.refusal(line.fault);
    if (this.socket.destroyed) return;
    const pieces = [...reply, LF];
    if (pieces.reduce((sum, { length }) => sum + length, 0) > COPIED_BYTES_MAX) await this.writeLong(pieces);
    else if (!this.socket.write(Buffer.concat(pieces))) await this.drain();
    this.socket.setTimeout(this.timeouts.lineIdleMs);
  }

  /** Writes a long reply in slices, or `overloaded` if the reply budget is exhausted. Resolves like {@link drain}. */
  private async writeLong(pieces: readonly Uint8Array[]): Promise<void> {
    const { socket } = this;
    const release = this.budgets.replies.open(pieces);
    if (release === null) {
      socket.write(Buffer.concat([failReply(`overloaded: ${tooMuchUnread}`, 'overloaded', 'notDone'), LF]));
      return;
    }
    socket.setTimeout(this.timeouts.unreadMs);
    socket.pause();
    await new Promise<void>((resolve) => {
      socket.once('close', resolve);
      writeInSlices(socket, pieces, () => {
        socket.off('close', resolve);
        resolve();
      });
    });
    if (socket.writableNeedDrain) await this.drain();
    else socket.resume();
    release();
  }

  /** Resolves when the output buffer has drained or the client has disconnected. */
  private async drain(): Promise<void> {
    this.socket.setTimeout(this.timeouts.unreadMs);
    // Bytes that the client sends must not count as progress in reading.
    this.socket.pause();
    await drained(this.socket);
    this.socket.resume();
  }

  private async answer(text: string): Promise<readonly Uint8Array[]> {
    const call = new ClientCall(this.socket, this.events, this.budgets);
    try {
      if (!call.admit(text, 'json'))
        return [failReply(`overloaded: ${heapTooSmall}`, 'overloaded', 'notDone')];
      return await this.surface.answer(text, call);
    } catch (error) {
      call.internalError(error);
      return [failReply('the server could not answer this message', 'internal', 'unknown')];
    } finally {
      call.answered('internal');
    }
  }

  private refusal(fault: 'too long' | 'not UTF-8'): readonly Uint8Array[] {
    if (fault === 'not UTF-8') return [failReply('the line is not UTF-8', 'invalid', 'notDone')];
    this.noMore = true;
    this.lines.clear();
    const message = `the line is longer than the ${this.surface.lineBytesMax} bytes that are allowed`;
    return [failReply(message, 'invalid', 'notDone')];
  }

  /**
   * Ends the connection, and discards input for a while: unread bytes cause a reset, which could overtake the last
   * reply.
   */
  private end(): void {
    this.socket.setTimeout(this.timeouts.unreadMs);
    if (this.lastWord !== undefined) this.socket.write(Buffer.concat([this.lastWord, LF]));
    this.socket.end(() => {
      if (this.socket.destroyed) return;
      const giveUp = setTimeout(() => this.socket.destroy(), this.timeouts.discardMs);
      this.socket.once('close', () => clearTimeout(giveUp));
    });
    this.socket.resume();
  }

  private discard(length: number): void {
    this.discarded += length;
    if (this.discarded > DISCARD_BYTES_MAX) this.socket.destroy();
  }
}

function failReply(message: string, error: string, outcome: 'notDone' | 'unknown'): Buffer {
  return Buffer.from(JSON.stringify({ code: 'fail', payload: { message, error, outcome } }));
}

/** Resolves when everything is written, or the connection is gone. */
function drained(socket: Socket): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      socket.off('drain', done);
      socket.off('close', done);
      resolve();
    };
    socket.on('drain', done);
    socket.on('close', done);
  });
}

/** One non-blank line, or the reason why it is invalid. */
export type Line = { readonly text: string } | { readonly fault: 'too long' | 'not UTF-8' };

const LINE_FEED = 0x0a;
const FIRST_BYTES = 1_024;
const EMPTY = Buffer.alloc(0);

/**
 * Splits a byte stream into lines. It takes linear time however the input is fragmented, and holds at most about twice
 * the pending bytes in memory.
 */
export class LineBuffer {
  /** The bytes from `start` to `end` are pending; those before `searched` contain no line feed. */
  private bytes: Buffer = EMPTY;
  private start = 0;
  private searched = 0;
  private end = 0;

  /** @param lineBytesMax a line may be this long without its line feed; a carriage return counts */
  constructor(private readonly lineBytesMax: number) {}

  /** The number of pending bytes, including an incomplete last line. */
  get length(): number {
    return this.end - this.start;
  }

  /** The memory held for the waiting bytes, in bytes. */
  get capacity(): number {
    return this.bytes.length;
  }

  /** Appends input. If nothing is pending the chunk is not copied, so the caller must not modify it. */
  push(chunk: Buffer): void {
    if (this.length === 0) {
      this.bytes = chunk;
      this.start = this.searched = 0;
      this.end = chunk.length;
      return;
    }
    this.makeRoom(chunk.length);
    this.end += chunk.copy(this.bytes, this.end);
  }

  /** Signals the end of input. Pending bytes become a line, unless they are only zero padding after the last line. */
  pushEnd(): void {
    const last = this.bytes.subarray(this.start, this.end).findLast((byte) => byte !== 0);
    if (last !== undefined && last !== LINE_FEED) this.push(LF);
  }

  /** Removes and returns the next line; undefined if none is complete. A line that is too long clears the buffer. */
  next(): Line | undefined {
    for (;;) {
      const lineFeed = this.bytes.subarray(0, this.end).indexOf(LINE_FEED, this.searched);
      this.searched = lineFeed < 0 ? this.end : lineFeed;
      if (this.searched - this.start > this.lineBytesMax) {
        this.clear();
        return { fault: 'too long' };
      }
      if (lineFeed < 0) return undefined;
      const line = read(this.bytes.subarray(this.start, lineFeed));
      this.start = this.searched = lineFeed + 1;
      if (this.length === 0) this.clear();
      if (line !== undefined) return line;
    }
  }

  /**
   * Whether the pending partial line has closed every bracket that it opened. If so, it is either a complete message or
   * can never become one.
   */
  looksComplete(): boolean {
    let depth = 0;
    let hasClosed = false;
    let isInString = false;
    for (let at = this.start; at < this.end; at += 1) {
      const char = String.fromCharCode(this.bytes[at] ?? 0);
      if (char === '"') isInString = !isInString;
      else if (isInString) at += char === '\\' ? 1 : 0;
      else if (char === '{' || char === '[') depth += 1;
      else if (char === '}' || char === ']') {
        depth -= 1;
        hasClosed = true;
      }
    }
    return hasClosed && depth <= 0;
  }

  clear(): void {
    this.bytes = EMPTY;
    this.start = this.searched = this.end = 0;
  }

  /** Grows into a new buffer if needed. A pushed chunk is always full, so it is never written to. */
  private makeRoom(length: number): void {
    if (this.end + length <= this.bytes.length) return;
    const grown = Buffer.allocUnsafeSlow(Math.max(FIRST_BYTES, 2 * (this.length + length)));
    this.bytes.copy(grown, 0, this.start, this.end);
    this.searched -= this.start;
    this.end -= this.start;
    this.start = 0;
    this.bytes = grown;
  }
}

/** Undefined when the line is blank. */
function read(bytes: Buffer): Line | undefined {
  if (!isUtf8(bytes)) return { fault: 'not UTF-8' };
  const text = withoutZeros(bytes.toString());
  if (/^[ \t\r]*$/.test(text)) return undefined;
  return { text: text.endsWith('\r') ? text.slice(0, -1) : text };
}

/** Strips zero bytes around a message: C programs often send a string's terminator, or a whole buffer. */
function withoutZeros(text: string): string {
  if (!text.includes('\0')) return text;
  let from = 0;
  let to = text.length;
  while (from < to && PADDING.has(text[from])) from += 1;
  while (from < to && PADDING.has(text[to - 1])) to -= 1;
  return from === to ? text : text.slice(from, to);
}

const PADDING: ReadonlySet<string | undefined> = new Set('\0 \t\r');
