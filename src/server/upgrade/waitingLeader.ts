// A leader of release 0.9 may keep its cluster at a low feature level: for an hour after an upgrade, or in memory until a
// call needs more. This file ends with the support for that release.
import type { LeaderCalls } from '../../driver/leaderRouter.js';
import type { CommandResult } from '../../protocol/command.js';
import { LEVEL_MIN } from '../../protocol/levels.js';
import { encodeCommand } from '../stateMachine/entry/encode.js';
import type { ClusterLevel } from '../stateMachine/level.js';

/** Has no effect, but needs the level of leases and binary values. */
const RAISING_COMMAND = encodeCommand({ type: 'renewLeases', ids: [] });

/**
 * Such a leader raises its level for a forwarded command, or answers `levelTooLow`, but it judges by the command's type
 * alone. A transaction whose steps need more is therefore logged, and changes nothing, not even its session. It is sent
 * again after a command for which the leader does raise the level.
 */
export function raisingOnDemand(
  calls: LeaderCalls<CommandResult>,
  level: Pick<ClusterLevel, 'current'>,
): LeaderCalls<CommandResult> {
  return {
    readIndex: (leader, confirmation) => calls.readIndex(leader, confirmation),
    propose: (leader, command, waitMsMax, urgency) => {
      let call = calls.propose(leader, command, waitMsMax, urgency);
      if (level.current >= LEVEL_MIN) return call;
      const promise = call.promise.then(async (result) => {
        if (result !== 'none') return result;
        for (const text of [RAISING_COMMAND, command]) {
          call = calls.propose(leader, text, waitMsMax, urgency);
          await call.promise;
        }
        return call.promise;
      });
      return { promise, cancel: () => call.cancel() };
    },
  };
}
