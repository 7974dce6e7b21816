// Text files are UTF-8. Browsers import this module too.
import { shellWord } from './shellWord.js';

/** Thrown for a file that is not text in UTF-8. The message has a command that converts the file. */
export class EncodingError extends Error {
  override readonly name = 'EncodingError';

  /**
   * @param file a path, or `stdin`
   * @param bytes its content, if that is at hand. Only a byte order mark tells the encoding
   */
  constructor(file: string, [first, second]: Uint8Array = new Uint8Array()) {
    const path = file.startsWith('-') ? `./${file}` : file;
    const isPipe = file === 'stdin' || file.startsWith('/dev/fd/') || file === '/dev/stdin';
    const files = isPipe ? '' : ` ${shellWord(path)} > ${shellWord(`${path}.utf8`)}`;
    const from = (encoding: string): string => `iconv -f ${encoding} -t UTF-8${files}`;
    super(
      (first === 0xff && second === 0xfe) || (first === 0xfe && second === 0xff)
        ? `${file} is not UTF-8: it is UTF-16, so convert it with ${from('UTF-16')}`
        : `${file} is not UTF-8: if it is Windows-1252, convert it with ${from('WINDOWS-1252')}, ` +
            `if it is UTF-16, with ${from('UTF-16')}, and otherwise name its encoding after -f`,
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
  const error = new EncodingError(file, bytes);
  throw Refusal === undefined ? error : new Refusal(error.message);
}
