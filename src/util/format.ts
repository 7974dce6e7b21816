/** `1 call`, `2 calls`. */
export function counted(count: number, noun: string, plural = `${noun}s`): string {
  return `${count} ${count === 1 ? noun : plural}`;
}

/** `0`, `0 and 1`, `0, 1 and 2`. */
export function listed(items: readonly (string | number)[]): string {
  return items.length < 2 ? items.join('') : `${items.slice(0, -1).join(', ')} and ${items.at(-1) ?? ''}`;
}

const LISTED_MAX = 10;

/** The first ten items, followed by `and 2 more`. */
export function listedBriefly(items: readonly string[], separator = ', '): string {
  const rest = items.length > LISTED_MAX ? `${separator}and ${items.length - LISTED_MAX} more` : '';
  return items.slice(0, LISTED_MAX).join(separator) + rest;
}

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'] as const;

/** `12 MiB`. */
export function bytes(value: number | null | undefined): string {
  if (value === null || value === undefined) return '–';
  const power = Math.min(UNITS.length - 1, Math.floor(Math.log2(Math.max(1, value)) / 10));
  const scaled = value / 1024 ** power;
  return `${scaled < 9.95 && power > 0 ? scaled.toFixed(1) : String(Math.round(scaled))} ${UNITS[power] ?? 'B'}`;
}

/** The value at this share (0 to 1) of values in ascending order; NaN if there are none. */
export function quantile(sortedAscending: readonly number[], share: number): number {
  const index = Math.min(sortedAscending.length - 1, Math.floor(sortedAscending.length * share));
  return sortedAscending[index] ?? Number.NaN;
}

/** A time in the unit that people would use: `0.8 ms`, `250 ms`, `3.2 s`, `4 min`, `3 h`, `5 d`. */
export function duration(ms: number | null | undefined): string {
  if (ms === null || ms === undefined) return '–';
  if (ms < 9.95) return `${ms.toFixed(1)} ms`;
  if (ms < 999.5) return `${Math.round(ms)} ms`;
  const seconds = ms / 1000;
  if (seconds < 9.95) return `${seconds.toFixed(1)} s`;
  if (seconds < 119.5) return `${Math.round(seconds)} s`;
  const minutes = seconds / 60;
  if (minutes < 119.5) return `${Math.round(minutes)} min`;
  const hours = minutes / 60;
  return hours < 47.5 ? `${Math.round(hours)} h` : `${Math.round(hours / 24)} d`;
}
