// What `backup follow` tells the servers about its backup (docs/reference/backups.md).

/** A header of `POST /history/changes`. */
export const BACKUP_HEADER = 'surfstore-backup';
export const RETIRE_PATH = '/admin/backup/retire';

/** A backup whose last complete moment is older than this causes a warning. */
export const STALE_BACKUP_MS = 5 * 60 * 1000;

export interface BackupReport {
  /** The age of the last complete moment. It is a duration, so that the clocks of the machines need not agree. */
  readonly ageMs: number;
  /** Whether the cluster has taken the place of another one, without having been restored from its backup. */
  readonly isReplacement: boolean;
}

export function encodeBackupReport({ ageMs, isReplacement }: BackupReport): string {
  return `${Math.max(0, Math.round(ageMs))}${isReplacement ? ' replacement' : ''}`;
}

/** Undefined for any other value. A later release may add words. */
export function decodeBackupReport(header: unknown): BackupReport | undefined {
  const [age = '', ...words] = typeof header === 'string' ? header.split(' ') : [];
  return /^\d{1,15}$/.test(age)
    ? { ageMs: Number(age), isReplacement: words.includes('replacement') }
    : undefined;
}
