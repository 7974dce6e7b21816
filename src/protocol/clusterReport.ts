import type { NodeId } from '../raft/types.js';
import type { ParsedValue } from '../wire/xmlrpc/index.js';

/** What the status of a server says about its cluster. */
export interface ClusterReport {
  readonly id: NodeId;
  /** The cluster id; empty for a new data directory, and for a cluster in memory. */
  readonly cluster: string;
  readonly members: readonly NodeId[];
  /** Whether the members are those of a configuration, and not those of the server's cluster file. */
  readonly isConfigured: boolean;
  /** Whether the server has a data directory that holds at most the beginning of a bootstrap. */
  readonly isNew: boolean;
  readonly hasDirectory: boolean;
  readonly knowsLeader: boolean;
  readonly isRetired: boolean;
  readonly files: number;
  readonly keys: number;
  /** The size limit of a request. */
  readonly bodyBytesMax: number;
}

/** Reads an answer to `surfstore.status`; undefined for that of another implementation. */
export function clusterReportIn(status: ParsedValue): ClusterReport | undefined {
  if (!(status instanceof Map)) return undefined;
  const id = status.get('id');
  const cluster = status.get('cluster');
  const members = status.get('members');
  if (typeof id !== 'number' || typeof cluster !== 'string' || !Array.isArray(members)) return undefined;
  const isConfigured = Number(status.get('configurationIndex')) > 0;
  return {
    id,
    cluster,
    members: members.flatMap((member) => (member instanceof Map ? Number(member.get('id')) : [])),
    isConfigured,
    isNew:
      cluster === '' &&
      status.get('standing') === 'founder' &&
      (isConfigured || status.get('lastIndex') === 0),
    hasDirectory: status.get('standing') !== '',
    knowsLeader: Number(status.get('leader')) >= 0,
    isRetired: status.get('lifecycle') === 'replaced',
    files: Number(status.get('files')),
    keys: Number(status.get('keys')),
    bodyBytesMax: Number(status.get('bodyBytesMax')),
  };
}
