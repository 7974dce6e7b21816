// Encodes commands for the log in their plain form, and summarizes them for display.
import type { Entry } from '../../../raft/types.js';
import { hasAttachments, peekHead } from '../../../util/bytes/attachments.js';
import { SLICE_CHARS } from '../../../util/slices/sliced.js';
import { named, NO_SALT, type HashList, type JsonValue, type RequestId } from '../../../protocol/command.js';
import { LEVEL, levelIn } from '../../../protocol/levels.js';
import { commandTable, definitionOf, type Command } from '../commandTable.js';
import { decodeCommand } from './forms.js';

/** The command as it goes into the log: only its own members, in their order, and the request id last. */
export function commandOf(command: Command, request = command.request): Command {
  const written = definitionOf(command).write(command);
  return request === undefined ? written : Object.assign(written, named(request));
}

/** The command as text for the log; equal commands give equal texts. */
export function encodeCommand(command: Command): string {
  return JSON.stringify(command);
}

export function encodeUpdateFile(
  name: string,
  version: number,
  hashList: HashList,
  request?: RequestId,
  epoch?: number,
): string {
  return encodeCommand(commandOf({ type: 'updateFile', name, version, hashList, epoch }, request));
}

export function encodePut(key: string, value: JsonValue, request?: RequestId): string {
  return encodeCommand(commandOf({ type: 'kvPut', key, value }, request));
}

export function encodeAppend(key: string, items: readonly JsonValue[], request?: RequestId): string {
  return encodeCommand(commandOf({ type: 'kvAppend', key, items }, request));
}

export function encodeDelete(key: string, request?: RequestId): string {
  return encodeCommand(commandOf({ type: 'kvDelete', key }, request));
}

/** @param salt as many digits as {@link NO_SALT} has */
export function encodeOpenSession(salt = NO_SALT): string {
  return encodeCommand({ type: 'openSession', salt });
}

export function encodeRaiseEpoch(epoch: number): string {
  return encodeCommand({ type: 'raiseEpoch', epoch });
}

/** The beginning of all commands that this version writes. */
const KNOWN = new RegExp(`^\\{"type":"(?:${[...commandTable.keys()].join('|')})"`);

/** Whether only a newer version can have written this command: it has an unknown type or a higher feature level. */
export function isNewerCommand(text: string): boolean {
  if (!text.startsWith('{')) return false;
  if (KNOWN.test(text)) return levelIn(text) > LEVEL;
  try {
    const { type } = JSON.parse(text) as Readonly<Record<string, unknown>>;
    return typeof type === 'string' && !commandTable.has(type);
  } catch {
    return false;
  }
}

/** A short label for an entry: `x=7`, `notes.txt v2`, `no-op`. Text that is not a command is returned unchanged. */
export function entryLabel({ kind, command }: Pick<Entry, 'kind' | 'command'>): string {
  if (kind === 'noop') return 'no-op';
  if (kind === 'configuration') return 'members';
  if (kind === 'cluster') return 'found';
  if (kind === 'admit') return 'admit';
  if (command.length > SLICE_CHARS) return longLabel(hasAttachments(command) ? peekHead(command) : command);
  const decoded = decodeCommand(command);
  return decoded === undefined ? command : definitionOf(decoded).label(decoded);
}

/** The beginning of a change as this version writes it, up to its value. */
const HEAD =
  /^\{"type":"(updateFile|kvPut|kvAppend)","(?:name|key)":"((?:[^"\\]|\\.)*)"(?:,"version":(-?\d+))?,"\w+":/;
const LONG_LABEL_CHARS = 200;

/**
 * Builds the label from the beginning of the command alone, because the dashboard requests the same labels repeatedly.
 * A command that does not match {@link HEAD} is labelled with its first characters.
 */
function longLabel(command: string): string {
  const [head = '', type, name = '', version = ''] = HEAD.exec(command.slice(0, SLICE_CHARS)) ?? [];
  const rest = `${command.slice(head.length, head.length + LONG_LABEL_CHARS)}…`;
  if (type === undefined) return rest;
  return type === 'updateFile' ? `${name} v${version}` : `${name}${type === 'kvPut' ? '=' : '+='}${rest}`;
}
