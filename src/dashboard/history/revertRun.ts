import { revertNote } from '../../protocol/authors.js';
import { collectRevert, type RevertResult } from '../../revert/result.js';
import type { RevertRequest } from '../../revert/reverter.js';
import { messageOf } from '../../util/errors.js';
import { revertStore } from '../data/reverts.js';
import { RevisionSet } from '../../revert/revisionSet.js';
import { withCluster } from '../store.js';

/** For each action, so that a thousand restored files do not hide one deletion. */
const LINES_MAX = 100;

const ORDER = ['failed', 'delete', 'skip', 'restore', 'attributes', 'keep'] as const;

/** The outcome of a revert or of its dry run. */
export interface RevertRun {
  readonly request: RevertRequest;
  /** The revision that the plan has started from; undefined if no plan could be made. */
  readonly from: number | undefined;
  /** The revisions of its writes. */
  readonly written: RevisionSet;
  readonly lines: RevertResult['names'];
  readonly omitted: number;
  readonly warnings: readonly string[];
  readonly summary: string;
  readonly hasChanges: boolean;
  readonly isComplete: boolean;
  readonly problem: string | undefined;
}

/** Never rejects. */
export async function runRevert(
  request: RevertRequest,
  to: number,
  progress?: (share: number) => void,
): Promise<RevertRun> {
  const written = new RevisionSet();
  const { result, report, isPlanned, error } = await collectRevert(
    revertStore(revertNote(to, request), written),
    request,
    to,
    progress,
  );
  const { names, isComplete } = result;
  const { hasChanges, failures, isPartial } = report;
  const lines = ORDER.flatMap((each) => names.filter(({ action }) => action === each).slice(0, LINES_MAX));
  const warnings = result.warnings.slice(0, LINES_MAX).map(withCluster);
  if (isPartial)
    warnings.unshift(
      'The history no longer reaches this revision, so the revert is partial. The command line can restore the rest from a backup: see surfstore revert --help',
    );
  const summary = report.summary(request.isDryRun) + (failures > 0 ? `, ${failures} not possible` : '');
  return {
    request,
    from: isPlanned ? result.from : undefined,
    written,
    lines,
    omitted: names.length - lines.length,
    warnings,
    summary,
    hasChanges,
    isComplete,
    problem: error === undefined ? undefined : messageOf(error),
  };
}
