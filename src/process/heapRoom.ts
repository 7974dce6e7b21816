import { processHeap } from './heap.js';

const USED_SHARE_MAX = 0.6;
/** Dropping a smaller state would gain nothing. */
const STATE_SHARE_MIN = 0.05;

/** Whether a state of this size has to be dropped before more of another one is loaded. */
export function lacksRoomBeside(stateBytes: number): boolean {
  const { bytesMax } = processHeap;
  return stateBytes > STATE_SHARE_MIN * bytesMax && processHeap.read().usedBytes > USED_SHARE_MAX * bytesMax;
}
