// Shows or writes the plan of an import, and prints the outcome.
import { stepOnKey } from '../../protocol/binaryNames.js';
import type { HistoryStatus } from '../../protocol/history.js';
import { historyFor, type Listing } from '../../protocol/pagedReads.js';
import { liveRecord, type Step, type UnchangedPrefix } from '../../protocol/records.js';
import type { Comparison, Plan } from '../../revert/plan.js';
import { CONCURRENT_WRITE, Report } from '../../revert/report.js';
import { StepWriter } from '../../revert/steps.js';
import type { RevertStore } from '../../revert/store.js';
import { counted } from '../../util/format.js';
import { CommandError, print, printSurely, warn } from '../shared/command.js';
import { withProgress } from '../shared/progress.js';
import type { WriteLedger } from '../undo/writeLedger.js';
import { orderSteps, requireOneTransaction } from './importPlan.js';
import { findCommonPrefix, quoteName } from './listings.js';
import { createPatch, printPatch, type Side } from './patches.js';

type Verb = 'add' | 'change' | 'delete';

const PAST_TENSE: Readonly<Record<Verb, string>> = { add: 'added', change: 'changed', delete: 'deleted' };
const NO_UNDO = { canUndo: false, advice: '' };

interface ImportMode {
  /** Whether the file holds settings, of which a part is a state that nobody has reviewed. */
  readonly isCommit: boolean;
  /** The most keys in one transaction. It permits a commit to be written in parts. */
  readonly transactionKeys: number | undefined;
}

export class ImportRun {
  private readonly written: string[] = [];
  private readonly failures = new Map<string, string>();
  /** What a failure has kept the import from doing. */
  private withheld: 'written' | 'deleted' | undefined;

  constructor(
    private readonly store: RevertStore,
    private readonly comparison: Comparison,
    private readonly plan: Plan,
    private readonly unchanged: readonly string[],
    private readonly mode: ImportMode,
  ) {
    for (const name of plan.nowExpiring)
      this.failures.set(
        name,
        'it has a lease or a time to live in the cluster; to replace it, delete it first',
      );
    if (mode.isCommit && this.failures.size > 0) this.withheld = 'written';
  }

  /** @throws RevertError if the import must be one transaction, and is too large for that */
  async requireFit(config: string): Promise<void> {
    const { steps } = this.plan;
    if (this.mustBeAtomic && steps.size > 0)
      await requireOneTransaction([...steps.values(), ...this.checks()], config);
  }

  async show(hasPatches: boolean): Promise<void> {
    this.withholdDeletionsAfterFailure();
    const names = [...this.plan.steps.keys()].filter(
      (name) =>
        this.withheld === undefined || (this.withheld === 'deleted' && this.verbOf(name) !== 'delete'),
    );
    for (const name of names) {
      print(`${this.verbOf(name)} ${quoteName(name)}`);
      if (!hasPatches) continue;
      const { present, past } = this.comparison;
      const sideOf = ({ records }: Listing): Side => ({
        find: (key) => liveRecord(records.get(key)),
        read: (record) => past.read(record),
      });
      printPatch(await createPatch(name, sideOf(present), sideOf(past)));
    }
    print(`dry run: ${this.summarize(names, (verb) => `to ${verb}`)}; nothing was written`);
    if (names.length > 0) warn('a dry run does not check the permission to write, or the room in the store');
  }

  /** @param ledger that of the store's client @param history as it was before the import */
  async write(ledger: WriteLedger, history: HistoryStatus | undefined): Promise<void> {
    const { plan, written, failures } = this;
    try {
      await withProgress('importing', 'keys', async (progress) => {
        const report = new Report({
          planned: () => undefined,
          warning: warn,
          action: (_action, name) => progress(written.push(name), plan.steps.size),
          failure: (name, reason) =>
            failures.set(
              name,
              reason === CONCURRENT_WRITE ? 'another client has changed it meanwhile' : reason,
            ),
        });
        if (this.withheld === undefined) await this.writeSteps(report, this.guard(history));
      });
    } catch (error) {
      this.nameFailures('could not be imported');
      if (!this.mustBeAtomic)
        warn('the import is incomplete; once the cause is fixed, the same command continues it');
      throw error;
    } finally {
      await this.printOutcome(ledger, history);
    }
  }

  /** @throws CommandError */
  requireSuccess(outcome: string): void {
    this.nameFailures(outcome);
    const consequence = this.withheld === undefined ? '' : `, so nothing is ${this.withheld}`;
    if (this.failures.size > 0)
      throw new CommandError(`${counted(this.failures.size, 'key')} ${outcome}${consequence}`);
  }

  private get mustBeAtomic(): boolean {
    return this.mode.isCommit && this.mode.transactionKeys === undefined;
  }

  private get hasDeletions(): boolean {
    return [...this.plan.steps.values()].some((step) => step.delete === true);
  }

  /** Without conditions on the unchanged keys, two imports that change different keys would leave a mixture of both files. */
  private checks(): Step[] {
    const { records } = this.comparison.present;
    const names = this.mustBeAtomic ? this.unchanged : [];
    return names.map((name) => ({ ...stepOnKey(name), ifRevision: records.get(name)?.revision ?? 0 }));
  }

  /** No step names a key that another client creates under the prefix of `--delete-missing`, which alone is listed. */
  private guard(history: HistoryStatus | undefined): UnchangedPrefix | undefined {
    const { name: prefix, present } = this.comparison;
    const isGuarded = this.mustBeAtomic && present.revision > 0 && history?.keys.archive !== undefined;
    return isGuarded ? { prefix, since: present.revision } : undefined;
  }

  private async writeSteps(report: Report, guard: UnchangedPrefix | undefined): Promise<void> {
    const { plan, comparison, mode } = this;
    const writer = new StepWriter(this.store, comparison, report, mode.transactionKeys);
    const { writes, deletions } = orderSteps(plan, comparison);
    const steps = [...deletions, ...writes];
    const prefersAtomic = mode.isCommit || (this.hasDeletions && this.failures.size === 0);
    if (this.mustBeAtomic || (prefersAtomic && writer.fitsOneBatch(steps))) {
      if (!(await writer.writeAtomically(steps, this.checks(), guard))) this.withheld = 'written';
      return;
    }
    await writer.write(writes, plan.texts);
    this.withholdDeletionsAfterFailure();
    if (this.withheld === undefined) await writer.write(deletions, plan.texts);
  }

  /** The old name of a renamed key must stay unless its new name has been written. */
  private withholdDeletionsAfterFailure(): void {
    if (this.hasDeletions && this.failures.size > 0) this.withheld ??= 'deleted';
  }

  private nameFailures(outcome: string): void {
    for (const [name, reason] of this.failures) warn(`${JSON.stringify(name)} ${outcome}: ${reason}`);
  }

  private verbOf(name: string): Verb {
    const step = this.plan.steps.get(name);
    if (step?.delete === true) return 'delete';
    return step?.ifRevision === 0 ? 'add' : 'change';
  }

  private summarize(names: readonly string[], label: (verb: Verb) => string): string {
    const counts = { add: 0, change: 0, delete: 0 };
    for (const name of names) counts[this.verbOf(name)] += 1;
    const parts = Object.entries(counts).map(([verb, count]) => `${count} ${label(verb as Verb)}`);
    return `${parts.join(', ')}, ${this.unchanged.length} unchanged`;
  }

  /** Scripts read the single line on stdout, so the names go to stderr. */
  private async printOutcome(ledger: WriteLedger, before: HistoryStatus | undefined): Promise<void> {
    const { written } = this;
    const { unknown } = ledger;
    for (const name of written) if (this.verbOf(name) === 'delete') warn(`deleted ${JSON.stringify(name)}`);
    for (const name of unknown)
      if (this.verbOf(name) === 'delete') warn(`may have deleted ${JSON.stringify(name)}`);
    const to = ledger.undoTarget(before?.revision);
    const { canUndo, advice } = to === undefined ? NO_UNDO : await this.adviseUndo(ledger, to, before);
    ledger.warnOfUnknown(canUndo);
    const counts = this.summarize(written, (verb) => PAST_TENSE[verb]);
    printSurely(counts + (unknown.length === 0 ? '' : `, ${unknown.length} unknown`) + advice);
  }

  private async adviseUndo(
    ledger: WriteLedger,
    to: number,
    before: HistoryStatus | undefined,
  ): Promise<typeof NO_UNDO> {
    const name = findCommonPrefix([...this.written, ...ledger.unknown]);
    // A cluster that no longer answers may still have its history.
    const now = await historyFor(this.store.client, { prefix: name }).catch(() => undefined);
    const history = (now ?? before)?.keys;
    if (history?.bytes_max === 0) return NO_UNDO;
    if (((now?.keys.archive ?? history)?.oldest ?? 0) > to)
      return { canUndo: false, advice: '; the history of keys is too small to undo this import' };
    if (history !== undefined && history.bytes > history.bytes_max)
      warn('warning: the history of keys is over its budget, so the undo may work only until the next write');
    if (now !== undefined && !(await this.mayRead(name)))
      warn(
        `warning: this token does not cover ${JSON.stringify(name)}; run the undo with one that does, or once for each of this token's prefixes in its place`,
      );
    const { isCommit: isAtomic, transactionKeys } = this.mode;
    const line = ledger.undoLine({ of: 'keys', name, isPrefix: true, isAtomic, transactionKeys }, to);
    return { canUndo: true, advice: `; to undo, run: ${line}` };
  }

  private mayRead(prefix: string): Promise<boolean> {
    const { store } = this;
    return store.client
      .getChanges({ of: 'keys', prefix, at: undefined, binaryNames: true, cursor: undefined, limit: 1 })
      .then(
        () => true,
        (error: unknown) => store.kindOf(error) !== 'denied',
      );
  }
}
