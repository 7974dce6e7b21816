import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { utf8Text } from '../util/utf8.js';
import { withoutBlanks } from './backupFile.js';

/** More than a header, a checkpoint or the last line of a backup takes. */
const PIECE_BYTES = 4_096;

/**
 * The first and the last line of a file that are not blank, without reading the rest. Long lines are cut.
 *
 * @throws EncodingError if the beginning is not UTF-8; or an error of the file system
 */
export function readOuterLines(path: string): readonly [first: string, last: string] {
  const file = openSync(path, 'r');
  const read = (position: number): Buffer => {
    const bytes = Buffer.allocUnsafe(PIECE_BYTES);
    return bytes.subarray(0, readSync(file, bytes, 0, PIECE_BYTES, position));
  };
  try {
    const start = read(0);
    const { size } = fstatSync(file);
    const end = size <= PIECE_BYTES ? start : read(size - PIECE_BYTES);
    utf8Text(start.subarray(0, start.indexOf('}') + 1 || undefined), path);
    return [linesIn(start)[0] ?? '', linesIn(end).at(-1) ?? ''];
  } finally {
    closeSync(file);
  }
}

/** A piece may begin or end within a character, and so may a file after a power failure. Checksums show any damage. */
export function linesIn(bytes: Buffer): string[] {
  return withoutBlanks(bytes.toString().split(bytes.includes('\r') ? /[\r\n]/ : '\n'));
}
