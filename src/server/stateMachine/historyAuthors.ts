import type { Attribution } from '../../protocol/authors.js';
import { ANONYMOUS_AUTHOR, type AuthorText, decodeAuthor, EXPIRY_AUTHOR } from './entry/author.js';

/** The memory of an entry of the table, besides its texts. Replicated, like the sizes of `protocol/sizes.ts`. */
const ENTRY_BYTES = 256;
/** Each character is held twice, in up to two bytes. */
const BYTES_PER_CHAR = 4;

/** An author with a note, which all of their changes share. */
export interface SharedAuthor {
  readonly text: AuthorText;
  readonly attribution: Attribution;
  changes: number;
}

/** The authors and notes of the changes in one history. Each pair counts once towards the budget. */
export class HistoryAuthors {
  bytes = 0;
  private readonly shared = new Map<AuthorText, SharedAuthor>();

  /** Counts a further change of an author. Undefined for a text that names none. */
  acquire(given: AuthorText): SharedAuthor | undefined {
    let author = this.shared.get(given);
    if (author === undefined) {
      const attribution = decodeAuthor(given);
      if (attribution.author === undefined) return undefined;
      // The given text is a slice, which would keep its whole command in memory.
      author = { text: JSON.parse(JSON.stringify(given)) as string, attribution, changes: 0 };
      this.shared.set(author.text, author);
      this.bytes += bytesOfAuthor(author.text);
    }
    author.changes += 1;
    return author;
  }

  /** Called for each change that is compacted. */
  release(author: SharedAuthor): void {
    if ((author.changes -= 1) > 0) return;
    this.shared.delete(author.text);
    this.bytes -= bytesOfAuthor(author.text);
  }
}

/** The two authors that no client can vary are free, so a cluster without tokens and notes loses no room. */
function bytesOfAuthor(text: AuthorText): number {
  return text === ANONYMOUS_AUTHOR || text === EXPIRY_AUTHOR ? 0 : ENTRY_BYTES + BYTES_PER_CHAR * text.length;
}
