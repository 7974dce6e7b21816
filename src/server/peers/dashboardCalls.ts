import {
  type XmlRpcClient,
  XmlRpcFault,
  XmlRpcTransportError,
  type ParsedValue,
} from '../../wire/xmlrpc/index.js';
import type { ServerSample, ShownLog } from '../../protocol/sample.js';
import { messageOf } from '../../util/errors.js';
import { unknownAddressText, type PeerClients } from './peerClient.js';

/** Timeout of a call to a peer. */
export const ANSWER_MS = 1_000;
/** How long a server may take for its restart check, which reads its whole log and snapshot. */
export const RESTART_CHECK_MS = 60_000;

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
    try {
      return readSample(await this.call(server, 'sample', withHistory ? [false, true] : []), server);
    } catch (error) {
      // Earlier versions record no history, and refuse the parameter.
      if (withHistory && error instanceof NoAnswerError && error.cause instanceof XmlRpcFault)
        return this.sampleOf(server);
      throw error;
    }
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

/** Messages for the error codes of the operating system. */
const reasons: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'the connection broke',
  ENOTFOUND: 'its name is not known',
};

/** A short reason for a failed call. It omits the address, which is always displayed next to it. */
export function reasonOf(error: unknown, timeoutMs = ANSWER_MS): string {
  if (error instanceof XmlRpcFault) return error.faultString;
  if (error instanceof XmlRpcTransportError && error.code === 'ETIMEDOUT')
    return `no answer within ${timeoutMs} ms`;
  const known = error instanceof XmlRpcTransportError ? reasons[error.code] : undefined;
  if (known !== undefined) return known;
  return error instanceof Error ? error.message.replace(/^\S+:\d+: /, '') : String(error);
}

const numbers = ['id', 'atMs', 'term', 'lastIndex', 'commitIndex', 'lastApplied', 'uptimeSeconds'] as const;
const lists = ['unreachableFrom', 'estranged', 'peers', 'elections'] as const;
const objects = ['waiting', 'readings'] as const;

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

/**
 * @param server the expected server id; undefined accepts any
 * @throws Error when the value is not a sample of that server, because another program or version listens there
 */
export function readSample(value: ParsedValue, server: number | undefined): ServerSample {
  const sample: Partial<Record<keyof ServerSample, unknown>> =
    typeof value === 'string' ? (JSON.parse(value) as ServerSample) : {};
  const isSample =
    numbers.every((name) => Number.isFinite(sample[name])) &&
    lists.every((name) => Array.isArray(sample[name])) &&
    objects.every((name) => typeof sample[name] === 'object' && sample[name] !== null) &&
    typeof sample.role === 'string' &&
    typeof sample.lifecycle === 'string' &&
    (server === undefined || sample.id === server);
  if (!isSample) throw new Error('its response is not a status sample: is it another version?');
  return sample as unknown as ServerSample;
}
