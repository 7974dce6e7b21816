// The cursor of a listing or change feed. It holds the reader's whole position, so servers keep no state per reader.
import { fingerprint } from './entry/fingerprint.js';
import { isWholeNumber } from './revisions.js';

export interface Cursor {
  /** The timeline that was open at the last page. */
  readonly timeline: string;
  /** The store's revision at the last page. */
  readonly seen: number;
  /** The reader has yet to receive the changes after this revision. */
  readonly since: number;
  /** The last name that was listed; undefined once the listing is complete. */
  readonly after?: string | undefined;
}

/** What a cursor may be used for. */
interface Scope {
  readonly of: string;
  readonly prefix: string;
}

/**
 * A cursor cannot be used. After `invalid` the request is wrong. After `tooOld` and `otherHistory` the reader must drop
 * its copy and list again.
 */
export class CursorError extends Error {
  override readonly name = 'CursorError';

  constructor(
    readonly kind: 'invalid' | 'tooOld' | 'otherHistory',
    message: string,
  ) {
    super(message);
  }
}

/** The cursor as opaque ASCII text. */
export function writeCursor({ timeline, seen, since, after }: Cursor, scope: Scope): string {
  return btoa(encodeURI(JSON.stringify([hashOf(scope), timeline, seen, since, after ?? null])));
}

/** @throws CursorError `invalid` if the text is not a cursor, or is a cursor for another scope */
export function readCursor(text: string, scope: Scope): Cursor {
  const [hash, timeline, seen, since, after] = fieldsIn(text);
  const isPosition = isWholeNumber(seen) && isWholeNumber(since) && since <= seen;
  if (typeof timeline !== 'string' || !isPosition || (after !== null && typeof after !== 'string'))
    throw new CursorError('invalid', 'this is not a cursor; pass the cursor of the previous page unchanged');
  if (hash !== hashOf(scope))
    throw new CursorError(
      'invalid',
      'this cursor belongs to another listing; pass the same "of" and "prefix"',
    );
  return { timeline, seen, since, after: after ?? undefined };
}

/** Whether the page that gave this valid cursor had `more: false`. */
export function isAtEnd(text: string, scope: Scope): boolean {
  const { after, since, seen } = readCursor(text, scope);
  return after === undefined && since === seen;
}

function fieldsIn(text: string): readonly unknown[] {
  try {
    const fields: unknown = JSON.parse(decodeURI(atob(text)));
    return Array.isArray(fields) ? fields : [];
  } catch {
    return [];
  }
}

function hashOf({ of, prefix }: Scope): number {
  return fingerprint(`${of}:${prefix}`);
}
