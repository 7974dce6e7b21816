import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Logger } from 'pino';
import { systemClock, type Clock } from '../../driver/clock.js';
import type { LeaderRouter } from '../../driver/leaderRouter.js';
import type { RaftNode } from '../../driver/raftNode.js';
import type { LeadershipTransferResult } from '../../raft/output.js';
import { hasUnappliedEntries } from './historyDater.js';
import type { Replica } from './replica.js';
import { transferFailureText } from './transfer.js';

/** How long a graceful shutdown waits for in-flight calls. */
const FINISH_MS = 500;
const FINISH_STEP_MS = 2;
const TIMESTAMP_MS = 250;

/** The parts of a replica that hold in-flight calls. */
interface DrainingReplica extends Pick<Replica, 'runLastTasks'> {
  readonly node: Pick<RaftNode<unknown>, 'handOver' | 'beginDraining' | 'knownLeader'> & {
    readonly status: { readonly waitingCalls: number };
  };
  readonly router: Pick<LeaderRouter<unknown>, 'beginDraining' | 'waitingCalls'>;
}

/**
 * Graceful shutdown: transfers leadership, rejects new calls and drains the in-flight ones, so that no client is left
 * with an unknown outcome. Does not wait for calls that cannot finish because there is no leader or no quorum.
 * A leader also timestamps the latest changes, which would otherwise get the time of the next start.
 */
export async function drain(
  { options, log }: { readonly options: { readonly electionMinMs: number }; readonly log: Logger },
  { node, router, runLastTasks }: DrainingReplica,
  clock: Clock = systemClock,
): Promise<void> {
  // The successor may be about to stop too. Proposals enter the log at the end of a turn, and a transfer holds them back.
  runLastTasks();
  await nextTurn();
  const end = await new Promise<LeadershipTransferResult | null>((resolve) =>
    node.handOver(undefined, resolve, true),
  );
  if (end === null || end.failure === 'noMajority') return;
  if (end.failure !== null && end.failure !== 'absent')
    log.info(
      `leadership transfer failed: ${transferFailureText({ ...end, leader: null }, options.electionMinMs)}`,
    );
  // A server that still leads may have accepted more writes during the transfer.
  runLastTasks();
  node.beginDraining();
  router.beginDraining();
  const isBusy = (): boolean => node.status.waitingCalls + router.waitingCalls > 0;
  const endsAt = clock.now() + FINISH_MS;
  while (isBusy() && node.knownLeader !== null && clock.now() < endsAt)
    await new Promise<void>((resolve) => clock.schedule(FINISH_STEP_MS, resolve));
}

/**
 * The first step of a shutdown. All servers may be stopping together, so each of them keeps running until the leader's
 * timestamp of the latest changes is committed. A leader that is not stopping sends no timestamp early, hence the limit.
 */
export async function awaitTimestamps(
  { node, state, disk, runLastTasks }: Replica,
  clock: Clock = systemClock,
): Promise<void> {
  if (disk === undefined) return;
  runLastTasks();
  // A follower may not know yet that the last write in its log is committed, and the leader needs it for the timestamp.
  const isUndated = (): boolean =>
    [state.files, state.keys].some(
      ({ history }) => history.needsDate(0) || (history.isKept && hasUnappliedEntries({ node, state })),
    );
  const endsAt = clock.now() + TIMESTAMP_MS;
  while (isUndated() && node.knownLeader !== null && clock.now() < endsAt)
    await new Promise<void>((resolve) => clock.schedule(FINISH_STEP_MS, resolve));
}
