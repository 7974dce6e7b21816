// Reads the answers of servers to a health check, whether a peer or a command has asked.
import { NO_SAMPLE, type ServerSample } from '../protocol/sample.js';
import { XmlRpcFault, XmlRpcTransportError, type ParsedValue } from '../wire/xmlrpc/index.js';

/** Timeout of a request for a sample or a status. */
export const ANSWER_MS = 1_000;
/** How long a server may take for its restart check, which reads its whole log and snapshot. */
export const RESTART_CHECK_MS = 60_000;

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
const objects = ['waiting', 'readings', 'memory', 'concerns'] as const;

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
  if (!isSample) throw new Error(NO_SAMPLE);
  return sample as unknown as ServerSample;
}
