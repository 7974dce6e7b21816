// Tells the files that may hold a backup, although they cannot be read as one, from other files in a backup directory.
import { createReadStream } from 'node:fs';
import { basename } from 'node:path';
import { text } from 'node:stream/consumers';
import { FORMAT } from '../protocol/backupFormat.js';
import { timeOf } from './backupDirectory.js';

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

/**
 * What a file is that cannot be read as a backup.
 *
 * - `corrupt`: a backup.
 * - `packed`: possibly a backup that was compressed, encrypted, archived, split or converted to UTF-16.
 * - `other`: no backup.
 *
 * @param isBeside whether the file lies in the directory itself, where `.jsonl` files are expected to be backups
 */
export async function kindOfFile(path: string, isBeside: boolean): Promise<'corrupt' | 'packed' | 'other'> {
  const name = basename(path);
  if (isBeside && timeOf(name) !== undefined) return 'corrupt';
  if (OTHER_NAME.test(name)) return 'other';
  const start = await text(createReadStream(path, { end: SAMPLE_BYTES - 1 }));
  if (start.startsWith('-----BEGIN PGP SIGNATURE') || isJsonLog(name, start)) return 'other';
  const hasHeader = start.includes(`"${FORMAT}"`);
  if (name.endsWith('.jsonl') && (isBeside || hasHeader)) return 'corrupt';
  return hasHeader || PACKED.test(start) || (hasBackupName(name) && start !== '') ? 'packed' : 'other';
}

/** Whether a file of JSON Lines begins with a line that is not a backup's header, not even one with a wrong byte. */
function isJsonLog(name: string, start: string): boolean {
  const [line = ''] = start.split('\n', 1);
  if (!/\.jsonl(?:[.-]\d+)?$/.test(name) || line.startsWith('{"format":') || line.includes(`"${FORMAT}"`))
    return false;
  try {
    JSON.parse(line);
    return true;
  } catch {
    return false;
  }
}
