// Reads that take several pages.
import type { MetadataClient, Moment, NamedRecord, NameSpace, RecordOf } from '../client/index.js';

const PAGE_RECORDS = 10_000;

/** Records by name, as of one revision. */
export interface Listing<R = NamedRecord> {
  readonly records: ReadonlyMap<string, R>;
  readonly revision: number;
}

/** The records under a prefix, including the tombstones of files and the keys with binary names. */
export async function listRecords<Of extends NameSpace>(
  client: MetadataClient,
  query: { readonly of: Of; readonly prefix: string; readonly at: Moment | undefined },
): Promise<Listing<RecordOf<Of>>> {
  const records = new Map<string, RecordOf<Of>>();
  for (let cursor: string | undefined; ;) {
    const page = await client.getChanges({ ...query, binaryNames: true, cursor, limit: PAGE_RECORDS });
    for (const record of page.records)
      if ('removed' in record) records.delete(record.name);
      else records.set(record.name, record);
    if (!page.more) return { records, revision: page.revision };
    ({ cursor } = page);
  }
}

export type Version = NamedRecord & { readonly time?: string };

/** The versions of a name, newest first. */
export async function* versionsOf(
  client: MetadataClient,
  of: NameSpace,
  name: string,
): AsyncGenerator<Version, void> {
  for (let before: number | undefined; ;) {
    const { versions, more } = await client.getVersions({ of, name, before });
    yield* versions;
    if (!more) return;
    before = versions.at(-1)?.revision;
  }
}
