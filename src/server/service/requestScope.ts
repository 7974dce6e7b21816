// The state machine has one table of request ids. The ids of a limited token are translated before they enter the log,
// so that such a token can neither read the stored answer of another client nor advance another client's session.
import { hash } from 'node:crypto';
import {
  type RequestId,
  SINGLE,
  mayBeClientChosen,
  NO_SALT,
  type CommandResult,
} from '../../protocol/command.js';
import { randomSessionDigits } from '../replica/replica.js';
import type { Command } from '../stateMachine/commandTable.js';
import { requireOpened } from './commandResults.js';
import type { RequestContext } from './context.js';

/** The caller's request id as it is written to the log. */
export function loggedRequest({
  principal: { requestScope },
  request,
}: RequestContext): RequestId | undefined {
  if (request === undefined || requestScope === undefined) return request;
  const { clientId, sequence } = request;
  if (sequence === SINGLE || mayBeClientChosen(clientId))
    return { clientId: `~${digestOf(requestScope, clientId).slice(0, 32)}`, sequence };
  const salt = saltOf(requestScope, clientId.slice(-NO_SALT.length));
  return { clientId: clientId.slice(0, -NO_SALT.length) + salt, sequence };
}

interface SessionOpening {
  readonly command: Command;
  /** The id that the caller gets, given the result of the command. */
  readonly idIn: (result: CommandResult) => string;
}

/**
 * A session id is a log index followed by a salt. A limited token never learns the server's salt, from which it could
 * derive the ids of other sessions. It gets random digits instead, and {@link loggedRequest} turns these into its salt.
 */
export function sessionOpening(
  { principal: { requestScope } }: RequestContext,
  serverSalt = NO_SALT,
): SessionOpening {
  if (requestScope === undefined)
    return { command: { type: 'openSession', salt: serverSalt }, idIn: requireOpened };
  const digits = randomSessionDigits();
  return {
    command: { type: 'openSession', salt: saltOf(requestScope, digits) },
    idIn: (result) => requireOpened(result).slice(0, -NO_SALT.length) + digits,
  };
}

function saltOf(scope: string, digits: string): string {
  const number = Number.parseInt(digestOf(scope, digits).slice(0, 12), 16);
  return `${NO_SALT}${number}`.slice(-NO_SALT.length);
}

/** Servers of all versions must agree on this function, or a retry through another server would take effect again. */
function digestOf(scope: string, id: string): string {
  return hash('sha256', `${scope}\n${id}`);
}
