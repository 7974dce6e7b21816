// An address may lead to the wrong server, for example while names still resolve to the IP addresses from before a
// restart. So requests between servers name their recipient: Raft messages in their body, all others in a header.
import type { NodeId } from '../../raft/types.js';
import type { Refusal, ServerRequest } from '../../wire/http/message.js';
import type { Members } from './members.js';

/** `ID` or `ID CLUSTER`. Clients do not send it. */
const RECIPIENT_HEADER = 'surfstore-recipient';

/** 421 Misdirected Request (RFC 9110, section 15.5.20). The request had no effect. */
export const MISDIRECTED = 421;

export interface Recipient {
  readonly id: NodeId;
  /** The cluster id; null for a new data directory, and in memory. */
  readonly cluster: () => string | null;
}

export function clusterIdOf({ configuration }: Pick<Members, 'configuration'>): string | null {
  return configuration.index === 0 ? null : configuration.cluster;
}

/** The header that names a recipient. It is evaluated for each request, because the cluster id is learned later. */
export function headersFor(
  id: NodeId,
  cluster: Recipient['cluster'] = () => null,
  others: Readonly<Record<string, string>> = {},
): Readonly<Record<string, string>> {
  return {
    ...others,
    get [RECIPIENT_HEADER]() {
      return `${id} ${cluster() ?? ''}`.trim();
    },
  };
}

export function namesRecipient(headers: ServerRequest['headers']): boolean {
  return headers[RECIPIENT_HEADER] !== undefined;
}

/** Refuses a request that names another recipient than this server. */
export function wrongRecipient({ headers }: ServerRequest, self: Recipient): Refusal | undefined {
  const named = headers[RECIPIENT_HEADER];
  if (named === undefined) return undefined;
  const [id, cluster] = String(named).split(' ');
  if (id !== String(self.id)) return { status: MISDIRECTED, reason: wrongAddressText(`server ${self.id}`) };
  if (cluster === undefined || (self.cluster() ?? cluster) === cluster) return undefined;
  return { status: MISDIRECTED, reason: wrongAddressText('a server of another cluster') };
}

export function wrongAddressText(found: string): string {
  return `its address leads to ${found}: check the cluster file, and what the host name resolves to`;
}
