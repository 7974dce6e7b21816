// File system calls that data directories, block stores and backups share.
import type { StatsFs } from 'node:fs';
import { open, statfs } from 'node:fs/promises';
import { codeOf } from '../../util/errors.js';

/** The modes of new files and directories that hold a cluster's data. Existing ones keep their modes. */
export const PRIVATE_FILE = 0o600;
export const PRIVATE_DIRECTORY = 0o700;

/** How network and FUSE file systems report that they do not implement a call. */
const UNSUPPORTED: ReadonlySet<string | undefined> = new Set(['EINVAL', 'ENOTSUP', 'ENOSYS']);

/** The size and free space of a file system, in bytes. */
export interface DiskSpace {
  readonly size: number;
  readonly free: number;
  /** How many files it can hold, and how many more; absent if it has no such limit. */
  readonly inodes?: { readonly size: number; readonly free: number };
}

/** Null if the file system does not report its size, as ramfs and some network and FUSE file systems do not. */
export async function diskSpaceOf(path: string): Promise<DiskSpace | null> {
  const stats: (StatsFs & { readonly frsize?: number }) | null = await statfs(path).catch(ignoreUnsupported);
  if (stats === null || stats.blocks === 0) return null;
  // Block counts are in units of `frsize`, which only recent versions of Node.js report.
  const unit = stats.frsize !== undefined && stats.frsize > 0 ? stats.frsize : stats.bsize;
  return {
    size: stats.blocks * unit,
    free: stats.bavail * unit,
    ...(stats.files > 0 && { inodes: { size: stats.files, free: stats.ffree } }),
  };
}

/** Fsyncs a directory, if the file system supports it. Syncing files alone does not make their names durable. */
export async function syncDirectory(path: string): Promise<void> {
  const handle = await open(path, 'r');
  try {
    await handle.sync().catch(ignoreUnsupported);
  } finally {
    await handle.close();
  }
}

function ignoreUnsupported(error: unknown): null {
  if (UNSUPPORTED.has(codeOf(error))) return null;
  throw error;
}
