import type { RaftNodeOptions } from '../../node/nodeOptions.js';
import type { PendingCall } from '../../node/pendingRequests.js';
import { RaftNode } from '../../node/raftNode.js';
import type { ReplyAfter } from '../../raft/output.js';
import type { RequestMessage, ResponseMessage } from '../../raft/types.js';
import { LEVEL, openerOf, withoutOpening, type CommandResult } from '../../protocol/command.js';
import { encodeCommand } from '../stateMachine/commandText.js';
import type { Levels } from './levels.js';

const RAISE = encodeCommand({ type: 'raiseLevel', level: LEVEL });

/** A node that can share a cluster with older programs. Raft itself knows nothing of levels. */
export class LevelledNode extends RaftNode<CommandResult> {
  private isRaising = false;

  /** @param raised called when an entry that this server has proposed has raised the level */
  constructor(
    options: RaftNodeOptions<CommandResult>,
    private readonly levels: Levels,
    private readonly raised: () => void = () => undefined,
  ) {
    super({
      ...options,
      raft: { ...options.raft, level: LEVEL },
      transport: levels.watching(options.transport),
    });
  }

  override receive(request: RequestMessage, reply: (response: ResponseMessage | null) => void): void {
    this.levels.heard(request);
    super.receive(request, (response) => reply(response && this.levels.marked(response)));
  }

  /**
   * A program of level 0 may refuse a request that opens its own session, where this one applies it. So while the way
   * back is open, no such request enters the log. Without `opens` all programs refuse it, and a server then opens a
   * session by an entry. A client that has named itself cannot do that: for it the level rises at once.
   */
  override propose(command: string, replyAfter?: ReplyAfter): PendingCall<CommandResult> {
    const opener = this.levels.canDowngrade ? openerOf(command) : undefined;
    if (opener === undefined) return super.propose(command, replyAfter);
    if (opener === 'server' || this.levels.hasOlderPeer)
      return super.propose(withoutOpening(command), replyAfter);
    void this.raise();
    return super.propose(command, replyAfter);
  }

  /** Raises the level if this server leads and it is time. To be called about once a second. */
  raiseIfDue(): void {
    if (this.isRaising || !this.isLeader || this.levels.risesInMs !== 0) return;
    this.isRaising = true;
    const ended = (): void => void (this.isRaising = false);
    try {
      void this.raise().then(ended);
    } catch {
      // The server is overloaded; the next call tries again.
      ended();
    }
  }

  /** Resolves however the entry ends: a later leader tries again. @throws ServiceError when it is refused at once */
  private raise(): Promise<void> {
    return super.propose(RAISE, 'commit').promise.then(
      (result) => (result === 'applied' ? this.raised() : undefined),
      () => undefined,
    );
  }
}
