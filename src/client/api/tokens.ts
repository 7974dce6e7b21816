import { type TokenList, type TokenRecord, TOKENS_PER_CALL } from '../../protocol/tokens.js';
import type { OperationOptions } from '../cluster/operation.js';
import type { RecordCalls } from './recordCalls.js';
import { requireOptions } from './strictOptions.js';

/**
 * The [tokens of a cluster](../../../docs/reference/security.md#the-calls-on-tokens). All methods need the permission
 * `peer`. A long list takes several calls, so a failure may leave a part of it done. A change is safe to repeat.
 *
 * @group The client
 */
export class Tokens {
  /** @internal */
  constructor(private readonly records: RecordCalls) {}

  /** Returns the tokens of the cluster, and the lines of its servers' files. */
  async list(options: OperationOptions = {}): Promise<TokenList> {
    return this.records.call('getTokens', {}, requireOptions(options));
  }

  /** Adds tokens, or replaces those with the same digests. A revoked token stays revoked. */
  async add(tokens: readonly TokenRecord[], options: OperationOptions = {}): Promise<void> {
    for (const part of partsOf(tokens))
      await this.records.call('addTokens', { tokens: part }, requireOptions(options));
  }

  /** Revokes the tokens with these digests for ever. */
  async remove(digests: readonly string[], options: OperationOptions = {}): Promise<void> {
    for (const part of partsOf(digests))
      await this.records.call('removeTokens', { digests: part }, requireOptions(options));
  }
}

function* partsOf<Item>(items: readonly Item[]): Generator<readonly Item[]> {
  if (!Array.isArray(items)) throw new TypeError('give a list, even for one token');
  for (let at = 0; at < items.length; at += TOKENS_PER_CALL) yield items.slice(at, at + TOKENS_PER_CALL);
}
