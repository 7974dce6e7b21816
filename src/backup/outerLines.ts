import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { decodeText, utf16OrderOf } from '../util/decodeText.js';

/** More than a header, a checkpoint or the last line of a backup takes in any encoding. */
const PIECE_BYTES = 4_096;

/**
 * The first and the last line of a file that are not blank, without reading the rest. Long lines are cut.
 *
 * @throws an error of the file system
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
    const lines = linesIn(decodeText(start));
    if (size <= PIECE_BYTES) return [lines[0] ?? '', lines.at(-1) ?? ''];
    const end = read(size - PIECE_BYTES);
    // The first two bytes tell the order of UTF-16.
    const text = utf16OrderOf(start) ? decodeText(Buffer.concat([start.subarray(0, 2), end])) : String(end);
    return [lines[0] ?? '', linesIn(text).at(-1) ?? ''];
  } finally {
    closeSync(file);
  }
}

function linesIn(text: string): string[] {
  return text.split(/[\r\n]/).flatMap((line) => line.trim() || []);
}
