import { UNRESTRICTED } from '../../config/tokensFile.js';
import { Deadline } from '../../driver/deadline.js';
import { asNotDone, type LeaderRouter, type RoutedResult } from '../../driver/leaderRouter.js';
import { waitFor } from '../../driver/pendingRequests.js';
import type { RaftNode } from '../../driver/raftNode.js';
import { ClientSessions, type NumberedCall } from '../../protocol/clientSessions.js';
import { type CommandResult, type RequestId, TIMEOUT_MS } from '../../protocol/command.js';
import { RevokedTokenError, ServiceError } from '../../protocol/errors.js';
import { InputError } from '../../protocol/inputError.js';
import type { ReadConfirmation, ReplyAfter } from '../../raft/output.js';
import type { NodeId } from '../../raft/types.js';
import { whenReady } from '../../util/slices/inSlices.js';
import type { Command, ClientChange } from '../stateMachine/commandTable.js';
import { commandOf, encodeCommand, urgencyOf } from '../stateMachine/entry/encode.js';
import type { RevocationGate } from '../replica/revocationGate.js';
import type { Levels } from '../upgrade/levels.js';
import { requireKnown } from './commandResults.js';
import { type Caller, type RequestContext, type WaitContext, authorOf } from './context.js';
import type { LogAdmission } from './logAdmission.js';
import type { Proposals } from './proposals.js';
import { loggedRequest, sessionOpening } from './requestScope.js';

interface LogParts {
  readonly node: Pick<RaftNode<CommandResult>, 'read' | 'isLeader'>;
  readonly gate: Pick<RevocationGate, 'propose'>;
  readonly router: Pick<
    LeaderRouter<CommandResult>,
    'propose' | 'read' | 'readAfterWrite' | 'requireLeading'
  >;
  readonly proposals: Proposals;
  readonly admission?: LogAdmission;
  /** Digits unique to this process, used as the prefix of the ids of its own sessions. */
  readonly ownDigits: string;
  /** The index of the last entry that this server has applied. */
  readonly lastApplied: () => number;
  readonly isRevoked?: (digest: string) => boolean;
  readonly levels?: Pick<Levels, 'requireUnfenced'>;
  /** Whether a peer's forwarded writes end sooner with an early commit. @default never */
  readonly gainsFromEarlyCommit?: (peer: NodeId) => boolean;
  /** For the ids of the sessions that clients open here: see `encodeOpenSession`. */
  readonly salt?: string;
}

type RoutedCommand = RoutedResult<CommandResult>;

/**
 * The entrance to the log for the services: every command and every linearizable read of a client passes through it.
 * Callers check permissions and arguments first. A step whose deadline has passed is not started. Each method fails with
 * a ServiceError, whose outcome says whether a write may have taken effect. A read checks the caller's token again once
 * this server has caught up, and a write names it to the leader's `RevocationGate`.
 */
export class ReplicatedLog {
  /** Assigns request ids to the writes of clients that send none. */
  private readonly sessions = new ClientSessions();
  private ownSessions = 0;

  constructor(private readonly parts: LogParts) {}

  /** Resolves when a read of this server's state is linearizable. Works on any server. */
  linearizableRead(context: WaitContext): Promise<unknown> {
    const { deadline, caller, whenElsewhere } = context;
    return this.unlessRevoked(
      waitFor(this.parts.router.read(deadline ?? TIMEOUT_MS, whenElsewhere), caller),
      context,
    );
  }

  /** @throws RevokedTokenError if this server knows that the caller's token is revoked */
  requireUnrevoked({ principal }: WaitContext): void {
    if (principal?.digest !== undefined && this.parts.isRevoked?.(principal.digest) === true)
      throw new RevokedTokenError();
  }

  private unlessRevoked(read: Promise<unknown>, context: WaitContext): Promise<unknown> {
    return context.principal?.digest === undefined ? read : read.then(() => this.requireUnrevoked(context));
  }

  /** A linearizable read for the answer to a write that has taken effect. It completes during a graceful shutdown. */
  readAfterWrite({ deadline, caller }: WaitContext): Promise<unknown> {
    return waitFor(this.parts.router.readAfterWrite(deadline ?? TIMEOUT_MS), caller);
  }

  /** Makes a change take effect once, on any server and across elections. @throws TooLargeError */
  propose(change: ClientChange, context: RequestContext): Promise<CommandResult> {
    const { deadline = new Deadline(TIMEOUT_MS), caller } = context;
    const propose = (): Promise<CommandResult> => this.proposeOnce(change, context, deadline);
    return unlessAbandoned(
      caller,
      () => this.parts.admission?.byKeys(change, caller, () => deadline.leftMs === 0, propose) ?? propose(),
    );
  }

  private async proposeOnce(
    change: ClientChange,
    context: RequestContext,
    deadline: Deadline,
  ): Promise<CommandResult> {
    const { caller, whenElsewhere } = context;
    const request = loggedRequest(context);
    const urgency = urgencyOf(change);
    let abandon = (): void => undefined;
    caller.onHangUp(() => abandon());
    const send = (id: RequestId, abandoned: () => void): Promise<RoutedCommand> | RoutedCommand =>
      whenReady(
        this.parts.proposals.textOf(commandOf(change, id), authorOf(context), { caller, deadline }),
        (text) => {
          const propose = (): Promise<RoutedCommand> => {
            const { promise, cancel } = this.parts.router.propose(
              text,
              deadline,
              whenElsewhere,
              urgency,
              tokensOf(context),
            );
            abandon = () => {
              cancel();
              abandoned();
            };
            return promise;
          };
          return (
            this.parts.admission?.byLength({ text, urgency }, caller, () => deadline.leftMs === 0, propose) ??
            propose()
          );
        },
      );
    if (request !== undefined) return resultOf(await send(request, () => undefined));
    const opening = { onHangUp: (cancel: () => void) => void (abandon = cancel) };
    const { sessions } = this;
    for (let isRefused = false; ; isRefused = true) {
      const call =
        sessions.begin() ??
        (isRefused
          ? sessions.beginIn(
              await this.openSession({ principal: UNRESTRICTED, deadline, caller: opening, whenElsewhere }),
            )
          : this.beginInImplicitSession());
      try {
        const routed = await send(call.request, () => call.end('used'));
        const isForgotten = routed.result === 'sessionExpired';
        call.end(isForgotten ? 'expired' : 'used');
        // If the session had expired before the first attempt, nothing was done: retry in a new session.
        if (!isForgotten || routed.repeated) return resultOf(routed);
      } catch (error) {
        call.end(isCertainlyNotDone(error) ? 'unused' : 'used');
        throw error;
      }
    }
  }

  /**
   * Proposes a short command without a request id, on any server. An election may put it into the log twice.
   * @param tokens the digests of all tokens, if the command serves several callers
   */
  async proposeIdempotent(
    command: Command,
    context: WaitContext,
    tokens = tokensOf(context),
  ): Promise<RoutedCommand> {
    const { deadline, caller, whenElsewhere } = context;
    const text = encodeCommand(command);
    return waitFor(
      this.parts.router.propose(text, deadline ?? TIMEOUT_MS, whenElsewhere, urgencyOf(command), tokens),
      caller,
    );
  }

  /** The id of a new session. An error has the outcome `notDone`, since an unknown session has no effect. */
  async openSession(context: RequestContext): Promise<string> {
    const { command, idIn } = sessionOpening(context, this.parts.salt);
    try {
      return idIn((await this.proposeIdempotent(command, context)).result);
    } catch (error) {
      throw error instanceof ServiceError ? asNotDone(error, 'no session was opened') : error;
    }
  }

  /** Waits until a leader is known. @throws ServiceError `notLeader` if the leader is another server */
  requireLeading({ deadline, caller }: WaitContext): Promise<unknown> {
    return waitFor(this.parts.router.requireLeading(deadline ?? TIMEOUT_MS), caller);
  }

  // The methods below work only on the leader, and wait without a limit, as the course assignment demands.

  /** @param follower the server on whose behalf the leader reads */
  readAsLeader(context: WaitContext, follower?: NodeId, confirmation?: ReadConfirmation): Promise<unknown> {
    return this.unlessRevoked(waitFor(this.parts.node.read(follower, confirmation), context.caller), context);
  }

  /** @throws TooLargeError */
  proposeAsLeader(
    command: Command,
    context: RequestContext,
    replyAfter?: ReplyAfter,
  ): Promise<CommandResult> {
    const { node, gate, proposals, admission } = this.parts;
    const urgency = urgencyOf(command);
    const { caller } = context;
    return unlessAbandoned(caller, () =>
      whenReady(proposals.textOf(command, authorOf(context), { caller }), (text) => {
        const propose = (): Promise<CommandResult> =>
          waitFor(gate.propose(text, replyAfter, urgency, tokensOf(context)), caller);
        return admission?.byLength({ text, urgency }, caller, () => !node.isLeader, propose) ?? propose();
      }),
    );
  }

  /**
   * Validates and proposes a command that a follower has forwarded.
   * @param deliver delays or drops the command if the link to that follower is cut on purpose
   * @throws InputError
   */
  proposeForwarded(
    text: string,
    from: NodeId,
    caller: Caller,
    deliver: (propose: () => Promise<CommandResult>) => Promise<CommandResult>,
    tokens?: readonly string[],
  ): Promise<CommandResult> | CommandResult {
    const { gate, proposals, levels, admission, gainsFromEarlyCommit } = this.parts;
    levels?.requireUnfenced(from);
    const replyAfter = gainsFromEarlyCommit?.(from) === true ? 'followerCommit' : 'commit';
    return unlessAbandoned(caller, () =>
      whenReady(proposals.forwarded(text, caller), (checked) => {
        const propose = (): Promise<CommandResult> =>
          waitFor(gate.propose(checked.text, replyAfter, checked.urgency, tokens), caller);
        // The follower ends the wait, by hanging up.
        return deliver(() => admission?.byLength(checked, caller, () => false, propose) ?? propose());
      }),
    );
  }

  /** For the leader's own short entries, such as expiries and timestamps, for which no client waits. */
  readonly proposeOwn = async (command: Command): Promise<CommandResult> =>
    this.parts.gate.propose(encodeCommand(command), 'commit', urgencyOf(command)).promise;

  /**
   * Begins a request that opens its own session, so that a write takes one entry. Only these session ids begin with 0.
   */
  private beginInImplicitSession(): NumberedCall {
    const { ownDigits, lastApplied } = this.parts;
    return this.sessions.beginIn(`0${ownDigits}${(this.ownSessions += 1)}`, lastApplied());
  }
}

function tokensOf({ principal }: WaitContext): readonly string[] | undefined {
  return principal?.digest === undefined ? undefined : [principal.digest];
}

/** See `Ticket.requireClient`. */
function unlessAbandoned<Result>(
  { ticket }: Caller,
  propose: () => Result | Promise<Result>,
): Promise<Result> {
  return ticket?.requireClient()?.then(propose) ?? Promise.resolve(propose());
}

/** @throws ServiceError when the command was refused for its request id */
function resultOf({ result, repeated }: RoutedCommand): CommandResult {
  if (result === 'sessionExpired' && repeated)
    throw new ServiceError('timedOut', 'it may have been done before its session expired');
  return requireKnown(result);
}

function isCertainlyNotDone(error: unknown): boolean {
  return error instanceof ServiceError ? error.outcome === 'notDone' : error instanceof InputError;
}
