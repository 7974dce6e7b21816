import type { RaftNodeOptions } from '../../node/nodeOptions.js';
import type { PendingCall } from '../../node/pendingRequests.js';
import { RaftNode } from '../../node/raftNode.js';
import type { ReplyAfter } from '../../raft/output.js';
import type { RequestMessage, ResponseMessage } from '../../raft/types.js';
import { LEVEL, openerOf, withoutOpening, type CommandResult } from '../../protocol/command.js';
import { encodeCommand } from '../stateMachine/commandText.js';
import type { Levels } from './levels.js';

const RAISE = encodeCommand({ type: 'raiseLevel', level: LEVEL });

/**
 * A Raft node that supports rolling upgrades: it can share a cluster with older versions. The Raft core itself does not
 * act on feature levels.
 */
export class LevelledNode extends RaftNode<CommandResult> {
  private isRaising = false;

  /** @param raised called when an entry proposed by this server has raised the feature level */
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
   * A level-0 version may reject a request that opens its own session, whereas this version applies it. So no such
   * request may enter the log while a downgrade is possible. With `opens` removed, all versions reject the request, and
   * the server then opens a session with a separate entry. That does not work for a client that chose its own name, so
   * its request raises the feature level at once, unless a peer runs an older version.
   */
  override propose(command: string, replyAfter?: ReplyAfter): PendingCall<CommandResult> {
    const opener = this.levels.canDowngrade ? openerOf(command) : undefined;
    if (opener === undefined) return super.propose(command, replyAfter);
    if (opener === 'server' || this.levels.hasOlderPeer)
      return super.propose(withoutOpening(command), replyAfter);
    void this.raise();
    return super.propose(command, replyAfter);
  }

  /** Raises the feature level if this server is the leader and the delay has passed. Call about once a second. */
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

  /**
   * Proposes the new feature level. Resolves even if the entry is lost, because a later leader tries again.
   * @throws ServiceError when the proposal is rejected immediately
   */
  private raise(): Promise<void> {
    return super.propose(RAISE, 'commit').promise.then(
      (result) => (result === 'applied' ? this.raised() : undefined),
      () => undefined,
    );
  }
}
