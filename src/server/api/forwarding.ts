import type { WhenElsewhere } from '../../driver/leaderRouter.js';
import { FORWARD_HEADER } from '../../protocol/members.js';
import { HttpCall } from '../../wire/http/httpCall.js';

/** A follower refuses the calls of the assignments, unless the client has asked for forwarding. */
export function whenElsewhereOf(call: object): WhenElsewhere {
  return call instanceof HttpCall && call.request.headers[FORWARD_HEADER] === '1' ? 'forward' : 'redirect';
}
