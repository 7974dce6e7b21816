/** `1 call`, `2 calls`. */
export function counted(count: number, noun: string, plural = `${noun}s`): string {
  return `${count} ${count === 1 ? noun : plural}`;
}

/** `0`, `0 and 1`, `0, 1 and 2`. */
export function listed(items: readonly (string | number)[]): string {
  return items.length < 2 ? items.join('') : `${items.slice(0, -1).join(', ')} and ${items.at(-1) ?? ''}`;
}

/** The value at this share (0 to 1) of values in ascending order; NaN if there are none. */
export function quantile(sortedAscending: readonly number[], share: number): number {
  const index = Math.min(sortedAscending.length - 1, Math.floor(sortedAscending.length * share));
  return sortedAscending[index] ?? Number.NaN;
}
