// Validates the arguments of the calls on records, history and leases, in their JSON form.
import type { ServerOptions } from '../../config/options.js';
import { BURSTS, BURSTS_MAX } from '../../protocol/activity.js';
import { type Author, AUTHOR_KINDS } from '../../protocol/authors.js';
import { type Moment, isLeaseId } from '../../protocol/history.js';
import { InputError } from '../../protocol/inputError.js';
import {
  NAMES_MAX,
  STEPS_MAX,
  TTL_MS_MAX,
  TTL_MS_MIN,
  type Step,
  type NameSpace,
  type UnchangedPrefix,
} from '../../protocol/records.js';
import type { Sliced } from '../../util/slices/sliced.js';
import type { ChangesPosition } from '../revisions/allChanges.js';
import type { ActivityQuery } from '../revisions/bursts.js';
import type { Names } from '../stateMachine/archive.js';
import type { ChangeQuery } from '../stateMachine/changeFeed.js';
import type { VersionQuery } from '../stateMachine/pastReads.js';
import { isWholeNumber } from '../stateMachine/revisions.js';
import { FILE_MEMBERS, KEY_MEMBERS, isUnchangedPrefix } from '../stateMachine/transactionSteps.js';
import { checkKey, checkValue, checkAnyKey, isBinaryKey } from '../../protocol/keyInput.js';
import { checkBound, checkPageLimit, checkRange } from './argumentChecks.js';
import { checkFileName, checkHashList, refuseBeyondBmp } from '../../protocol/fileInput.js';
import { BinaryValue } from '../../util/bytes/binaryValue.js';
import { receiveValue } from './receivedValue.js';

export type JsonObject = Readonly<Record<string, unknown>>;

/** Longer than the cursor of a listing that has stopped at the longest name. */
const CURSOR_CHARS_MAX = 64 * 1024;
const STEPS_PER_SLICE = 100;
const ACTIONS = ['hashlist', 'value', 'delete', 'renew', 'restore'];

/**
 * Rejects unknown members, because a misspelled condition or prefix must not be ignored.
 * @throws InputError
 */
export function requireMembers(what: string, given: JsonObject, known: readonly string[]): void {
  const unknown = Object.keys(given).find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new InputError(
      `${what} has no member ${JSON.stringify(unknown.slice(0, 40))}; its members are ${known.join(', ')}`,
    );
}

/** The names of `getrecords`; null counts as omitted. @throws InputError */
export function checkNames({ files, keys }: JsonObject): { files: string[]; keys: string[] } {
  const fileNames = files ?? [];
  const keyNames = keys ?? [];
  if (!Array.isArray(fileNames) || !Array.isArray(keyNames))
    throw new InputError('files and keys must be lists of names, such as ["a.txt"]');
  const count = fileNames.length + keyNames.length;
  if (count > NAMES_MAX)
    throw new InputError(`this call has ${count} names; at most ${NAMES_MAX} are allowed`);
  return {
    files: fileNames.map((name) => checkFileName('a file name', name)),
    keys: keyNames.map(checkAnyKey),
  };
}

/** The query of `getchanges`; null counts as omitted. @throws InputError */
export function checkChangeQuery({
  of,
  prefix,
  name = null,
  cursor: given,
  limit,
  at,
  every_change,
  binary_names,
  partial,
  archive = null,
}: JsonObject): ChangeQuery {
  const cursor = given ?? undefined;
  if (cursor !== undefined && (typeof cursor !== 'string' || cursor.length > CURSOR_CHARS_MAX))
    throw new InputError('cursor must be the cursor of the previous page; omit it to begin a listing');
  if (archive !== null && archive !== 'permanent' && archive !== 'noted')
    throw new InputError('archive must be "permanent" or "noted"');
  const query = {
    of: checkSpace(of),
    archive: archive ?? undefined,
    at: optional(at, checkMoment),
    isEveryChange: checkFlag('every_change', every_change),
    isPartial: checkFlag('partial', partial),
    withBinary: checkFlag('binary_names', binary_names),
    prefix: checkBound('prefix', prefix ?? ''),
    cursor,
    limit: checkPageLimit(limit),
  } as const;
  if (name === null) return query;
  if (query.prefix !== '') throw new InputError('give either "prefix" or "name", not both');
  return { ...query, prefix: checkOneName(name), isExact: true };
}

/** The query of `getactivity`; null counts as omitted. @throws InputError */
export function checkActivityQuery(given: JsonObject): ActivityQuery {
  const { of, prefix, since, limit, by, by_kind, by_note } = given;
  return {
    of: checkSpace(of),
    prefix: checkBound('prefix', prefix ?? ''),
    since: optional(since, checkMoment),
    limit: checkRange('limit', limit ?? BURSTS, 1, BURSTS_MAX),
    by: optional(by, (name) => checkBound('by', name)),
    byKind: optional(by_kind, checkAuthorKind),
    byNote: optional(by_note, (note) => checkBound('by_note', note)),
  };
}

/** The query of `getallchanges`; null counts as omitted. @throws InputError */
export function checkChangesPosition({
  after = null,
  timeline = null,
}: JsonObject): ChangesPosition | undefined {
  if (after === null && timeline === null) return undefined;
  const advice = 'give the revision and the timeline of the previous page as after and timeline, or neither';
  if (typeof timeline !== 'string') throw new InputError(advice);
  return { after: revisionIn(after, advice), timeline };
}

function checkAuthorKind(given: unknown): Author['kind'] {
  const kind = AUTHOR_KINDS.find((each) => each === given);
  if (kind === undefined) throw new InputError(`by_kind must be one of ${AUTHOR_KINDS.join(', ')}`);
  return kind;
}

function checkFlag(name: string, given: unknown): boolean {
  if (typeof (given ?? false) !== 'boolean') throw new InputError(`${name} must be true or false`);
  return given === true;
}

function checkOneName(name: unknown): string {
  return isBinaryKey(name) ? name : checkBound('name', name);
}

/** @throws InputError, whose message names the step */
export function* checkSteps(given: unknown, names: ServerOptions['names']): Sliced<Step[]> {
  if (!Array.isArray(given) || given.length === 0 || given.length > STEPS_MAX)
    throw new InputError(`steps must be a list of 1 to ${STEPS_MAX} steps, such as {"key": "a", "value": 1}`);
  const steps: Step[] = [];
  const seen = new Set<string>();
  for (const item of given as readonly unknown[]) {
    try {
      const step = yield* checkStep(item, names === 'bmp' ? refuseBeyondBmp : undefined);
      seen.add('file' in step ? `f${step.file}` : `k${step.key}`);
      if (seen.size === steps.length)
        throw new InputError('an earlier step has the same name; merge the two');
      if (steps.push(step) % STEPS_PER_SLICE === 0) yield;
    } catch (error) {
      throw error instanceof InputError ? new InputError(`step ${steps.length}: ${error.message}`) : error;
    }
  }
  return steps;
}

/** Here null does not count as omitted, because a condition must never vanish. */
function* checkStep(item: unknown, checkText: ((text: string) => void) | undefined): Sliced<Step> {
  const step = (typeof item === 'object' && item !== null ? item : {}) as JsonObject;
  const { file, key, ifRevision, hashlist, version, value, ttl_ms: ttlMs, renew } = step;
  const isFile = file !== undefined;
  if (isFile === (key !== undefined)) throw new InputError('a step must have either "file" or "key"');
  requireMembers(`a step on a ${isFile ? 'file' : 'key'}`, step, isFile ? FILE_MEMBERS : KEY_MEMBERS);
  const actions = ACTIONS.filter((name) => step[name] !== undefined);
  if (actions.length > 1) throw new InputError(`a step has one action at most, not ${actions.join(' and ')}`);
  if ((step['delete'] !== undefined && step['delete'] !== true) || (renew !== undefined && renew !== true))
    throw new InputError(`${actions.join('')} must be true, or be omitted`);
  if (renew === true && ifRevision === undefined)
    throw new InputError('renew needs ifRevision, so that it cannot extend the lock of another holder');
  if (version !== undefined && hashlist === undefined) throw new InputError('version needs hashlist');
  if (ttlMs !== undefined && value === undefined) throw new InputError('ttl_ms needs value');
  if (isFile) {
    const name = checkFileName('file', file);
    if (hashlist !== undefined) checkText?.(name);
  } else checkKeyOfStep(step);
  if (hashlist !== undefined) yield* checkHashList(hashlist, checkText);
  if (value !== undefined) checkValue(value);
  if (version !== undefined) checkRange('version', version, 1, Number.MAX_SAFE_INTEGER);
  if (ttlMs !== undefined) checkRange('ttl_ms', ttlMs, TTL_MS_MIN, TTL_MS_MAX);
  if (step['lease'] !== undefined) {
    if (value === undefined || ttlMs !== undefined)
      throw new InputError('lease needs value, and excludes ttl_ms');
    checkLeaseId(step['lease']);
  }
  let checked = step['encoding'] === undefined || value instanceof BinaryValue ? step : withBytes(step);
  if (step['restore'] !== undefined)
    checked = { ...checked, restore: revisionIn(step['restore'], 'restore must be a revision of the file') };
  if (ifRevision !== undefined && !isWholeNumber(ifRevision))
    checked = {
      ...checked,
      ifRevision: revisionIn(
        ifRevision,
        'ifRevision must be the revision of a record, or 0 for a name that must not exist',
      ),
    };
  return checked as unknown as Step;
}

/** Without `binary_name`, a string that was cut inside a surrogate pair could create a key that listings omit. */
function checkKeyOfStep({ key, binary_name: isBinary }: JsonObject): void {
  if (isBinary !== undefined && isBinary !== true)
    throw new InputError('binary_name must be true, or be omitted');
  if (!isBinaryKey(key)) checkKey(key);
  else if (isBinary !== true)
    throw new InputError('the key is not UTF-8; if that is intended, set binary_name to true');
}

function withBytes({ encoding, value, ...others }: JsonObject): JsonObject {
  const bytes = encoding === 'base64' && typeof value === 'string' ? Buffer.from(value, 'base64') : undefined;
  if (bytes === undefined || bytes.toString('base64') !== value)
    throw new InputError(
      'encoding must be "base64", and value must then be Base64 with padding and without line breaks',
    );
  return { ...others, ...receiveValue(bytes) };
}

/** A revision may be a decimal string, because XML-RPC has no long integers. */
function revisionIn(given: unknown, problem: string): number {
  const revision = typeof given === 'string' && /^\d+$/.test(given) ? Number(given) : given;
  if (!isWholeNumber(revision)) throw new InputError(problem);
  return revision;
}

/** Null counts as omitted. */
export function optional<T>(given: unknown, check: (given: unknown) => T): T | undefined {
  return given === undefined || given === null ? undefined : check(given);
}

/** @throws InputError */
export function checkSpace(of: unknown): NameSpace {
  if (of !== 'files' && of !== 'keys') throw new InputError('of must be "files" or "keys"');
  return of;
}

/** A time needs its zone, because the server does not know that of the client. @throws InputError */
export function checkMoment(at: unknown): Moment {
  const [time = '', day = ''] =
    typeof at === 'string'
      ? (/^(\d{4}-\d\d-\d\d)T\d\d:\d\d(?::\d\d(?:\.\d{1,9})?)?(?:Z|[+-]\d\d:\d\d)$/.exec(at) ?? [])
      : [];
  // `Date` reads February 30 as a day in March.
  if (!Number.isNaN(Date.parse(time)) && new Date(day).toISOString().startsWith(day)) return time;
  return revisionIn(at, 'at must be a revision, or a time with its zone such as "2026-12-01T15:00:00Z"');
}

/** @throws InputError */
export function checkVersionQuery({ of, name, before, limit }: JsonObject): VersionQuery {
  return {
    of: checkSpace(of),
    name: checkOneName(name),
    before: revisionIn(
      before ?? Number.MAX_SAFE_INTEGER,
      'before must be the last revision of the previous page',
    ),
    limit: checkPageLimit(limit),
  };
}

/** @throws InputError */
export function checkLeaseId(id: unknown): string {
  if (!isLeaseId(id))
    throw new InputError('the id of a lease must be the string of digits that its grant has returned');
  return id;
}

/** The options of `gethistory`. @throws InputError */
export function checkArchivedNames({ prefix = null, name = null, noted }: JsonObject): Names {
  return { ...checkChangeQuery({ of: 'keys', prefix, name }), isNoted: checkFlag('noted', noted) };
}

/** The member `unchanged` of `transact`; null counts as omitted. @throws InputError */
export function checkUnchanged(given: unknown = null): UnchangedPrefix | undefined {
  if (given === null) return undefined;
  if (!isUnchangedPrefix(given))
    throw new InputError('unchanged must be {prefix, since}, where since is a revision');
  return { prefix: checkBound('prefix', given.prefix), since: given.since };
}
