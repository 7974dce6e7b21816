import type { Action, Report, RevertListener } from '../../revert/report.js';
import type { RevertRequest } from '../../revert/reverter.js';
import { isSelective } from '../../revert/selection.js';
import { counted, listedBriefly } from '../../util/format.js';
import { CommandError, print, printSurely, terminalText, warn } from '../shared/command.js';
import { type RevertArguments, revertLine } from './revertLine.js';
import type { WriteLedger } from './writeLedger.js';

const NAMES_SHOWN = 10;

type Planned = Parameters<RevertListener['planned']>[0];

/** Prints a line for each name of a revert, and the summary. */
export class RevertOutput implements RevertListener {
  /** Undefined until the revert begins to write. */
  private plan: Planned | undefined;

  constructor(
    private readonly request: RevertRequest & RevertArguments,
    private readonly ledger: WriteLedger,
  ) {}

  planned(plan: Planned): void {
    this.plan = plan;
    print(
      `${this.request.isDryRun ? 'would revert' : 'reverting'} from revision ${plan.from} to ${terminalText(plan.title)}`,
    );
  }

  action(action: Action, name: string, reason?: string): void {
    print(`${action} ${terminalText(name)}${reason === undefined ? '' : ` (${terminalText(reason)})`}`);
  }

  failure(name: string, reason: string): void {
    warn(`${JSON.stringify(name)} ${this.request.isDryRun ? 'cannot be' : 'was not'} reverted: ${reason}`);
  }

  warning(text: string): void {
    warn(`warning: ${text}`);
  }

  /** Says how to go on after an error, if the revert had begun to write. */
  interrupted(canUndo: boolean): void {
    if (this.plan === undefined) return;
    warn(`the revert is incomplete; to continue, run: ${this.repeatLine({})}`);
    const undo = canUndo ? this.undoLine() : undefined;
    this.ledger.warnOfUnknown(undo !== undefined);
    if (undo !== undefined) warn(`to undo the changes that are listed above, run: ${undo}`);
  }

  /** @throws CommandError if the revert is not complete */
  end(report: Report, canUndo: boolean): void {
    const { of, isDryRun } = this.request;
    const { hasChanges, nowExpiring, failures, isPartial } = report;
    const undoLine = canUndo ? this.undoLine() : undefined;
    const undo = undoLine === undefined ? '' : `; to undo, run: ${undoLine}`;
    const summary = report.summary(isDryRun, ' (see --delete-newer)');
    printSurely(isDryRun ? `dry run: ${summary}; nothing was changed` : summary + undo);
    const problem = `${counted(failures + nowExpiring.length, 'name')} ${isDryRun ? 'cannot' : 'could not'} be reverted`;
    this.explainExpiring(nowExpiring);
    if (isPartial)
      throw new CommandError(
        `the revert is partial: ${problem}, and names that were removed before the history begins are unknown; revert --from-backup can restore the rest`,
      );
    if (failures + nowExpiring.length > 0) throw new CommandError(problem);
    if (!hasChanges && of === 'files' && !isSelective(this.request) && process.stderr.isTTY)
      warn(
        'the store already has these versions; if files are missing only in a folder, run sync with --fetch-missing',
      );
  }

  /** A second revert of the whole prefix would also reset what others have written since the first. */
  private explainExpiring(keys: readonly string[]): void {
    const problem = 'did not expire then, but will now; unless that is intended';
    const lineFor = (name: string): string =>
      this.repeatLine({ name, isPrefix: false, overwritesExpiring: true });
    // An argument of a command cannot hold a binary name.
    if (keys.length <= NAMES_SHOWN && keys.every((key) => key.isWellFormed() && !key.includes('\0'))) {
      for (const key of keys) warn(`${JSON.stringify(key)} ${problem}, run: ${lineFor(key)}`);
      return;
    }
    const names = listedBriefly(keys.map((name) => JSON.stringify(name)));
    warn(
      `${names} ${problem}, revert the whole prefix again, including any changes since this revert: ${this.repeatLine({ overwritesExpiring: true, deletesNewer: false })}`,
    );
  }

  private repeatLine(changes: Partial<RevertRequest>): string {
    const { request, plan } = this;
    // An age would mean a later moment in a second run.
    return revertLine({
      ...request,
      to: request.fromBackup === undefined ? plan?.to : request.to,
      ...changes,
    });
  }

  private undoLine(): string | undefined {
    const { of, name, isPrefix, isAtomic, transactionKeys } = this.request;
    const to = this.ledger.undoTarget(this.plan?.from);
    return to === undefined
      ? undefined
      : this.ledger.undoLine({ of, name, isPrefix, isAtomic, transactionKeys }, to);
  }
}
