import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import { observeCollections, processHeap } from './heap.js';

const MIB = 1024 * 1024;
/**
 * The size of each of the two semi-spaces between which V8 copies new objects: with less, a fifth of the leader's time
 * goes into collecting them; more is not faster.
 */
const NEW_OBJECTS_BYTES = 8 * MIB;
/** Garbage that may accumulate before a full collection: collecting more often would take a tenth of the time. */
const GARBAGE_BYTES = 24 * MIB;
/** Writes of long values make garbage so quickly that more may accumulate while collections are this frequent. */
const BUSY = { intervalMs: 3_000, garbageBytes: Math.min(128 * MIB, processHeap.bytesMax / 16) };
/** A large heap may grow by this much between full collections, in percent. */
const GARBAGE_PERCENT = 25;

/**
 * The newest major version of Node.js that was seen to have the flags below. A later one may lack some of them, and V8
 * prints an error for each flag that it does not know.
 */
const TUNABLE_NODE_MAX = 26;

/**
 * Tunes V8 for a server, whose work comes in bursts with idle periods of any length. Call once at startup.
 *
 * The thresholds for optimizing a function keep their defaults. With lower ones, the compiler's threads take half of the
 * processor time during the first seconds of load, and calls wait for up to half a second.
 *
 * Node.js makes no guarantees about flags that change at run time, but the garbage limits cannot be set on the command
 * line because they depend on the heap size. So `SURFSTORE_TUNE_V8=0` disables the tuning.
 *
 * @param isLoading whether the process is still loading its stored data
 */
export function tuneV8(isLoading: () => boolean = () => false): void {
  const nodeVersion = Number.parseInt(process.versions.node, 10);
  if (nodeVersion > TUNABLE_NODE_MAX || process.env['SURFSTORE_TUNE_V8'] === '0') return;
  // Otherwise V8 discards functions that did not run between its last few full collections, as after a pause.
  setFlagsFromString('--no-flush-bytecode');
  // The young generation is only a few megabytes. Coordinating several threads to collect it costs a tenth of the
  // JavaScript time of a write. The threads pay off only during loading, when most new objects survive.
  const stopObserving = observeCollections(() => {
    if (isLoading()) return;
    setFlagsFromString('--no-parallel-scavenge');
    stopObserving();
  });
  limitGarbage();
}

/**
 * By default V8 reserves 32 MiB for new objects, and lets garbage grow to the size of the live heap before a full
 * collection. A server with 100,000 keys of 256 bytes then uses 290 MiB, compared with 180 MiB under these limits.
 */
function limitGarbage(): void {
  limitNewSpace();
  limitGrowth(GARBAGE_BYTES);
  let collectedAtMs = Number.NEGATIVE_INFINITY;
  observeCollections((isFull) => {
    limitNewSpace();
    if (!isFull) return;
    const isBusy = performance.now() - collectedAtMs < BUSY.intervalMs;
    collectedAtMs = performance.now();
    limitGrowth(Math.max(GARBAGE_BYTES, isBusy ? BUSY.garbageBytes : 0));
  });
}

/**
 * V8 shrinks the new space of an idle server, and grows it by a factor under load. This sets the factor so that it
 * reaches about its full size in one step.
 */
function limitNewSpace(): void {
  const newSpace = getHeapSpaceStatistics().find(({ space_name: name }) => name === 'new_space');
  if (newSpace === undefined) return;
  const bytes = newSpace.space_used_size + newSpace.space_available_size;
  setFlagsFromString(`--semi-space-growth-factor=${Math.max(1, Math.round(NEW_OBJECTS_BYTES / bytes))}`);
}

/** To be called when the heap holds only live objects. */
function limitGrowth(garbageBytes: number): void {
  const percent = Math.round((100 * garbageBytes) / getHeapStatistics().used_heap_size);
  setFlagsFromString(`--heap-growing-percent=${Math.max(GARBAGE_PERCENT, percent)}`);
}
