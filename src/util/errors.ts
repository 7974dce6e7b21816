/** An error whose message says all that an operator needs, so a command prints no stack trace for it. */
export class ExplainedError extends Error {
  /** Whether the cause is a mistake in the arguments. */
  readonly isUsage: boolean = false;
}

/** The message of anything that was thrown. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** The `code` of a Node.js error; undefined for anything else. */
export function codeOf(error: unknown): string | undefined {
  return error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : undefined;
}

/** Whatever was thrown, as an error. */
export function errorOf(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown));
}

/**
 * Makes `instanceof` recognize the instances of other copies of this class. A program that both imports and requires the
 * package has two copies.
 */
export function shareAcrossBuilds(kind: abstract new (...args: never) => Error, name: string): void {
  const mark = Symbol.for(`surfstore.${name}`);
  Object.defineProperty(kind.prototype, mark, { value: true });
  Object.defineProperty(kind, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      // Subclasses inherit this method.
      return this === kind ? mark in Object(value) : Function.prototype[Symbol.hasInstance].call(this, value);
    },
  });
}
