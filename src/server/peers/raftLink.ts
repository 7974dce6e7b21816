import { errorTable } from '../../protocol/errors.js';
import type { RequestMessage, ResponseMessage } from '../../raft/types.js';
import { messageOf } from '../../util/errors.js';
import {
  FAULT_CODES,
  XmlRpcFault,
  XmlRpcTransportError,
  type ParsedValue,
  type PendingRequest,
  type PrebuiltXml,
  type XmlRpcClient,
} from '../../wire/xmlrpc/index.js';
import { encodeRequest } from './frames.js';
import { decodeResponse } from './messageCodec.js';
import { LinkSpeed, type SendOutcome } from '../../driver/transport.js';

/** The method that carries each kind of request; its only parameter is the message. */
export const methodOfRequest = {
  preVote: 'surfstore.requestVote',
  requestVote: 'surfstore.requestVote',
  appendEntries: 'surfstore.appendEntries',
  heartbeat: 'surfstore.appendEntries',
  installSnapshot: 'surfstore.installSnapshot',
} as const satisfies Record<RequestMessage['type'], string>;

/** How long a response is still accepted after its timeout, and how many such requests may stay open per peer. */
const LATE_MS = 10_000;
const LATE_MAX = 4;

/** Requests whose response is still useful after the timeout. */
const lateTypes: ReadonlySet<RequestMessage['type']> = new Set([
  'requestVote',
  'appendEntries',
  'installSnapshot',
]);

/**
 * Requests that are retried once, immediately, when their connection breaks. Networks and peers close connections for
 * many reasons, and a follower that misses two heartbeats may let another server become leader. These requests are
 * idempotent (Raft paper, section 5.3).
 */
const repeatedTypes: ReadonlySet<RequestMessage['type']> = new Set([
  'preVote',
  'requestVote',
  'appendEntries',
  'heartbeat',
]);

/** A request that has neither been answered nor timed out. */
interface OpenRequest {
  call: PendingRequest | undefined;
  readonly startTimer: () => void;
}

/**
 * Sends Raft messages to one peer, and knows the speed of the link. Concurrent appends are pipelined on one connection, so
 * that they arrive in their order.
 */
export class RaftLink {
  private readonly speed = new LinkSpeed();
  /** Abort functions of the requests that have timed out but are still open, oldest first. */
  private readonly late = new Set<() => void>();
  /** Oldest first. Only the oldest has a running timer, because the others wait behind it. */
  private readonly appends: OpenRequest[] = [];
  /** Settles when the last long append has been posted, which later appends must not overtake. */
  private encodingAppend: Promise<void> | undefined;

  /** @param reconnect called after an answer that may have come from the wrong server */
  constructor(
    private readonly client: XmlRpcClient,
    private readonly reconnect: () => void,
  ) {}

  send(
    request: RequestMessage,
    timeoutMs: number,
    done: (outcome: SendOutcome) => void,
    onLate: (response: ResponseMessage) => void,
  ): () => void {
    const isAppend = request.type === 'appendEntries';
    const xml = encodeRequest(request);
    const message = (isAppend ? this.encodingAppend?.then(() => xml) : undefined) ?? xml;
    if (!(message instanceof Promise)) return this.post(request, message, timeoutMs, done, onLate);
    let isGivenUp = false;
    let giveUp = (): void => void (isGivenUp = true);
    const posted = message.then((encoded) => {
      if (this.encodingAppend === posted) this.encodingAppend = undefined;
      if (!isGivenUp) giveUp = this.post(request, encoded, timeoutMs, done, onLate);
    });
    if (isAppend) this.encodingAppend = posted;
    return () => giveUp();
  }

  private post(
    request: RequestMessage,
    message: string | PrebuiltXml,
    timeoutMs: number,
    done: (outcome: SendOutcome) => void,
    onLate: (response: ResponseMessage) => void,
  ): () => void {
    const bytes = sizeOf(message);
    let startedAt = performance.now();
    let state: 'open' | 'late' | 'ended' = 'open';
    let timer: NodeJS.Timeout | undefined;
    let following: readonly PendingRequest[] = [];
    const attempt = (mayRepeat: boolean): void => {
      const after = this.appends[this.appends.indexOf(open) - 1]?.call;
      open.call = this.client.request(methodOfRequest[request.type], [message], { after }, (error, value) => {
        if (mayRepeat && state === 'open' && isBroken(error)) attempt(false);
        else ended(error, value);
      });
    };
    const ended = (error: Error | null, value: ParsedValue | undefined): void => {
      const before = state;
      end();
      if (before === 'ended') return;
      const outcome = error === null ? readAnswer(request, value) : { failure: reasonOf(error) };
      if (mayBeFromWrongServer(error, outcome)) this.reconnect();
      if (before === 'open') {
        if ('response' in outcome) this.speed.answered(bytes, performance.now() - startedAt);
        done(outcome);
      } else if ('response' in outcome) onLate(outcome.response);
    };
    const timedOut = (allowedMs: number): void => {
      this.speed.timedOut(bytes);
      // A large request is aborted, because the rest of its upload would only delay the next attempt.
      if (lateTypes.has(request.type) && !LinkSpeed.isLarge(bytes)) {
        state = 'late';
        following = this.takeCallsBehind(open);
        this.dequeue(open);
        this.addLate(giveUp);
        timer = setTimeout(giveUp, LATE_MS);
      } else giveUp();
      done({ failure: `no response within ${allowedMs} ms` });
    };
    const startTimer = (): void => {
      const allowedMs = timeoutMs + this.speed.allowanceMs(bytes);
      startedAt = performance.now();
      timer = setTimeout(timedOut, allowedMs, allowedMs);
    };
    const end = (): void => {
      state = 'ended';
      clearTimeout(timer);
      this.dequeue(open);
      this.late.delete(giveUp);
      for (const call of following) call.abort();
    };
    const giveUp = (): void => {
      end();
      open.call?.abort();
    };
    const open: OpenRequest = { call: undefined, startTimer };
    const isQueued = request.type === 'appendEntries' && this.appends.push(open) > 1;
    attempt(repeatedTypes.has(request.type));
    if (!isQueued) startTimer();
    return giveUp;
  }

  /**
   * The appends behind one that has timed out are given up. Aborting them would close the connection on which its late
   * response arrives, so it takes their calls over, and aborts them at its own end.
   */
  private takeCallsBehind(late: OpenRequest): PendingRequest[] {
    if (late !== this.appends[0]) return [];
    const behind = this.appends.slice(1);
    const calls = behind.flatMap(({ call }) => call ?? []);
    for (const append of behind) append.call = undefined;
    return calls;
  }

  private dequeue(append: OpenRequest): void {
    const position = this.appends.indexOf(append);
    if (position >= 0) this.appends.splice(position, 1);
    if (position === 0) this.appends[0]?.startTimer();
  }

  disconnect(): void {
    for (const giveUp of [...this.late]) giveUp();
    this.client.closeIdle();
  }

  close(): void {
    for (const giveUp of [...this.late]) giveUp();
    this.client.close();
  }

  private addLate(giveUp: () => void): void {
    this.late.add(giveUp);
    const [oldest] = this.late;
    if (this.late.size > LATE_MAX) oldest?.();
  }
}

/** Whether an established connection broke before the response arrived. */
function isBroken(error: Error | null): boolean {
  return error instanceof XmlRpcTransportError && (error.code === 'ECONNRESET' || error.code === 'EPIPE');
}

/** Covers other servers of this cluster, servers of other clusters, and other programs. */
function mayBeFromWrongServer(error: Error | null, outcome: SendOutcome): boolean {
  if (error === null) return 'failure' in outcome || outcome.response.type === 'refusal';
  if (error instanceof XmlRpcTransportError) return error.code === 'EHTTP' || error.code === 'EPROTO';
  return error instanceof XmlRpcFault && WRONG_SERVER_FAULTS.includes(error.faultCode);
}

const WRONG_SERVER_FAULTS: readonly number[] = [
  FAULT_CODES.INVALID_REQUEST,
  FAULT_CODES.METHOD_NOT_FOUND,
  errorTable.notAllowed.code,
];

/** The approximate size of a message in bytes. */
function sizeOf(message: string | PrebuiltXml): number {
  return typeof message === 'string' ? message.length : message.bytes;
}

function readAnswer(request: RequestMessage, value: ParsedValue | undefined): SendOutcome {
  if (typeof value !== 'string') return { failure: 'the answer is not a string' };
  try {
    const response = decodeResponse(value);
    if (response.type !== 'refusal' && response.type !== `${request.type}Response`)
      return { failure: 'the response is of the wrong type' };
    if (response.from !== request.to || response.to !== request.from) {
      return { failure: 'the response has the wrong sender or recipient' };
    }
    return { response };
  } catch (error) {
    return { failure: `the answer is not a message: ${reasonOf(error)}` };
  }
}

function reasonOf(error: unknown): string {
  return error instanceof XmlRpcFault ? error.faultString : messageOf(error);
}
