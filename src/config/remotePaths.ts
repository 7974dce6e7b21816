import { existsSync } from 'node:fs';

/** `s3://bucket/path` and `host:/path`. A single letter is a drive of Windows. */
const REMOTE = /^[^/]{2,}:[/~]/;
/** `user@host:path` of scp, and `remote:path` of rclone, but neither a time as in `backup-15:00`, nor `host:port`. */
const MAY_BE_REMOTE = /^(?:[\w.@-]+@(?:[\w.-]+|\[[\da-f:]+\]):|:?[\w.-]{2,}:(?!\d+$))(?!(?<=\d:)\d\d(?!\d))/i;

/**
 * Whether a path is written as a place on another machine. The file system would take it for a local folder such as
 * `s3:`, so a backup would seem to be elsewhere, and be lost with the machine.
 */
export function looksRemote(path: string): boolean {
  return REMOTE.test(path) || (MAY_BE_REMOTE.test(path) && !existsSync(path));
}
