import type { ProxyConnection } from '../../../lab/kit/processes/tcpProxy.js';
import type { ServerId } from '../../../lab/kit/runRecord.js';

const BYTES_MAX = 32 * 1_024 * 1_024;
/** About the memory that a chunk takes in addition to its bytes. */
const CHUNK_OVERHEAD_BYTES = 256;

/** Bytes that a proxy has forwarded between two servers. */
export interface Chunk {
  /** The server that opened the connection, and the one that accepted it. */
  readonly caller: ServerId;
  readonly callee: ServerId;
  readonly connection: number;
  readonly isRequest: boolean;
  /** Whether the caller had already closed its side of the connection. */
  readonly hasCallerClosed: boolean;
  /** Whether the grader has held it back, or is repeating it. */
  readonly isLate?: boolean;
  readonly at: number;
  readonly bytes: Buffer;
}

/**
 * The latest bytes between the servers, in a ring of bounded size. Nothing is parsed here, because the work would delay
 * the servers' messages.
 */
export class PeerTraffic {
  /** The time of the latest chunk that was dropped to make room. */
  droppedUntil = -Infinity;
  /** A Set keeps its order, and drops its first element cheaply. */
  private readonly chunks = new Set<Chunk>();
  private readonly oldest = this.chunks.values();
  private readonly connections = new WeakMap<object, number>();
  private connectionCount = 0;
  private heldBytes = 0;

  constructor(private readonly bytesMax = BYTES_MAX) {}

  record(
    link: Pick<Chunk, 'caller' | 'callee' | 'isLate'>,
    bytes: Buffer,
    isRequest: boolean,
    connection: Pick<ProxyConnection, 'hasCallerClosed'>,
  ): void {
    const number = this.connections.get(connection) ?? (this.connectionCount += 1);
    this.connections.set(connection, number);
    const { hasCallerClosed } = connection;
    const at = performance.now();
    this.chunks.add({
      ...link,
      connection: number,
      isRequest,
      hasCallerClosed,
      at,
      bytes: Buffer.from(bytes),
    });
    this.heldBytes += bytes.length + CHUNK_OVERHEAD_BYTES;
    while (this.heldBytes > this.bytesMax) this.dropOldest();
  }

  /** The chunks from this moment on, in their order. */
  since(moment: number): Chunk[] {
    return [...this.chunks].filter(({ at }) => at >= moment);
  }

  private dropOldest(): void {
    const { done, value } = this.oldest.next();
    if (done === true) throw new Error('the ring of the traffic is empty, and still too large');
    this.chunks.delete(value);
    this.heldBytes -= value.bytes.length + CHUNK_OVERHEAD_BYTES;
    this.droppedUntil = value.at;
  }
}
