import { votersOf } from '../../raft/membership/configuration.js';
import type { Budgets } from '../../wire/http/budgets.js';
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
  { receiving, requests, replies }: Budgets,
): () => void {
  // The account is read for every batch of entries, which is too often to build the status of the node.
  let logBytes = 0;
  memory.account.bufferBytes = () => logBytes + receiving.bytes + replies.bytes;
  // Requests that are still arriving are not on the heap.
  requests.roomBytes = () => memory.computeRoom(receiving.bytes);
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
    stopObserving();
  };
}
