// The editor stores what it shows. A text that would change on its way through the editor is refused.
import type { JsonValue } from '../../protocol/command.js';
import { messageOf } from '../../util/errors.js';

const BOM = '\ufeff';
const EXCERPT_CHARS = 30;

/** A text as a text area shows it, and what the text area cannot show. */
export interface EditedText {
  readonly text: string;
  readonly hasCrlf?: boolean;
  readonly hasBom?: boolean;
}

/** @throws Error unless {@link storedText} gives the same text back */
export function editedText(stored: string): EditedText {
  const hasBom = stored.startsWith(BOM);
  const text = stored.slice(hasBom ? BOM.length : 0).replaceAll(/\r\n?/g, '\n');
  const edited = { text, hasCrlf: stored.includes('\r\n'), hasBom };
  if (storedText(edited) !== stored)
    throw new Error('the text has mixed line ends or a lone CR, which the editor would change');
  return edited;
}

/** @throws Error if the text has a character that is not text */
export function storedText({ text, hasCrlf = false, hasBom = false }: EditedText): string {
  if (text.includes('\0') || !text.isWellFormed())
    throw new Error('the text has a zero byte or half of a surrogate pair, which the editor cannot show');
  return (hasBom ? BOM : '') + (hasCrlf ? text.replaceAll('\n', '\r\n') : text);
}

/** @throws Error unless the value reads back as it was typed, apart from white space and the escapes in strings */
export function storedJson(text: string): JsonValue {
  const advice = 'Correct it, or choose Text to store it as typed';
  let value: JsonValue;
  try {
    value = JSON.parse(text) as JsonValue;
  } catch (error) {
    throw new Error(`the value is not valid JSON (${messageOf(error)}). ${advice}`, { cause: error });
  }
  const stored = JSON.stringify(value);
  const typed = text.replaceAll(/"[^"\\]*(?:\\.[^"\\]*)*"|\s+/g, (token) =>
    token.startsWith('"') ? JSON.stringify(JSON.parse(token)) : '',
  );
  if (typed === stored) return value;
  let at = 0;
  while (typed[at] === stored[at]) at += 1;
  const excerptOf = (json: string): string => json.slice(Math.max(0, at - EXCERPT_CHARS), at + EXCERPT_CHARS);
  throw new Error(`as JSON, ${excerptOf(typed)} would be stored as ${excerptOf(stored)}. ${advice}`);
}
