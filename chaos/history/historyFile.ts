import { createReadStream } from 'node:fs';
import { join } from 'node:path';
import { getHeapStatistics } from 'node:v8';
import { standardInput } from '../../src/process/stdio.js';
import { utf8Text } from '../../src/util/utf8.js';
import { messageOf } from '../../src/util/errors.js';
import { UsageError } from '../flags.js';

/** The text must be shorter than the longest string of Node.js, and leave most of the heap free. */
const MEGABYTES_MAX = Math.min(500, Math.floor(getHeapStatistics().heap_size_limit / 4e6));

/**
 * The text of a history, in whichever encoding it was saved.
 *
 * @param file a path, or `-` for standard input
 * @param name what messages call the file
 * @throws UsageError
 */
export async function readHistoryFile(file: string, name: string): Promise<string> {
  const bytes = await readBytes(file, name);
  if (bytes[0] === 0x1f && bytes[1] === 0x8b)
    throw new UsageError(`${name} is compressed; use gunzip -c FILE | surfstore check-history -`);
  const text = utf8Text(bytes, name, UsageError);
  if (text.trim() === '')
    throw new UsageError(`${name} is empty; a history has a header line, then one operation per line`);
  return text;
}

async function readBytes(file: string, name: string): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let size = 0;
  try {
    for await (const chunk of (file === '-'
      ? standardInput()
      : createReadStream(file)) as AsyncIterable<Buffer>) {
      size += chunk.length;
      if (size > MEGABYTES_MAX * 1e6) break;
      chunks.push(chunk);
    }
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') throw new UsageError(`there is no file ${name}; give the path of a history, or -`);
    if (code === 'EISDIR')
      throw new UsageError(`${name} is a folder; give a file, such as ${join(file, 'history.jsonl')}`);
    throw new UsageError(`${name} cannot be read: ${messageOf(error)}`);
  }
  if (size > MEGABYTES_MAX * 1e6)
    throw new UsageError(
      `${name} is larger than ${MEGABYTES_MAX} MB; record a shorter run, or split the history by key, since keys are checked separately`,
    );
  return Buffer.concat(chunks);
}
