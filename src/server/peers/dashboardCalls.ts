import { type XmlRpcClient, XmlRpcTransportError, type ParsedValue } from '../../wire/xmlrpc/index.js';
import type { ServerSample, ShownLog } from '../../protocol/sample.js';
import { messageOf } from '../../util/errors.js';
import { unknownAddressText, type PeerClients } from './peerClient.js';
import { ANSWER_MS, RESTART_CHECK_MS, reasonOf, readSample } from '../../health/sampleAnswers.js';

/** A peer did not answer. The message gives the reason in a few words. */
export class NoAnswerError extends Error {
  override readonly name = 'NoAnswerError';

  /** @param isSilent true for a timeout, which may be transient; false for a definite failure */
  constructor(
    message: string,
    readonly isSilent: boolean,
    options?: ErrorOptions,
  ) {
    super(message, options);
  }
}

/** Calls the other servers on behalf of the dashboard and of health checks, through the clients' XML-RPC API. */
export class DashboardCalls {
  private readonly inFlight = new Map<string, Promise<ParsedValue>>();

  constructor(private readonly peers: PeerClients) {}

  /** @throws NoAnswerError */
  async call(
    server: number,
    method: string,
    params: readonly (boolean | readonly number[])[] = [],
    timeoutMs = ANSWER_MS,
  ): Promise<ParsedValue> {
    try {
      return await this.clientOf(server).call(
        `surfstore.${method}`,
        params.map((param) => (typeof param === 'boolean' ? param : [...param])),
        { timeoutMs },
      );
    } catch (error) {
      const isSilent = error instanceof XmlRpcTransportError && error.code === 'ETIMEDOUT';
      throw new NoAnswerError(reasonOf(error, timeoutMs), isSilent, { cause: error });
    }
  }

  async sampleOf(server: number, withHistory = false): Promise<ServerSample> {
    return readSample(await this.call(server, 'sample', withHistory ? [false, true] : []), server);
  }

  /** A peer's sample as JSON, or `{failure}`, for a client that cannot reach the peer. */
  relayedSample(server: number, checksRestart: boolean): Promise<string> {
    const sample = checksRestart
      ? this.sharedCall(server, 'sample', [true], RESTART_CHECK_MS)
      : this.sharedCall(server, 'sample');
    return sample.then(String, (error: unknown) => JSON.stringify({ failure: messageOf(error) }));
  }

  /** Undefined if the peer answers. */
  whyUnreachable(server: number): Promise<string | undefined> {
    return this.sharedCall(server, 'ping').then(() => undefined, messageOf);
  }

  async logOf(server: number): Promise<ShownLog> {
    return readLog(await this.call(server, 'logTail'), server);
  }

  /** Concurrent callers share one call, so that any number of them occupy one connection. */
  private sharedCall(...args: Parameters<DashboardCalls['call']>): Promise<ParsedValue> {
    const key = JSON.stringify(args);
    const call = this.inFlight.get(key) ?? this.call(...args).finally(() => this.inFlight.delete(key));
    this.inFlight.set(key, call);
    return call;
  }

  private clientOf(server: number): XmlRpcClient {
    const peer = this.peers.get(server);
    if (peer === undefined) throw new Error(unknownAddressText(server));
    return peer.dashboard;
  }
}

/** @throws Error when the value is not the log tail of the given server */
function readLog(value: ParsedValue, server: number): ShownLog {
  const log: Partial<Record<keyof ShownLog, unknown>> =
    typeof value === 'string' ? (JSON.parse(value) as ShownLog) : {};
  const { id, term, commitIndex, entries, base, unreachableFrom } = log;
  const isLog =
    id === server &&
    [term, commitIndex].every(Number.isSafeInteger) &&
    Array.isArray(entries) &&
    Array.isArray(unreachableFrom) &&
    typeof base === 'object' &&
    base !== null;
  if (!isLog) throw new Error('its response is not a log tail: is it another version?');
  return log as unknown as ShownLog;
}
