// Tells the files that may hold a backup, although they cannot be read as one, from other files in a backup directory.
import { createReadStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { decodeText } from '../config/savedText.js';
import { FORMAT } from '../protocol/backupFormat.js';

const SAMPLE_BYTES = 4_096;

/** The extension of a backup or the time in its name, whatever a tool has added. */
const BACKUP_NAME = /\.jsonl|\d{4}-\d\d-\d\dT\d\d-\d\d-\d\dZ/i;
/** Checksums, signatures, markers and documents, which people keep beside their backups. */
const OTHER_NAME =
  /\.(?:(?:sha\d*|md5|b[23])(?:sums?)?|sig|minisig|par2|ok|done|lock|log(?:[.-]\d+)?(?:\.gz)?|md|pdf|docx|xlsx|odt|png|jpe?g|swp)$/i;
/** Binary data, an ASCII-armored message, or base64. */
const PACKED =
  /(?![\t-\r]|.\[)(?=\p{ASCII})\p{Cc}|^-----BEGIN (?:PGP MESSAGE|AGE|CMS|PKCS7)|^(?:[A-Za-z\d+/]\r?\n?){200}/u;

export function hasBackupName(name: string): boolean {
  return BACKUP_NAME.test(name) && !OTHER_NAME.test(name);
}

/** Whether the file may be a backup that was compressed, encrypted, archived, split or corrupted. */
export async function mayHoldBackup(path: string, name: string): Promise<boolean> {
  if (OTHER_NAME.test(name)) return false;
  const start = decodeText(await buffer(createReadStream(path, { end: SAMPLE_BYTES - 1 })));
  if (start.startsWith('-----BEGIN PGP SIGNATURE')) return false;
  return hasBackupName(name) || start.includes(`"${FORMAT}"`) || PACKED.test(start);
}
