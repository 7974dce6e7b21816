import type { PendingCall } from '../../driver/pendingRequests.js';
import type { RaftNode } from '../../driver/raftNode.js';
import type { Urgency } from '../../driver/urgency.js';
import type { CommandResult } from '../../protocol/command.js';
import { RevokedTokenError, ServiceError } from '../../protocol/errors.js';
import type { ProposalReply } from '../../raft/output.js';
import type { TokenTable } from '../stateMachine/tokenTable.js';
import type { LevelGate } from '../upgrade/levelGate.js';

/**
 * Keeps the writes of revoked tokens out of the log. The leader decides, because a follower may be behind.
 *
 * A leader applies a revocation before it acknowledges it. But a new leader may not yet have applied those of its
 * predecessors, so it makes a linearizable read before its first write with a token. A deposed leader may lack a
 * revocation too, but what it appends after that revocation can never be committed.
 */
export class RevocationGate {
  /** Replaced at each change of the role, so that a read of an earlier term does not count. */
  private role = { hasRead: false };

  constructor(
    private readonly node: Pick<RaftNode<CommandResult>, 'read'>,
    private readonly next: Pick<LevelGate, 'propose' | 'raiseIfDue'>,
    private readonly table: Pick<TokenTable, 'get'>,
  ) {}

  /**
   * @param tokens the digests of the tokens on whose behalf the command is proposed; they are not part of its entry
   * @throws RevokedTokenError, or as `LevelGate.propose`; at once or as a rejection
   */
  propose(
    command: string,
    replyAfter?: ProposalReply,
    urgency?: Urgency,
    tokens?: readonly string[],
  ): PendingCall<CommandResult> {
    const { role } = this;
    if (tokens?.some((digest) => this.table.get(digest) === 'revoked') === true)
      throw new RevokedTokenError();
    try {
      if (tokens === undefined || role.hasRead) return this.next.propose(command, replyAfter, urgency);
    } catch (error) {
      // Nor need a new leader have applied the rise of the level, and a revocation must not be refused for that.
      if (role.hasRead || !(error instanceof ServiceError) || error.kind !== 'levelTooLow') throw error;
    }
    const read = this.node.read();
    let { cancel } = read;
    const promise = read.promise.then(() => {
      role.hasRead = true;
      const call = this.propose(command, replyAfter, urgency, tokens);
      ({ cancel } = call);
      return call.promise;
    });
    return { promise, cancel: () => cancel() };
  }

  raiseIfDue(): void {
    this.next.raiseIfDue();
  }

  /** To be called whenever the node's role or lifecycle has changed. */
  reconsider(): void {
    this.role = { hasRead: false };
  }
}
