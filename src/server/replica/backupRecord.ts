import { readFileSync } from 'node:fs';
import { rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { BackupReport } from '../../protocol/backupReport.js';
import { LAST_BACKUP } from '../storage/fileNames.js';
import { PRIVATE_FILE } from '../storage/fileSystem.js';

/** After a restart, the backup may seem older than it is by this much. */
const STORE_EVERY_MS = 30_000;

/**
 * What this server knows about the continuous backup of its cluster. The record is not replicated: `backup follow`
 * reports to every server, and each keeps the time in a file of its own, by its own clock.
 */
export class BackupRecord {
  /** `atMs` is the time of the last complete moment, on the monotonic clock. */
  private last: { readonly atMs: number; readonly isReplacement: boolean } | undefined;
  private replacementHeardAtMs = -Infinity;
  private storedAtMs = -Infinity;
  private storing = Promise.resolve();
  private readonly path: string | undefined;

  /** @param directory the data directory, if the server has one */
  constructor(private readonly directory: string | undefined) {
    this.path = directory === undefined ? undefined : join(directory, LAST_BACKUP);
    try {
      const { time, isReplacement } = JSON.parse(readFileSync(this.path ?? '', 'utf8')) as Record<
        string,
        unknown
      >;
      const ageMs = Math.max(0, Date.now() - Date.parse(String(time)));
      if (ageMs >= 0) this.last = { atMs: performance.now() - ageMs, isReplacement: isReplacement === true };
    } catch {
      // No follower has reported yet. A damaged file is replaced after the next report.
    }
  }

  /** Undefined if the cluster has never had a continuous backup, or if that was retired. */
  get report(): BackupReport | undefined {
    const { last } = this;
    return last && { ageMs: Math.round(performance.now() - last.atMs), isReplacement: last.isReplacement };
  }

  /** Of several followers, the one with the latest moment counts, and any may report a replacement. */
  heard(report: BackupReport): void {
    const nowMs = performance.now();
    const { last, directory } = this;
    const { ageMs } = report;
    if (report.isReplacement) this.replacementHeardAtMs = nowMs;
    const isReplacement = nowMs - this.replacementHeardAtMs < STORE_EVERY_MS;
    const atMs = Math.max(nowMs - ageMs, last?.atMs ?? -Infinity);
    const isNews = isReplacement !== last?.isReplacement || atMs - last.atMs >= STORE_EVERY_MS;
    this.last = { atMs, isReplacement };
    if (directory === undefined || (!isNews && nowMs - this.storedAtMs < STORE_EVERY_MS)) return;
    this.storedAtMs = nowMs;
    const time = new Date(Date.now() - (nowMs - atMs)).toISOString();
    this.storing = this.storing
      .then(() => storeBackupRecord(directory, time, isReplacement))
      // The health check reports a full disk itself, and the next report tries again.
      .catch(() => undefined);
  }

  /** @throws an error of the file system */
  async retire(): Promise<void> {
    await this.storing;
    this.last = undefined;
    if (this.path !== undefined) await rm(this.path, { force: true });
  }
}

/** @param time of the last complete moment, in ISO 8601 @throws an error of the file system */
export async function storeBackupRecord(
  directory: string,
  time: string,
  isReplacement: boolean,
): Promise<void> {
  const path = join(directory, LAST_BACKUP);
  await writeFile(`${path}.new`, `${JSON.stringify({ time, isReplacement })}\n`, {
    mode: PRIVATE_FILE,
    flush: true,
  });
  await rename(`${path}.new`, path);
}
