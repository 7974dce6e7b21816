// The linearizability of one list that only grows. Its items are unique, so the final list gives the order of the
// appends, and no search is needed however many outcomes are unknown.
import assert from 'node:assert/strict';

export interface Append {
  readonly item: string;
  readonly invokedAt: number;
  /** Infinity if the outcome is unknown. */
  readonly returnedAt: number;
}

export interface ListRead {
  readonly items: readonly string[];
  readonly invokedAt: number;
  readonly returnedAt: number;
}

/** @param appends all except those that certainly had no effect @throws AssertionError */
export function checkList(
  appends: readonly Append[],
  reads: readonly ListRead[],
  final: readonly string[],
): void {
  const unplaced = new Map(appends.map((append) => [append.item, append]));
  const order = final.map((item, at) => {
    const append = unplaced.get(item) ?? assert.fail(`"${item}" was appended twice, or by no client`);
    unplaced.delete(item);
    return { ...append, place: at + 0.5, name: `the append of "${item}"` };
  });
  for (const { item, returnedAt } of unplaced.values())
    assert.equal(returnedAt, Infinity, `the acknowledged item "${item}" is lost`);
  const views = reads.map((read) => {
    const stray = read.items.find((item, at) => item !== final[at]);
    assert.equal(stray, undefined, `a read saw "${stray ?? ''}" where the final list does not have it`);
    return { ...read, place: read.items.length, name: `a read of ${read.items.length} items` };
  });
  let latest = { invokedAt: -Infinity, name: '' };
  for (const call of [...order, ...views].sort((a, b) => a.place - b.place || a.invokedAt - b.invokedAt)) {
    assert.ok(
      call.returnedAt >= latest.invokedAt,
      `${latest.name} has missed ${call.name}, which had returned`,
    );
    if (call.invokedAt > latest.invokedAt) latest = call;
  }
}
