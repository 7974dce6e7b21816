import { Counter, Gauge, type Registry } from 'prom-client';
import type { MemorySample } from '../../protocol/sample.js';
import type { DiskReading } from '../storage/diskSpace.js';

/** The current use of a server's limited resources. A part is missing if it does not apply or is unknown. */
export interface ResourceUse {
  readonly connections?: { readonly open: number; readonly max: number; readonly refused: number };
  readonly disk?: DiskReading | null | undefined;
  /** The size up to which the disk lets files and keys grow. */
  readonly stateBytesMax?: number | undefined;
  readonly memory?: MemorySample;
}

const gauges: readonly (readonly [
  name: string,
  help: string,
  read: (use: ResourceUse) => number | undefined,
])[] = [
  ['http_connections', 'Open connections of clients', ({ connections }) => connections?.open],
  ['http_connections_max', 'Limit on client connections', ({ connections }) => connections?.max],
  ['storage_free_bytes', 'Free space on the disk of the data directory', ({ disk }) => disk?.freeBytes],
  [
    'storage_used_bytes',
    'Size of the log and the snapshots in the data directory',
    ({ disk }) => disk?.usedBytes,
  ],
  [
    'storage_state_bytes_max',
    'Size up to which the disk lets files and keys grow while this server leads',
    ({ stateBytesMax }) => stateBytesMax,
  ],
  [
    'memory_bytes',
    'Estimated use of the heap: the program, state, histories, buffers and pinned values',
    ({ memory }) => memory?.bytes,
  ],
  [
    'memory_state_bytes',
    'Memory of files, keys, leases, sessions and removed names',
    ({ memory }) => memory?.stateBytes,
  ],
  [
    'memory_history_bytes',
    'Memory of the histories, including compacted changes that are still retained',
    ({ memory }) => memory?.historyBytes,
  ],
  [
    'memory_buffer_bytes',
    'Memory of log entries, and of requests and replies under way',
    ({ memory }) => memory?.bufferBytes,
  ],
  [
    'memory_pinned_bytes',
    'Memory of old values that running snapshots and backups keep alive',
    ({ memory }) => memory?.pinnedBytes,
  ],
  ['memory_heap_bytes', 'Measured heap after the last full collection', ({ memory }) => memory?.heapBytes],
  ['memory_heap_bytes_max', 'Limit of the heap', ({ memory }) => memory?.heapBytesMax],
  [
    'memory_heap_bytes_needed',
    'Heap that the limit of the state and the budgets of the histories need',
    ({ memory }) => memory?.heapBytesNeeded,
  ],
  [
    'memory_full',
    'Whether the heap of this server is so full that writes which add data are refused',
    ({ memory }) => memory && Number(memory.isFull),
  ],
];

/**
 * The metrics of connections, disk and memory.
 *
 * @returns a function that updates them all
 */
export function resourceMetrics(registry: Registry): (use: ResourceUse) => void {
  const registers = [registry];
  const all = gauges.map(([name, help, read]) => ({
    gauge: new Gauge({ name: `surfstore_${name}`, help, registers }),
    read,
  }));
  const refused = new Counter({
    name: 'surfstore_http_connections_refused_total',
    help: 'Connections refused because the connection limit was reached',
    registers,
  });
  return (use) => {
    for (const { gauge, read } of all) gauge.set(read(use) ?? Number.NaN);
    refused.reset();
    refused.inc(use.connections?.refused ?? 0);
  };
}
