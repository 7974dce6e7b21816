// A revision as the entity tag of HTTP.
import type { OutgoingHttpHeaders } from 'node:http';
import { InputError } from '../../../protocol/inputError.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';

/**
 * The revision that a conditional write requires; 0 for a key that must not exist.
 * @throws InputError
 */
export function conditionOf({ request: { headers } }: HttpCall): number | undefined {
  const { 'if-match': match, 'if-none-match': noneMatch } = headers;
  if (match === undefined && noneMatch === undefined) return undefined;
  if (match === undefined && noneMatch === '*') return 0;
  const revision = Number(/^"([1-9]\d*)"$/.exec(match ?? '')?.[1]);
  if (noneMatch === undefined && Number.isSafeInteger(revision)) return revision;
  throw new InputError(
    'a conditional write has either If-Match with the ETag of the key or file, such as "12" with its quotes, or ' +
      'If-None-Match: *; nothing was done',
  );
}

export function entityTag(revision: number): OutgoingHttpHeaders {
  return { ETag: `"${revision}"` };
}
