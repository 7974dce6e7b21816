// Who has made a change. The dashboard imports this module too.

export const AUTHOR_KINDS = ['token', 'certificate', 'unnamed-token', 'anonymous', 'expiry'] as const;

/** The credential with which a change was made. A client cannot choose it. */
export interface Author {
  readonly kind: 'token' | 'certificate' | 'unnamed-token' | 'anonymous' | 'expiry';
  /** The name of the token or certificate; `line N` for an unnamed token; empty for the other kinds. */
  readonly name: string;
}

/** The origin of a change. The records of `versions`, and of a feed of every change, have these members too. */
export interface Attribution {
  /** Absent if the cluster did not record authors yet, and for a version that is older than the history. */
  readonly author?: Author;
  /** Text supplied by the client, such as the name of its host. The servers do not verify it. */
  readonly note?: string;
}

/** Selects the changes that match all of the given members. A change without an author never matches. */
export interface AuthorFilter {
  /** The name of a token or certificate. */
  readonly by?: string | undefined;
  readonly byKind?: Author['kind'] | undefined;
  /** The whole text of a note. */
  readonly byNote?: string | undefined;
}

export const ANONYMOUS: Author = { kind: 'anonymous', name: '' };

/** The request header, and the metadata of gRPC, that carries a note as percent-encoded UTF-8. */
export const NOTE_HEADER = 'surfstore-note';
export const NOTE_CHARS_MAX = 100;

/** A note as the history keeps it. A note must never fail a write, so it is corrected instead of refused. */
export function cleanNote(text: string): string {
  const line = text.replace(/[\p{Cc}\p{Zl}\p{Zp}\ufffe\uffff]/gu, ' ').trim();
  return line.slice(0, NOTE_CHARS_MAX).toWellFormed().trimEnd();
}

/** The headers that send this note; none for an empty note. */
export function noteHeaders(note = ''): Readonly<Record<string, string>> | undefined {
  const text = cleanNote(note);
  return text === '' ? undefined : { [NOTE_HEADER]: encodeURIComponent(text) };
}

/** The two members of a record or burst, as far as it has them. */
export function attributionOf({ author, note }: Attribution): Attribution {
  return { ...(author !== undefined && { author }), ...(note !== undefined && { note }) };
}

/** Whether the change can be told from those of clients that have neither a credential nor a note. */
export function isAttributed({ author = ANONYMOUS, note }: Attribution): boolean {
  return author.kind !== 'anonymous' || note !== undefined;
}

export function isFiltering({ by, byKind, byNote }: AuthorFilter): boolean {
  return (by ?? byKind ?? byNote) !== undefined;
}

/** An empty filter matches everything. */
export function matcherOf(filter: AuthorFilter): (change: Attribution) => boolean {
  if (!isFiltering(filter)) return () => true;
  // The tokens file normalizes its names.
  const name = filter.by?.normalize();
  const note = filter.byNote && cleanNote(filter.byNote);
  return ({ author, note: changeNote = '' }) =>
    author !== undefined &&
    (name === undefined || name === author.name.normalize()) &&
    (filter.byKind ?? author.kind) === author.kind &&
    (note ?? changeNote) === changeNote;
}

/** Such as `token ci`. The kind comes first, so that no name can pass for another kind. */
export function authorText(author: Author | undefined): string {
  return author === undefined ? 'unknown' : `${author.kind} ${author.name}`.trimEnd();
}

/** Such as `token ci with the note "build 7"`. */
export function filterText({ by, byKind, byNote }: AuthorFilter): string {
  const who = [byKind, by].filter((word) => word !== undefined).join(' ') || 'any author';
  return byNote === undefined ? who : `${who} with the note ${JSON.stringify(byNote)}`;
}

export const REVERT_NOTE = 'revert to ';
export const IMPORT_NOTE = 'kv import';
export const UNDELETE_NOTE = 'undelete';

/** Whether a client has chosen the note. One that our commands send by default does not name a commit. */
export function isChosenNote(note: string): boolean {
  return note !== IMPORT_NOTE && note !== UNDELETE_NOTE && !note.startsWith(REVERT_NOTE);
}

/**
 * The note of a revert's writes, unless the user has chosen another. The short form leaves room for a commit's id.
 * @param target undefined for the undo of a whole commit
 */
export function revertNote(target: number | string | undefined, filter: AuthorFilter = {}): string {
  const full = `${REVERT_NOTE}${target ?? ''}${isFiltering(filter) ? `, only ${filterText(filter)}` : ''}`;
  const isShort = filter.byNote !== undefined && (target === undefined || full.length > NOTE_CHARS_MAX);
  return cleanNote(isShort ? `${REVERT_NOTE}before ${filter.byNote}` : full);
}
