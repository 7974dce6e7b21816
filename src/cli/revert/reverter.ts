import { isCompacted, type MetadataClient, type Moment, type NamedRecord } from '../../client/index.js';
import { liveRecord, NOUNS } from '../../protocol/records.js';
import { CommandError, print, warn } from '../command.js';
import type { FileContents } from '../fileContents.js';
import { type Listing, listRecords, versionsOf } from '../records.js';
import { AttributeRevert } from './attributes.js';
import { type Comparison, planRevert, type Scope } from './plan.js';
import { Report } from './report.js';
import { reportSteps, writeSteps } from './steps.js';

const RENEWALS_PER_HOLD = 3;

/** One run of `revert` or `undelete`. Both write past versions again as new ones, so they can be reverted too. */
export class Reverter {
  private readonly report = new Report();
  private renewal: NodeJS.Timeout | undefined;

  constructor(
    private readonly client: MetadataClient,
    private readonly contents: FileContents,
    private readonly scope: Scope,
    private readonly isDryRun: boolean,
  ) {}

  /** @throws ClientError, CommandError */
  async revert(to: Moment): Promise<void> {
    const { scope, isDryRun } = this;
    try {
      const at = isDryRun ? to : await this.hold(to);
      // A listing at a fixed revision ends however fast others write, and all their later writes count as concurrent.
      const present = await this.list((await this.client.getHistory()).revision);
      const past = await this.list(at);
      await this.apply({ ...scope, past, present });
    } finally {
      clearInterval(this.renewal);
    }
  }

  /** Reverts a file to the moment before its deletion. @throws ClientError, CommandError */
  async undelete(): Promise<void> {
    const { name } = this.scope;
    const listing = (record: NamedRecord, revision: number): Listing => ({
      records: new Map([[name, record]]),
      revision,
    });
    let present: Listing | undefined;
    let deletedAt = 0;
    for await (const version of versionsOf(this.client, 'files', name)) {
      if (liveRecord(version) !== undefined) {
        if (present === undefined)
          throw new CommandError(
            `${JSON.stringify(name)} is not deleted; for an earlier version, use log and revert`,
          );
        return this.apply({ ...this.scope, past: listing(version, deletedAt - 1), present });
      }
      present ??= listing(version, version.revision);
      deletedAt = version.revision;
    }
    throw new CommandError(
      present === undefined
        ? `the history has no file ${JSON.stringify(name)}; for a folder use revert --prefix, and for a key use revert --keys`
        : `the content of ${JSON.stringify(name)} is no longer in the history; backup extract reads it from a backup`,
    );
  }

  /** Keeps the writes of this revert from evicting their source. Returns the revision of the moment. */
  private async hold(at: Moment): Promise<number> {
    const { of, name, isPrefix } = this.scope;
    const query = { of, ...(isPrefix ? { prefix: name } : { name }) };
    try {
      const { revision, for_ms: forMs } = await this.client.holdHistory({ ...query, at });
      // A failed renewal matters only if a version is then evicted, which the step for that version reports.
      const renew = (): void =>
        void this.client.holdHistory({ ...query, at: revision }).catch(() => undefined);
      this.renewal = setInterval(renew, forMs / RENEWALS_PER_HOLD);
      return revision;
    } catch (error) {
      // The oldest version of a name may be below the compaction revision. A single step needs no hold.
      if (isCompacted(error) && !isPrefix && typeof at === 'number') return at;
      throw error;
    }
  }

  private async list(at: Moment): Promise<Listing> {
    const { of, name, isPrefix } = this.scope;
    if (isPrefix) return listRecords(this.client, { of, prefix: name, at });
    const { revision, files, keys } = await this.client.getRecords({ [of]: [name], at });
    const found = [...files, ...keys].filter((record) => !('removed' in record));
    return { revision, records: new Map(found.map((record) => [name, record])) };
  }

  private async apply(comparison: Comparison): Promise<void> {
    const { client, report, isDryRun } = this;
    const { of, name, isPrefix, past, present } = comparison;
    const { steps, newer, skipped } = planRevert(comparison);
    const attributes = new AttributeRevert(client, this.contents, comparison, steps, report);
    if (of === 'files') await attributes.plan();
    if (past.records.size + present.records.size === 0 && !attributes.hasEdits)
      throw nothingFound(comparison);
    const obstacle =
      newer.length > 0
        ? `it did not exist at revision ${past.revision}; --delete-newer deletes it`
        : skipped.get(name);
    if (!isPrefix && obstacle !== undefined)
      throw new CommandError(`${JSON.stringify(name)} was not reverted: ${obstacle}`);

    print(
      `${isDryRun ? 'would revert' : 'reverting'} from revision ${present.revision} to revision ${past.revision}`,
    );
    for (const each of newer) report.add('keep', each);
    for (const [each, reason] of skipped) report.add('skip', each, reason);
    if (isDryRun) {
      reportSteps(steps.values(), report);
      attributes.reportEdits();
    } else
      try {
        await writeSteps(client, steps.values(), report);
        await attributes.write();
      } catch (error) {
        // An age would mean a later moment by then.
        warn(`the revert is incomplete; to continue, run revert with --to ${past.revision}`);
        throw error;
      }
    const undo = report.hasChanges
      ? `; to undo, run revert with --to ${present.revision} --delete-newer`
      : '';
    print(isDryRun ? `dry run: ${report.summary()}; nothing was changed` : report.summary() + undo);
    report.requireComplete();
  }
}

function nothingFound({ of, name, isPrefix, past }: Comparison): CommandError {
  return new CommandError(
    `there is no ${NOUNS[of]} ${isPrefix ? 'that begins with ' : ''}${JSON.stringify(name)}, now or at revision ${past.revision}` +
      (isPrefix ? '' : '; for a folder or prefix, add --prefix') +
      (of === 'keys' ? '' : '; for keys, add --keys'),
  );
}
