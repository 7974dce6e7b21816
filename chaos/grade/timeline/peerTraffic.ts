import type { ProxyConnection } from '../../../lab/kit/processes/tcpProxy.js';
import type { ServerId } from '../../../lab/kit/runRecord.js';

const BYTES_MAX = 32 * 1_024 * 1_024;
/** About the memory that a chunk takes in addition to its bytes. */
const CHUNK_OVERHEAD_BYTES = 256;
/** Of a long chunk or message, this much is kept at each end. */
export const END_BYTES = 1_024;
/** The latest long chunks stay whole as long as they take at most this share of the ring. */
const WHOLE_SHARE = 0.25;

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
  /** Only the two ends, if the ring has cut it. */
  bytes: Buffer;
  /** How many bytes the ring has cut out of its middle. */
  cutBytes: number;
}

/**
 * The latest bytes between the servers, in a ring of bounded size. A full ring cuts long chunks before it drops any.
 * Nothing is parsed here, because the work would delay the servers' messages.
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
  /** The long chunks that are still whole, and their size. */
  private readonly long = new Set<Chunk>();
  private longBytes = 0;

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
    const chunk: Chunk = {
      ...link,
      connection: number,
      isRequest,
      hasCallerClosed,
      at,
      bytes: Buffer.from(bytes),
      cutBytes: 0,
    };
    this.chunks.add(chunk);
    if (bytes.length > 2 * END_BYTES) {
      this.long.add(chunk);
      this.longBytes += bytes.length;
    }
    this.heldBytes += bytes.length + CHUNK_OVERHEAD_BYTES;
    for (const oldest of this.long) {
      if (this.heldBytes <= this.bytesMax || this.longBytes <= WHOLE_SHARE * this.bytesMax) break;
      this.cut(oldest);
    }
    while (this.heldBytes > this.bytesMax) this.dropOldest();
  }

  /** The chunks from this moment on, in their order. */
  since(moment: number): Chunk[] {
    return [...this.chunks].filter(({ at }) => at >= moment);
  }

  private cut(chunk: Chunk): void {
    const { bytes } = chunk;
    chunk.bytes = Buffer.concat([bytes.subarray(0, END_BYTES), bytes.subarray(-END_BYTES)]);
    chunk.cutBytes = bytes.length - chunk.bytes.length;
    this.heldBytes -= chunk.cutBytes;
    this.long.delete(chunk);
    this.longBytes -= bytes.length;
  }

  private dropOldest(): void {
    const { done, value } = this.oldest.next();
    if (done === true) throw new Error('the ring of the traffic is empty, and still too large');
    this.chunks.delete(value);
    if (this.long.delete(value)) this.longBytes -= value.bytes.length;
    this.heldBytes -= value.bytes.length + CHUNK_OVERHEAD_BYTES;
    this.droppedUntil = value.at;
  }
}
