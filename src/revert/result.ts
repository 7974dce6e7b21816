import type { Moment } from '../protocol/history.js';
import type { Report } from './report.js';
import { Reverter, type RevertRequest } from './reverter.js';
import type { RevertStore } from './store.js';

/** What a revert has done, or would do. */
export interface RevertResult {
  /** The revision before the revert. A revert to this revision, with `deleteNewer`, undoes the revert and all later changes. */
  readonly from: number;
  /** False if a name has `failed`, if a key was skipped because it has begun to expire, or if the revert was partial. */
  readonly isComplete: boolean;
  readonly names: readonly {
    readonly name: string;
    readonly action: 'restore' | 'delete' | 'attributes' | 'keep' | 'skip' | 'failed';
    readonly reason: string | undefined;
  }[];
  readonly warnings: readonly string[];
}

/** Runs a revert. Never rejects, because a revert that has failed halfway must still show what it has done. */
export async function collectRevert(
  store: RevertStore,
  request: RevertRequest,
  to: Moment,
  progress?: (share: number) => void,
): Promise<{ result: RevertResult; report: Report; isPlanned: boolean; error: unknown }> {
  const names: RevertResult['names'][number][] = [];
  const warnings: string[] = [];
  let written = 0;
  let steps = 0;
  let from: number | undefined;
  const reverter = new Reverter(store, request, {
    planned: (plan) => void ({ from, steps } = plan),
    action: (action, name, reason) => {
      names.push({ name, action, reason });
      if (action === 'restore' || action === 'delete') progress?.((written += 1) / steps);
    },
    failure: (name, reason) => void names.push({ name, action: 'failed', reason }),
    warning: (text) => void warnings.push(text),
  });
  const error = await reverter.revert(to).catch((thrown: unknown) => thrown);
  const { report } = reverter;
  const isComplete =
    report.failures + report.nowExpiring.length === 0 && !report.isPartial && error === undefined;
  return {
    result: { from: from ?? 0, isComplete, names, warnings },
    report,
    isPlanned: from !== undefined,
    error,
  };
}
