import fc from 'fast-check';

const SURROGATES = { first: 0xd800, count: 0x800 };

/** The same characters as fast-check's unit `binary`, which first spends seconds on a table of all of them. */
export const anyCodePoint = fc
  .nat(0x10ffff - SURROGATES.count)
  .map((number) => String.fromCodePoint(number < SURROGATES.first ? number : number + SURROGATES.count));
