// Errors for a name that does not exist. Files and keys are separate name spaces, which new users tend to confuse.
import type { Client } from '../../client/index.js';
import { NOUNS } from '../../protocol/records.js';
import type { Scope } from '../../revert/plan.js';
import { CommandError, type Session } from './command.js';
import { anyStatus } from './fileListing.js';

/** A hint must not delay the error much. Other implementations may not support the call at all. */
const LIMITS = { deadlineMs: 2_000 };

/** @param kvCommand the command for a key that corresponds to the failed one */
export async function noSuchFile(
  { client }: Session,
  name: string,
  kvCommand: 'get' | 'delete',
): Promise<CommandError> {
  const value = await client.jsonKeys.get(name, LIMITS).catch(() => undefined);
  const hint = value === undefined ? '' : `, but there is a key of that name: use kv ${kvCommand}`;
  return new CommandError(`there is no file ${JSON.stringify(name)}${hint}`);
}

/** @param fileCommand the command for a file that corresponds to the failed one */
export async function noSuchKey(
  session: Session,
  key: string,
  fileCommand: 'cat' | 'rm',
): Promise<CommandError> {
  const isFile = ((await storedVersion(session, key)) ?? 0) > 0;
  const hint = isFile ? `, but that name has been used for a file: for files, use ${fileCommand}` : '';
  return new CommandError(`there is no key ${JSON.stringify(key)}${hint}`);
}

/**
 * The end of an error for a name or prefix that has no history, which says whether the other name space has one.
 * @param remedy how to run the command on the other name space
 */
export async function otherSpaceHint(
  client: Client,
  { of, name, isPrefix }: Pick<Scope, 'of' | 'name' | 'isPrefix'>,
  remedy: string,
): Promise<string> {
  const other = of === 'files' ? 'keys' : 'files';
  if (!(await hasHistory(client, { of: other, name, isPrefix }))) return `; for ${other}, ${remedy}`;
  return `; but the history has ${isPrefix ? `${other} with that prefix` : `a ${NOUNS[other]} of that name`}: ${remedy}`;
}

/** False also if the history cannot be read quickly. */
export async function hasHistory(
  client: Client,
  { of, name, isPrefix }: Pick<Scope, 'of' | 'name' | 'isPrefix'>,
): Promise<boolean> {
  const found = await (
    isPrefix
      ? client.call('getActivity', { of, prefix: name, limit: 1 }, LIMITS).then(({ bursts }) => bursts)
      : client.call('getVersions', { of, name, limit: 1 }, LIMITS).then(({ versions }) => versions)
  ).catch(() => []);
  return found.length > 0;
}

/** The version of a file on the leader if possible, for a message; undefined if it cannot be read quickly. */
export async function storedVersion(session: Session, name: string): Promise<number | undefined> {
  const { client } = session;
  const versionAt = (id: number): Promise<number> => client.fileMap.versionAt(id, name, LIMITS);
  try {
    const status = await anyStatus(session, LIMITS.deadlineMs);
    if (status === undefined) return await versionAt((await client.cluster.findLeader(LIMITS)).id);
    return await versionAt(status.leader).catch(() => versionAt(status.id));
  } catch {
    return undefined;
  }
}
