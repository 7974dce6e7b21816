// How the workloads use the library: as applications do, they reconnect and cancel calls.
import {
  ClientError,
  type OperationOptions,
  type SurfStoreClientOptions,
} from '../../../src/client/index.js';
import { atEnd } from '../../cluster/cluster.js';
import type { Prng } from '../../kit/prng.js';
import type { Testbed } from '../testbed.js';

const CANCELED_SHARE = 0.05;
const CANCEL_MS_MAX = 10;
const USES_PER_CONNECTION = 20;

/**
 * Returns a function that gives the client for the next operation. A client with an even number keeps its first cluster
 * file, and must find later members by itself. The others reconnect often, because an open connection would hide a
 * certificate that nobody trusts.
 */
export function clientOf<Client extends { close(): void }>(
  { access }: Testbed,
  Class: new (options: SurfStoreClientOptions) => Client,
  number = 0,
): () => Client {
  let client = new Class(access.clientOptions());
  let { isSecure } = access;
  let uses = 0;
  atEnd(() => client.close());
  return () => {
    uses += 1;
    if (isSecure !== access.isSecure || (number % 2 === 1 && uses % USES_PER_CONNECTION === 0)) {
      client.close();
      client = new Class(access.clientOptions());
      isSecure = access.isSecure;
    }
    return client;
  };
}

/**
 * Makes a call, and sometimes cancels it. No fault lasts as long as the deadline of a call, so no other call may fail.
 *
 * @throws ClientError only if the call was canceled
 */
export async function mayCancel<T>(prng: Prng, call: (options: OperationOptions) => Promise<T>): Promise<T> {
  const isCanceled = prng.chance(CANCELED_SHARE);
  try {
    return await call(isCanceled ? { signal: AbortSignal.timeout(prng.between(0, CANCEL_MS_MAX)) } : {});
  } catch (cause) {
    if (isCanceled && cause instanceof ClientError && cause.code === 'aborted') throw cause;
    throw new Error(`a call failed: ${String(cause)}`, { cause });
  }
}
