// Reads files for `files` and `get`: by revision where the cluster can, and otherwise from the whole map.
import {
  ClientError,
  isUnsupported,
  MetadataClient,
  type FileInfo,
  type Moment,
  type RecordOf,
  type ServerStatus,
  type SurfStoreClient,
} from '../../client/index.js';
import { listRecords } from '../../protocol/pagedReads.js';
import { hasFeature } from '../../protocol/levels.js';
import { hashListToXml } from '../../protocol/hashListXml.js';
import type { ParsedValue } from '../../wire/xmlrpc/index.js';
import { FIND_MS } from './clusterArgument.js';
import type { Session } from './command.js';

type Files = Map<string, FileInfo>;

/** The files whose names begin with the prefix, tombstones included, as of one moment. */
export async function listFiles(
  session: Session<SurfStoreClient>,
  deadlineMs: number,
  prefix: string,
  at?: Moment,
): Promise<Files> {
  const all = await readFiles(session, deadlineMs, at, async (client) =>
    filesIn((await listRecords(client, { of: 'files', prefix, at })).records.values()),
  ).catch((error: unknown) => {
    // A limited token may not follow the feed of all files, but the map lists the files that it may read.
    if (prefix === '' && at === undefined && error instanceof ClientError && error.code === 'denied')
      return session.client.getFileInfoMap();
    throw error;
  });
  return prefix === '' ? all : new Map([...all].filter(([name]) => name.startsWith(prefix)));
}

export async function getFile(
  session: Session<SurfStoreClient>,
  deadlineMs: number,
  name: string,
  at?: Moment,
): Promise<FileInfo | undefined> {
  const files = await readFiles(session, deadlineMs, at, async (client) =>
    filesIn((await client.getRecords({ files: [name], at })).files),
  );
  return files.get(name);
}

/**
 * Below level 2 the whole map is preferred: other implementations of the assignment have nothing else, and a call by
 * revision would raise the level of an in-memory cluster. That is accepted only if the map cannot be read.
 */
async function readFiles(
  session: Session<SurfStoreClient>,
  deadlineMs: number,
  at: Moment | undefined,
  byRevision: (client: MetadataClient) => Promise<Files>,
): Promise<Files> {
  const { connection, client } = session;
  const { clusterLevel = 0, programLevel = 0 } =
    (await anyStatus(session, deadlineMs)) ??
    (await client.status((await client.findLeader()).id).catch(() => NO_LEVELS));
  const metadata = new MetadataClient(connection);
  if (at !== undefined || hasFeature(clusterLevel, 'revisions')) return byRevision(metadata);
  return client.getFileInfoMap().catch((error: unknown) => {
    if (!hasFeature(programLevel, 'revisions') || !(error instanceof ClientError) || error.code !== 'refused')
      throw error;
    return byRevision(metadata).catch((other: unknown) =>
      Promise.reject(isUnsupported(other) ? error : (other as Error)),
    );
  });
}

/** The first status of a server that knows a leader. The leader itself may be out of reach. */
export function anyStatus(
  { cluster, client }: Session<SurfStoreClient>,
  deadlineMs: number,
): Promise<ServerStatus | undefined> {
  const statuses = cluster.servers.map(async ({ id }) => {
    const status = await client.status(id, { deadlineMs: Math.min(deadlineMs, FIND_MS) });
    if (status.leader < 0) throw new Error(`server ${id} knows no leader`);
    return status;
  });
  return Promise.any(statuses).catch(() => undefined);
}

const NO_LEVELS = { clusterLevel: 0, programLevel: 0 };

function filesIn(records: Iterable<RecordOf<'files'>>): Files {
  const files: Files = new Map();
  for (const record of records)
    if (!('removed' in record))
      files.set(record.name, {
        version: record.version,
        hashList: hashListToXml(record.hashlist) as ParsedValue,
      });
  return files;
}
