// Verifies a directory with recorded changes.
import { join } from 'node:path';
import { completeOf } from '../../protocol/allChanges.js';
import { BackupError } from '../../protocol/backupFormat.js';
import type { Progress } from '../../util/concurrency.js';
import { summarizeBackup } from '../backupSummary.js';
import { SavedBlocks } from '../savedBlocks.js';
import { changeNumbersIn, blocksOfChange } from './changeFile.js';
import { readRecording, type Recording } from './periods.js';

const SHOWN_MAX = 10;

/** Reads every file of changes, every base and every block. A damaged base is removed from its period. */
export async function checkRecording(directory: string, progress: Progress): Promise<Recording> {
  const [oldest] = changeNumbersIn(directory);
  /** By file: the first revision that needs each block. The files between two gaps share one map. */
  const uses = new Map<number | undefined, Map<string, number>>();
  let current = new Map<string, number>();
  const recording = readRecording(directory, (file) => {
    if (file.header?.gap !== undefined) current = new Map();
    uses.set(file.header?.number, current);
    for (const change of file.changes('files'))
      for (const hash of blocksOfChange(change)) if (!current.has(hash)) current.set(hash, change.revision);
    for (const hash of file.absent()) current.delete(hash);
  });
  const [saved, problems] = [new SavedBlocks(directory, progress), [...recording.problems]];
  /** By block: the first revision that needs it. */
  const needs = new Map<string, number>();
  for (const { headers, bases, end } of recording.periods) {
    for (const [hash, revision] of uses.get(headers[0]?.number) ?? [])
      if (revision <= completeOf(end).revision && !needs.has(hash)) needs.set(hash, revision);
    for (const base of [...bases])
      try {
        const { referenced, absent } = await summarizeBackup(join(directory, base.file));
        for (const hash of referenced)
          if (!absent.has(hash) && !needs.has(hash)) needs.set(hash, base.revision);
      } catch (error) {
        if (!(error instanceof BackupError)) throw error;
        problems.push(error.problem);
        bases.splice(bases.indexOf(base), 1);
      }
  }
  const lost: string[] = [];
  await saved.forEach([...needs], async ([hash, revision]) => {
    if ((await saved.read(hash)) === undefined)
      lost.push(`${saved.pathOf(hash)} is missing or damaged; a file needs it from revision ${revision} on`);
  });
  if (lost.length > SHOWN_MAX)
    lost.splice(SHOWN_MAX, Infinity, `so are ${lost.length - SHOWN_MAX} more blocks`);
  // A prune has deleted files meanwhile.
  const isOutdated = problems.length + lost.length > 0 && changeNumbersIn(directory)[0] !== oldest;
  return isOutdated
    ? checkRecording(directory, progress)
    : { ...recording, problems: [...problems, ...lost] };
}
