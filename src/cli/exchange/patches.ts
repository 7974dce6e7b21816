// The unified diff of two versions of a key or a file.
import { isUtf8 } from 'node:buffer';
import { FILE_HEADERS_ONLY, createTwoFilesPatch } from 'diff';
import { ContentError } from '../../client/api/contents.js';
import { terminalLines } from '../../config/savedText.js';
import type { FileRecord, KeyRecord } from '../../protocol/records.js';
import { bytesOf, type Past, RevertError } from '../../revert/store.js';
import { print } from '../shared/command.js';

const TEXT_BYTES_MAX = 8 * 1024 * 1024;
/** The time of a comparison grows with the square of this number. */
const CHANGED_LINES_MAX = 5_000;

/** One side of a comparison. */
export interface Side extends Pick<Past, 'read'> {
  /** Also finds an expiring key, which may be permanent on the other side. */
  find(name: string): FileRecord | KeyRecord | undefined;
}

/** The patch without its last line feed, or a line in parentheses that says why there is none. */
export async function createPatch(name: string, before: Side, after: Side): Promise<string> {
  let texts: readonly [string, string];
  try {
    texts = [await readText(before, name), await readText(after, name)];
  } catch (error) {
    if (error instanceof RevertError || error instanceof ContentError) return `(no patch: ${error.message})`;
    throw error;
  }
  if (texts[0] === texts[1])
    return '(no patch: the text is empty, or only its type, expiry or blocks differ)';
  const label = (side: Side, folder: string): string => (side.find(name) ? `${folder}/${name}` : '/dev/null');
  const options = { context: 3, maxEditLength: CHANGED_LINES_MAX, headerOptions: FILE_HEADERS_ONLY };
  const patch = createTwoFilesPatch(
    label(before, 'a'),
    label(after, 'b'),
    ...texts,
    undefined,
    undefined,
    options,
  );
  return patch?.slice(0, -1) ?? `(no patch: more than ${CHANGED_LINES_MAX} lines differ)`;
}

export function printPatch(patch: string): void {
  // `print` would pass on the escape sequences that select a colour.
  print(process.stdout.isTTY ? terminalLines(patch) : patch);
}

/** JSON values are indented, so that a patch shows only the members that differ. @throws RevertError */
async function readText(side: Side, name: string): Promise<string> {
  const record = side.find(name);
  if (record === undefined) return '';
  if ('hashlist' in record) {
    const bytes = await bytesOf(side.read(record), TEXT_BYTES_MAX);
    if (isUtf8(bytes) && !bytes.includes(0)) return Buffer.from(bytes).toString();
  } else if (typeof record.value !== 'string') return `${JSON.stringify(record.value, undefined, 2)}\n`;
  else if (record.encoding === undefined && !record.value.includes('\0')) return record.value;
  throw new RevertError('it is binary');
}
