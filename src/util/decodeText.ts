// The encodings of text files. Browsers import this module too.

/**
 * The characters of the bytes 0x80 to 0x9f in Windows-1252; all other bytes are as in Latin-1. The TextDecoder of some
 * versions of Node.js, such as 20.20, decodes these as Latin-1 too.
 */
const WINDOWS_1252 = '€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ';

/**
 * The text of a file as editors and shells save it: UTF-8 with or without a byte order mark, UTF-16 in either byte
 * order (`>` of PowerShell 5, "Unicode" of Notepad), and otherwise Windows-1252 ("ANSI"). The mark is not part of the
 * text.
 */
export function decodeText(bytes: Uint8Array): string {
  const order = utf16OrderOf(bytes);
  const text =
    order === undefined ? (decodeUtf8(bytes) ?? decodeLines(bytes)) : decodeUtf16(bytes, order === 'little');
  return text.replace(/^\uFEFF/, '');
}

/** A TextDecoder would replace a lone surrogate, and so hide a damaged file from the callers that refuse it. */
function decodeUtf16(bytes: Uint8Array, isLittleEndian: boolean): string {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  return new TextDecoder(isLittleEndian ? 'utf-16le' : 'utf-16be', { ignoreBOM: true })
    .decode(bytes)
    .replaceAll('\ufffd', (_unit, at: number) => String.fromCharCode(view.getUint16(2 * at, isLittleEndian)));
}

function decodeUtf8(bytes: Uint8Array): string | undefined {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

/** Each line is UTF-8 or Windows-1252: `>>` appends in the shell's encoding, whatever the file's is. */
function decodeLines(bytes: Uint8Array): string {
  const latin1 = new TextDecoder('utf-16le').decode(new Uint16Array(bytes));
  return latin1.replaceAll(
    /^\xef\xbb\xbf|[^\r\n]+/g,
    (line, at: number) =>
      decodeUtf8(bytes.subarray(at, at + line.length)) ??
      line.replaceAll(/[\x80-\x9f]/g, (byte) => WINDOWS_1252.charAt(byte.charCodeAt(0) - 0x80)),
  );
}

/** Without a mark, UTF-16 is recognized by a first character that is ASCII: one of its two bytes is zero. */
export function utf16OrderOf(bytes: Uint8Array): 'little' | 'big' | undefined {
  const [first, second] = bytes;
  if (first === undefined || second === undefined || bytes.length % 2 !== 0) return undefined;
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'little';
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'big';
  return undefined;
}
