// The commands on tokens. Both are idempotent, so they have no request id. Readers see their labels, which therefore
// have no digest and no name.
import type { TokenRecord } from '../../protocol/tokens.js';
import { type Definition, neverUrgent, nothingToValidate, onlyNamedKeys } from './definition.js';
import { LEVEL_OF } from './features.js';
import { copyToken, isDigest, isTokenRecord } from './tokenTable.js';

/** Replaces a token with the same digest, and skips a revoked one. The result is `applied` or `tooLarge`. */
interface AddTokens {
  readonly type: 'addTokens';
  readonly tokens: readonly TokenRecord[];
  readonly request?: never;
}

const addTokens: Definition<AddTokens> = {
  type: 'addTokens',
  needsLevel: LEVEL_OF.tokens,
  write: ({ type, tokens }) => ({ type, tokens: tokens.map(copyToken) }),
  isValid: ({ request, tokens }) =>
    request === undefined && Array.isArray(tokens) && tokens.every(isTokenRecord),
  label: () => 'tokens',
  apply: (state, { tokens }) => state.tokens.add(tokens),
  growth: (state, { tokens }) => state.tokens.growthBy(tokens),
  forwarded: nothingToValidate,
  urgency: neverUrgent,
  isBatch: true,
  keysTouched: onlyNamedKeys,
};

/** Revokes digests for ever, whether or not the table has their tokens. */
interface RevokeTokens {
  readonly type: 'revokeTokens';
  readonly digests: readonly string[];
  readonly request?: never;
}

const revokeTokens: Definition<RevokeTokens> = {
  type: 'revokeTokens',
  needsLevel: LEVEL_OF.tokens,
  write: ({ type, digests }) => ({ type, digests }),
  isValid: ({ request, digests }) =>
    request === undefined && Array.isArray(digests) && digests.every(isDigest),
  label: () => 'tokens',
  apply: ({ tokens }, { digests }) => tokens.revoke(digests),
  growth: ({ tokens }, { digests }) => -tokens.bytesFreedBy(digests),
  freesSpace: () => true,
  forwarded: nothingToValidate,
  urgency: neverUrgent,
  isBatch: true,
  keysTouched: onlyNamedKeys,
};

export const tokenCommands = [addTokens, revokeTokens] as const;
