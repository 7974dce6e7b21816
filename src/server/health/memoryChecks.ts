import { votersOf } from '../../raft/membership/configuration.js';
import { openReplies, receivingBytes } from '../../wire/http/limits.js';
import { requestMemory } from '../../wire/http/requestMemory.js';
import type { Members } from '../peers/members.js';
import { observeCollections } from '../../process/heap.js';
import type { MemoryLimit } from '../replica/memoryLimit.js';
import type { Replica } from '../replica/replica.js';
import { CHECK_MS } from './healthLog.js';

/** Connects the memory limit to the running server and its garbage collector. Returns a function that stops the checks. */
export function startMemoryChecks(
  memory: MemoryLimit,
  node: Replica['node'],
  members: Pick<Members, 'configuration'>,
): () => void {
  // The account is read for every batch of entries, which is too often to build the status of the node.
  let logBytes = 0;
  memory.account.bufferBytes = () => logBytes + receivingBytes.bytes + openReplies.bytes;
  // Requests that are still arriving are not on the heap.
  requestMemory.roomBytes = () => memory.computeRoom(receivingBytes.bytes);
  memory.node = node;
  memory.isVoter = (server) => votersOf(members.configuration).includes(server);
  const check = (isCollected: boolean): void => {
    logBytes = node.status.core.heldLogBytes;
    if (isCollected) memory.guard.noteCollection();
    memory.expireReports();
    memory.check();
    memory.limitLog();
    if (node.isLeader) memory.limitHistory();
  };
  check(false);
  const timer = setInterval(check, CHECK_MS, false).unref();
  const stopObserving = observeCollections((isFull) => {
    if (isFull) check(true);
  });
  return () => {
    clearInterval(timer);
    requestMemory.roomBytes = () => Infinity;
    stopObserving();
  };
}
