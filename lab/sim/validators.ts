// Checks for a plan that comes from a link or a file.

export type Check<T = unknown> = (value: unknown) => value is T;

/** No generated run is longer or larger than these limits. */
const RUN_MS_MAX = 1_000_000;
export const SERVERS_MAX = 10;
export const ITEMS_MAX = 10_000;

export const ms = between(0, RUN_MS_MAX);
export const isBoolean = (value: unknown): value is boolean => typeof value === 'boolean';
export const isNull = (value: unknown): value is null => value === null;

export function integer(least: number, most: number): Check<number> {
  return (value): value is number =>
    Number.isInteger(value) && (value as number) >= least && (value as number) <= most;
}

export function between(least: number, most: number): Check<number> {
  return (value): value is number => typeof value === 'number' && value >= least && value <= most;
}

export function optional<T>(check: Check<T>): Check<T | undefined> {
  return (value): value is T | undefined => value === undefined || check(value);
}

export function either<A, B>(first: Check<A>, second: Check<B>): Check<A | B> {
  return (value): value is A | B => first(value) || second(value);
}

export function listOf<T>(check: Check<T>): Check<readonly T[]> {
  return (value): value is readonly T[] =>
    Array.isArray(value) && value.length <= ITEMS_MAX && value.every(check);
}

export function objectWith(members: Readonly<Record<string, Check>>): Check<object> {
  return (value): value is object =>
    typeof value === 'object' &&
    value !== null &&
    Object.entries(members).every(([name, check]) =>
      check((value as Readonly<Record<string, unknown>>)[name]),
    );
}
