// Reads the state at a moment from a backup file, a directory of backups, or a continuous backup.
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { GAPS, momentText } from '../protocol/allChanges.js';
import { BackupError } from '../protocol/backupFormat.js';
import type { Moment } from '../protocol/history.js';
import { type Backup, readBackup } from './backupFile.js';
import {
  type Catalog,
  type CatalogEntry,
  isUsable,
  otherClusterWarnings,
  readCatalog,
  usablePeriods,
} from './catalog.js';
import { changeNumbersIn } from './changes/changeFile.js';
import {
  findPeriod,
  latestEntry,
  outsideError,
  refuseHiddenMoments,
  revisionAtTime,
} from './changes/moments.js';
import { savedRanges } from './changes/periods.js';
import { missingBlocks, type RecordedBackup, replay, replayComplete } from './changes/replay.js';
import { blocksText } from './savedBlocks.js';

export type FoundBackup =
  | (RecordedBackup & { /** Whether a later period follows. */ readonly isFollowed: boolean })
  | (Backup & { readonly file: string });

type Warn = (text: string) => void;

export function hasRecordedChanges(path: string): boolean {
  return changeNumbersIn(path).length > 0;
}

/**
 * @param at undefined for the latest moment
 * @param needsBlocks false also accepts a moment whose blocks are not all saved
 * @throws BackupError
 */
export async function readBackupAt(
  path: string,
  at: Moment | undefined,
  { needsBlocks, warn }: { readonly needsBlocks: boolean; readonly warn: Warn },
): Promise<FoundBackup> {
  if (typeof at === 'number' && !hasRecordedChanges(path))
    throw new BackupError('usage', `${path} has no recorded changes, so the moment cannot be a revision`);
  const read = async (file: string): Promise<FoundBackup> => ({ ...(await readBackup(file)), file });
  if (!isDirectory(path)) return read(path);
  const catalog = readCatalog(path);
  const entry = at === undefined ? selectLatest(catalog, warn) : selectAt(catalog, at);
  const { period, backup, cluster } = entry;
  if (at === undefined || period === undefined)
    for (const { text } of catalog.problems) warn(`warning: ${text}`);
  for (const text of otherClusterWarnings(catalog, cluster)) warn(text);
  if (period === undefined) return read(join(path, backup?.name ?? ''));
  const revision = typeof at === 'string' ? revisionAtTime(period, at, warn) : (at ?? entry.revision);
  const recorded = await (needsBlocks && at === undefined ? replayComplete : replay)(
    { period, revision },
    warn,
  );
  const isSaved = savedRanges(period).some(
    ([from, to]) => from.revision <= revision && revision <= to.revision,
  );
  const missing =
    at !== undefined && needsBlocks && !isSaved ? await missingBlocks(recorded) : new Set<string>();
  if (missing.size > 0) {
    const what = `lies in a gap, because the backup lacks ${await blocksText([recorded.state.files.list()], missing)}`;
    throw new BackupError(
      'failed',
      outsideError(catalog, revision, what).message,
      'to restore it all the same, add --allow-missing-blocks',
    );
  }
  return { ...recorded, isFollowed: period !== catalog.periods.at(-1) };
}

export function isDirectory(path: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch {
    // The reader reports why.
    return false;
  }
}

/** Warns of everything that is later than the selected state. @throws BackupError */
function selectLatest(catalog: Catalog, warn: Warn): CatalogEntry {
  const { directory, entries, chains } = catalog;
  refuseHiddenMoments(catalog);
  const entry = latestEntry(catalog);
  if (entry === undefined && chains.length === 0) throw noBackupError(catalog);
  if (entry === undefined)
    throw new BackupError('failed', 'backup follow has not finished its first base yet');
  const at = entries.indexOf(entry);
  for (const later of entries.slice(at + 1)) {
    if (later.lineage === entry.lineage && later.revision === entry.revision) continue;
    if (later.period !== undefined)
      warn(
        `warning: the changes up to ${momentText(later)} cannot be restored, for lack of a base; backup follow saves one while the cluster runs`,
      );
    else if (isUsable(later))
      warn(
        `warning: ${join(directory, later.backup?.name ?? '')} is newer, but was renamed; to use it, name that file`,
      );
  }
  const younger = entries
    .slice(0, at)
    .findLast(
      ({ lineage, revision, time }) =>
        lineage === entry.lineage && revision < entry.revision && time > entry.time,
    );
  if (younger !== undefined)
    warn(
      `warning: ${younger.backup?.name ?? `revision ${younger.revision}`} has a later time, ${younger.time}, but an earlier revision; ` +
        'either a clock was wrong, or the data directories were rolled back, in which case you may want that one',
    );
  const earlier = usablePeriods(entries.slice(0, at)).at(-1);
  if (entry.period?.headers[0]?.gap === 'cluster' && earlier !== undefined)
    warn(`warning: ${GAPS.cluster} after ${momentText(earlier)}; for the earlier cluster, give that time`);
  return entry;
}

/**
 * Before the first and after the last period, a time selects an ordinary backup, as it does in a directory without
 * changes.
 *
 * @throws BackupError
 */
function selectAt(catalog: Catalog, at: Moment): CatalogEntry {
  const recorded = findPeriod(catalog, at);
  if (recorded !== undefined) return recorded;
  const entry = typeof at === 'string' ? latestEntry(catalog, at) : undefined;
  if (entry === undefined)
    throw catalog.chains.length === 0 ? noBackupError(catalog) : outsideError(catalog, at);
  const periods = usablePeriods(catalog.entries);
  const isEarly = periods.every(({ period }) => String(at) < (period?.bases[0]?.time ?? ''));
  const isLater = (each: CatalogEntry): boolean =>
    each.time < entry.time && catalog.entries.indexOf(each) < catalog.entries.indexOf(entry);
  if (isEarly || periods.every(isLater)) return entry;
  throw outsideError(catalog, at);
}

function noBackupError({ directory, backups }: Catalog): BackupError {
  const oldest = backups.find(({ isRenamed }) => !isRenamed);
  return new BackupError(
    'usage',
    oldest === undefined
      ? `${directory} holds no backup that is named after its time; name the directory of backup save, or a .jsonl file`
      : `${directory} holds no backup that is so old; the oldest is ${oldest.name}`,
  );
}
