/**
 * Runs the action for each item, `atOnce` at a time. After a failure no more actions start, and the first error is
 * thrown once the running actions have finished.
 */
export async function forEachOf<T>(
  items: Iterable<T> | AsyncIterable<T>,
  atOnce: number,
  action: (item: T) => Promise<void>,
): Promise<void> {
  const iterator = Symbol.asyncIterator in items ? items[Symbol.asyncIterator]() : items[Symbol.iterator]();
  const failures: unknown[] = [];
  const work = async (): Promise<void> => {
    while (failures.length === 0)
      try {
        const taken = iterator.next();
        const next = taken instanceof Promise ? await taken : taken;
        if (next.done === true) return;
        await action(next.value);
      } catch (error) {
        failures.push(error);
      }
  };
  await Promise.all(Array.from({ length: atOnce }, work));
  if (failures.length > 0) throw failures[0];
}

/** Receives the progress of a long operation. */
export type Progress = (done: number, total: number) => void;

/** Wraps the action of {@link forEachOf}, so that each finished item is reported. */
export function tracked<T>(
  action: (item: T) => Promise<void>,
  total: number,
  progress: Progress | undefined,
): (item: T) => Promise<void> {
  let done = 0;
  return async (item) => {
    await action(item);
    done += 1;
    progress?.(done, total);
  };
}

/** The first item, and all items including the first. */
export async function peeked<T>(
  items: Iterable<T> | AsyncIterable<T>,
): Promise<[T | undefined, AsyncIterable<T>]> {
  const iterator = Symbol.asyncIterator in items ? items[Symbol.asyncIterator]() : items[Symbol.iterator]();
  const first = await iterator.next();
  async function* all(): AsyncIterable<T> {
    for (let next = first; next.done !== true; next = await iterator.next()) yield next.value;
  }
  return [first.done === true ? undefined : first.value, all()];
}
