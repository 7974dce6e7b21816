import type { LeaderRouter } from '../../src/driver/leaderRouter.js';
import { waitFor } from '../../src/driver/pendingRequests.js';
import { type CommandResult, TIMEOUT_MS } from '../../src/protocol/command.js';
import type { ReplicatedLog } from '../../src/server/service/replicatedLog.js';
import { encodeCommand, urgencyOf } from '../../src/server/stateMachine/entry/encode.js';

type SimLog = Pick<ReplicatedLog, 'linearizableRead' | 'proposeIdempotent'>;

/** The part of {@link ReplicatedLog} that simulated servers need. The rest uses real time and randomness. */
export function simLogOf(router: Pick<LeaderRouter<CommandResult>, 'read' | 'propose'>): SimLog {
  return {
    linearizableRead: ({ deadline, caller }) => waitFor(router.read(deadline ?? TIMEOUT_MS), caller),
    proposeIdempotent: async (command, { deadline, caller }) =>
      waitFor(
        router.propose(encodeCommand(command), deadline ?? TIMEOUT_MS, 'forward', urgencyOf(command)),
        caller,
      ),
  };
}
