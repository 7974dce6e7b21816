import type { IncomingHttpHeaders } from 'node:http';

/**
 * Evaluates the conditions of a GET or HEAD that would otherwise succeed (RFC 9110, section 13.2.2). Conditions on dates
 * do not apply, because no response has a `Last-Modified`.
 *
 * @param entityTag the strong tag of the response, with its quotes
 * @returns the status that replaces the response, if a condition is false
 */
export function failedPrecondition(
  { 'if-match': match, 'if-none-match': noneMatch }: IncomingHttpHeaders,
  entityTag: unknown,
): 304 | 412 | undefined {
  if (match !== undefined && !lists(match, entityTag, false)) return 412;
  return noneMatch !== undefined && lists(noneMatch, entityTag, true) ? 304 : undefined;
}

/** Also accepts a tag whose quotes a shell has removed. */
function lists(header: string, entityTag: unknown, acceptsWeak: boolean): boolean {
  if (header === '*') return true;
  return [...header.matchAll(/(W\/)?(?:"([^"]*)"|([^\s,"]+))/g)].some(
    ([, weak, quoted, bare = '']) =>
      (acceptsWeak || weak === undefined) && `"${quoted ?? bare}"` === entityTag,
  );
}
