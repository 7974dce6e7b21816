// The thresholds of a server's heap, and the sizes of its budgets.
import { BODY_BYTES_LIMIT } from '../../config/flags.js';
import { BLOCK_BYTES_MAX } from '../../protocol/blocks.js';
import { KEYS_IN_FLIGHT_MAX } from '../stateMachine/etcdTxnCommand.js';

const MIB = 1024 * 1024;

/** What the manual asks for beside the heap: a third of the heap, but at least this much. */
const BESIDE_BYTES_MIN = 192 * MIB;
/** The smallest size in the manual. */
const MEMORY_BYTES_MIN = 512 * MIB;
/** What Node.js takes beside the heap: its code, the young generation, and buffers that have not been collected yet. */
export const RUNTIME_BYTES = 128 * MIB;

/** The thresholds of the heap, as shares of it. */
export const HEAP = {
  /** Of the usable heap as measured. From `short` on old versions must go, and from `full` until `room` no data may be added. */
  measured: { short: 0.85, room: 0.88, full: 0.9, critical: 0.94 },
  // Each of these uses may fill the heap `upTo` one share, and may always take `min`. See `MemoryLimit.computeRoom`.
  work: { upTo: 0.9, min: 0.04 },
  answers: { upTo: 0.8, min: 0.04 },
  watchers: { upTo: 0.8, min: 0.04 },
  decodedCommands: { upTo: 0.8, min: 0.02 },
  pinned: { upTo: 0.75, min: 0.03 },
} as const;

/** The heap that the requests in progress may take together, beside one more request. */
const WORK_SHARE = 1 / 4;
const RENEWALS_SHARE = 1 / 50;
/** The rest of an idle heap is for garbage. */
const BORROWED_SHARE = 3 / 4;

/** For each budget outside the heap, its share of the memory that is left, and the size beyond which it gains nothing. */
const OUTSIDE = {
  /** Holds the budgets `arriving` and `queued`. It is the largest, because nothing can wait for it. */
  buffers: { share: 0.38, bytesMax: 256 * MIB },
  bodies: { share: 0.12, bytesMax: 256 * MIB },
  replies: { share: 0.16, bytesMax: 256 * MIB },
  streams: { share: 0.08, bytesMax: 128 * MIB },
  eventBatches: { share: 0.02, bytesMax: 32 * MIB },
  caches: { share: 0.08, bytesMax: 256 * MIB },
  blockReads: { share: 0.06, bytesMax: 16 * BLOCK_BYTES_MAX },
  scans: { share: 0.1, bytesMax: 1024 * MIB },
} as const;

/** Waiting requests leave the rest of the buffers to those that are arriving. */
export const QUEUED_SHARE = 3 / 4;
export const BLOCK_READS_MIN = 2;

/** The budgets whose size does not depend on the heap, each in its own unit. */
export const FIXED = {
  /** Peers send no more than their own budgets admit, so this limit is only for callers that pose as peers. */
  arrivingFromPeers: BODY_BYTES_LIMIT,
  /** Requests of this size together take about ten milliseconds. */
  turn: 256 * 1024,
  jobs: 8,
  /** Inflating shares its threads with the write-ahead log. */
  inflations: 1,
  blockWrites: 16,
  /** A renewal waits behind this much in the leader's log. Two appends keep the followers busy. */
  entries: 2 * MIB,
  touchedKeys: KEYS_IN_FLIGHT_MAX,
} as const;

/** In bytes. */
export interface Plan {
  readonly work: number;
  readonly renewals: number;
  readonly outside: Readonly<Record<keyof typeof OUTSIDE, number>>;
}

/** The memory that a server with this heap needs. */
export function memoryFor(heapBytes: number): number {
  return Math.max(MEMORY_BYTES_MIN, heapBytes + Math.max(BESIDE_BYTES_MIN, heapBytes / 3));
}

/**
 * The budgets outside the heap share what {@link memoryFor} leaves beside the heap and the runtime. They also borrow most of
 * the heap that neither the data nor the requests can be using, because the operating system has not provided those pages.
 *
 * @param usedBytes what the heap holds apart from requests; by default, the store is full
 */
export function planBudgets(heapBytes: number, usedBytes = heapBytes): Plan {
  const work = WORK_SHARE * heapBytes;
  const borrowedBytes = BORROWED_SHARE * Math.max(0, heapBytes - usedBytes - work);
  const leftBytes = memoryFor(heapBytes) - heapBytes - RUNTIME_BYTES + borrowedBytes;
  const sizes = Object.entries(OUTSIDE).map(([name, { share, bytesMax }]) => [
    name,
    Math.min(bytesMax, Math.floor(share * leftBytes)),
  ]);
  return {
    work,
    renewals: RENEWALS_SHARE * heapBytes,
    outside: Object.fromEntries(sizes) as Plan['outside'],
  };
}
