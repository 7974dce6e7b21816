import type { Socket } from 'node:net';

/** A client that stays slower than this wastes a connection and memory. The value is Apache's default. */
export const BYTES_PER_SECOND_MIN = 500;

/**
 * Enforces a minimum transfer rate on a client that has more to send. There is no limit on the total time, but the
 * client may fall behind the minimum rate by no more than the grace period, and cannot accumulate credit by being fast
 * at first. So both a long pause and a trickle time out.
 */
export class Pace {
  private dueAt: number;
  private timer: NodeJS.Timeout;
  private lastLook: NodeJS.Immediate | undefined;

  /** @param onLate called at most once, and never after `stop` */
  constructor(
    private readonly graceMs: number,
    private readonly onLate: () => void,
  ) {
    this.dueAt = performance.now() + graceMs;
    this.timer = setTimeout(this.checkAfterReading, graceMs);
  }

  received(bytes: number): void {
    const earnedMs = (1000 * bytes) / BYTES_PER_SECOND_MIN;
    this.dueAt = Math.min(this.dueAt + earnedMs, performance.now() + this.graceMs);
  }

  stop(): void {
    clearTimeout(this.timer);
    clearImmediate(this.lastLook);
  }

  /** If this process was stalled, the client's bytes may be waiting for it: timers run before sockets are read. */
  private readonly checkAfterReading = (): void => {
    this.lastLook = setImmediate(this.check, performance.now());
  };

  private readonly check = (firedAt: number): void => {
    const leftMs = this.dueAt - firedAt;
    if (leftMs > 0) this.timer = setTimeout(this.checkAfterReading, leftMs);
    else this.onLate();
  };
}

const DISCARD_BYTES_MAX = 64 * 1024 * 1024;

/**
 * A lingering close: ends a connection once everything written to it has been sent, and discards further input for as
 * long as the client keeps up the minimum rate ({@link Pace}). Closing with unread bytes would reset the connection,
 * and a client that sends first and reads later would never see its response (RFC 9112, section 9.6).
 */
export function closeLingering(socket: Socket, graceMs: number): void {
  let pace: Pace | undefined;
  let discarded = 0;
  socket.on('data', ({ length }) => {
    discarded += length;
    if (discarded > DISCARD_BYTES_MAX) socket.destroy();
    else pace?.received(length);
  });
  socket.end(() => {
    if (socket.destroyed) return;
    pace = new Pace(graceMs, () => socket.destroy());
    socket.once('close', () => pace?.stop());
  });
  socket.resume();
}
