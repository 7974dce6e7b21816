import type { IncomingHttpHeaders } from 'node:http';
import type { BodyBudget } from '../util/bodyBudget.js';
import type { Budget } from '../util/budget.js';

/** Whether and how long a call waits. */
export interface WaitPolicy {
  /**
   * A peer never waits, a renewal waits only for other renewals, and a write that a follower has forwarded goes first.
   * @default a client
   */
  readonly lane?: 'peer' | 'renewal' | 'forwarded';
  /** How long the call may wait. @default as long as the queue keeps moving */
  readonly timeoutMs?: number;
  /** Ends a wait early by returning an error. */
  readonly findObstacle?: () => Error | undefined;
}

/** What is known of an HTTP request before it is parsed. */
export interface RequestStart {
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  /** The first part of the body, once that has arrived. */
  readonly bodyStart: Buffer | undefined;
}

/** A stored value that only replies keep in memory. Equal ids stand for the same value. */
export interface Replaced {
  readonly id: unknown;
  readonly bytes: number;
}

/** Finds such values among those of an answer, as of now. `undefined` ends a slice of the search. */
export type FindReplaced = () => Iterable<Replaced | undefined>;

/** The limits that all calls of one server share, whatever their API. They count bytes, unless stated otherwise. */
export interface Budgets {
  /** Small bodies and gRPC messages that clients have begun to send. Nothing waits for it: the oldest is evicted. */
  readonly arriving: Budget;
  /** The same for all bodies from peers. */
  readonly arrivingFromPeers: Budget;
  /** What requests hold while they wait for another budget. Nothing waits for it: the newest is refused. */
  readonly queued: Budget;
  /** What has arrived of large bodies and lines until they are admitted, and blocks until they are stored. */
  readonly bodies: BodyBudget;
  /** The heap that requests, and all that is made from them, take while they are served. */
  readonly work: Budget;
  /** The same for the renewals of leases. */
  readonly renewals: Budget;
  /** The requests that begin in one iteration of the event loop. */
  readonly turn: Budget;
  /** The number of requests that are being parsed or encoded in slices. */
  readonly jobs: Budget;
  /** The number of bodies that are being inflated. */
  readonly inflations: Budget;
  /** The heap that the objects of large answers take, apart from the values that they share with the state. */
  readonly answers: Budget;
  /** The replaced values that replies keep on the heap. Nothing waits for it: the largest holder is evicted. */
  readonly pinned: Budget & { watch(finders: readonly FindReplaced[], evict: () => void): () => void };
  /** The blocks and the encoded pieces that clients have not read yet. */
  readonly replies: Budget;
  /** Encoded data that is kept for the next reader. */
  readonly caches: Budget;
  /** The most that a single request can ever get of {@link work}, beside the present data. */
  readonly heapBytesMax: () => number;
  readonly waitPolicyOf: (request: RequestStart) => WaitPolicy;
  /** Builds the error for a call that gets no memory. */
  readonly overloaded: (reason: string) => Error;
}
