// `await using` needs a required member, which the `Client`, `FairLock` and `Lease` of a program's own code and mocks
// lack. A variable that was inferred as `Lease & Disposal` would therefore refuse a `Lease`. The compiler compares two
// instances of one generic interface by their type arguments, and ignores an argument that is only a base type. So
// `Lease<Disposal>` has the member and still accepts a `Lease`, in TypeScript 5 to 7. test/compat has these uses.
/* eslint-disable @typescript-eslint/ban-ts-comment, @typescript-eslint/no-empty-object-type -- see above */

/** @ts-ignore The compiler inherits the members of `Extra`, but cannot prove that it does. */
export interface WithMembers<Extra extends object> extends Extra {}

/** Supports `await using`. In a project whose compiler or `lib` lacks `Symbol.asyncDispose`, the type has no members. */
export type Disposal = Record<
  SymbolConstructor['asyncDispose' & keyof SymbolConstructor],
  () => Promise<void>
>;
