import type { RaftNodeOptions } from '../../driver/nodeOptions.js';
import type { PendingCall } from '../../driver/pendingRequests.js';
import { RaftNode } from '../../driver/raftNode.js';
import type { Urgency } from '../../driver/urgency.js';
import type { RequestedChange } from '../../raft/membership/configuration.js';
import type { ProposalReply } from '../../raft/output.js';
import type { CommandResult } from '../../protocol/command.js';
import { openerOf, withoutOpening } from '../stateMachine/entry/opening.js';
import { hasFeature, LEVEL_OF, LEVEL } from '../../protocol/levels.js';
import { HISTORY_BYTES } from '../../protocol/history.js';
import { authorIn, withoutAuthor, type AuthorText, withAuthor } from '../stateMachine/entry/author.js';
import type { Command } from '../stateMachine/commandTable.js';
import { encodeCommand } from '../stateMachine/entry/encode.js';
import { levelNeededBy, typeOf } from '../stateMachine/entry/head.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import type { Levels } from './levels.js';

type Types = ReadonlySet<Command['type'] | undefined>;

/** The commands after which a cluster may begin to record authors. */
const MAY_START_RECORDING: Types = new Set([
  'raiseLevel',
  'keepHistory',
  'retainHistory',
  'offerHistory',
] as const);
/** The commands of `history keep`. */
const KEEPS_HISTORY: Types = new Set(['keepHistory', 'retainHistory'] as const);

/** Puts a command into the log. */
type Append = (command: string) => PendingCall<CommandResult>;

/**
 * Stands in front of a Raft node, so that the node can share a cluster with older versions: every proposal and change of
 * members passes through this gate. The node and the Raft core do not act on feature levels.
 */
export class LevelGate {
  readonly node: RaftNode<CommandResult>;
  private isRaising = false;
  private readonly hasDirectory: boolean;
  /** Settles when all of this leader's own entries that may start the recording of authors have been applied, or lost. */
  private starting: Promise<unknown> | undefined;

  /**
   * @param options those of the node, which the gate creates
   * @param raised called when an entry proposed by this server has raised the feature level
   * @param state without it, no author enters the log
   */
  constructor(
    options: RaftNodeOptions<CommandResult>,
    private readonly levels: Levels,
    private readonly raised: (level: number) => void = () => undefined,
    private readonly state?: Pick<ServiceState, 'recordsAuthors' | 'revisions'>,
  ) {
    const { raft, transport, listener } = options;
    this.node = new RaftNode({
      ...options,
      raft: { ...raft, level: levels.supported },
      transport: levels.watching(transport),
      listener: {
        ...listener,
        configurationChanged: (configuration) => {
          levels.follow(configuration);
          listener?.configurationChanged?.(configuration);
        },
      },
    });
    this.hasDirectory = raft.hasDirectory;
  }

  /**
   * A command of level 2 or higher either raises the feature level first, or is rejected with `levelTooLow` and leaves
   * the log unchanged.
   *
   * A level-0 version may reject a request that opens its own session, whereas this version applies it. So no such
   * request may enter the log while a downgrade to level 0 is possible. With `opens` removed, all versions reject the
   * request, and the server then opens a session with a separate entry. That does not work for a client that chose its
   * own name, so its request raises the feature level to 1 at once, unless a peer runs a level-0 version.
   */
  propose(given: string, replyAfter?: ProposalReply, urgency?: Urgency): PendingCall<CommandResult> {
    const author = this.state?.recordsAuthors === true ? undefined : authorIn(given);
    const command = author === undefined ? given : withoutAuthor(given);
    const append: Append = (text) =>
      author === undefined
        ? this.append(text, replyAfter, urgency)
        : this.appendWithAuthor(text, author, replyAfter, urgency);
    const { current } = this.levels;
    const needed = current < LEVEL ? this.levelFor(command) : 0;
    if (needed >= LEVEL_OF.revisions && needed > current)
      return this.proposeAtLevel(needed, () => append(command));
    const opener = this.levels.canDowngrade ? openerOf(command) : undefined;
    if (opener === undefined) return append(command);
    if (opener === 'server' || this.levels.hasPeerBelow(LEVEL_OF.openingRequests))
      return append(withoutOpening(command));
    this.raise(LEVEL_OF.openingRequests);
    return append(command);
  }

  /** In memory, `history keep` also raises the level to that of authors, if it can. */
  private levelFor(command: string): number {
    const { levels } = this;
    const mayRise = hasFeature(levels.supported, 'authors') && levels.risesOnDemandTo(LEVEL_OF.authors);
    return mayRise && KEEPS_HISTORY.has(typeOf(command)) ? LEVEL_OF.authors : levelNeededBy(command);
  }

  /**
   * While no authors are recorded, none enters the log, because an older version would not recognize a retry. A change
   * without its author would count as anonymous, so this leader first applies the entries that may start the recording.
   */
  private appendWithAuthor(
    command: string,
    author: AuthorText,
    replyAfter?: ProposalReply,
    urgency?: Urgency,
  ): PendingCall<CommandResult> {
    const { state } = this;
    if (state?.recordsAuthors === true) return this.append(withAuthor(command, author), replyAfter, urgency);
    const isBehind =
      this.node.isLeader && (state?.revisions.appliedTerm ?? Infinity) < this.node.status.core.term;
    const read = isBehind ? this.node.read() : undefined;
    const pending = read?.promise ?? this.starting;
    if (pending === undefined) return this.append(command, replyAfter, urgency);
    let isCanceled = false;
    let cancel = (): void => {
      isCanceled = true;
      read?.cancel();
    };
    const promise = pending.then(() => {
      if (isCanceled) return new Promise<never>(() => undefined);
      const write = this.propose(withAuthor(command, author), replyAfter, urgency);
      ({ cancel } = write);
      return write.promise;
    });
    return { promise, cancel: () => cancel() };
  }

  private append(command: string, replyAfter?: ProposalReply, urgency?: Urgency): PendingCall<CommandResult> {
    const call = this.node.propose(command, replyAfter, urgency);
    if (!MAY_START_RECORDING.has(typeOf(command))) return call;
    const starting = Promise.allSettled([this.starting, call.promise]).then(() => {
      if (this.starting === starting) this.starting = undefined;
    });
    this.starting = starting;
    // A canceled call would never settle.
    return { promise: call.promise, cancel: () => undefined };
  }

  /** In a durable cluster below the level of membership changes, raises the level first, or fails with `levelTooLow`. */
  changeMembers(change: RequestedChange, index: number): PendingCall<unknown> {
    const { levels } = this;
    if (levels.has('membership') || !this.hasDirectory) return this.node.changeMembers(change, index);
    // A new leader may not have applied the level in its log yet.
    let call: PendingCall<unknown> = this.node.read();
    const promise = call.promise.then(async () => {
      if (!levels.has('membership')) {
        const refusal = levels.refusalOfChange(change.kind === 'add' ? undefined : change.id);
        if (refusal !== undefined) throw refusal;
        await this.proposeLevel(levels.initialIn(this.node.status.core) ?? LEVEL_OF.membership);
      }
      call = this.node.changeMembers(change, index);
      return call.promise;
    });
    return { promise, cancel: () => call.cancel() };
  }

  /**
   * Raises the feature level if this server has just bootstrapped the cluster, so that the entry precedes those of all
   * clients. Call when the role has changed.
   */
  raiseIfBootstrapping(): void {
    if (this.node.isLeader && this.node.status.core.cluster === null) this.raiseIfDue();
  }

  /**
   * If this server is the leader, raises the feature level when a higher one is due, and gives an upgraded cluster its
   * first configuration. Call about once a second.
   */
  raiseIfDue(): void {
    if (this.hasDirectory && this.levels.has('membership') && this.node.status.core.configuration.index === 0)
      this.node.upgradeMembership();
    if (!this.node.isLeader || this.isRaising) return;
    if ((this.levels.initialIn(this.node.status.core) ?? this.levels.due) === undefined) return;
    this.isRaising = true;
    const ended = (): void => void (this.isRaising = false);
    // After a failure, the next call or the next leader tries again.
    this.raiseToDue().then(ended, ended);
  }

  private async raiseToDue(): Promise<void> {
    const { levels } = this;
    const { core } = this.node.status;
    // Any entry after the bootstrap entry may be a level that this leader has not applied yet.
    if (levels.initialIn(core) !== undefined && core.lastIndex > 1) await this.node.read().promise;
    const level = levels.initialIn(this.node.status.core) ?? levels.due;
    if (level !== undefined) await this.proposeLevel(level);
  }

  /** Decides only after a linearizable read, because a new leader may not have applied the level in its log yet. */
  private proposeAtLevel(
    needed: number,
    append: () => PendingCall<CommandResult>,
  ): PendingCall<CommandResult> {
    const { levels } = this;
    const read = this.node.read();
    let write: PendingCall<CommandResult> | undefined;
    const promise = read.promise.then(() => {
      if (levels.current < needed) {
        const level = levels.risesOnDemandTo(needed)
          ? needed
          : (levels.initialIn(this.node.status.core) ?? levels.due ?? 0);
        if (level < needed) throw levels.tooLow('this call', needed);
        // Both proposals join the same group, so the command cannot enter the log without the level.
        this.raise(level);
      }
      write = append();
      return write.promise;
    });
    return { promise, cancel: () => (write ?? read).cancel() };
  }

  /** Proposes a feature level ahead of a command, whose own proposal reports the loss of both entries. */
  private raise(level: number): void {
    this.proposeLevel(level).catch(() => undefined);
  }

  /**
   * Only a new durable cluster keeps history by default: elsewhere, users may rely on an overwritten secret being gone.
   * @throws ServiceError when the proposal is rejected immediately
   */
  private proposeLevel(level: number): Promise<void> {
    const keepsHistory =
      hasFeature(level, 'history') && level === this.levels.initialIn(this.node.status.core);
    const command = encodeCommand({
      type: 'raiseLevel',
      level,
      ...(keepsHistory && { historyBytes: HISTORY_BYTES }),
    });
    return this.append(command, 'commit').promise.then((result) =>
      result === 'applied' ? this.raised(level) : undefined,
    );
  }
}
