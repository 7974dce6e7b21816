import { isFiltering } from '../protocol/authors.js';
import type { Moment } from '../protocol/history.js';
import { type Listing, versionsOf } from '../protocol/pagedReads.js';
import { siblingProblem } from '../protocol/prefixes.js';
import { liveRecord, type NamedRecord, NOUNS } from '../protocol/records.js';
import { DELETIONS_FREE, isIgnoreFile } from '../protocol/treeNames.js';
import { messageOf } from '../util/errors.js';
import { counted } from '../util/format.js';
import { AttributeRevert } from './attributes.js';
import { authorPast, recordedPages } from './authorPast.js';
import { requireWhole, startOfCommit } from './commit.js';
import { HistorySource } from './historySource.js';
import { respectIgnoreRules } from './ignoreFiles.js';
import { obstaclesToSync } from './obstacles.js';
import { type Comparison, namesIn, type Plan, planRevert, refuse, type Scope } from './plan.js';
import { previewsOf } from './previews.js';
import { Report, type RevertListener } from './report.js';
import { reportSteps, requireStepCount, StepWriter } from './steps.js';
import { NothingFoundError, type Past, RevertError, type RevertStore } from './store.js';
import { isSelective, selectionText } from './selection.js';

export interface RevertRequest extends Scope {
  readonly isDryRun: boolean;
  /** Restores what is left if the target lies before the history. */
  readonly allowsPartial?: boolean;
  /** Whether a dry run gives each step its present and restored value or size as the reason. */
  readonly hasPreviews?: boolean;
  /** The revision of a dry run that the user has reviewed. The names that have changed since are left alone. */
  readonly from?: number;
  /** Only for keys: reverts all of them in one transaction, or none. */
  readonly isAtomic?: boolean | undefined;
  /** The most steps in one transaction. It permits an atomic revert to write in parts, once it has found no obstacle. */
  readonly transactionKeys?: number | undefined;
}

/**
 * One run of `revert` or `undelete`. Both write past versions again as new ones, so they can be reverted too. Each
 * method fails with a RevertError, or with an error of the store.
 */
export class Reverter {
  readonly report: Report;
  private history: HistorySource;

  constructor(
    private readonly store: RevertStore,
    private readonly request: RevertRequest,
    listener: RevertListener,
  ) {
    this.report = new Report(listener);
    this.history = new HistorySource(store, request);
  }

  async revert(to: Moment): Promise<void> {
    try {
      const comparison = isSelective(this.request)
        ? await this.compareForAuthor(to)
        : await this.compare(to).catch((error: unknown) => {
            if (this.store.kindOf(error) !== 'compacted') throw error;
            if (typeof to === 'number') return this.comparePartly(to, error);
            throw new RevertError(
              `${messageOf(error)}. If log --prefix still shows a part of the damage, revert to its revision with --partial`,
            );
          });
      await this.apply(comparison);
    } finally {
      this.history.release();
    }
  }

  /** Undoes all changes with the note of the request, which must be atomic. */
  async revertCommit(): Promise<void> {
    const { store, request, history } = this;
    try {
      const start = await startOfCommit(store, history, request);
      await this.apply(await this.compareForAuthor(start), `add --to ${start} --delete-newer`);
    } finally {
      history.release();
    }
  }

  /** Needs no history. */
  async revertToBackup(past: Past): Promise<void> {
    const scope = { ...this.request, present: await this.history.list(undefined) };
    const later = isFiltering(scope) ? past.backup?.later : undefined;
    if (later === undefined) return this.apply({ ...scope, past });
    const pages = recordedPages(past, later, scope.present);
    const at = later.revision;
    const authored = await authorPast(pages, scope, { to: at, from: at }, this.report.listener);
    await this.apply({ ...scope, past: { ...past, ...authored } });
  }

  /** Reverts a name to the moment before its deletion. */
  async undelete(): Promise<void> {
    const { of, name } = this.request;
    const listing = (record: NamedRecord, revision: number): Listing => ({
      records: new Map('removed' in record ? [] : [[name, record]]),
      revision,
    });
    let present: Listing | undefined;
    let deletedAt = 0;
    for await (const version of versionsOf(this.store.client, of, name)) {
      if (liveRecord(version) !== undefined) {
        if (present === undefined)
          throw new RevertError(
            `${JSON.stringify(name)} is not deleted; for an earlier version, use ${of === 'keys' ? 'kv ' : ''}log and revert`,
          );
        return this.apply({
          ...this.request,
          past: this.history.pastOf(listing(version, deletedAt - 1)),
          present,
        });
      }
      present ??= listing(version, version.revision);
      deletedAt = version.revision;
    }
    if (present === undefined)
      throw new NothingFoundError(
        `the history has no ${NOUNS[of]} ${JSON.stringify(name)}; for a folder use revert --prefix`,
      );
    throw new RevertError(
      `the content of ${JSON.stringify(name)} is no longer in the history; revert --from-backup restores it from a backup`,
    );
  }

  private async compare(to: Moment): Promise<Comparison> {
    const { request, history } = this;
    const at = request.isDryRun
      ? to
      : await history.hold(to).catch((error: unknown) => {
          // The oldest version of a name may be below the compaction revision. A single step needs no hold.
          if (this.store.kindOf(error) === 'compacted' && !request.isPrefix && typeof to === 'number')
            return to;
          throw error;
        });
    const present = await this.listPresent();
    return { ...request, present, past: history.pastOf(await history.list(at)) };
  }

  /** @param compacted the error of the attempt to read the whole past */
  private async comparePartly(to: number, compacted: unknown): Promise<Comparison> {
    const { request, history } = this;
    const compare = async (): Promise<Comparison> => {
      const present = await this.listPresent();
      return { ...request, present, past: await history.partialPast(to, present) };
    };
    history.release();
    if (request.allowsPartial === true) {
      if (!request.isDryRun) await history.fromOldest((revision) => history.hold(revision));
      return compare();
    }
    const plan = await compare().then(planRevert, () => undefined);
    const saved = [...(plan?.steps.values() ?? [])].filter((step) => step.delete !== true).length;
    if (plan === undefined || saved === 0) throw compacted;
    throw new RevertError(
      `${messageOf(compacted)}. Nothing was changed. With --partial, the history can still restore ` +
        `${counted(saved, NOUNS[request.of])}, and the past of ${plan.refused.size} more is unknown`,
    );
  }

  private async compareForAuthor(moment: Moment): Promise<Comparison> {
    const { store, request } = this;
    const isCommit = request.isAtomic === true;
    const compare = async (start: Moment, to?: number): Promise<Comparison> => {
      const { history } = this;
      const from = await (request.isDryRun ? history.revisionOf(start) : history.hold(start));
      const scope = { ...request, present: await this.listPresent() };
      const pages = history.changes(from, scope.present.revision);
      const past = await authorPast(pages, scope, { to: to ?? from, from, isCommit }, this.report.listener);
      return { ...scope, past: history.pastOf(past) };
    };
    return compare(moment).catch((error: unknown) => {
      if (store.kindOf(error) !== 'compacted') throw error;
      this.history.release();
      if (isCommit) throw new RevertError(`${messageOf(error)}. Nothing was changed`);
      if (request.allowsPartial === true && typeof moment === 'number') {
        this.history = new HistorySource(store, request, true);
        return this.history.fromOldest(async (revision) => {
          const comparison = await compare(revision, moment);
          this.report.listener.warning(
            `only the changes after revision ${revision} are undone; a longer prefix may reach further`,
          );
          return comparison;
        });
      }
      throw new RevertError(
        `${messageOf(error)}. Nothing was changed. To undo the changes that the history still has, revert to a revision with --partial`,
      );
    });
  }

  /** A listing at a fixed revision ends however fast others write, and all their later writes count as concurrent. */
  private async listPresent(): Promise<Listing> {
    return this.history.list(this.request.from ?? (await this.store.client.getHistory()).revision);
  }

  /** @param toUndoTheRest the change of the command with which an atomic revert leaves out the keys that it cannot undo */
  private async apply(comparison: Comparison, toUndoTheRest = 'omit --atomic'): Promise<void> {
    const { store, report } = this;
    const { isAtomic = false, transactionKeys } = this.request;
    const { of, past, present } = comparison;
    const plan = await this.plan(comparison);
    if (isAtomic) requireWhole(plan, comparison, toUndoTheRest);
    const attributes = new AttributeRevert(store, comparison, plan, report);
    if (of === 'files') await attributes.plan();
    if (
      past.records.size + present.records.size === 0 &&
      !attributes.hasEdits &&
      past.unknown === undefined &&
      !past.authored?.size
    )
      throw nothingFound(comparison);
    if (past.authored?.size === 0 && !attributes.hasEdits)
      throw new NothingFoundError(
        `no change since ${past.title} is ${isFiltering(comparison) ? 'by' : 'in'} ${selectionText(comparison)}; see log --prefix`,
      );
    const obstacles = attributes.isSynced
      ? await obstaclesToSync(store, comparison, plan, attributes.folders)
      : [];

    // A folder that gets the rules first keeps its own copy of a file that they ignore, and that the revert deletes.
    const steps = [...plan.steps]
      .sort(([a], [b]) => Number(isIgnoreFile(b)) - Number(isIgnoreFile(a)))
      .map(([, step]) => step);
    const writer = new StepWriter(store, comparison, report, transactionKeys);
    const isOneTransaction = isAtomic && (transactionKeys === undefined || writer.fitsOneBatch(steps));
    if (isOneTransaction) requireStepCount(steps);
    this.announce(comparison, plan);
    if (this.request.isDryRun) {
      reportSteps(
        steps,
        report,
        this.request.hasPreviews === true ? await previewsOf(store, comparison, plan) : undefined,
      );
      attributes.reportEdits();
    } else if (isOneTransaction) {
      if (!(await writer.writeAtomically(steps)))
        throw new RevertError('another client has changed one of the keys meanwhile. Nothing was changed');
    } else {
      await attributes.write('before');
      const safe = new Set(steps);
      for (const [name, step] of of === 'files' ? plan.steps : []) {
        if (step.delete === true || !attributes.wouldExpose(name)) continue;
        report.fail(name, 'it is private, and its permissions could not be stored');
        safe.delete(step);
      }
      await writer.writeMakingRoom([...safe], plan.texts);
      await attributes.write('after');
    }
    for (const [name, other] of obstacles)
      report.fail(
        name,
        `synced folders cannot get it while the newer ${JSON.stringify(other)} is in the way; move that away${past.authored === undefined ? ', or add --delete-newer' : ''}`,
      );
    for (const warning of plan.warnings) report.listener.warning(warning);
  }

  private announce(comparison: Comparison, plan: Plan): void {
    const { report } = this;
    const { past, present } = comparison;
    report.listener.planned({
      from: present.revision,
      to: past.revision,
      title:
        past.authored === undefined
          ? past.title
          : `${past.title}, only the changes of ${selectionText(comparison)}`,
      steps: plan.steps.size,
    });
    report.nowExpiring = plan.nowExpiring;
    report.isPartial = past.unknown !== undefined;
    for (const name of plan.newer) report.add('keep', name);
    for (const [name, reason] of plan.skipped) report.add('skip', name, reason);
    for (const [name, reason] of plan.refused) report.fail(name, reason);
  }

  private async plan(comparison: Comparison): Promise<Plan> {
    const { of, name, isPrefix, past } = comparison;
    const plan = planRevert(comparison);
    const obstacle =
      plan.newer.length > 0
        ? `${past.authored === undefined ? `it did not exist at ${past.title}` : 'this author has created it'}; --delete-newer deletes it`
        : plan.skipped.get(name);
    const remedy = plan.nowExpiring.length > 0 ? '; if it is not a lock, add --overwrite-expiring' : '';
    if (!isPrefix && obstacle !== undefined)
      throw new RevertError(`${JSON.stringify(name)} was not reverted: ${obstacle}${remedy}`);
    // Revisions select exactly the changes that are meant, whichever names the prefix covers.
    const problem =
      comparison.onlyRevisions === undefined ? siblingProblem(name, namesIn(comparison)) : undefined;
    if (problem !== undefined) throw new RevertError(`${problem}. Nothing was changed`);
    if (of === 'keys') return plan;
    if (isPrefix || comparison.isSuggested === true) await respectIgnoreRules(this.store, comparison, plan);
    const files = [...past.records.values()]
      .filter((record) => 'hashlist' in record)
      .filter((file) => plan.steps.has(file.name));
    for (const file of (await past.backup?.incomplete(files)) ?? [])
      refuse(plan, file, 'some of its blocks are missing, both in the cluster and in the backup');
    const deletions = [...plan.steps.values()].filter((step) => step.delete === true).length;
    if (deletions > DELETIONS_FREE)
      plan.warnings.push(
        `this revert deletes ${deletions} files; a synced folder that loses more than half of its files stops, and then needs one run of sync with --allow mass-deletion`,
      );
    return plan;
  }
}

function nothingFound({ of, name, isPrefix, past }: Comparison): RevertError {
  return new NothingFoundError(
    `there is no ${NOUNS[of]} ${isPrefix ? 'that begins with ' : ''}${JSON.stringify(name)}, now or at ${past.title}` +
      (isPrefix ? '' : '; for a folder or prefix, add --prefix'),
  );
}
