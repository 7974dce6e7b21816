// The listings that `kv export`, `kv import` and `diff` work on.
import type { FoundBackup } from '../../backup/backupAt.js';
import { blocksText, namesUsing, SavedBlocks } from '../../backup/savedBlocks.js';
import type { Moment, Client } from '../../client/index.js';
import { shown } from '../../config/savedText.js';
import type { ArchiveUse } from '../../protocol/history.js';
import { type Listing, listRecords, type RecordReader } from '../../protocol/pagedReads.js';
import {
  CLUSTER_KEY,
  type FileRecord,
  type KeyRecord,
  liveRecord,
  type NameSpace,
} from '../../protocol/records.js';
import type { Scope } from '../../revert/plan.js';
import { counted } from '../../util/format.js';
import { type AbsentFlags, requireContents } from '../operate/absentBlocks.js';
import { explained } from '../operate/backupCommand.js';
import { foundText, readMoment } from '../operate/followCommand.js';
import { CommandError, terminalText, warn } from '../shared/command.js';
import { withProgress } from '../shared/progress.js';
import { isExported } from './keyFormats.js';

export const BACKUP_HELP =
  'a backup file or a directory of backups; a directory is read at its latest moment, or at the moment given by --at';

export function prefixScope(of: NameSpace, name: string): Scope {
  return { of, name, isPrefix: true, deletesNewer: true };
}

/** The scope as of one revision. @param archive see {@link archiveUseAt} */
export function listCluster(
  client: Pick<RecordReader, 'getChanges'>,
  { of, name }: Scope,
  at?: Moment,
  archive?: ArchiveUse,
): Promise<Listing> {
  return withProgress('reading', of, (progress) =>
    listRecords(client, { of, prefix: name, at, archive }, (count) => progress(count, 0)),
  );
}

/** For a listing that needs no expiring keys. Undefined without an archive, whose servers may not know the option. */
export async function archiveUseAt(client: Client, at: Moment | undefined): Promise<ArchiveUse | undefined> {
  return at === undefined ? undefined : (await client.call('getHistory', {})).keys.archive && 'permanent';
}

/** Says on stderr which moment it has found. @throws CommandError */
export async function openBackup(
  path: string,
  needsBlocks: boolean,
  at: Moment | undefined,
): Promise<FoundBackup> {
  const backup = await explained(`cannot read ${path}`, () =>
    readMoment(path, at, '--at', at === undefined && needsBlocks),
  );
  warn(foundText(backup));
  return backup;
}

/** Reads the blocks of the files under the prefix. @throws CommandError if a restore would lack blocks */
export async function verifyBackup(backup: FoundBackup, prefix: string, flags: AbsentFlags): Promise<void> {
  const files = [...backup.state.files.list()].filter(([name]) => name.startsWith(prefix));
  const { lost, absent } = await withProgress('checking', 'blocks', async (progress) =>
    (await SavedBlocks.beside(backup.file, progress)).readFiles(files, backup.absent),
  );
  if (lost.size > 0)
    throw new CommandError(
      `the backup lacks ${await blocksText([files], lost)}, so it cannot be restored; backup check names the backups and moments that can be restored`,
    );
  requireContents(await namesUsing([files], absent), flags);
}

/** The files that exist, and the keys that an export has. The other keys are counted on stderr. */
export function selectPermanent(
  records: Listing['records'],
  source: string,
): Map<string, FileRecord | KeyRecord> {
  const selected = new Map<string, FileRecord | KeyRecord>();
  const expiring: string[] = [];
  for (const [name, each] of records) {
    const record = liveRecord(each);
    if (record === undefined) continue;
    if ('hashlist' in record || isExported(record)) selected.set(name, record);
    else if (name !== CLUSTER_KEY) expiring.push(name);
    else warn(`left out 1 key of ${source} by which sync identifies a cluster, ${CLUSTER_KEY}`);
  }
  if (expiring[0] !== undefined)
    warn(
      `left out ${counted(expiring.length, 'key')} of ${source} with a lease or a time to live, such as ${shown(expiring[0])}`,
    );
  return selected;
}

/** A name for a line of output. A name that could be mistaken for another, or for several lines, is a JSON string. */
export function quoteName(name: string): string {
  return terminalText(/^"|[\p{Cc}\p{Cs}]/u.test(name) ? JSON.stringify(name) : name);
}

/** Ends before any character that an argument of a command cannot hold. */
export function findCommonPrefix(names: readonly string[]): string {
  let [prefix = ''] = names;
  for (const name of names) while (!name.startsWith(prefix)) prefix = prefix.slice(0, -1);
  return prefix.replace(/[\p{Cc}\p{Cs}].*/su, '');
}
