import type { PendingCall } from '../../driver/pendingRequests.js';
import { SLICE_CHARS } from '../../util/slices/sliced.js';
import {
  XmlRpcFault,
  XmlRpcTransportError,
  type ParsedValue,
  type XmlRpcValue,
} from '../../wire/xmlrpc/index.js';
import { type PeerClient, waitHeaders } from './peerClient.js';
import { tokenHeaders } from './forwardedTokens.js';

/** After this time, the held commands join the pool's queue, so that the pool opens another connection when it may. */
const HOLD_MS_MAX = 50;
/** Commands wait for returning clients for a third of the time that the last request took, and at most this long. */
const GATHER_MS_MAX = 3;
const BATCH_COMMANDS_MAX = 100;
const BATCH_CHARS_MAX = 4 * SLICE_CHARS;
/** After the leader has refused a batch, commands are sent one by one for this time. */
const UNBATCHED_MS = 5_000;
/** The HTTP statuses for a body that is too long for the leader's limit, or for its free memory. */
const BODY_REFUSALS: readonly unknown[] = [413, 503];

interface Proposal {
  readonly params: readonly XmlRpcValue[];
  readonly chars: number;
  readonly waitMsMax: () => number;
  readonly tokens: readonly string[] | undefined;
  readonly resolve: (result: ParsedValue) => void;
  readonly reject: (error: unknown) => void;
  cancel: () => void;
}

/**
 * Forwards short commands to one leader. The commands of one event-loop iteration share a request. A connection carries
 * one request at a time, and TLS connections are opened slowly, so commands that would have to wait for a connection are
 * held and then share a request too. So do the clients of one answer, if they return promptly: the leader's group waits
 * for them anyway, and a request costs as much as several commands.
 */
export class ProposalBatches {
  private readonly held = new Set<Proposal>();
  private timer: NodeJS.Timeout | undefined;
  private unbatchedUntil = 0;
  private endOfTurn: NodeJS.Immediate | undefined;
  /** The clients that have been answered since the last request, until when they are expected, and the wait for them. */
  private returning = { clients: 0, untilMs: 0, waitMs: 0 };
  private gathering: NodeJS.Timeout | undefined;

  constructor(
    private readonly leader: Pick<PeerClient, 'call' | 'wouldWait'>,
    private readonly timeoutMs: number,
  ) {}

  /**
   * Has the outcome of a call of `surfstore.propose` with these parameters. A canceled call may never settle.
   * @param chars the length of the command
   * @param waitMsMax how long it may still wait for memory on the leader
   */
  propose(
    params: readonly XmlRpcValue[],
    chars: number,
    waitMsMax = (): number => this.timeoutMs,
    tokens?: readonly string[],
  ): PendingCall<ParsedValue> {
    let proposal: Proposal;
    const promise = new Promise<ParsedValue>((resolve, reject) => {
      proposal = {
        params,
        chars,
        waitMsMax,
        tokens,
        resolve,
        reject,
        cancel: () => void this.held.delete(proposal),
      };
      if (performance.now() < this.unbatchedUntil) this.sendAlone(proposal);
      else this.held.add(proposal);
    });
    this.endOfTurn ??= setImmediate(() => {
      this.endOfTurn = undefined;
      this.sendUnlessGathering();
    });
    return { promise, cancel: () => proposal.cancel() };
  }

  private sendUnlessGathering(): void {
    const { clients, untilMs, waitMs } = this.returning;
    if (this.held.size === 0) return;
    if (this.held.size < clients && waitMs > 0 && performance.now() < untilMs)
      this.gathering ??= setTimeout(this.sendUnlessWaiting, waitMs);
    else this.sendUnlessWaiting();
  }

  private readonly sendUnlessWaiting = (): void => {
    clearTimeout(this.gathering);
    this.gathering = undefined;
    this.returning.clients = 0;
    if (this.held.size === 0) return;
    if (this.leader.wouldWait('forwarded')) this.timer ??= setTimeout(() => this.sendHeld(), HOLD_MS_MAX);
    else this.sendHeld();
  };

  private sendHeld(): void {
    clearTimeout(this.timer);
    this.timer = undefined;
    while (this.held.size > 0) {
      const batch: Proposal[] = [];
      let chars = 0;
      for (const proposal of this.held) {
        chars += proposal.chars;
        if (batch.length === BATCH_COMMANDS_MAX || (batch.length > 0 && chars > BATCH_CHARS_MAX)) break;
        this.held.delete(proposal);
        batch.push(proposal);
      }
      if (batch.length > 1) this.sendTogether(batch);
      else for (const proposal of batch) this.sendAlone(proposal);
    }
  }

  private sendAlone(proposal: Proposal): void {
    const { promise, cancel } = this.call('surfstore.propose', proposal.params, [proposal]);
    proposal.cancel = cancel;
    promise.then(proposal.resolve, proposal.reject);
  }

  private sendTogether(batch: readonly Proposal[]): void {
    const { promise, cancel } = this.call('surfstore.proposeAll', [batch.map(({ params }) => params)], batch);
    const open = new Set(batch);
    for (const proposal of batch)
      proposal.cancel = () => {
        if (open.delete(proposal) && open.size === 0) cancel();
      };
    promise.then(
      (results) => batch.forEach((each, at) => settle(each, Array.isArray(results) ? results[at] : null)),
      (error: unknown) => {
        const isRefused = refusesBatch(error);
        if (isRefused) this.unbatchedUntil = performance.now() + UNBATCHED_MS;
        for (const proposal of open)
          if (isRefused) this.sendAlone(proposal);
          else proposal.reject(error);
      },
    );
  }

  private call(
    method: string,
    params: readonly XmlRpcValue[],
    proposals: readonly Proposal[],
  ): PendingCall<ParsedValue> {
    const waitMsMax = Math.min(...proposals.map((proposal) => proposal.waitMsMax()));
    const call = this.leader.call('forwarded', method, params, this.timeoutMs, {
      ...waitHeaders(waitMsMax),
      ...tokenHeaders(proposals.map(({ tokens }) => tokens)),
    });
    const sentAtMs = performance.now();
    call.promise.then(() => {
      const nowMs = performance.now();
      const tookMs = nowMs - sentAtMs;
      const clients = this.returning.clients + proposals.length;
      const waitMs = Math.min(Math.floor(tookMs / 3), GATHER_MS_MAX);
      this.returning = { clients, untilMs: nowMs + tookMs, waitMs };
      // Commands that have waited for this connection need not wait again.
      if (this.timer !== undefined) this.sendUnlessWaiting();
    }, this.sendUnlessWaiting);
    return call;
  }
}

/** @param outcome as `system.multicall` gives it: an array with the result, or the struct of a fault */
function settle({ resolve, reject }: Proposal, outcome: ParsedValue | undefined): void {
  const [code, text] = outcome instanceof Map ? [outcome.get('faultCode'), outcome.get('faultString')] : [];
  if (typeof code === 'number' && typeof text === 'string') reject(new XmlRpcFault(code, text));
  else resolve((Array.isArray(outcome) ? outcome[0] : null) ?? null);
}

/** Whether the leader accepts only shorter requests. It has proposed nothing. */
function refusesBatch(error: unknown): boolean {
  return error instanceof XmlRpcTransportError && BODY_REFUSALS.includes(error.status);
}
