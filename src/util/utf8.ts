// Text files are UTF-8. Browsers import this module too.
import { shellWord } from './shellWord.js';

/** Thrown for a file that is not text in UTF-8. The message has a command that converts the file. */
export class EncodingError extends Error {
  override readonly name = 'EncodingError';

  /** @param file a path, or `stdin` */
  constructor(file: string) {
    const files = file === 'stdin' ? '' : ` ${shellWord(file)} > ${shellWord(`${file}.utf8`)}`;
    super(
      `${file} is not UTF-8: if it is UTF-16, convert it with iconv -f UTF-16 -t UTF-8${files}, ` +
        'and otherwise name its encoding after -f, such as WINDOWS-1252',
    );
  }
}

/**
 * The text of a file, without a byte order mark. Zero bytes are refused, because ASCII in UTF-16 is also valid UTF-8.
 * @param Refusal the kind of error that the caller's callers expect, in place of an EncodingError
 */
export function utf8Text(bytes: Uint8Array, file: string, Refusal?: new (message: string) => Error): string {
  try {
    if (!bytes.includes(0)) return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    // Refused below.
  }
  const error = new EncodingError(file);
  throw Refusal === undefined ? error : new Refusal(error.message);
}
