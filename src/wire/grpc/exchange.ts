import type { IncomingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';
import type { Ticket } from '../ticket.js';
import type { GrpcError } from './status.js';

export interface Backlog {
  /** The written bytes of all calls that wait only for their connection, and not for a window of their own. */
  readonly waitingBytes: number;
}

/** The transport of one call: gRPC, or a gateway that stands in for it. */
export interface Exchange {
  readonly metadata: IncomingHttpHeaders;
  readonly connection: Socket;
  /** On the clock of `performance.now`. */
  readonly arrivedAtMs: number;
  /** The client has sent all its messages, although `read` may not have returned them yet. */
  readonly isComplete: boolean;
  /** Rises while the client reads from its connection. Absent if the transport cuts stalled connections itself. */
  readonly progress?: number;
  /** Changes by the bytes that the client reads, unless the client leaves just this call unread. */
  readonly ownProgress?: number;
  /** The same object for all calls of a connection. */
  readonly backlog?: Backlog;
  /** Present if the transport admits the requests itself. */
  readonly ticket?: Ticket;
  /** The next message, if it has arrived. @throws GrpcError */
  read(bytesMax: number): Buffer | undefined;
  /** Sends any part of the framed responses. After a result of false, wait for `drained`. */
  write(piece: Buffer): boolean;
  /** Ends the call successfully. */
  end(lastPiece?: Buffer): void;
  fail(status: GrpcError): void;
  /** Ends the call without a status, and discards what the client has not read. */
  abort(): void;
}

/** The events of an {@link Exchange}. None of them may throw. */
export interface ExchangeListener {
  /** The server has credentials for its clients, and this client has shown none. Such calls give way to others. */
  readonly isAnonymous: boolean;
  /** How far the client may send ahead of the messages that the call has read. */
  readonly backlogBytesMax: number;
  /** `read` or `isComplete` may have a new result. */
  readable(): void;
  drained(): void;
  /** The last event: the response has been sent, or the client is gone. */
  closed(): void;
}

const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};

/** The client's deadline on the clock of `performance.now`; infinite if it is absent or malformed. */
export function deadlineOf({ metadata, arrivedAtMs }: Exchange): number {
  const text = metadata['grpc-timeout'];
  if (typeof text !== 'string') return Infinity;
  const ms = Number(text.slice(0, -1)) * (UNIT_MS[text.slice(-1)] ?? NaN);
  return ms >= 0 ? arrivedAtMs + ms : Infinity;
}
