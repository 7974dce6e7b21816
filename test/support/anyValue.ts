import fc from 'fast-check';

/** Where a value takes another path: attached as bytes or as text, counted, and encoded in several parts. */
const THRESHOLDS = [3, 767, 1_024, 2_048, 8_192, 49_152, 65_536];

const anyLength = fc
  .tuple(fc.constantFrom(...THRESHOLDS), fc.integer({ min: -3, max: 3 }))
  .map(([at, by]) => at + by);
const anyUnit = fc.constantFrom(
  ...[
    'a',
    '\0',
    '\n',
    '\r',
    '"',
    '\\',
    '<&',
    'é',
    '€',
    '😀',
    '\ufeff',
    '\uffff',
    '\ud800',
    ',"by":[]}',
    '"}',
  ],
);

/** Any text, also with lone surrogates. */
export const anyText = fc
  .tuple(fc.string({ unit: anyUnit, minLength: 1, maxLength: 4 }), anyLength)
  .map(([pattern, length]) => ''.padEnd(length, pattern));

/** Any bytes, of which about half are UTF-8. */
export const anyBytes = fc.oneof(
  anyText.map((text) => Buffer.from(text)),
  fc
    .tuple(fc.uint8Array({ minLength: 1 }), anyLength)
    .map(([pattern, length]) => Buffer.alloc(length, pattern)),
);
