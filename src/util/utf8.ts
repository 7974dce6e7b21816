// Text files are UTF-8. Browsers import this module too.
import { shellWord } from './shellWord.js';

/** Thrown for a file that is not text in UTF-8. The message has a command that converts the file. */
export class EncodingError extends Error {
  override readonly name = 'EncodingError';

  /** @param file a path, or `stdin` */
  constructor(file: string) {
    const files = file === 'stdin' ? '' : ` ${shellWord(file)} > ${shellWord(`${file}.utf8`)}`;
    super(
      `${file} is not UTF-8: convert it with iconv -f UTF-16 -t UTF-8${files}, ` +
        'or name its own encoding after -f, such as WINDOWS-1252',
    );
  }
}

/**
 * The text of a file, without a byte order mark. Zero bytes are refused, because ASCII in UTF-16 is also valid UTF-8.
 * @throws EncodingError
 */
export function utf8Text(bytes: Uint8Array, file: string): string {
  if (bytes.includes(0)) throw new EncodingError(file);
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    throw new EncodingError(file);
  }
}
