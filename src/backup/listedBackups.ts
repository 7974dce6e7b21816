// Finds the backups in a directory by their first and last lines, whatever their names are.
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type BackupHeader, FORMAT } from '../protocol/backupFormat.js';
import { isSystemName } from '../server/storage/fileNames.js';
import { codeOf } from '../util/errors.js';
import { EncodingError } from '../util/utf8.js';
import { isUnfinished, timeOf } from './backupDirectory.js';
import { LAST_LINE, objectIn } from './backupFile.js';
import { readOuterLines } from './outerLines.js';
import { ifMissing } from './savedBlocks.js';

export interface ListedBackup {
  readonly name: string;
  /** Whether the name is not the time that `backup save` gave it. Such a backup never expires. */
  readonly isRenamed: boolean;
  /** Undefined if only the name shows that the file is a backup. */
  readonly header: Pick<BackupHeader, 'cluster' | 'index'> | undefined;
  /** The time of its state. The time in its name is later, by as long as the transfer of its blocks has taken. */
  readonly time: string;
  /** False if the file is cut off or cannot be read. Damage between its first and last line does not show here. */
  readonly hasBothEnds: boolean;
  /** Whether its header cannot be read because it is not UTF-8. */
  readonly isNotUtf8?: boolean;
}

/** In the order of their names. Any other path than a directory has none. */
export function listBackups(directory: string): ListedBackup[] {
  let names: string[] = [];
  try {
    names = readdirSync(directory).filter((name) => !isUnfinished(name) && !isSystemName(name));
  } catch (error) {
    ifMissing(error);
  }
  return names.sort().flatMap((name) => listBackup(directory, name) ?? []);
}

function listBackup(directory: string, name: string): ListedBackup | undefined {
  const namedMs = timeOf(name);
  const lines = outerLinesIfReadable(join(directory, name));
  const [first = '', last = ''] = lines ?? [];
  const { format, time, index, cluster } = objectIn(first) ?? {};
  const isRenamed = namedMs === undefined;
  if (format === FORMAT && typeof index === 'number' && typeof time === 'string' && Date.parse(time) >= 0) {
    const header = { index, cluster: typeof cluster === 'string' ? cluster : null };
    return { name, isRenamed, header, time, hasBothEnds: last.startsWith(LAST_LINE) && last.endsWith('}') };
  }
  if (isRenamed) return undefined;
  return {
    name,
    isRenamed,
    header: undefined,
    time: new Date(namedMs).toISOString(),
    hasBothEnds: false,
    isNotUtf8: lines === undefined,
  };
}

/** The command that needs the file reports why it cannot be read. Undefined if it is not UTF-8. */
function outerLinesIfReadable(path: string): readonly string[] | undefined {
  try {
    // Opening a pipe would block.
    return statSync(path).isFile() ? readOuterLines(path) : [];
  } catch (error) {
    if (error instanceof EncodingError) return undefined;
    if (['ENOENT', 'ENOTDIR', 'ELOOP', 'EACCES', 'EPERM', 'EIO'].includes(codeOf(error) ?? '')) return [];
    throw error;
  }
}
