// What a server's answers mean. The chaos monkey and the grader both read them here, so that they cannot disagree.
import type { ServerStatus } from '../../src/client/index.js';
import { canonicalJson, type FileState, type RecordedValue } from '../../lab/kit/linearizability/index.js';
import { NoAnswerError } from './outcome.js';

/** The part of a status that the watcher needs; the names are the server's. */
export type SeenStatus = Pick<
  ServerStatus,
  | 'role'
  | 'crashed'
  | 'term'
  | 'leader'
  | 'votedFor'
  | 'commitIndex'
  | 'lastApplied'
  | 'lastIndex'
  | 'waitingCalls'
  | 'unreachableFrom'
> & {
  readonly stateBytes?: number;
  /** The server has said only whether it leads and whether it is crashed: the numbers must not be shown. */
  readonly isPartial?: true;
};

/** A file of the map. */
export interface MapEntry {
  readonly version: number;
  readonly hashList: unknown;
}

/** The version of a file that was never written. A server of the assignment may give `None` or a fault instead. */
export const MISSING_VERSION = 0;

/** True and False, or 1 and 0; undefined for any other value. */
export function readTruth(value: unknown): boolean | undefined {
  if (value === true || value === false) return value;
  const number = wholeNumber(value);
  return number === 0 || number === 1 ? number === 1 : undefined;
}

/** An `i8` arrives as a string of digits. */
export function wholeNumber(value: unknown): number | undefined {
  const number = typeof value === 'string' && /^-?\d+$/.test(value) ? Number(value) : value;
  return typeof number === 'number' && Number.isInteger(number) ? number : undefined;
}

/** The result of `tester_getversion`; undefined if it is no version. */
export function readVersion(value: unknown): number | undefined {
  return wholeNumber(value ?? MISSING_VERSION);
}

/** @throws NoAnswerError for any other value: an answer that cannot be understood tells nothing */
export function asBoolean(value: unknown): boolean {
  const truth = readTruth(value);
  if (truth === undefined) throw unexpected('a boolean', value);
  return truth;
}

/** @throws NoAnswerError */
export function asInt(value: unknown): number {
  const number = wholeNumber(value);
  if (number === undefined) throw unexpected('an int', value);
  return number;
}

/** @throws NoAnswerError */
export function asStatus(value: unknown): SeenStatus {
  const status = asStruct(value);
  const int = (name: string): number => asInt(status.get(name));
  const from = status.get('unreachableFrom');
  return {
    role: String(status.get('role')),
    crashed: status.get('crashed') === true,
    term: int('term'),
    leader: int('leader'),
    votedFor: int('votedFor'),
    commitIndex: int('commitIndex'),
    lastApplied: int('lastApplied'),
    lastIndex: int('lastIndex'),
    waitingCalls: int('waitingCalls'),
    unreachableFrom: Array.isArray(from) ? from.map(asInt) : [],
    ...(status.has('stateBytes') && { stateBytes: int('stateBytes') }),
  };
}

/** @throws NoAnswerError */
export function asEntries(value: unknown): Map<string, MapEntry> {
  const files = new Map<string, MapEntry>();
  for (const [name, info] of asStruct(value)) {
    if (!Array.isArray(info)) throw unexpected('[version, hashlist]', info);
    const [version, hashList] = info as readonly unknown[];
    files.set(name, { version: asInt(version), hashList });
  }
  return files;
}

/** @throws NoAnswerError */
export function asFileMap(value: unknown): Map<string, FileState> {
  const files = new Map<string, FileState>();
  for (const [name, { version, hashList }] of asEntries(value))
    files.set(name, { version, content: canonicalJson(hashList as RecordedValue) });
  return files;
}

function asStruct(value: unknown): Map<string, unknown> {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw unexpected('a struct', value);
  return new Map<string, unknown>(Object.entries(value));
}

function unexpected(what: string, value: unknown): NoAnswerError {
  return new NoAnswerError(`the answer is not ${what}: ${JSON.stringify(value)}`);
}
