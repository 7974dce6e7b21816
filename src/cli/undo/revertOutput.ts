import { isFiltering } from '../../protocol/authors.js';
import type { Action, Report, RevertListener } from '../../revert/report.js';
import type { RevertRequest } from '../../revert/reverter.js';
import { counted, listed } from '../../util/format.js';
import { CommandError, print, terminalText, warn } from '../shared/command.js';
import { authorFlagsText } from './authorFlags.js';

const NAMES_SHOWN = 10;

const LABELS: Readonly<Record<Action, string>> = {
  restore: 'restored',
  delete: 'deleted',
  attributes: 'changed only in attributes',
  keep: 'newer kept (see --delete-newer)',
  skip: 'skipped',
};

type Planned = Parameters<RevertListener['planned']>[0];

/** Prints a line for each name of a revert, and the summary. */
export class RevertOutput implements RevertListener {
  /** Undefined until the revert begins to write. */
  plan: Planned | undefined;

  /** @param note of the revert's own writes, if it tells them from those of other clients */
  constructor(
    private readonly request: RevertRequest,
    private readonly note: string | undefined,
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
    warn(`${JSON.stringify(name)} was not reverted: ${reason}`);
  }

  warning(text: string): void {
    warn(`warning: ${text}`);
  }

  /**
   * @param commandWith the command that repeats this revert with one more flag
   * @throws CommandError if the revert is not complete
   */
  end(report: Report, canUndo: boolean, commandWith: (flag: string) => string): void {
    const { of, isDryRun } = this.request;
    const { hasChanges, nowExpiring, failures, isPartial } = report;
    // The undo of one author's revert must leave the others' work alone, too.
    const own = isFiltering(this.request) ? authorFlagsText({ byNote: this.note }) : '';
    const flags = `--to ${this.plan?.from ?? 0} --delete-newer${own}`;
    const isUndoable = hasChanges && canUndo && (own !== '' || !isFiltering(this.request));
    const undo = isUndoable ? `; to undo, run revert with ${flags}` : '';
    print(
      isDryRun ? `dry run: ${report.summary(LABELS)}; nothing was changed` : report.summary(LABELS) + undo,
    );
    if (nowExpiring.length > 0) {
      const names = nowExpiring.slice(0, NAMES_SHOWN).map((name) => JSON.stringify(name));
      if (nowExpiring.length > NAMES_SHOWN) names.push(`${nowExpiring.length - NAMES_SHOWN} more`);
      this.warning(
        `${listed(names)} did not expire then, but will now; unless that is intended, run: ${commandWith('--overwrite-expiring')}`,
      );
    }
    if (isPartial)
      throw new CommandError(
        `the revert is partial: ${counted(failures, 'name')} could not be reverted, and names that were removed before the history begins are unknown; revert --from-backup can restore the rest`,
      );
    if (failures > 0) throw new CommandError(`${counted(failures, 'name')} could not be reverted`);
    if (!hasChanges && of === 'files' && !isFiltering(this.request) && process.stderr.isTTY)
      warn(
        'the store already has these versions; if files are missing only in a folder, run sync with --fetch-missing',
      );
  }
}
