// Authorization. Every operation calls one of these checks before it reads state or proposes a command.
import { type AccessLevel, isAtLeast } from '../../config/tokensFile.js';
import { ServiceError } from '../../protocol/errors.js';
import type { RequestContext } from './context.js';

/** @throws ServiceError */
export function requireLevel({ principal }: RequestContext, level: AccessLevel): void {
  if (!isAtLeast(principal.level, level))
    throw new ServiceError(
      'notAllowed',
      `this call needs a token of level ${level}; ${principal.name} has ${principal.level}`,
    );
}
