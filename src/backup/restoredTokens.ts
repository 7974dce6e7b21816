// The tokens of a restored or recovered cluster. An earlier moment must not undo a revocation, or lock out the clients of
// today, so the table does not follow the moment.
import { dirname, join } from 'node:path';
import { realpath } from 'node:fs/promises';
import { BackupError } from '../protocol/backupFormat.js';
import type { TokenTable } from '../server/stateMachine/tokenTable.js';
import { pushAll } from '../util/arrays.js';
import { codeOf, messageOf } from '../util/errors.js';
import { counted } from '../util/format.js';
import type { FoundBackup } from './backupAt.js';
import { listBackups } from './listedBackups.js';
import { readFollowedTokens, readTokens, type SavedTokens } from './savedTokens.js';

type Warn = (text: string) => void;
type Position = SavedTokens['header'];

/**
 * Gives the state the newest table in the directory of its backup, and the revocations of all later tables. The table of
 * another cluster grants nothing, unless that cluster descends from this one, which shows in a common digest.
 *
 * @returns the file and the moment of that table
 */
export async function adoptNewestTokens(backup: FoundBackup, warn: Warn): Promise<SavedTokens> {
  const { file, state } = backup;
  const own = { file, header: 'period' in backup ? backup.baseHeader : backup.header, table: state.tokens };
  const later = await laterTables(own, (problem) =>
    warn(`warning: the newest tokens and revocations may be missing, because ${problem}`),
  );
  let newest: SavedTokens = own;
  for (const each of later)
    if (each.header.cluster === newest.header.cluster || sharesDigest(each.table, newest.table))
      newest = each;
  const skipped = later.findLast(({ table }) => !table.isEmpty);
  if (skipped !== undefined && compare(skipped.header, newest.header) > 0)
    warn(`warning: the tokens of ${skipped.file} are left out, because it seems to be from another cluster`);
  const tokens = [...newest.table.values()];
  const revoked = [own, ...later].flatMap(({ table }) => [...table.revokedDigests()]);
  state.tokens.load().install();
  state.tokens.revoke(revoked);
  state.tokens.add(tokens);
  return newest;
}

/**
 * What the operator is told about the tokens of a new cluster; nothing if the old one never had any.
 *
 * @param since the end of the sentence "A token that was revoked ..."
 */
export function describeTokens(table: TokenTable, since: string, nowMs = Date.now()): string[] {
  if (table.isEmpty) return [];
  const valid = [...table.values()].filter(({ expires_at = Infinity }) => expires_at > nowMs);
  return [
    `The cluster has ${counted(valid.length, 'valid token')}${valid.length === 0 ? '.' : ':'}`,
    ...valid.map(({ name, permissions }) => `  ${name === '' ? '(no name)' : name}  ${permissions}`).sort(),
    `A token that was revoked ${since} is valid again, as is its line in a tokens file: revoke it once more.`,
  ];
}

/** Oldest first. Of the backups, it reads only the latest intact one of each cluster. */
async function laterTables(own: SavedTokens, damaged: Warn): Promise<SavedTokens[]> {
  const directory = dirname(await realpath(own.file).catch(() => own.file));
  const tables: SavedTokens[] = [];
  try {
    pushAll(tables, await readFollowedTokens(directory, damaged));
    const backups = listBackups(directory)
      .flatMap(({ name, header, time }) => (header === undefined ? [] : { name, ...header, time }))
      .sort((a, b) => compare(b, a));
    for (const backup of backups) {
      const isSuperseded = ({ header }: SavedTokens): boolean =>
        header.cluster === backup.cluster && compare(header, backup) >= 0;
      if (compare(backup, own.header) <= 0 || tables.some(isSuperseded)) continue;
      try {
        tables.push(await readTokens(join(directory, backup.name), { isBackup: true }));
      } catch (error) {
        if (!(error instanceof BackupError)) throw error;
        damaged(error.problem);
      }
    }
  } catch (error) {
    // A user may be allowed to read a backup, but not its directory.
    if (codeOf(error) === undefined) throw error;
    damaged(messageOf(error));
  }
  return tables
    .filter(({ header }) => compare(header, own.header) > 0)
    .sort((a, b) => compare(a.header, b.header));
}

/** By the log within one cluster, and otherwise by the clock. */
function compare(a: Position, b: Position): number {
  return a.cluster !== null && a.cluster === b.cluster
    ? a.index - b.index
    : Date.parse(a.time) - Date.parse(b.time);
}

function sharesDigest(table: TokenTable, other: TokenTable): boolean {
  const digests = [...[...other.values()].map(({ digest }) => digest), ...other.revokedDigests()];
  return digests.some((digest) => table.get(digest) !== undefined);
}
