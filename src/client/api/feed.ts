// Follows a listing and its change feed, page by page.
import type { ChangePage, NamedRecord } from '../../protocol/records.js';
import { isCursorRefused } from '../cluster/errors.js';

/**
 * What {@link MetadataClient.watch} yields. Apply the batches to a local copy, in order.
 */
export interface WatchBatch<R extends NamedRecord = NamedRecord> {
  /** The changes, in order. A name may occur more than once. */
  readonly records: readonly R[];
  readonly revision: number;
  /** A later `watch` with this cursor continues after this batch. */
  readonly cursor: string;
  /** The records begin a new listing: empty the copy before applying them. */
  readonly isReset: boolean;
  /** The copy now equals the store at `revision`. False only while writers outpace the reader. */
  readonly isComplete: boolean;
}

/** Reads one page. `mayWait` says that the reader is up to date, so that the call may wait for a change. */
type PageReader<R extends NamedRecord> = (
  cursor: string | undefined,
  mayWait: boolean,
) => Promise<ChangePage<R>>;

interface FollowedPage<R extends NamedRecord> extends ChangePage<R> {
  /** The page is the first of a listing, so the reader must drop its copy. */
  readonly isReset: boolean;
  /** The reader has read another {@link CHASED_PAGES_MAX} pages of new changes without reaching the end. */
  readonly isOutpaced: boolean;
}

const CHASED_PAGES_MAX = 10;

/** The wait of each long poll. A server that stops responding is abandoned after this time plus `attemptMs`. */
export const POLL_MS = 10_000;

/** All pages after a cursor, without end. A listing begins without a cursor and, if `mayRelist`, whenever one is refused. */
export async function* followPages<R extends NamedRecord>(
  read: PageReader<R>,
  cursor: string | undefined,
  mayRelist = true,
): AsyncGenerator<FollowedPage<R>, never> {
  let mayWait = false;
  /** The store's revision when the reader began to catch up, and the number of pages with only later changes. */
  let chase: { readonly began: number; pages: number } | undefined;
  for (;;) {
    let page: ChangePage<R>;
    try {
      page = await read(cursor, mayWait);
    } catch (error) {
      if (!mayRelist || cursor === undefined || !isCursorRefused(error)) throw error;
      cursor = undefined;
      mayWait = false;
      chase = undefined;
      continue;
    }
    const { began } = (chase ??= { began: page.revision, pages: 0 });
    // A listing or a backlog is finite, however many pages it has.
    const isChased =
      page.more && page.records.length > 0 && page.records.every(({ revision }) => revision > began);
    const isOutpaced = isChased && (chase.pages += 1) % CHASED_PAGES_MAX === 0;
    yield { ...page, isReset: cursor === undefined, isOutpaced };
    cursor = page.cursor;
    mayWait = !page.more;
    if (!page.more) chase = undefined;
  }
}

/** Joins pages into batches. Only a batch that completes the copy for the first time, or again, may be empty. */
export async function* batchesOf<R extends NamedRecord>(
  pages: AsyncIterable<FollowedPage<R>>,
): AsyncGenerator<WatchBatch<R>, void> {
  let records: R[] = [];
  let isReset = false;
  let wasComplete = false;
  for await (const page of pages) {
    if (page.isReset) {
      records = [];
      isReset = true;
    }
    for (const record of page.records) records.push(record);
    const isComplete = !page.more;
    const isDue = isComplete ? records.length > 0 || isReset || !wasComplete : page.isOutpaced;
    if (!isDue) continue;
    yield { records, revision: page.revision, cursor: page.cursor, isReset, isComplete };
    records = [];
    isReset = false;
    wasComplete = isComplete;
  }
}
