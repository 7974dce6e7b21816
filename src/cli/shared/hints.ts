// Errors for a name that does not exist. Files and keys are separate name spaces, which new users tend to confuse.
import { KeyValueClient, SurfStoreClient, type MetadataClient } from '../../client/index.js';
import type { ClusterConfig } from '../../config/clusterFile.js';
import { NOUNS } from '../../protocol/records.js';
import type { Scope } from '../../revert/plan.js';
import { CommandError } from './command.js';
import { anyStatus } from './fileListing.js';

/** A hint must not delay the error much. Other implementations may not support the call at all. */
const HINT_MS = 2_000;

/** @param kvCommand the command for a key that corresponds to the failed one */
export async function noSuchFile(
  { servers }: ClusterConfig,
  name: string,
  kvCommand: 'get' | 'delete',
): Promise<CommandError> {
  const client = new KeyValueClient({ servers, deadlineMs: HINT_MS, forwarding: true });
  const value = await client.get(name).catch(() => undefined);
  client.close();
  const hint = value === undefined ? '' : `, but there is a key of that name: use kv ${kvCommand}`;
  return new CommandError(`there is no file ${JSON.stringify(name)}${hint}`);
}

/** @param fileCommand the command for a file that corresponds to the failed one */
export async function noSuchKey(
  cluster: ClusterConfig,
  key: string,
  fileCommand: 'cat' | 'rm',
): Promise<CommandError> {
  const isFile = ((await storedVersion(cluster, key)) ?? 0) > 0;
  const hint = isFile ? `, but that name has been used for a file: for files, use ${fileCommand}` : '';
  return new CommandError(`there is no key ${JSON.stringify(key)}${hint}`);
}

/**
 * The end of an error for a name or prefix that has no history, which says whether the other name space has one.
 * @param remedy how to run the command on the other name space
 */
export async function otherSpaceHint(
  client: MetadataClient,
  { of, name, isPrefix }: Pick<Scope, 'of' | 'name' | 'isPrefix'>,
  remedy: string,
): Promise<string> {
  const [other, limits] = [of === 'files' ? 'keys' : 'files', { deadlineMs: HINT_MS }] as const;
  const found = await (
    isPrefix
      ? client.getActivity({ of: other, prefix: name, limit: 1 }, limits).then(({ bursts }) => bursts)
      : client.getVersions({ of: other, name, limit: 1 }, limits).then(({ versions }) => versions)
  ).catch(() => []);
  if (found.length === 0) return `; for ${other}, ${remedy}`;
  return `; but the history has ${isPrefix ? `${other} with that prefix` : `a ${NOUNS[other]} of that name`}: ${remedy}`;
}

/** The version of a file on the leader if possible, for a message; undefined if it cannot be read quickly. */
export async function storedVersion({ servers }: ClusterConfig, name: string): Promise<number | undefined> {
  const client = new SurfStoreClient({ servers, deadlineMs: HINT_MS });
  try {
    const status = await anyStatus({ cluster: { servers }, client }, HINT_MS);
    if (status === undefined) return await client.versionAt((await client.findLeader()).id, name);
    return await client.versionAt(status.leader, name).catch(() => client.versionAt(status.id, name));
  } catch {
    return undefined;
  } finally {
    client.close();
  }
}
