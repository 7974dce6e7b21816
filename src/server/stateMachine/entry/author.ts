// The text of a command may end with `,"by":[KIND,NAME,NOTE]}`. That member is not part of the command: a retry is
// recognized without it. A client's command that lacks it is anonymous and has no note.
import { ANONYMOUS, type Attribution, type Author, AUTHOR_KINDS } from '../../../protocol/authors.js';
import { hasAttachments } from '../../../util/bytes/attachments.js';
import { decodeUtf8, encodeUtf8 } from '../../../util/bytes/byteStrings.js';

const MEMBER = ',"by":';
/** Longer than the member with the longest name and note. */
const MEMBER_CHARS_MAX = 1_000;
const LIST_OF_TEXTS = /^\[(?:"(?:[^"\\]|\\.)*",?)*\]$/;

/** The JSON of the member `by`. */
export type AuthorText = string;

const UNKNOWN_AUTHOR: AuthorText = '[]';
export const ANONYMOUS_AUTHOR = encodeAuthor({ author: ANONYMOUS });
export const EXPIRY_AUTHOR = encodeAuthor({ author: { kind: 'expiry', name: '' } });

export function encodeAuthor({ author, note }: Attribution): AuthorText {
  if (author === undefined) return UNKNOWN_AUTHOR;
  return JSON.stringify(note === undefined ? [author.kind, author.name] : [author.kind, author.name, note]);
}

/** Empty for a text that names no author. */
export function decodeAuthor(text: AuthorText): Attribution {
  try {
    const [kind, name, note] = JSON.parse(text) as readonly unknown[];
    if (!AUTHOR_KINDS.includes(kind as Author['kind']) || typeof name !== 'string') return {};
    return { author: { kind: kind as Author['kind'], name }, ...(typeof note === 'string' && { note }) };
  } catch {
    return {};
  }
}

/** The member that was found last. Each entry is searched several times, and the next one often has the same author. */
let last = { text: UNKNOWN_AUTHOR, ending: `${MEMBER}${UNKNOWN_AUTHOR}}` };

/** The member `by` of a command, if it has one. A command with attachments is a byte string, and has it in UTF-8. */
export function authorIn(command: string): AuthorText | undefined {
  const text = findMember(command);
  return text !== undefined && hasAttachments(command) ? decodeUtf8(text) : text;
}

function findMember(command: string): string | undefined {
  if (command.endsWith(last.ending)) return last.text;
  if (!command.endsWith(']}')) return undefined;
  const ending = command.slice(-MEMBER_CHARS_MAX, -1);
  const at = ending.lastIndexOf(MEMBER);
  const text = at < 0 ? '' : ending.slice(at + MEMBER.length);
  // A member of that name inside a value is followed by more than one flat list.
  if (!LIST_OF_TEXTS.test(text)) return undefined;
  if (command.length <= MEMBER_CHARS_MAX) last = { text, ending: command.slice(at - ending.length - 1) };
  return text;
}

/** The author of the changes that this entry makes. */
export function authorOfEntry(command: string): AuthorText {
  return authorIn(command) ?? (command.startsWith('{"type":"expire') ? EXPIRY_AUTHOR : ANONYMOUS_AUTHOR);
}

/** The text before the member `by` and the final brace. It shares the memory of the command. */
export function bodyOf(command: string, author = findMember(command)): string {
  return command.slice(0, author === undefined ? -1 : -(MEMBER.length + author.length + 1));
}

/** @param command has no author yet */
export function withAuthor(command: string, author: AuthorText | undefined): string {
  if (author === undefined) return command;
  return `${command.slice(0, -1)}${MEMBER}${hasAttachments(command) ? encodeUtf8(author) : author}}`;
}

export function withoutAuthor(command: string): string {
  const author = findMember(command);
  return author === undefined ? command : `${bodyOf(command, author)}}`;
}
