// Reads that take several pages.
import type { Attribution } from './authors.js';
import type { ArchivedNames, ArchiveUse, HistoryStatus, Moment, VersionsAndRenames } from './history.js';
import type { ChangePage, NamedRecord, NameSpace, RecordOf } from './records.js';

export interface ListingQuery<Of extends NameSpace = NameSpace> {
  readonly of: Of;
  readonly prefix?: string;
  readonly name?: string;
  readonly at: Moment | undefined;
  readonly partial?: boolean;
  readonly archive?: ArchiveUse | undefined;
}

/** The library's `RecordCalls`, or its counterpart in the dashboard. */
export interface RecordReader {
  getChanges<Of extends NameSpace>(
    query: ListingQuery<Of> & {
      readonly binaryNames: boolean;
      readonly everyChange?: boolean;
      readonly cursor: string | undefined;
      readonly limit: number;
    },
  ): Promise<ChangePage<RecordOf<Of>>>;
  getVersions(query: {
    readonly of: NameSpace;
    readonly name: string;
    readonly before: number | undefined;
    readonly limit?: number;
  }): Promise<VersionsAndRenames>;
}

const PAGE_RECORDS = 10_000;

/** Records by name, as of one revision. */
export interface Listing<R = NamedRecord> {
  readonly records: ReadonlyMap<string, R>;
  readonly revision: number;
}

/** The records under a prefix, including the tombstones of files and the keys with binary names. */
export async function listRecords<Of extends NameSpace>(
  client: Pick<RecordReader, 'getChanges'>,
  query: ListingQuery<Of>,
  onPage?: (recordsSoFar: number) => void,
): Promise<Listing<RecordOf<Of>>> {
  const records = new Map<string, RecordOf<Of>>();
  for (let cursor: string | undefined; ;) {
    const page = await client.getChanges({ ...query, binaryNames: true, cursor, limit: PAGE_RECORDS });
    for (const record of page.records)
      if ('removed' in record) records.delete(record.name);
      else records.set(record.name, record);
    onPage?.(records.size);
    if (!page.more) return { records, revision: page.revision };
    ({ cursor } = page);
  }
}

/** In pages: the records at the moment `at`, and then every later change up to the revision `until`. */
export async function* changesSince(
  client: RecordReader,
  query: ListingQuery,
  until: number,
): AsyncGenerator<readonly Version[], void> {
  const feed = { ...query, everyChange: true, binaryNames: true, limit: PAGE_RECORDS };
  for (let cursor: string | undefined; ;) {
    const page = await client.getChanges({ ...feed, cursor });
    // The pages of the listing have the revision of `at`, and the last of them has no `more`. A later version in them
    // stands for one that is lost, and is not a change.
    yield page.revision === query.at && query.archive !== undefined
      ? page.records.map((record) => ({ ...record, revision: Math.min(record.revision, page.revision) }))
      : page.records.filter(({ revision }) => revision <= until);
    if (page.revision > until || (page.revision === until && !page.more)) return;
    ({ cursor } = page);
  }
}

export type Version = NamedRecord & Attribution & { readonly time?: string; readonly renamed_from?: string };

/** The versions of a name, newest first. */
export async function* versionsOf(
  client: RecordReader,
  of: NameSpace,
  name: string,
): AsyncGenerator<Version, void> {
  for (let before: number | undefined; ;) {
    const { versions, more, renames } = await client.getVersions({ of, name, before });
    for (const version of versions) {
      const rename = renames?.find(({ revision }) => revision === version.revision);
      yield rename === undefined ? version : { ...version, renamed_from: rename.from };
    }
    if (!more) return;
    before = versions.at(-1)?.revision;
  }
}

/** The status of the history for some names. Servers without archives may not know that option, and keep the same for all. */
export async function historyFor(
  client: { getHistory(options?: ArchivedNames): Promise<HistoryStatus> },
  names: NonNullable<ArchivedNames['names']>,
): Promise<HistoryStatus> {
  const status = await client.getHistory();
  return (status.files.archive ?? status.keys.archive) === undefined ? status : client.getHistory({ names });
}
