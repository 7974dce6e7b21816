// Writes the files of the servers' folder. The servers must still be able to read them if root runs the command.
import {
  closeSync,
  fchmodSync,
  fchownSync,
  openSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';

/** Keeps the owner and the mode. A running server reads the old file or the new one, never a part. */
export function replaceFile(path: string, text: string): void {
  const old = statSync(path, { throwIfNoEntry: false });
  rmSync(`${path}.new`, { force: true });
  createFile(`${path}.new`, text, old ?? statSync(dirname(path)), old?.mode);
  renameSync(`${path}.new`, path);
}

/** Writes a new key for the owner of its certificate, and for the group if the certificate is shared only with that. */
export function createKeyFile(path: string, text: string, certificatePath: string): void {
  const certificate = statSync(certificatePath, { throwIfNoEntry: false });
  const isForGroup = ((certificate?.mode ?? 0) & 0o044) === 0o040;
  createFile(path, text, certificate ?? statSync(dirname(path)), isForGroup ? 0o640 : 0o600);
}

function createFile(path: string, text: string, { uid, gid }: Stats, mode: number | undefined): void {
  const file = openSync(path, 'wx', mode === undefined ? 0o666 : 0o600);
  try {
    // Only root can give a file away. Any user can keep a group of which it is a member.
    if (process.getuid?.() === 0) fchownSync(file, uid, gid);
    else if (process.getgroups?.().includes(gid) === true) fchownSync(file, -1, gid);
    if (mode !== undefined) fchmodSync(file, mode & 0o777);
    writeFileSync(file, text, { flush: true });
  } finally {
    closeSync(file);
  }
}
