// nghttp2 sends GOAWAY after about 1,000 resets. It fixes the last stream id when it queues that frame, but keeps
// accepting streams until the frame is sent. Clients repeat the calls above that id, so those calls must never run.
import type { ServerHttp2Session } from 'node:http2';

/** The queue usually empties within a turn or two of the event loop. Otherwise the client is not reading. */
const QUICK_CHECKS = 8;
const BLOCKED_POLL_MS = 10;

/**
 * Holds the new calls of one connection until no frame is queued. By then, a GOAWAY that disowns a call has been sent,
 * and has closed the call's stream.
 */
export class StartGate {
  private waiting: (() => void)[] = [];

  constructor(private readonly session: Pick<ServerHttp2Session, 'state' | 'destroyed'>) {}

  /** @param start must check that its stream is still open */
  pass(start: () => void): void {
    if (this.waiting.length === 0 && this.isQueueEmpty) start();
    else if (this.waiting.push(start) === 1) setImmediate(() => this.release(1));
  }

  private get isQueueEmpty(): boolean {
    return this.session.state.outboundQueueSize === 0;
  }

  private release(checks: number): void {
    if (this.session.destroyed) this.waiting = [];
    else if (this.isQueueEmpty) for (const start of this.waiting.splice(0)) start();
    else if (checks < QUICK_CHECKS) setImmediate(() => this.release(checks + 1));
    else setTimeout(() => this.release(checks), BLOCKED_POLL_MS).unref();
  }
}
