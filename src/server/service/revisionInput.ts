// Validates the arguments of `getrecords`, `getchanges` and `transact`, in their JSON form.
import type { ServerOptions } from '../../config/options.js';
import { InputError } from '../../protocol/inputError.js';
import { STEPS_MAX, TTL_MS_MAX, TTL_MS_MIN, type Step } from '../../protocol/records.js';
import type { Sliced } from '../../wire/slices/sliced.js';
import type { ChangeQuery } from '../stateMachine/changeFeed.js';
import { isRevision } from '../stateMachine/revisions.js';
import { FILE_MEMBERS, KEY_MEMBERS } from '../stateMachine/transaction.js';
import { checkBound, checkKey, checkPageLimit, checkRange, checkValue } from './commands.js';
import { checkFileName, checkHashList, refuseBeyondBmp } from '../../protocol/fileInput.js';

export type Members = Readonly<Record<string, unknown>>;

/** Longer than the cursor of a listing that has stopped at the longest name. */
const CURSOR_CHARS_MAX = 64 * 1024;
const STEPS_PER_SLICE = 100;
const ACTIONS = ['hashlist', 'value', 'delete', 'renew'];

/**
 * Rejects unknown members, because a misspelled condition or prefix must not be ignored.
 * @throws InputError
 */
export function requireMembers(what: string, given: Members, known: readonly string[]): void {
  const unknown = Object.keys(given).find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new InputError(
      `${what} has no member ${JSON.stringify(unknown.slice(0, 40))}; its members are ${known.join(', ')}`,
    );
}

/** The names of `getrecords`; null counts as omitted. @throws InputError */
export function checkNames({ files, keys }: Members): { files: string[]; keys: string[] } {
  const [fileNames, keyNames] = [files ?? [], keys ?? []];
  if (!Array.isArray(fileNames) || !Array.isArray(keyNames))
    throw new InputError('files and keys must be lists of names, such as ["a.txt"]');
  const count = fileNames.length + keyNames.length;
  if (count > STEPS_MAX)
    throw new InputError(`this call has ${count} names; at most ${STEPS_MAX} are allowed`);
  return { files: fileNames.map((name) => checkFileName('a file name', name)), keys: keyNames.map(checkKey) };
}

/** The query of `getchanges`; null counts as omitted. @throws InputError */
export function checkChangeQuery({ of, prefix, name = null, cursor: given, limit }: Members): ChangeQuery {
  if (of !== 'files' && of !== 'keys') throw new InputError('of must be "files" or "keys"');
  const cursor = given ?? undefined;
  if (cursor !== undefined && (typeof cursor !== 'string' || cursor.length > CURSOR_CHARS_MAX))
    throw new InputError('cursor must be the cursor of the previous page; omit it to begin a listing');
  const query = {
    of,
    prefix: checkBound('prefix', prefix ?? ''),
    cursor,
    limit: checkPageLimit(limit),
  } as const;
  if (name === null) return query;
  if (query.prefix !== '') throw new InputError('give either "prefix" or "name", not both');
  return { ...query, prefix: checkBound('name', name), isExact: true };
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
  const step = (typeof item === 'object' && item !== null ? item : {}) as Members;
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
  } else checkKey(key);
  if (hashlist !== undefined) yield* checkHashList(hashlist, checkText);
  if (value !== undefined) checkValue(value);
  if (version !== undefined) checkRange('version', version, 1, Number.MAX_SAFE_INTEGER);
  if (ttlMs !== undefined) checkRange('ttl_ms', ttlMs, TTL_MS_MIN, TTL_MS_MAX);
  const isText = ifRevision !== undefined && !isRevision(ifRevision);
  return (isText ? { ...step, ifRevision: revisionIn(ifRevision) } : step) as unknown as Step;
}

function revisionIn(text: unknown): number {
  const revision = typeof text === 'string' && /^\d+$/.test(text) ? Number(text) : undefined;
  if (!isRevision(revision))
    throw new InputError('ifRevision must be the revision of a record, or 0 for a name that must not exist');
  return revision;
}
