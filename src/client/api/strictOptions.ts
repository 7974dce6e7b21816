import { AUTHOR_KINDS, cleanNote } from '../../protocol/authors.js';
import type { NameSpace } from '../../protocol/records.js';
import { requireKnownOptions } from '../cluster/optionNames.js';
import { deadlineIn, type OperationOptions, withDeadline } from '../cluster/operation.js';
import { described, isPlainObject } from '../cluster/values.js';

interface OptionType {
  readonly accepts: (value: unknown) => boolean;
  readonly expected: string;
}

const FLAG: OptionType = {
  accepts: (value) => !value || value === true || value === 1,
  expected: 'true or false',
};

/** An unset variable must not turn the revert of one author into that of everybody. */
const TEXT: OptionType = {
  accepts: (value) => typeof value === 'string' && cleanNote(value) !== '',
  expected: 'text',
};

/** The options whose type no later step checks. As a flag, the text `'false'` would widen a revert. */
const TYPES: Readonly<Record<string, OptionType>> = {
  ...Object.fromEntries(
    ['prefix', 'deleteNewer', 'overwriteExpiring', 'partial', 'exact', 'progress'].map((name) => [
      name,
      FLAG,
    ]),
  ),
  by: TEXT,
  byNote: TEXT,
  byKind: { accepts: (value) => AUTHOR_KINDS.includes(value as never), expected: AUTHOR_KINDS.join(' or ') },
  ifRevision: {
    accepts: (value) => typeof value === 'number',
    expected: 'a revision, or 0 for a name that must not exist',
  },
  lock: { accepts: (value) => 'fence' in Object(value), expected: 'the result of await client.lock(name)' },
  lease: {
    accepts: (value) => value === undefined || typeof value === 'string' || 'id' in Object(value),
    expected: 'the result of await client.lease(ttlMs), or its id',
  },
  signal: {
    accepts: (value) => value === undefined || 'aborted' in Object(value),
    expected: 'an AbortSignal',
  },
};

/**
 * Checks the options of a method, so that a typo never drops a condition or a time to live.
 *
 * @returns the deadline and the signal
 * @throws TypeError
 */
export function requireOptions(
  options: unknown,
  methodOptions: readonly string[] = [],
  limits = ['deadlineMs', 'signal'],
): OperationOptions {
  const known = [...methodOptions, ...limits];
  if (!isPlainObject(options))
    throw new TypeError(
      `the options must be an object such as { ${known.join(', ')} }, not ${described(options)}`,
    );
  requireKnownOptions(options, known);
  for (const [name, value] of Object.entries(options)) {
    const type = TYPES[name];
    if (type?.accepts(value) === false)
      throw new TypeError(`${name} must be ${type.expected}, not ${described(value)}`);
  }
  const { deadlineMs, signal } = options as OperationOptions;
  const given = { ...(deadlineMs !== undefined && { deadlineMs }), ...(signal !== undefined && { signal }) };
  return withDeadline(given, deadlineIn(options));
}

/** @throws TypeError */
export function requireName(name: unknown, of: NameSpace): string {
  if (typeof name === 'string') return name;
  throw new TypeError(`${of === 'keys' ? 'a key' : "a file's name"} must be text, not ${described(name)}`);
}
