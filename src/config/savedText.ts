import { isUtf8 } from 'node:buffer';
import { redactUrls } from '../wire/net/credentials.js';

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
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const order = utf16OrderOf(buffer);
  const text =
    order === undefined
      ? decodeLines(buffer)
      : (order === 'little' ? buffer : Buffer.from(buffer).swap16()).toString('utf16le');
  return text.replace(/^\uFEFF/, '');
}

/** Each line is UTF-8 or Windows-1252: `>>` appends in the shell's encoding, whatever the file's is. */
function decodeLines(buffer: Buffer): string {
  if (isUtf8(buffer)) return buffer.toString();
  return buffer.toString('latin1').replaceAll(/^\xef\xbb\xbf|[^\r\n]+/g, (line) => {
    const bytes = Buffer.from(line, 'latin1');
    if (isUtf8(bytes)) return bytes.toString();
    return line.replaceAll(/[\x80-\x9f]/g, (byte) => WINDOWS_1252.charAt(byte.charCodeAt(0) - 0x80));
  });
}

/** Without a mark, UTF-16 is recognized by a first character that is ASCII: one of its two bytes is zero. */
export function utf16OrderOf(bytes: Buffer): 'little' | 'big' | undefined {
  const [first, second] = bytes;
  if (first === undefined || second === undefined || bytes.length % 2 !== 0) return undefined;
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'little';
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'big';
  return undefined;
}

// Control characters, those that change the direction or the look of what follows them, and all spaces except the
// ordinary one.
const UNSEEN = /(?! )[\p{Cc}\p{Cf}\p{Z}\p{Cs}\p{Default_Ignorable_Code_Point}]/gu;
const SHOWN_LENGTH_MAX = 60;
/** Enough for a URL with the longest token. Searching all of a long text for credentials would be slow. */
const URL_CHARS_MAX = 4_096;

/**
 * Text from the outside for a message: quoted, without the credentials of URLs, cut to fit a line, and with invisible
 * characters as `\u200b`.
 */
export function shown(text: string): string {
  const redacted = redactUrls(text.slice(0, URL_CHARS_MAX));
  const cut = redacted.length > SHOWN_LENGTH_MAX ? `${redacted.slice(0, SHOWN_LENGTH_MAX)}...` : redacted;
  return JSON.stringify(cut).replaceAll(UNSEEN, escaped);
}

/** Characters that control a terminal, or invisibly change the direction or the look of the following text. */
export const TERMINAL_CONTROLS = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}]/gu;

/**
 * Escapes whatever could control a terminal in lines of output, except line feeds and tabs. JSON keeps its meaning.
 * @param hasColours whether to keep the escape sequences that select a colour
 */
export function terminalLines(text: string, hasColours = false): string {
  return text.replaceAll(TERMINAL_CONTROLS, (character, at: number) => {
    const isColour = hasColours && character === '\u001b' && /^\[\d+m/.test(text.slice(at + 1, at + 5));
    return isColour || '\n\t'.includes(character) ? character : character.split('').map(escaped).join('');
  });
}

/** A character as JavaScript escapes it. */
export function escaped(character: string): string {
  const codePoint = character.codePointAt(0) ?? 0;
  const digits = codePoint.toString(16);
  return codePoint > 0xffff ? `\\u{${digits}}` : `\\u${digits.padStart(4, '0')}`;
}
