import { counted } from '../../src/util/format.js';
import { seconds } from '../format.js';
import type { FaultKind, FaultSpan, RunOperation, ServerId } from '../../lab/kit/runRecord.js';
import { outcomeClass } from './summary.js';

const SHORT_NAME_MAX = 14;

/** The text, or its beginning if it is long. */
export function shortened(text: string, charactersMax: number): string {
  const characters = Array.from(text);
  return characters.length <= charactersMax ? text : `${characters.slice(0, charactersMax - 1).join('')}…`;
}

/** The call, as in `update "a.txt" to version 3`. */
export function callInWords(operation: RunOperation, nameCharactersMax = 48): string {
  const name = (text: string): string => quoted(text, nameCharactersMax);
  switch (operation.kind) {
    case 'update':
      return `update ${name(operation.file)} to version ${operation.version}`;
    case 'readFile':
      return `read ${name(operation.file)}`;
    case 'readVersion':
      return `read the version of ${name(operation.file)}`;
    case 'readMap':
      return 'read the whole map';
    case 'kvPut':
      return `put ${name(operation.key)} = ${value(operation.value)}`;
    case 'kvAppend':
      return `append ${value(operation.value)} to ${name(operation.key)}`;
    case 'kvDelete':
      return `delete ${name(operation.key)}`;
    case 'kvGet':
      return `get ${name(operation.key)}`;
  }
}

/** The reply to it, as in `version 2`, or `fault: not the leader`. */
export function replyInWords(operation: RunOperation, valueCharactersMax = 48): string {
  const { outcome } = operation;
  switch (outcome.status) {
    case 'failed':
      return withReason('fault', outcome.reason);
    case 'unknown':
      return withReason('unknown', outcome.reason);
    case 'ok':
      break;
  }
  if (outcomeClass(operation) === 'refused') return 'refused';
  if ('files' in outcome) return mapInWords(outcome.files);
  if ('version' in outcome) {
    if (outcome.version === 0) return 'never written';
    const content =
      'content' in outcome && outcome.content !== null ? `, ${shortened(outcome.content, 40)}` : '';
    return `version ${outcome.version}${content}`;
  }
  if (operation.kind === 'kvGet') {
    return 'value' in outcome ? value(outcome.value, valueCharactersMax) : 'no such key';
  }
  return 'ok';
}

/** Call and reply in few words, for a drawing: `read "a.txt" → version 2`. */
export function inShort(operation: RunOperation): string {
  return `${callInWords(operation)} → ${shortReply(operation)}`;
}

function shortReply(operation: RunOperation): string {
  const { outcome } = operation;
  return outcome.status === 'ok' && 'version' in outcome && outcome.version > 0
    ? `version ${outcome.version}`
    : replyInWords(operation);
}

/**
 * As {@link inShort}, for an operation of a bad history. Names are cut, and the part of the reply that matters is kept: the
 * versions of the files in question, or the end of a list.
 */
export function proofInShort(operation: RunOperation, files: readonly string[]): string {
  const { outcome } = operation;
  const call = operation.kind === 'readMap' ? 'read the map' : callInWords(operation, SHORT_NAME_MAX);
  if (outcome.status === 'ok' && 'files' in outcome && files.length > 0)
    return `${call} → ${versionsInWords(outcome.files, files, SHORT_NAME_MAX)}`;
  if (
    outcome.status === 'ok' &&
    'value' in outcome &&
    Array.isArray(outcome.value) &&
    outcome.value.length > 2
  )
    return `${call} → […, ${outcome.value
      .slice(-2)
      .map((item) => value(item, SHORT_NAME_MAX))
      .join(', ')}]`;
  return `${call} → ${shortened(shortReply(operation), 30)}`;
}

/** As in `“a” at version 3, no “b”`. */
export function versionsInWords(
  map: Readonly<Record<string, { readonly version: number }>>,
  files: readonly string[],
  nameCharactersMax?: number,
): string {
  const texts = files.map((file) => {
    const name = quoted(file, nameCharactersMax);
    return Object.hasOwn(map, file) ? `${name} at version ${map[file]?.version ?? 0}` : `no ${name}`;
  });
  return texts.join(', ');
}

export const faultWords: Readonly<Record<FaultKind, string>> = {
  crash: 'crashed',
  unreachable: 'cut off',
  kill: 'killed',
  pause: 'paused',
};

/** As in `cut off from 0, 1`. */
export function faultInWords({ kind, from }: FaultSpan): string {
  const others =
    kind === 'unreachable' && from !== undefined && from.length > 0 ? ` from ${from.join(', ')}` : '';
  return faultWords[kind] + others;
}

export function serverName(server: ServerId | null): string {
  return server === null ? 'no server' : `server ${server}`;
}

function mapInWords(files: Readonly<Record<string, { readonly version: number }>>): string {
  const names = Object.keys(files);
  const shown = names.slice(0, 6).map((name) => `${quoted(name)} ${files[name]?.version ?? 0}`);
  const more = names.length - shown.length;
  if (names.length === 0) return 'no files';
  return `versions ${shown.join(', ')}${more > 0 ? ` and ${counted(more, 'more file')}` : ''}`;
}

function withReason(what: string, reason: string | undefined): string {
  return reason === undefined || reason === '' ? what : `${what}: ${reason}`;
}

function quoted(name: string, charactersMax = 48): string {
  return `“${shortened(name, charactersMax)}”`;
}

function value(json: unknown, charactersMax = 48): string {
  return shortened(JSON.stringify(json), charactersMax);
}

/** A time on the run's clock: `12.34 s`; in long runs `4:05.2` or `1:04:05.2`. */
export function clock(ms: number, endMs: number): string {
  return endMs <= 120_000 ? seconds(ms, 2) : stopwatchTime(ms, 1);
}

/** Hours, minutes and seconds as on a watch. */
export function stopwatchTime(ms: number, decimals: number): string {
  const unit = 10 ** decimals;
  const parts = Math.round((ms / 1000) * unit);
  const minutes = Math.floor(parts / unit / 60);
  const rest = ((parts - minutes * 60 * unit) / unit)
    .toFixed(decimals)
    .padStart(decimals === 0 ? 2 : decimals + 3, '0');
  if (minutes < 60) return `${minutes}:${rest}`;
  return `${Math.floor(minutes / 60)}:${String(minutes % 60).padStart(2, '0')}:${rest}`;
}
