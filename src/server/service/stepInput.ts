// Validates the steps and the condition of a transaction, in their JSON form. A long list is checked in slices.
import type { ServerOptions } from '../../config/options.js';
import {
  checkBound,
  checkLeaseId,
  checkRange,
  checkRevision,
  type JsonObject,
  requireMembers,
} from '../../protocol/argumentChecks.js';
import { InputError } from '../../protocol/inputError.js';
import {
  STEPS_MAX,
  TTL_MS_MAX,
  TTL_MS_MIN,
  type Step,
  type UnchangedPrefix,
} from '../../protocol/records.js';
import type { Sliced } from '../../util/slices/sliced.js';
import { isWholeNumber } from '../stateMachine/revisions.js';
import { FILE_MEMBERS, KEY_MEMBERS, isUnchangedPrefix } from '../stateMachine/transactionSteps.js';
import { checkKey, checkValue, isBinaryKey } from '../../protocol/keyInput.js';
import { checkFileName, checkHashList, refuseBeyondBmp } from '../../protocol/fileInput.js';
import { BinaryValue } from '../../util/bytes/binaryValue.js';
import { receiveValue } from './receivedValue.js';

const STEPS_PER_SLICE = 100;
const ACTIONS = ['hashlist', 'value', 'delete', 'renew', 'restore'];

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
    checked = {
      ...checked,
      restore: checkRevision(step['restore'], 'restore must be a revision of the file'),
    };
  if (ifRevision !== undefined && !isWholeNumber(ifRevision))
    checked = {
      ...checked,
      ifRevision: checkRevision(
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

/** The member `unchanged` of `transact`. @throws InputError */
export function checkUnchanged(given: unknown): UnchangedPrefix | undefined {
  if (given === undefined) return undefined;
  if (!isUnchangedPrefix(given))
    throw new InputError('unchanged must be {prefix, since}, where since is a revision');
  return { prefix: checkBound('prefix', given.prefix), since: given.since };
}
