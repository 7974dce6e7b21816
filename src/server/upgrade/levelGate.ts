import type { PendingCall } from '../../driver/pendingRequests.js';
import type { RaftNode } from '../../driver/raftNode.js';
import type { Urgency } from '../../driver/urgency.js';
import type { CommandResult } from '../../protocol/command.js';
import type { ProposalReply } from '../../raft/output.js';
import { encodeCommand } from '../stateMachine/entry/encode.js';
import { levelNeededBy } from '../stateMachine/entry/head.js';
import type { Levels } from './levels.js';

/**
 * Keeps the commands of a new feature level out of the log until all servers support that level, and then raises it.
 * Every proposal passes through this gate.
 */
export class LevelGate {
  private isRaising = false;

  /** @param raised called when an entry proposed by this gate has raised the feature level */
  constructor(
    private readonly node: Pick<RaftNode<CommandResult>, 'propose' | 'isLeader'>,
    private readonly levels: Levels,
    private readonly raised: (level: number) => void = () => undefined,
  ) {}

  /** @throws ServiceError `levelTooLow`, or as `RaftNode.propose` */
  propose(command: string, replyAfter?: ProposalReply, urgency?: Urgency): PendingCall<CommandResult> {
    const { node, levels } = this;
    const needed = levels.mayRise && node.isLeader ? levelNeededBy(command) : 0;
    if (needed > levels.current) throw levels.tooLow(needed);
    return node.propose(command, replyAfter, urgency);
  }

  /** On the leader, raises the feature level when that is due. Call about once a second. */
  raiseIfDue(): void {
    if (!this.node.isLeader || this.isRaising || this.levels.risesInMs !== 0) return;
    this.isRaising = true;
    const ended = (): void => void (this.isRaising = false);
    // After a failure, the next call or the next leader tries again.
    this.raise(this.levels.highest).then(ended, ended);
  }

  private async raise(level: number): Promise<void> {
    const result = await this.node.propose(encodeCommand({ type: 'raiseLevel', level }), 'commit').promise;
    if (result === 'applied') this.raised(level);
  }
}
