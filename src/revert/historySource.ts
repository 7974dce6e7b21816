// Reads the past of a revert from the history, and keeps it readable meanwhile.
import type { ArchiveUse, HistoryUsage, Moment } from '../protocol/history.js';
import {
  changesSince,
  type Listing,
  type ListingQuery,
  listRecords,
  type Version,
} from '../protocol/pagedReads.js';
import type { Scope } from './plan.js';
import type { Past, RevertStore } from './store.js';

const RENEWALS_PER_HOLD = 3;
/** Under load, a full history loses its oldest revisions before a hold on them is committed. */
const HOLD_MARGINS = [0, 64, 4_096];

export class HistorySource {
  private use: Promise<ArchiveUse | undefined> | undefined;
  private renewal: ReturnType<typeof setInterval> | undefined;

  /** @param needsAll whether the changes without a note are needed, although the scope selects revisions */
  constructor(
    private readonly store: RevertStore,
    private readonly scope: Scope,
    private readonly needsAll = false,
  ) {}

  /** Keeps the writes of the revert from evicting their source, until {@link release}. Returns the moment's revision. */
  async hold(at: Moment): Promise<number> {
    const { client } = this.store;
    const { revision, for_ms: forMs } = await client.holdHistory({ ...this.query, at });
    // A failed renewal matters only if a version is then evicted, which the step for that version reports.
    const renew = (): void => void client.holdHistory({ ...this.query, at: revision }).catch(() => undefined);
    this.renewal = setInterval(renew, forMs / RENEWALS_PER_HOLD);
    return revision;
  }

  /** Runs the work with a revision close to the oldest that the history has for the scope. */
  async fromOldest<Result>(
    work: (revision: number, reach: HistoryUsage) => Promise<Result>,
  ): Promise<Result> {
    const { of, ...names } = this.query;
    const use = await this.archiveUse();
    for (let attempt = 0; ; attempt += 1) {
      const status = await this.store.client.getHistory(
        use && { names: { ...names, noted: use === 'noted' } },
      );
      const reach = status[of].archive ?? status[of];
      try {
        return await work(Math.min(status.revision, reach.oldest + (HOLD_MARGINS[attempt] ?? 0)), reach);
      } catch (error) {
        this.release();
        if (this.store.kindOf(error) !== 'compacted' || attempt === HOLD_MARGINS.length - 1) throw error;
      }
    }
  }

  /** The revision of a moment. */
  async revisionOf(at: Moment): Promise<number> {
    const query = { ...(await this.queryAt(at)), binaryNames: true, cursor: undefined, limit: 1 };
    return (await this.store.client.getChanges(query)).revision;
  }

  release(): void {
    clearInterval(this.renewal);
  }

  /** The scope at a moment, or else now. */
  async list(at: Moment | undefined): Promise<Listing> {
    const { client } = this.store;
    const { of, name, isPrefix } = this.scope;
    if (isPrefix) return listRecords(client, await this.queryAt(at));
    try {
      const { revision, files, keys } = await client.getRecords({ [of]: [name], at });
      const found = [...files, ...keys].filter((record) => !('removed' in record));
      return { revision, records: new Map(found.map((record) => [name, record])) };
    } catch (error) {
      if (this.store.kindOf(error) !== 'compacted') throw error;
      // The archive may still show that the name was no permanent key then.
      return listRecords(client, await this.queryAt(at));
    }
  }

  /** The scope at a revision, and then its changes up to another. */
  async *changes(at: number, until: number): AsyncIterable<readonly Version[]> {
    const query = await this.queryAt(at);
    const { byNote = '', onlyRevisions } = this.scope;
    const noted = new Set<number>();
    for await (const page of changesSince(this.store.client, query, until)) {
      for (const { revision, note = '' } of page)
        if (note !== '' && onlyRevisions?.has(revision)) noted.add(revision);
      yield page;
    }
    if (query.archive !== 'noted' || byNote !== '' || noted.size === onlyRevisions?.size) return;
    // A selected revision has no note, so this call fails unless nothing at all is missing.
    await this.store.client.getChanges({
      ...query,
      archive: 'permanent',
      binaryNames: true,
      cursor: undefined,
      limit: 1,
    });
  }

  pastOf(listing: Listing): Past {
    const { store } = this;
    return {
      ...listing,
      title: `revision ${listing.revision}`,
      read: (file) => store.read(file),
      file: async (name) =>
        (await store.client.getVersions({ of: 'files', name, before: listing.revision + 1, limit: 1 }))
          .versions[0],
    };
  }

  /** For a revision before the history: the versions that were provably current then. A missing name proves nothing. */
  async partialPast(at: number, present: Listing): Promise<Past> {
    const oldest = await listRecords(this.store.client, { ...this.query, at, partial: true });
    const records = new Map([...oldest.records].filter(([, { revision }]) => revision <= at));
    const names = [...oldest.records.keys(), ...present.records.keys()];
    return {
      ...this.pastOf({ records, revision: at }),
      unknown: new Set(names.filter((name) => !records.has(name))),
    };
  }

  /** Undefined without an archive, because the servers may then be too old to know the option. */
  private archiveUse(): Promise<ArchiveUse | undefined> {
    const { of, byNote = '', onlyRevisions } = this.scope;
    // The undo of an import or a revert selects revisions that have a note.
    const needsOnlyNoted =
      of === 'keys' && (byNote !== '' || (onlyRevisions !== undefined && !this.needsAll));
    return (this.use ??= this.store.client
      .getHistory()
      .then((status) => status[of].archive && (needsOnlyNoted ? 'noted' : 'permanent')));
  }

  private async queryAt(at: Moment | undefined): Promise<ListingQuery> {
    return { ...this.query, at, archive: at === undefined ? undefined : await this.archiveUse() };
  }

  private get query(): Pick<Scope, 'of'> & ({ prefix: string } | { name: string }) {
    const { of, name, isPrefix } = this.scope;
    return { of, ...(isPrefix ? { prefix: name } : { name }) };
  }
}
