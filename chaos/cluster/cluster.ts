import type { ServerAddress } from '../../src/config/clusterFile.js';
import type { Dialect } from '../calls/server.js';
import type { ServerId } from '../../lab/kit/runRecord.js';

/** The faults that are possible when the monkey owns the server processes. */
export interface Processes {
  /** Sends SIGKILL, and waits until the server has exited. */
  kill(server: ServerId): Promise<void>;
  /** Starts a server that is not running, and waits until it answers. */
  start(server: ServerId): Promise<void>;
  /** SIGSTOP: the server freezes in the middle of whatever it is doing. */
  pause(server: ServerId): Promise<void>;
  /** SIGCONT. */
  resume(server: ServerId): Promise<void>;
  /** Servers that exited without being killed by the monkey, one line each. */
  deaths(): readonly string[];
}

/** How many messages each server has received from the others so far. */
export type MessageCounts = ReadonlyMap<ServerId, number>;

/** The servers that the monkey tests. */
export interface Cluster {
  readonly servers: readonly ServerAddress[];
  /** The calls that they offer. Only servers with this product's own calls have links that can be cut, and keys. */
  readonly dialect: Dialect;
  /** The factor by which the time limits of calls are stretched on this machine; 1 by default. */
  readonly allowance?: number;
  /** Undefined: they were running before the monkey, and keep running after it. */
  readonly processes: Processes | undefined;
  /** Whether they keep their state on disk, as far as this is known here. */
  readonly durable: boolean;
  /** Undefined where messages cannot be counted. */
  messageCounts(): MessageCounts | undefined;
  /** Stops the servers that the monkey started. */
  close(): Promise<void>;
}

/** A cluster that cannot be used; the message says what to do. */
export class ClusterError extends Error {
  override readonly name = 'ClusterError';
}
