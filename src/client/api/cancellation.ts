import { ClientError } from '../cluster/errors.js';
import { onAbort } from '../cluster/operation.js';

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
    const stopListening = signal && onAbort(signal, () => controller.abort(signal.reason));
    try {
      yield* generate(controller.signal);
    } catch (error) {
      if (!(isCancelled as boolean) || !(error instanceof ClientError) || error.code !== 'aborted')
        throw error;
    } finally {
      stopListening?.();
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

/** Supports `await using`. */
export function disposable<T extends object>(resource: T, dispose: () => Promise<unknown>): T {
  return Object.assign(resource, { [Symbol.asyncDispose]: dispose as () => Promise<void> });
}
