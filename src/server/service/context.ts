import { Deadline } from '../../driver/deadline.js';
import type { WhenElsewhere } from '../../driver/leaderRouter.js';
import type { Caller as HangUps } from '../../driver/pendingRequests.js';
import type { Principal } from '../../config/tokensFile.js';
import { ANONYMOUS } from '../../protocol/authors.js';
import { type RequestId, TIMEOUT_MS } from '../../protocol/command.js';
import { inSlices } from '../../util/slices/inSlices.js';
import { checkingEachSlice, type Sliced } from '../../util/slices/sliced.js';
import type { Ticket } from '../../wire/ticket.js';
import { type AuthorText, encodeAuthor } from '../stateMachine/entry/author.js';

/** The source of a call. The server's own short calls have no ticket. */
export interface Caller extends HangUps {
  readonly ticket?: Ticket;
}

/** How long, and for whom, a call waits for the log. */
export interface WaitContext {
  readonly caller: Caller;
  /**
   * Bounds the whole call. Without a deadline, each wait for a majority is limited to `TIMEOUT_MS`, except that the
   * calls of the course assignment wait on the leader without a limit.
   */
  readonly deadline?: Deadline | undefined;
  /** What a server does that is not the leader. @default 'forward' */
  readonly whenElsewhere?: WhenElsewhere | undefined;
  /** If its token is revoked, reads and writes fail. */
  readonly principal?: Pick<Principal, 'digest'> | undefined;
}

/** What a transport passes to every operation, besides the operation's own arguments. */
export interface RequestContext extends WaitContext {
  readonly principal: Principal;
  /** With a request id, a write takes effect once however often it is sent. */
  readonly request?: RequestId | undefined;
  /** The client's claim, which the history keeps beside the author. */
  readonly note?: string | undefined;
  /** Adds a warning to the answer of a read, if the transport can carry one. */
  readonly warn?: (text: string) => void;
}

export const NEVER_HANGS_UP: Caller = { onHangUp: () => undefined };

/** The deadline of a call that has been admitted. A timeout that the client has named includes the wait for memory. */
export function deadlineOf({ ticket }: Caller, timeoutMs: number | undefined): Deadline {
  return timeoutMs === undefined
    ? new Deadline(TIMEOUT_MS)
    : new Deadline(timeoutMs).spend(ticket?.waitedMs ?? 0);
}

/** As {@link Ticket.run}, for any caller. */
export function runJob<Result>(
  { ticket }: Caller,
  work: Sliced<Result>,
  check?: () => void,
): Result | Promise<Result> {
  return ticket === undefined
    ? inSlices(check ? checkingEachSlice(work, check) : work)
    : ticket.run(work, check);
}

/** For the steps of a long call. They run to their end, and leave no listeners on the call's own caller. */
export function detached({ principal, note }: RequestContext): RequestContext {
  return { principal, note, caller: NEVER_HANGS_UP };
}

const authorTexts = new WeakMap<object, AuthorText>();

/** The author of a call's commands; undefined for an anonymous caller without a note, whose commands name none. */
export function authorOf({ principal: { author }, note }: RequestContext): AuthorText | undefined {
  if (note !== undefined) return encodeAuthor({ author: author ?? ANONYMOUS, note });
  if (author !== undefined && !authorTexts.has(author)) authorTexts.set(author, encodeAuthor({ author }));
  return author && authorTexts.get(author);
}

/** For the transfer of contents, whose duration depends on their size and does not count towards the deadline. */
export function untimed<T>(transfer: Promise<T>, { deadline }: WaitContext): Promise<T> {
  return deadline?.excluding(transfer) ?? transfer;
}
