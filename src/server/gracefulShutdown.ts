import type { Logger } from 'pino';
import { systemClock, type Clock } from '../node/clock.js';
import type { LeaderRouter } from '../node/leaderRouter.js';
import type { RaftNode } from '../node/raftNode.js';
import type { LeadershipTransferResult } from '../raft/output.js';
import { handOverText } from './api/transfer.js';

/** How long the calls that a stopping server has accepted may still take. */
const FINISH_MS = 500;
const FINISH_STEP_MS = 2;

/** The parts of a replica that hold calls. */
interface DrainingReplica {
  readonly node: Pick<RaftNode<unknown>, 'handOver' | 'beginLeaving' | 'knownLeader'> & {
    readonly status: { readonly waitingCalls: number };
  };
  readonly router: Pick<LeaderRouter<unknown>, 'beginLeaving' | 'waitingCalls'>;
}

/**
 * Prepares a stop that leaves no client in doubt: hands the leadership over, refuses new calls, and lets the accepted
 * ones finish. It does not wait for calls that cannot finish, because they lack a leader or a majority.
 */
export async function leave(
  { options, log }: { readonly options: { readonly electionMinMs: number }; readonly log: Logger },
  { node, router }: DrainingReplica,
  clock: Clock = systemClock,
): Promise<void> {
  const end = await new Promise<LeadershipTransferResult | null>((resolve) =>
    node.handOver(undefined, resolve, true),
  );
  if (end === null || end.failure === 'noMajority') return;
  if (end.failure !== null && end.failure !== 'absent')
    log.info(`not handed over: ${handOverText({ ...end, leader: null }, options.electionMinMs)}`);
  node.beginLeaving();
  router.beginLeaving();
  const isBusy = (): boolean => node.status.waitingCalls + router.waitingCalls > 0;
  const endsAt = clock.now() + FINISH_MS;
  while (isBusy() && node.knownLeader !== null && clock.now() < endsAt)
    await new Promise<void>((resolve) => clock.schedule(FINISH_STEP_MS, resolve));
}
