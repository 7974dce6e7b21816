import { readFileSync } from 'node:fs';
import { utf8Text } from '../../src/util/utf8.js';
import { UsageError } from '../flags.js';

/**
 * The text of a file that an instructor wrote with any editor. Line ends become LF, and no-break spaces, which come
 * from web pages and word processors, become spaces.
 *
 * @param what for example "the rubric"
 * @throws UsageError
 */
export function readInputFile(file: string, what: string): string {
  let text: string;
  try {
    text = utf8Text(readFileSync(file), file);
  } catch (error) {
    throw new UsageError(`${what} cannot be read: ${error instanceof Error ? error.message : String(error)}`);
  }
  return text.replace(/\r\n?/g, '\n').replace(/[\u00a0\u202f]/g, ' ');
}
