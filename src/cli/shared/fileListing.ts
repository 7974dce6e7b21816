// Reads files for `files` and `get`: by revision, or from the whole map of another implementation of the assignment.
import {
  ClientError,
  type FileInfo,
  type Moment,
  type RecordOf,
  type ServerStatus,
  type Client,
} from '../../client/index.js';
import { listRecords } from '../../protocol/pagedReads.js';
import { hashListToXml } from '../../protocol/hashListXml.js';
import type { ParsedValue } from '../../wire/xmlrpc/index.js';
import { FIND_MS } from './clusterArgument.js';
import type { Session } from './command.js';

type Files = Map<string, FileInfo>;

/** The files whose names begin with the prefix, tombstones included, as of one moment. */
export async function listFiles(
  session: Session,
  deadlineMs: number,
  prefix: string,
  at?: Moment,
): Promise<Files> {
  const all = await readFiles(session, deadlineMs, at, async (client) =>
    filesIn((await listRecords(client.records, { of: 'files', prefix, at })).records.values()),
  ).catch((error: unknown) => {
    // A limited token may not follow the feed of all files, but the map lists the files that it may read.
    if (prefix === '' && at === undefined && error instanceof ClientError && error.code === 'denied')
      return session.client.fileMap.getFileInfoMap();
    throw error;
  });
  return prefix === '' ? all : new Map([...all].filter(([name]) => name.startsWith(prefix)));
}

export async function getFile(
  session: Session,
  deadlineMs: number,
  name: string,
  at?: Moment,
): Promise<FileInfo | undefined> {
  const files = await readFiles(session, deadlineMs, at, async (client) =>
    filesIn((await client.call('getRecords', { files: [name], at })).files),
  );
  return files.get(name);
}

/** Other implementations of the assignment have no status, and only the whole map. */
async function readFiles(
  session: Session,
  deadlineMs: number,
  at: Moment | undefined,
  byRevision: (client: Client) => Promise<Files>,
): Promise<Files> {
  const { client } = session;
  const status =
    (await anyStatus(session, deadlineMs)) ??
    (await client.cluster.status((await client.cluster.findLeader()).id).catch(() => undefined));
  if (status === undefined && at === undefined) return client.fileMap.getFileInfoMap();
  return byRevision(client);
}

/** The first status of a server that knows a leader. The leader itself may be out of reach. */
export function anyStatus(
  { cluster, client }: Session,
  deadlineMs: number,
): Promise<ServerStatus | undefined> {
  const statuses = cluster.servers.map(async ({ id }) => {
    const status = await client.cluster.status(id, { deadlineMs: Math.min(deadlineMs, FIND_MS) });
    if (status.leader < 0) throw new Error(`server ${id} knows no leader`);
    return status;
  });
  return Promise.any(statuses).catch(() => undefined);
}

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
