import { PerformanceObserver, constants } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const MIB = 1024 * 1024;
/** The part of V8's `heap_size_limit` that only new objects can use. */
const YOUNG_BYTES = (Number.parseInt(process.versions.node, 10) < 23 ? 48 : 192) * MIB;

/** The JavaScript heap of a process. */
export interface Heap {
  /** The limit of `--max-old-space-size`, beyond which the process aborts. */
  readonly bytesMax: number;
  /** Slightly less, because V8 aborts before its limit while much garbage is being made. */
  readonly usableBytes: number;
  /** V8's own figure, which includes the space for new objects. */
  readonly totalBytesMax: number;
  /** `usedBytes` includes garbage. `slackBytes` is the unused space in the pages that hold old objects. */
  read(): { readonly usedBytes: number; readonly slackBytes: number };
  /** Collects all garbage, and blocks the process meanwhile. */
  collect(): void;
  /** From now on V8 aborts only at its limit, and no longer when several collections near the limit free little. */
  useUpToLimit(): void;
}

export const processHeap: Heap = {
  bytesMax: oldSpaceBytesMax(),
  usableBytes: oldSpaceBytesMax() - 8 * MIB,
  totalBytesMax: getHeapStatistics().heap_size_limit,
  read: () => {
    const old = getHeapSpaceStatistics().find(({ space_name: name }) => name === 'old_space');
    return {
      usedBytes: getHeapStatistics().used_heap_size,
      slackBytes: old === undefined ? 0 : old.space_size - old.space_used_size,
    };
  },
  collect: () => {
    // Only contexts that are created after the flag is set have the function.
    setFlagsFromString('--expose-gc');
    runInNewContext('globalThis.gc?.()');
  },
  useUpToLimit: () => setFlagsFromString('--no-detect-ineffective-gcs-near-heap-limit'),
};

/** Calls `collected` soon after each collection of garbage. Returns a function that stops the calls. */
export function observeCollections(collected: (isFull: boolean) => void): () => void {
  const observer = new PerformanceObserver((list) => collected(list.getEntries().some(isMajor)));
  observer.observe({ entryTypes: ['gc'] });
  return () => observer.disconnect();
}

/** Whether a performance entry of type `gc` describes a major (full) collection. */
function isMajor(entry: object): boolean {
  const { detail } = entry as { detail?: { kind?: number } };
  return detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}

/** V8 reports only the sum of both generations. The last flag wins, and the command line follows the environment. */
function oldSpaceBytesMax(): number {
  const flags = [process.env['NODE_OPTIONS'] ?? '', ...process.execArgv].join(' ');
  const givenMiB = Number([...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1] ?? 0);
  const total = getHeapStatistics().heap_size_limit;
  return givenMiB > 0 ? Math.min(givenMiB * MIB, total) : Math.max(total / 2, total - YOUNG_BYTES);
}
