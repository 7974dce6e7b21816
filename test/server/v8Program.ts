/** Reports the size of V8's space for new objects, in MiB, after a burst of work, after a pause, and after another burst. */
import { setTimeout as sleep } from 'node:timers/promises';
import { getHeapSnapshot, getHeapSpaceStatistics } from 'node:v8';
import { tuneV8 } from '../../src/process/v8.js';

const MIB = 2 ** 20;
/** With less work V8 would have no reason to take more room than it should. */
const BURST_MIN_MS = 300;
const BURST_MAX_MS = 20_000;

/** The capacity of one semi-space. `space_size` would not do: newer versions of V8 commit pages as they need them. */
function newSpaceMib(): number {
  const newSpace = getHeapSpaceStatistics().find(({ space_name: name }) => name === 'new_space');
  return Math.round(
    ((newSpace?.space_used_size ?? Number.NaN) + (newSpace?.space_available_size ?? 0)) / MIB,
  );
}

/** Makes objects of which some live for a while, as those of calls do, until there is much room for new ones. */
async function work(): Promise<void> {
  const alive: object[] = [];
  const startedAt = performance.now();
  const isOver = (): boolean => {
    const ms = performance.now() - startedAt;
    return ms > BURST_MAX_MS || (ms > BURST_MIN_MS && newSpaceMib() >= 8);
  };
  for (let made = 0; !isOver();) {
    for (const batchEnd = made + 50_000; made < batchEnd; made += 1) alive[made % 100_000] = { made };
    await sleep(1);
  }
}

tuneV8();
await work();
const busy = newSpaceMib();
// V8 gives memory back before it takes a snapshot, as it does when a program has had nothing to do for a while.
getHeapSnapshot().destroy();
const idle = newSpaceMib();
await work();
process.send?.({ busy, idle, busyAgain: newSpaceMib() });
