import type { Socket } from 'node:net';
import { ServiceError } from '../../protocol/errors.js';
import type { Share } from '../../util/budget.js';
import { sliceQueue } from '../../util/slices/sliceQueue.js';
import type { Budgets } from '../../wire/budgets.js';
import { bytesOf } from '../../wire/http/body.js';
import { type CallEvents, ClientCall, noCallEvents } from '../../wire/http/clientCall.js';
import { lengthOf, type Piece, writeInSlices } from '../../wire/http/slicedWrite.js';
import { FREE_REPLY_BYTES } from '../../wire/replyMemory.js';
import { STUCK_MS_MAX } from '../../wire/ticket.js';
import type { LineApi } from '../api/apis.js';
import { type Line, LineBuffer } from './lineBuffer.js';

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
/** Up to this many bytes are always read. For more, the connection waits for memory. */
const SMALL_BYTES = 128 * 1_024;
const DISCARD_BYTES_MAX = 16 * 1_024 * 1_024;
/** A longer message must end with a line feed, because scanning it at every pause would cost too much. */
const UNENDED_BYTES_MAX = 64 * 1_024;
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
  /** For the first {@link SMALL_BYTES} of the input that is held, and for the rest. */
  private readonly smallShare: Share;
  private readonly largeShare: Share;
  private isAwaitingMemory = false;
  /** Whether some of the input that is held has had to wait for memory. */
  private hasWaited = false;
  /** The length of the line that waits to be admitted. */
  private waitingBytes = 0;
  private call: ClientCall | undefined;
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
    const evict = (): void => this.refuseRest('overloaded', NO_ROOM);
    this.smallShare = budgets.arriving.open({ evict });
    this.largeShare = budgets.bodies.open({
      evict,
      givesUp: (_waitedMs, stuckMs) => stuckMs >= STUCK_MS_MAX,
      progress: () => (this.busy ? undefined : socket.bytesRead),
    });
    socket.setTimeout(timeouts.lineIdleMs);
    socket.on('data', (chunk: Buffer) => this.take(chunk));
    socket.once('end', () => this.takeLast());
    socket.once('close', () => {
      clearTimeout(this.quiet);
      this.lines.clear();
      this.smallShare.release();
      this.largeShare.release();
      this.call?.ticket.release();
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
    if (this.socket.destroyed) return;
    const { capacity, length } = this.lines;
    const bytes = capacity + this.waitingBytes;
    this.smallShare.hold(bytes > FREE_BYTES ? Math.min(bytes, SMALL_BYTES) : 0);
    // The unused part of a large buffer takes no memory yet.
    const missingBytes = Math.max(0, length + this.waitingBytes - SMALL_BYTES) - this.largeShare.amount();
    const isComplete = this.waitingBytes > 0;
    // The length of a line is unknown, and its buffer is copied as it grows.
    const remainder = isComplete ? 0 : Math.max(1, 2 * this.surface.lineBytesMax - length);
    // The end of a line does not pause the socket, because that would hide a reset from the write.
    const forcedBytes = missingBytes < 0 || (isComplete && length === 0) ? missingBytes : 0;
    if (forcedBytes !== 0) this.largeShare.force(forcedBytes);
    if (!this.isAwaitingMemory && (missingBytes > 0 || this.largeShare.amount() > 0))
      this.awaitMemory(this.largeShare.add(missingBytes - forcedBytes, remainder));
  }

  private awaitMemory(wait: true | Promise<boolean>): void {
    if (wait === true) return;
    this.isAwaitingMemory = this.hasWaited = true;
    this.socket.pause();
    void wait.then((isAdmitted) => {
      this.isAwaitingMemory = false;
      if (!isAdmitted) this.refuseRest('overloaded', NO_ROOM);
      this.account();
      if (!this.busy) this.resume();
    });
  }

  private resume(): void {
    if (!this.isAwaitingMemory) this.socket.resume();
  }

  /**
   * Drops the queued messages and ends the connection with this error. The message in progress still gets its reply.
   */
  refuseRest(error: 'overloaded' | 'notAllowed', explanation: string): void {
    this.lines.clear();
    if (!this.socket.writable) return;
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
      this.waitingBytes = 'bytes' in line ? line.bytes.length : 0;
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
    this.resume();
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
    const reply = 'bytes' in line ? await this.answer(line.bytes) : [this.refusal(line.fault)];
    if (this.socket.destroyed) return;
    if (!isShort(reply)) await this.writeLong(reply);
    else if (!this.socket.write(Buffer.concat(reply.map(bytesOf)))) await this.drain();
    this.call?.ticket.release();
    this.socket.setTimeout(this.timeouts.lineIdleMs);
  }

  /** Writes a long reply in slices. Resolves like {@link drain}. */
  private async writeLong(pieces: Iterable<Piece>): Promise<void> {
    const { socket } = this;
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
    else this.resume();
  }

  /** Resolves when the output buffer has drained or the client has disconnected. */
  private async drain(): Promise<void> {
    this.socket.setTimeout(this.timeouts.unreadMs);
    // Bytes that the client sends must not count as progress in reading.
    this.socket.pause();
    await drained(this.socket);
    this.resume();
  }

  private async answer(line: Buffer): Promise<Iterable<Piece>> {
    const call = (this.call = new ClientCall(this.socket, this.events, this.budgets));
    call.ticket.hasWaited = this.hasWaited;
    this.hasWaited &&= this.lines.length > 0;
    try {
      try {
        const wait = call.ticket.admit(line, 'json', true);
        if (wait !== undefined) await wait;
      } finally {
        this.waitingBytes = 0;
        this.account();
      }
      const reply = await this.surface.answer(line.toString(), call);
      if (typeof reply === 'function') return await call.ticket.reply.begin(reply);
      if (!isShort(reply)) await call.ticket.reply.keep(reply);
      return reply;
    } catch (error) {
      if (error instanceof ServiceError) return [failReply(error.message, 'overloaded', 'notDone')];
      call.internalError(error);
      return [failReply('the server could not answer this message', 'internal', 'unknown')];
    } finally {
      call.answered('internal');
    }
  }

  private refusal(fault: 'too long' | 'not UTF-8'): Buffer {
    if (fault === 'not UTF-8') return failReply('the line is not UTF-8', 'invalid', 'notDone');
    this.noMore = true;
    this.lines.clear();
    const message = `the line is longer than the ${this.surface.lineBytesMax} bytes that are allowed`;
    return failReply(message, 'invalid', 'notDone');
  }

  /**
   * Ends the connection, and discards input for a while: unread bytes cause a reset, which could overtake the last
   * reply.
   */
  private end(): void {
    this.socket.setTimeout(this.timeouts.unreadMs);
    if (this.lastWord !== undefined) this.socket.write(this.lastWord);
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

function isShort(reply: Iterable<Piece>): reply is readonly Piece[] {
  return Array.isArray(reply) && lengthOf(reply) <= FREE_REPLY_BYTES;
}

function failReply(message: string, error: string, outcome: 'notDone' | 'unknown'): Buffer {
  return Buffer.from(`${JSON.stringify({ code: 'fail', payload: { message, error, outcome } })}\n`);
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
