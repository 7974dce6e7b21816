import { InputError } from '../../protocol/inputError.js';
import { inSlices, whenReady } from '../../util/slices/inSlices.js';
import {
  errorKindOf,
  errorTable,
  RevokedTokenError,
  ServiceError,
  storeLimitIn,
} from '../../protocol/errors.js';
import { LeaderBusyError, type LeaderCalls, REFUSAL_MS } from '../../driver/leaderRouter.js';
import type { PendingCall } from '../../driver/pendingRequests.js';
import type { ReadConfirmation } from '../../raft/output.js';
import type { Urgency } from '../../driver/urgency.js';
import { hasAttachments } from '../../util/bytes/attachments.js';
import { partsOfText, SLICE_CHARS } from '../../util/slices/sliced.js';
import { isCommandResult, type CommandResult } from '../../protocol/command.js';
import {
  carriedByXml,
  FAULT_CODES,
  jsonAsXml,
  stringOfParts,
  XmlRpcFault,
  XmlRpcTransportError,
  type ParsedValue,
  type XmlRpcValue,
} from '../../wire/xmlrpc/index.js';
import { noRoom } from '../../wire/http/message.js';
import { TOO_MANY_REQUESTS } from '../../wire/ticket.js';
import type { BlockReport } from '../blocks/removalCheck.js';
import { reasonOf } from '../../health/sampleAnswers.js';
import { base64OfParts } from './frames.js';
import { confirmationHeaders } from './confirmationHeader.js';
import {
  LinkCutError,
  unknownAddressText,
  waitHeaders,
  type PeerClient,
  type PeerClients,
} from './peerClient.js';
import type { PeerState } from './peerWatch.js';
import { ProposalBatches } from './proposalBatches.js';
import { MISDIRECTED } from './recipient.js';
import { TOKEN_REVOKED, tokenHeaders } from './forwardedTokens.js';

const PING_MS = 300;
/** Longer than a peer waits for its backfill pass. */
const BLOCK_REPORT_MS = 4_000;
/** A listing waits this long for a silent member, which must be well within a client's time for one attempt. */
const TOKEN_REPORT_MS = 1_000;

/** Timeout of one attempt, after which the call is routed again: the leader may be partitioned without knowing it. */
const ATTEMPT_MS = 3_000;
/**
 * Long commands get a longer timeout, because a retry would double the work of a leader that is still busy with one.
 */
const CHARS_PER_MS = 256;

const OVERLOADED = `${errorTable.overloaded.word}: `;

type Send = (client: PeerClient) => PendingCall<ParsedValue>;

/** Forwards calls to the leader and pings peers, through XML-RPC. Forwarded calls use keep-alive connections. */
export class RpcLeaderCalls implements LeaderCalls<CommandResult> {
  private readonly batches = new WeakMap<PeerClient, ProposalBatches>();

  /**
   * @param self this server's id, which is sent with each call
   * @param pingMs a peer that takes longer to answer a ping is considered unreachable
   */
  constructor(
    private readonly self: number,
    private readonly peers: PeerClients,
    private readonly pingMs = PING_MS,
  ) {}

  propose(
    leader: number,
    command: string,
    waitMsMax = (): number => Infinity,
    urgency: Urgency = 'none',
    tokens?: readonly string[],
  ): PendingCall<CommandResult> {
    // The leader must give up first, because an attempt that times out leaves the outcome unknown.
    const waitMs = (): number => Math.min(waitMsMax(), ATTEMPT_MS - REFUSAL_MS);
    const binary = hasAttachments(command) ? base64OfParts([command]) : undefined;
    if (command.length <= SLICE_CHARS) {
      const params = [binary ?? carriedByXml(command), this.self];
      return this.forwardTo(leader, (client) =>
        // Single renewals could occupy all the urgent connections.
        urgency === 'batched'
          ? client.call('urgent', 'surfstore.propose', params, ATTEMPT_MS, tokenHeaders([tokens]))
          : this.batchesOf(client).propose(params, command.length, waitMs, tokens),
      );
    }
    let isCancelled = false;
    let cancel = (): void => void (isCancelled = true);
    const encoded = binary ?? whenReady(inSlices(jsonAsXml(partsOfText(command))), stringOfParts);
    const promise = Promise.resolve(encoded).then((xml) => {
      if (isCancelled) throw new ServiceError('noLeader', 'the call was given up');
      const timeoutMs = ATTEMPT_MS + Math.ceil(command.length / CHARS_PER_MS);
      const call = this.forwardTo(leader, (client) =>
        client.call('forwarded', 'surfstore.propose', [xml, this.self], timeoutMs, {
          ...waitHeaders(waitMs()),
          ...tokenHeaders([tokens]),
        }),
      );
      ({ cancel } = call);
      return call.promise;
    });
    return { promise, cancel: () => cancel() };
  }

  readIndex(leader: number, confirmation?: ReadConfirmation): PendingCall<number> {
    const readIndex = (value: ParsedValue): number => {
      const index = typeof value === 'bigint' ? Number(value) : value;
      if (typeof index !== 'number') throw new ServiceError('noLeader', `server ${leader} gave no index`);
      return index;
    };
    const headers = confirmationHeaders(confirmation);
    return this.ask(
      leader,
      (client) => client.call('urgent', 'surfstore.readIndex', [this.self], ATTEMPT_MS, headers),
      readIndex,
    );
  }

  /** Probes a peer over a new connection. An unknown id is reported as `silent`, because callers can send any id. */
  async stateOf(peer: number): Promise<PeerState> {
    const client = this.peers.get(peer);
    if (client === undefined) return 'silent';
    try {
      const isCrashed = await client.call('probe', 'surfstore.isCrashed', [], this.pingMs).promise;
      return isCrashed === true ? 'down' : 'up';
    } catch (error) {
      if (error instanceof XmlRpcFault) return 'up';
      return isRefusal(error) ? 'down' : 'silent';
    }
  }

  /** Whether a peer answers and has not been stopped by the `crash` hook. */
  pingPeer(peer: number): Promise<boolean> {
    const isUp = (isCrashed: ParsedValue): boolean => isCrashed === false;
    return this.call(peer, 'surfstore.isCrashed', [], this.pingMs, isUp).promise.catch(() => false);
  }

  /** Fetches a peer's `ReachabilityReport` as JSON. */
  reachedBy(peer: number, isInDoubt: boolean): Promise<string> {
    return this.call(peer, 'surfstore.reached', [isInDoubt], ATTEMPT_MS, String, 'identity').promise;
  }

  /** Fetches the lines of a peer's file of tokens, and their uses, as JSON. */
  tokenReportOf(peer: number): Promise<string> {
    return this.call(peer, 'surfstore.tokenReport', [], TOKEN_REPORT_MS, String, 'identity').promise;
  }

  /** Has a peer look for the blocks that it lacks. Never rejects. */
  async blockReportOf(peer: number): Promise<BlockReport> {
    const client = this.peers.get(peer);
    if (client === undefined) return { failure: unknownAddressText(peer) };
    try {
      const answer = await client.call('forwarded', 'surfstore.members', [true], BLOCK_REPORT_MS).promise;
      if (!(answer instanceof Map) || answer.get('server') !== peer)
        return { failure: 'another server has its address' };
      return { index: Number(answer.get('index')), hasAllBlocks: answer.get('hasAllBlocks') === true };
    } catch (error) {
      return { failure: reasonOf(error, BLOCK_REPORT_MS) };
    }
  }

  private batchesOf(client: PeerClient): ProposalBatches {
    const batches = this.batches.get(client) ?? new ProposalBatches(client, ATTEMPT_MS);
    this.batches.set(client, batches);
    return batches;
  }

  private forwardTo(leader: number, send: Send): PendingCall<CommandResult> {
    return this.ask(leader, send, (value) => {
      if (value === TOKEN_REVOKED) throw new RevokedTokenError();
      if (!isCommandResult(value)) throw new ServiceError('timedOut', `server ${leader} gave no result`);
      return value;
    });
  }

  private call<T>(
    server: number,
    methodName: string,
    params: readonly XmlRpcValue[],
    timeoutMs: number,
    read: (value: ParsedValue) => T,
    pool: 'urgent' | 'identity' = 'urgent',
  ): PendingCall<T> {
    return this.ask(server, (client) => client.call(pool, methodName, params, timeoutMs), read);
  }

  private ask<T>(server: number, send: Send, read: (value: ParsedValue) => T): PendingCall<T> {
    const client = this.peers.get(server);
    if (client === undefined) {
      const error = new ServiceError('noLeader', unknownAddressText(server));
      return { promise: Promise.reject(error), cancel: () => undefined };
    }
    const { promise, cancel } = send(client);
    return {
      promise: promise.then(read, (error: unknown) => Promise.reject(errorOf(server, error as Error))),
      cancel,
    };
  }
}

/** Whether the peer's host refused the connection (no process is listening) or reset it. */
function isRefusal(error: unknown): boolean {
  return error instanceof XmlRpcTransportError && ['ECONNREFUSED', 'ECONNRESET'].includes(error.code);
}

/**
 * Translates the error of a call that the leader rejected or did not answer. A fault that is not in the error table is
 * passed through unchanged, because a retry would fail in the same way. A busy leader shares its code with a full store,
 * so the texts of its refusals belong to the protocol between peers.
 */
function errorOf(leader: number, error: Error): Error {
  if (error instanceof LinkCutError) return new ServiceError('timedOut', error.message);
  if (error instanceof XmlRpcFault) {
    if (error.faultCode === FAULT_CODES.INVALID_PARAMS) return new InputError(error.faultString);
    const kind = errorKindOf(error.faultCode);
    if (kind === undefined) return error;
    const explanation = error.faultString.replace(`${errorTable[kind].word}: `, '');
    if (kind === 'overloaded' && explanation.startsWith(TOO_MANY_REQUESTS))
      return new LeaderBusyError(leader, explanation);
    return new ServiceError(
      kind,
      explanation,
      null,
      kind === 'overloaded' ? storeLimitIn(explanation) : undefined,
    );
  }
  // A proxy's 503 would not prove that nothing was done, so only a server's own two pages count.
  const page = error.message.split('HTTP status 503: ')[1] ?? '';
  if (page === noRoom.reason || page.startsWith(OVERLOADED))
    return new LeaderBusyError(leader, page.replace(OVERLOADED, ''));
  const wasSent = !(error instanceof XmlRpcTransportError) || (error.sent && error.status !== MISDIRECTED);
  const explanation = `server ${leader} does not answer: ${error.message}`;
  return new ServiceError(wasSent ? 'timedOut' : 'noLeader', explanation);
}
