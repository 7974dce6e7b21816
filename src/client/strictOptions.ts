import { LIMITS } from './ignoredArguments.js';
import type { OperationOptions } from './operation.js';
import { described, isPlainObject } from './values.js';

/**
 * Checks the options of a method of `Client`, so that a typo never drops a condition or a time to live.
 *
 * @returns the deadline and the signal
 * @throws TypeError
 */
export function requireOptions(
  options: unknown,
  own: readonly string[] = [],
  limits = LIMITS,
): OperationOptions {
  const known = [...own, ...limits];
  if (!isPlainObject(options))
    throw new TypeError(
      `the options must be an object such as { ${known.join(', ')} }, not ${described(options)}`,
    );
  for (const [name, value] of Object.entries(options)) {
    if (!known.includes(name))
      throw new TypeError(`there is no option ${JSON.stringify(name)}; the options are ${known.join(', ')}`);
    if (name === 'ifRevision' && typeof value !== 'number')
      throw new TypeError(
        `ifRevision must be a revision, or 0 for a name that must not exist, not ${described(value)}`,
      );
    if (name === 'lock' && !('fence' in Object(value)))
      throw new TypeError(`lock must be the result of await client.lock(name), not ${described(value)}`);
  }
  const { deadlineMs, signal } = options as OperationOptions;
  return { ...(deadlineMs !== undefined && { deadlineMs }), ...(signal !== undefined && { signal }) };
}
