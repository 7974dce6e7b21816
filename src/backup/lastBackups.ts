// The backups that a prune keeps whatever its rules say.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { BackupError } from '../protocol/backupFormat.js';
import { summarizeBackup } from './backupSummary.js';
import { type Catalog, clusterText, type CatalogEntry, isUsable, lastOfEachCluster } from './catalog.js';
import { SavedBlocks } from './savedBlocks.js';

export interface LastBackup {
  readonly name: string;
  /** The time in its header. */
  readonly time: string;
  readonly reason: string;
}

/** For each cluster, the latest backup or base: by revision, by time, and among those that have all their blocks. */
export async function lastBackups(catalog: Catalog): Promise<LastBackup[]> {
  const found = [] as LastBackup[];
  const lasts = lastOfEachCluster(catalog);
  const latest = lasts.at(-1)?.cluster;
  for (const { cluster } of lasts) {
    const usableOfCluster = catalog.entries.filter((entry) => entry.cluster === cluster && isUsable(entry));
    const keep = (backup: Omit<LastBackup, 'reason'> | undefined, detail: string): void => {
      if (backup !== undefined)
        found.push({ ...backup, reason: `the last backup of ${clusterText(cluster)} ${detail}` });
    };
    const candidates = usableOfCluster.flatMap(backupsOf).reverse();
    keep(candidates[0], cluster === latest ? 'by its revision' : `(the latest is of ${clusterText(latest)})`);
    // If the revisions and the times of a cluster disagree, a clock was wrong or the cluster was rolled back.
    keep(
      usableOfCluster
        .toSorted((a, b) => Date.parse(a.time) - Date.parse(b.time))
        .flatMap(backupsOf)
        .at(-1),
      'by its time',
    );
    for (const name of new Set(candidates.map((each) => each.name))) {
      if (await lacksBlocks(catalog.directory, name)) continue;
      keep(
        candidates.find((each) => each.name === name),
        'that has all its blocks',
      );
      break;
    }
  }
  return found;
}

function backupsOf({ backup, period }: CatalogEntry): Omit<LastBackup, 'reason'>[] {
  if (backup !== undefined) return [{ name: backup.name, time: backup.time }];
  return period?.bases.map(({ file, time }) => ({ name: file, time })) ?? [];
}

/** False for a backup that cannot be read: the prune then keeps it, and reports it. */
async function lacksBlocks(directory: string, name: string): Promise<boolean> {
  const saved = new SavedBlocks(directory);
  try {
    const { referenced, absent } = await summarizeBackup(join(directory, name));
    return [...referenced].some((hash) => !absent.has(hash) && !existsSync(saved.pathOf(hash)));
  } catch (error) {
    if (error instanceof BackupError) return false;
    throw error;
  }
}
