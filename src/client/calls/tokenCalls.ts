// The calls on the tokens of a cluster, for the commands. They need the level `peer`, and fail with a ClientError.
import {
  type AddTokensRequest,
  type RemoveTokensRequest,
  type TokenList,
  type TokenRecord,
  TOKENS_PER_CALL,
} from '../../protocol/tokens.js';
import { RecordCalls } from '../api/recordCalls.js';
import type { Connection } from '../cluster/connection.js';
import type { OperationOptions } from '../cluster/operation.js';

export function listTokens(connection: Connection, options: OperationOptions = {}): Promise<TokenList> {
  return new RecordCalls(connection).read('/tokens', {}, options);
}

/** A long list takes several calls, so a failure may leave a part of it added. It is safe to repeat. */
export async function addTokens(
  connection: Connection,
  tokens: readonly TokenRecord[],
  options: OperationOptions = {},
): Promise<void> {
  for (const part of partsOf(tokens))
    await new RecordCalls(connection).writeIdempotent(
      '/tokens/add',
      { tokens: part } satisfies AddTokensRequest,
      options,
    );
}

/** Revokes these digests for ever. Like {@link addTokens}, it may take several calls. */
export async function removeTokens(
  connection: Connection,
  digests: readonly string[],
  options: OperationOptions = {},
): Promise<void> {
  for (const part of partsOf(digests))
    await new RecordCalls(connection).writeIdempotent(
      '/tokens/remove',
      { digests: part } satisfies RemoveTokensRequest,
      options,
    );
}

function* partsOf<Item>(items: readonly Item[]): Generator<readonly Item[]> {
  for (let at = 0; at < items.length; at += TOKENS_PER_CALL) yield items.slice(at, at + TOKENS_PER_CALL);
}
