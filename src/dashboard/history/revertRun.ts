import type { Action } from '../../revert/report.js';
import { Reverter, type RevertRequest } from '../../revert/reverter.js';
import { messageOf } from '../../util/errors.js';
import { revertStore } from '../data/reverts.js';

/** For each action, so that a thousand restored files do not hide one deletion. */
const LINES_MAX = 100;

const PLANNED = {
  restore: 'to restore',
  delete: 'to delete',
  attributes: 'to change only in attributes',
  keep: 'newer to keep',
  skip: 'to skip',
};
const DONE = {
  restore: 'restored',
  delete: 'deleted',
  attributes: 'changed only in attributes',
  keep: 'newer kept',
  skip: 'skipped',
};

interface Line {
  readonly action: Action | 'failed';
  readonly name: string;
  readonly reason: string | undefined;
}

/** The outcome of a revert or of its dry run. */
export interface RevertRun {
  readonly request: RevertRequest;
  /** The revision that the plan has started from; undefined if no plan could be made. */
  readonly from: number | undefined;
  readonly lines: readonly Line[];
  readonly omitted: number;
  readonly warnings: readonly string[];
  readonly summary: string;
  readonly hasChanges: boolean;
  readonly isComplete: boolean;
  readonly problem: string | undefined;
}

/** Never rejects, because a revert that has failed halfway must still show what it has done. */
export async function runRevert(
  request: RevertRequest,
  to: number,
  progress?: (share: number) => void,
): Promise<RevertRun> {
  const lines: Record<Line['action'], Line[]> = {
    failed: [],
    delete: [],
    skip: [],
    restore: [],
    attributes: [],
    keep: [],
  };
  const warnings: string[] = [];
  let [omitted, written, steps] = [0, 0, 0];
  let from: number | undefined;
  const add = (action: Line['action'], name: string, reason?: string): void => {
    if (lines[action].length < LINES_MAX) lines[action].push({ action, name, reason });
    else omitted += 1;
    if (action === 'restore' || action === 'delete') progress?.((written += 1) / steps);
  };
  const reverter = new Reverter(revertStore, request, {
    planned: (plan) => void ({ from, steps } = plan),
    action: add,
    failure: (name, reason) => add('failed', name, reason),
    warning: (text) => void warnings.push(text),
  });
  const problem = await reverter.revert(to).then(() => undefined, messageOf);
  const { hasChanges, failures, isPartial } = reverter.report;
  if (isPartial)
    warnings.unshift(
      'The history no longer reaches this revision, so the revert is partial. For the rest, run surfstore revert with --from-backup.',
    );
  const summary =
    reverter.report.summary(request.isDryRun ? PLANNED : DONE) +
    (failures > 0 ? `, ${failures} not possible` : '');
  const isComplete = failures === 0 && !isPartial && problem === undefined;
  return {
    request,
    from,
    lines: Object.values(lines).flat(),
    omitted,
    warnings: warnings.slice(0, LINES_MAX),
    summary,
    hasChanges,
    isComplete,
    problem,
  };
}
