import type { RequestMessage, ResponseMessage } from '../raft/types.js';

/** The answer to one request, or why there is none, in a few words for a log. */
export type SendOutcome = { readonly response: ResponseMessage } | { readonly failure: string };

/** Sends requests to peers and matches each response to its request. */
export interface Transport {
  /**
   * Sends `request` to its recipient. `done` is called exactly once, never before `send` returns, within a timeout that
   * grows with the size of the request. The returned function cancels the request, after which `done` is not called.
   * Concurrent appends to one peer should arrive in their order; otherwise some of them have to be sent again.
   *
   * @param late receives at most one response that arrives, within a limited time, after `done` has reported a failure:
   * a vote that was delayed by a slow disk still counts in its term
   */
  send(
    request: RequestMessage,
    done: (outcome: SendOutcome) => void,
    late: (response: ResponseMessage) => void,
  ): () => void;
  /** Closes the connections to all peers, which notice it; the next request opens new ones. */
  disconnect(): void;
  close(): void;
}

/** The handler of peers' requests: in production the driver. */
export interface PeerRequestHandler {
  /**
   * `reply` is called at most once, with null if the request needs no response. It is not called if a simulated
   * partition drops the request.
   */
  receive(request: RequestMessage, reply: (response: ResponseMessage | null) => void): void;
}

export type Receive = PeerRequestHandler['receive'];

const KIBIBYTE_PER_MS = 1024;

/** Below this size, latency and the peer's disk dominate the duration of a request, not bandwidth. */
const SMALL_BYTES = 64 * 1024;

/** Estimates are clamped to between 64 KiB/s and 8 MiB/s, so that timeouts are neither tiny nor hours long. */
const SLOWEST = KIBIBYTE_PER_MS / 16;
const FASTEST = 8 * KIBIBYTE_PER_MS;

/** The extra time is rounded up to a multiple of this, so that many timers have the same duration and are grouped. */
const STEP_MS = 100;

/** A request is allowed twice the time that recent ones took, because links are shared. */
const MARGIN = 2;

/**
 * Estimates the bandwidth to a peer from earlier large requests. With a fixed timeout, a large request could never be
 * replicated over a slow link: it would be aborted and resent forever.
 */
export class LinkSpeed {
  private bytesPerMs = KIBIBYTE_PER_MS;

  /** Whether the size of a request affects how long it takes. */
  static isLarge(bytes: number): boolean {
    return bytes > SMALL_BYTES;
  }

  /** The extra time, in milliseconds, that a request of this size is allowed beyond the base timeout. */
  allowanceMs(bytes: number): number {
    if (!LinkSpeed.isLarge(bytes)) return 0;
    return Math.ceil(bytes / this.bytesPerMs / STEP_MS) * STEP_MS;
  }

  /** A request of this size was answered after `ms` milliseconds. */
  answered(bytes: number, ms: number): void {
    if (!LinkSpeed.isLarge(bytes)) return;
    const measured = bytes / Math.max(ms, 1) / MARGIN;
    this.bytesPerMs = between(SLOWEST, (this.bytesPerMs + measured) / 2, FASTEST);
  }

  /** A request of this size timed out, so the next one is allowed twice the time. */
  timedOut(bytes: number): void {
    if (LinkSpeed.isLarge(bytes)) this.bytesPerMs = between(SLOWEST, this.bytesPerMs / 2, FASTEST);
  }
}

function between(least: number, value: number, most: number): number {
  return Math.min(Math.max(value, least), most);
}
