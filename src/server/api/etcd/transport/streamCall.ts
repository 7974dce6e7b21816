import type { GrpcError } from '../../../../wire/grpc/status.js';
import { OpenReplies } from '../../../../wire/http/limits.js';
import { sliceQueue } from '../../../../wire/slices/sliceQueue.js';
import type { EtcdContext, Inlet, Outlet } from '../method.js';
import { pushAll } from '../../../../util/arrays.js';
import { EtcdCall } from './call.js';

/** After this many requests of one stream, other work gets a turn. */
const REQUESTS_PER_SLICE = 32;

/** Streams have a limit of their own, so that stalled watchers cannot take the memory that reads need. */
const unread = new OpenReplies(128 * 1024 * 1024);
/** The streams that count towards that limit, beginning with the stream that has read nothing for the longest time. */
const behind = new Set<StreamCall>();

/** A call with any number of responses. Its caller hangs up however it ends. */
export class StreamCall extends EtcdCall implements Outlet {
  private inlet: Inlet | undefined;
  private input: 'ready' | 'busy' | 'ended' = 'ready';
  private requests = 0;
  /** The responses behind one that is being encoded in slices. */
  private unencoded: object[] | undefined;
  private unsent: Buffer[] = [];
  private releases: (() => void)[] = [];
  private isBlocked = false;
  private isFinished = false;
  private status: GrpcError | undefined;

  get isFull(): boolean {
    return this.isBlocked || this.unencoded !== undefined || this.isFinished;
  }

  /** @returns false if the method has refused the call */
  open(method: { readonly open: (outlet: Outlet, context: EtcdContext) => Inlet }): boolean {
    this.guarded(() => (this.inlet = method.open(this, this)));
    return !this.isSettled;
  }

  readable(): void {
    this.guarded(() => {
      while (this.input === 'ready' && !this.isSettled && !this.isFull) {
        const request = this.nextRequest();
        if (request !== undefined) this.receive(request);
        else if (this.exchange.isComplete) {
          this.input = 'ended';
          this.inlet?.end?.();
        } else return;
      }
    });
  }

  send(response: object): void {
    if (!this.isSettled) this.guarded(() => this.encode(response));
  }

  end(error?: unknown): void {
    if (this.isSettled) return;
    this.status = error === undefined ? undefined : this.statusOf(error);
    this.settle(this.status);
    this.hangUp();
    this.flush();
  }

  cancel(status: GrpcError): void {
    this.end(status);
  }

  drained(): void {
    this.unreadSince = undefined;
    if (behind.delete(this)) behind.add(this);
    sliceQueue.add(() => {
      this.isBlocked = false;
      this.resume();
      return false;
    });
  }

  override closed(): void {
    this.discard();
    super.closed();
  }

  private receive(request: object): void {
    const result = this.inlet?.receive(request as never);
    const endsSlice = (this.requests += 1) % REQUESTS_PER_SLICE === 0;
    if (!(result instanceof Promise) && !endsSlice) return;
    this.input = 'busy';
    const proceed = (): false => {
      this.input = 'ready';
      this.readable();
      return false;
    };
    Promise.resolve(result).then(endsSlice ? () => sliceQueue.add(proceed) : proceed, (error: unknown) =>
      this.end(error),
    );
  }

  private encode(response: object): void {
    if (this.isFinished) return;
    if (this.unencoded !== undefined) {
      this.unencoded.push(response);
      return;
    }
    const pieces = this.endpoint.encode(this.endpoint.response, response);
    if (Array.isArray(pieces)) {
      this.queue(pieces);
      return;
    }
    const later: object[] = (this.unencoded = []);
    pieces
      .then((all) => {
        this.unencoded = undefined;
        this.queue(all);
        for (const next of later) this.encode(next);
        this.resume();
      })
      .catch((error: unknown) => {
        this.endpoint.events.internalError(this, error);
        this.abort();
      });
  }

  /** At the limit on unread bytes, the slowest streams are aborted. Their clients reconnect and resume. */
  private queue(pieces: readonly Buffer[]): void {
    if (this.isFinished) return;
    pushAll(this.unsent, pieces);
    this.write();
    if (!this.isBlocked) return;
    behind.add(this);
    for (const slowest of behind) {
      const release = unread.open(pieces, behind.size === 1 ? unread.bytes : 0);
      if (release !== null) this.releases.push(release);
      else slowest.abort();
      if (release !== null || slowest === this) return;
    }
  }

  private write(): void {
    for (let piece; !this.isBlocked && (piece = this.unsent.shift()) !== undefined;)
      this.isBlocked = !this.exchange.write(piece);
  }

  private flush(): void {
    this.write();
    if (this.isFull) return;
    this.release();
    if (!this.isSettled) return;
    this.isFinished = true;
    if (this.status === undefined) this.exchange.end();
    else this.exchange.fail(this.status);
  }

  /** Requests come first, or a busy watcher could never be canceled. */
  private resume(): void {
    this.flush();
    this.readable();
    if (!this.isFull) this.guarded(() => this.inlet?.drained?.());
  }

  private abort(): void {
    this.discard();
    this.exchange.abort();
  }

  private discard(): void {
    this.isFinished = true;
    this.unsent = [];
    this.release();
  }

  private release(): void {
    behind.delete(this);
    for (const release of this.releases) release();
    this.releases = [];
  }

  private guarded(work: () => unknown): void {
    try {
      work();
    } catch (error) {
      this.end(error);
    }
  }
}
