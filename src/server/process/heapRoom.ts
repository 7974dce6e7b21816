import { getHeapStatistics } from 'node:v8';

/** V8's limit includes the space for new objects, which cannot hold a state. */
const NEW_SPACE_BYTES = 48 * 1024 * 1024;
const USED_SHARE_MAX = 0.6;
/** Dropping a smaller state would gain nothing. */
const STATE_SHARE_MIN = 0.05;

/** Whether a state of this size has to be dropped before more of another one is loaded. */
export function lacksRoomBeside(stateBytes: number): boolean {
  const { heap_size_limit: limit, used_heap_size: used } = getHeapStatistics();
  const oldSpaceBytes = limit - NEW_SPACE_BYTES;
  return used > USED_SHARE_MAX * oldSpaceBytes && stateBytes > STATE_SHARE_MIN * oldSpaceBytes;
}
