// Whether the files with a server's secrets are kept from the other users of its machine.
import { realpathSync, statSync } from 'node:fs';
import { pathWord } from './advice.js';

/** Kubernetes links each file of a Secret into a folder such as `..2030_01_31`, and Docker has a folder for secrets. */
const MOUNTED_SECRET = /\/\.\.\d[^/]*\/|^\/run\/secrets\//;

/**
 * Why these files are not private, with the command that corrects it; undefined if they are. The secrets of a container
 * pass: they are readable for all by default, cannot be changed from within, and have no other users.
 */
export function exposureOfFiles(paths: readonly string[]): string | undefined {
  if (process.platform === 'win32' || process.env['KUBERNETES_SERVICE_HOST'] !== undefined) return undefined;
  const exposed = paths.flatMap((path) => {
    try {
      const { mode, uid, gid } = statSync(path);
      return (mode & 0o006) === 0 || MOUNTED_SECRET.test(realpathSync(path)) ? [] : { path, uid, gid, mode };
    } catch {
      // Whoever reads the file reports that.
      return [];
    }
  });
  if (exposed.length === 0) return undefined;
  const user = process.getuid?.() ?? 0;
  const words = exposed.map(({ path }) => pathWord(path)).join(' ');
  // A server that reads a file only as one of all users would be locked out.
  const staysReadable = exposed.every(
    ({ uid, gid, mode }) =>
      user === 0 || uid === user || ((mode & 0o040) !== 0 && process.getgroups?.().includes(gid) === true),
  );
  const command = `${staysReadable ? '' : `chown ${user} ${words} && `}chmod o-rw ${words}`;
  return `all users of this machine have access to ${exposed.map(({ path }) => path).join(' and ')}; run: ${command}`;
}
