// Summarizes entries for display.
import type { Entry } from '../../../raft/types.js';
import { hasAttachments, peekHead } from '../../../util/bytes/attachments.js';
import { SLICE_CHARS } from '../../../util/slices/sliced.js';
import { definitionOf } from '../commandTable.js';
import { decodeCommand } from './forms.js';

/** Readers see labels, so such an entry must not be shown as text, even if it is long or invalid. */
const ON_TOKENS = /^\{"type":"(?:add|revoke)Tokens"/;

/** A short label for an entry: `x=7`, `notes.txt v2`, `no-op`. Text that is not a command is returned unchanged. */
export function entryLabel({ kind, command }: Pick<Entry, 'kind' | 'command'>): string {
  if (kind === 'noop') return 'no-op';
  if (kind === 'configuration') return 'members';
  if (kind === 'cluster') return 'found';
  if (kind === 'admit') return 'admit';
  if (ON_TOKENS.test(command)) return 'tokens';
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
