import { setMaxListeners } from 'node:events';
import { ClientError } from './errors.js';

/**
 * An iterator whose `return` and `throw` also end a pending `next`. A plain generator would queue them behind it.
 *
 * @param generate gets a signal that is aborted by `return`, by `throw`, and by the caller's signal
 */
export function cancellable<Item>(
  generate: (signal: AbortSignal) => AsyncIterable<Item>,
  callersSignal: () => AbortSignal | undefined,
): AsyncIterableIterator<Item> {
  const controller = new AbortController();
  let isCancelled = false;
  const iterator = (async function* (): AsyncGenerator<Item, unknown> {
    const signal = callersSignal();
    const abort = (): void => controller.abort(signal?.reason);
    if (signal?.aborted === true) abort();
    if (signal !== undefined) setMaxListeners(0, signal);
    signal?.addEventListener('abort', abort);
    try {
      yield* generate(controller.signal);
    } catch (error) {
      if (!(isCancelled as boolean) || !(error instanceof ClientError) || error.code !== 'aborted')
        throw error;
    } finally {
      signal?.removeEventListener('abort', abort);
    }
    return undefined;
  })();
  for (const name of ['return', 'throw'] as const) {
    const end = iterator[name].bind(iterator);
    iterator[name] = (value: unknown) => {
      isCancelled = true;
      controller.abort();
      return end(value);
    };
  }
  return disposable(iterator, () => iterator.return(undefined));
}

/** Supports `await using`. The type does not show it, because older compilers do not know the symbol. */
export function disposable<T extends object>(resource: T, dispose: () => Promise<unknown>): T {
  return Object.assign(resource, { [Symbol.asyncDispose]: dispose });
}
