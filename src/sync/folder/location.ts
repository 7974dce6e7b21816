import { constants } from 'node:fs';
import { access, readFile, stat } from 'node:fs/promises';
import { unlessRefused } from './fileSystem.js';

/**
 * Identifies the directory that a path leads to, and on Linux the mounts above and below it. These can change without
 * any event in the directory. Undefined if the directory is missing or unreadable.
 *
 * @param folder a real path
 */
export async function locationOf(folder: string): Promise<string | undefined> {
  const found = await unlessRefused(
    access(folder, constants.R_OK | constants.X_OK).then(() => stat(folder, { bigint: true })),
  );
  return found && [found.dev, found.ino, ...(await mountsAround(folder))].join('\n');
}

/** The id, device, root and mount point of each mount; see proc_pid_mountinfo(5). */
async function mountsAround(folder: string): Promise<string[]> {
  const table = (await unlessRefused(readFile('/proc/self/mountinfo', 'utf8'))) ?? '';
  const contains = (outer: string, inner: string): boolean =>
    outer === '/' || `${inner}/`.startsWith(`${outer}/`);
  return table.split('\n').flatMap((line) => {
    const fields = line.split(' ', 5);
    const point = fields[4]?.replaceAll(/\\([0-7]{3})/g, (_escape, octal: string) =>
      String.fromCharCode(Number.parseInt(octal, 8)),
    );
    return point !== undefined && (contains(point, folder) || contains(folder, point))
      ? [fields.join(' ')]
      : [];
  });
}
