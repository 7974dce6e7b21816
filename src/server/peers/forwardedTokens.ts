// A forwarded write names the digests of its tokens in a header, which a leader of the last release ignores. The
// follower cannot leave them out below some feature level, because its own level may be behind too.
import { HttpCall } from '../../wire/http/httpCall.js';

/** One item for all commands of the request, or one for each, joined by commas. An item has digests, joined by `+`. */
const TOKENS_HEADER = 'surfstore-tokens';

/** The result of a forwarded write that the leader has refused because a token is revoked. */
export const TOKEN_REVOKED = 'tokenRevoked';

export function tokenHeaders(
  ofCommands: readonly (readonly string[] | undefined)[],
): Readonly<Record<string, string>> | undefined {
  const items = ofCommands.map((tokens) => tokens?.join('+') ?? '');
  const [first = ''] = items;
  if (items.some((item) => item !== first)) return { [TOKENS_HEADER]: items.join() };
  return first === '' ? undefined : { [TOKENS_HEADER]: first };
}

/** The items of the header; none if the call lacks it. */
export function tokenItemsOf(call: object): string[] {
  const header = call instanceof HttpCall ? call.request.headers[TOKENS_HEADER] : undefined;
  return typeof header === 'string' ? header.split(',') : [];
}

export function tokensIn(item = ''): string[] | undefined {
  return item === '' ? undefined : item.split('+');
}
