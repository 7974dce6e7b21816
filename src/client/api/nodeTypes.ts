// The library's declarations also compile without those of Node.js; these types are then `any`. The directives are doc
// comments, because the compiler keeps no other comments in a declaration file.
/* eslint-disable @typescript-eslint/ban-ts-comment, @typescript-eslint/consistent-type-imports -- the imports fail only in some projects */

/** @ts-ignore */
export type Buffer = import('node:buffer').Buffer;
/** @ts-ignore */
export type Readable = import('node:stream').Readable;
