// Turns the results of applied commands into the values and errors of operations.
import { type CommandResult, sessionIn } from '../../protocol/command.js';
import { ServiceError } from '../../protocol/errors.js';

/**
 * Returns the result of a command that was applied, or rejected because of its content.
 * @throws ServiceError when it was rejected because of its request id or its garbage collection epoch
 */
export function requireKnown(result: CommandResult): CommandResult {
  if (result === 'stale')
    throw new ServiceError(
      'staleRequest',
      'this session has already sent a later request; check the outcome of this one',
    );
  if (result === 'reused')
    throw new ServiceError('requestReused', 'this request id was already used for a different request');
  if (result === 'sessionExpired')
    throw new ServiceError(
      'sessionExpired',
      'no session with this clientId is open, or not any more; nothing was done now, but an earlier attempt may ' +
        'have been; openSession opens a session, and so does sequence 1 with a clientId that is not a long number',
    );
  if (result === 'epochMoved')
    throw new ServiceError(
      'epochMoved',
      'a garbage collection of blocks has begun since this epoch, so blocks of the file may be gone; nothing was ' +
        'done; ask again which are stored, and send the update with the new epoch and a new request',
    );
  return result;
}

/** The id of the session that a command has opened. */
export function requireOpened(result: CommandResult): string {
  const sessionId = sessionIn(result);
  if (sessionId === undefined) throw new Error(`opening a session gave ${result}`);
  return sessionId;
}

/** The number of keys that the removal of a prefix or a lease has deleted. */
export function removedCountIn(result: CommandResult): number {
  if (!result.startsWith('applied:')) throw new Error(`a removal of keys gave ${result}`);
  return Number(result.slice('applied:'.length));
}

export function leaseNotFound(id: string): ServiceError {
  return new ServiceError(
    'leaseNotFound',
    `there is no lease ${id}; it has expired or was revoked, so grant a new lease`,
  );
}
