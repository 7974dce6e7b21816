// What `health`, `status` and the dashboard say about the continuous backup.
import { type BackupReport, STALE_BACKUP_MS } from '../protocol/backupReport.js';
import { duration } from '../util/format.js';

/** A server that was down or cut off has an older report than the others. */
export function latestReport(reports: readonly (BackupReport | undefined)[]): BackupReport | undefined {
  return reports.filter((report) => report !== undefined).sort((a, b) => a.ageMs - b.ageMs)[0];
}

export function backupWarnings(report: BackupReport | undefined): string[] {
  const warnings: string[] = [];
  if (report !== undefined && report.ageMs > STALE_BACKUP_MS)
    warnings.push(
      `the continuous backup is ${duration(report.ageMs)} behind: check that backup follow runs, and read its log; ` +
        'if you have stopped it for good, run surfstore backup retire',
    );
  if (report?.isReplacement === true)
    warnings.push(
      'this cluster has replaced the one in the continuous backup, and was not restored from that backup: ' +
        'backup check of its directory names the last moment of the earlier cluster',
    );
  return warnings;
}
