import { redactUrls } from '../wire/net/credentials.js';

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
