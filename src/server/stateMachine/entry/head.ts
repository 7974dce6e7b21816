// What the beginning of an entry's text reveals, so that a long entry need not be decoded.
import { LEVEL } from '../../../protocol/levels.js';
import { type Command, commandTable, definitionOf } from '../commandTable.js';
import { decodeCommand, levelOfForm } from './forms.js';

/** Every form of every command that this version writes begins in this way. */
const TYPE = /^\{"type":"(\w+)"/;
/** The longest possible delete command, with the longest key and client name. */
const DELETE_CHARS_MAX = 32_768;

/** Undefined unless the text begins like a command of this version. */
export function typeOf(text: string): Command['type'] | undefined {
  return commandTable.get(TYPE.exec(text)?.[1])?.type;
}

/** The feature level that the log must have reached before this command may enter it. */
export function levelNeededBy(text: string): number {
  return Math.max(levelOfForm(text), commandTable.get(typeOf(text))?.needsLevel ?? 0);
}

/** A `raiseLevel` command, or the first chunk of a snapshot, whose first record names its level. */
const NAMES_LEVEL = /^(?:\{"type":"raiseLevel",|\[\{)"level":(\d+)[,}]/;

/** The minimum feature level needed to store this command, or the snapshot that starts with this chunk. */
export function levelIn(text: string): number {
  return Number(NAMES_LEVEL.exec(text)?.[1] ?? 0);
}

const NAMES_FIRST_REVISION = /^\{"type":"raiseLevel","level":\d+,"atLeast":(\d+)/;

/** The revision with which this command makes a new cluster begin, if it does. */
export function firstRevisionIn(text: string): number | undefined {
  const [, revision] = NAMES_FIRST_REVISION.exec(text) ?? [];
  return revision === undefined ? undefined : Number(revision);
}

/** Whether only a newer version can have written this command: it has an unknown type or a higher feature level. */
export function isNewerCommand(text: string): boolean {
  if (!text.startsWith('{')) return false;
  if (typeOf(text) !== undefined) return levelIn(text) > LEVEL;
  try {
    const { type } = JSON.parse(text) as Readonly<Record<string, unknown>>;
    return typeof type === 'string' && !commandTable.has(type);
  } catch {
    return false;
  }
}

/** Whether a command frees space, or is needed for that: opening a session, or raising the garbage collection epoch. */
export function freesSpace(text: string, growth: number): boolean {
  if (growth > 0) return false;
  if (text.length > DELETE_CHARS_MAX && commandTable.get(typeOf(text))?.isBatch !== true) return false;
  const command = decodeCommand(text);
  return command === undefined || (definitionOf(command).freesSpace?.(growth, command) ?? false);
}
