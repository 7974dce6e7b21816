export type Action = 'restore' | 'delete' | 'attributes' | 'keep' | 'skip';

export const CONCURRENT_WRITE = 'another client has changed it during the revert';

const LABELS: Readonly<Record<Action, Readonly<Record<'planned' | 'done', string>>>> = {
  restore: { planned: 'to restore', done: 'restored' },
  delete: { planned: 'to delete', done: 'deleted' },
  attributes: { planned: 'to change only in attributes', done: 'changed only in attributes' },
  keep: { planned: 'newer to keep', done: 'newer kept' },
  skip: { planned: 'to skip', done: 'skipped' },
};

/** Shows a revert to its user. In a dry run the actions are only planned. */
export interface RevertListener {
  /** The plan is complete, and nothing has been written yet. */
  planned(plan: {
    readonly from: number;
    readonly to: number;
    readonly title: string;
    readonly steps: number;
  }): void;
  action(action: Action, name: string, reason?: string): void;
  failure(name: string, reason: string): void;
  warning(text: string): void;
}

/** Counts the outcomes of a revert, and passes each to the listener. */
export class Report {
  /** The skipped keys that were permanent at the target, and have a lease or a time to live now. */
  nowExpiring: readonly string[] = [];
  /** Whether the target lies before the history, so that names may be missing from this report. */
  isPartial = false;
  private readonly counts: Record<Action, number> = {
    restore: 0,
    delete: 0,
    attributes: 0,
    keep: 0,
    skip: 0,
  };
  private readonly failed = new Set<string>();

  constructor(readonly listener: RevertListener) {}

  get hasChanges(): boolean {
    return this.counts.restore + this.counts.delete + this.counts.attributes > 0;
  }

  get failures(): number {
    return this.failed.size;
  }

  add(action: Action, name: string, reason?: string): void {
    this.counts[action] += 1;
    this.listener.action(action, name, reason);
  }

  fail(name: string, reason: string): void {
    this.failed.add(name);
    this.listener.failure(name, reason);
  }

  hasFailed(name: string): boolean {
    return this.failed.has(name);
  }

  /** Such as `3 restored, 1 skipped`. @param keepHint follows the count of the newer names */
  summary(isDryRun: boolean, keepHint = ''): string {
    const actions = (Object.keys(LABELS) as Action[]).filter(
      (action) => action === 'restore' || this.counts[action] > 0,
    );
    const labelOf = (action: Action): string =>
      LABELS[action][isDryRun ? 'planned' : 'done'] + (action === 'keep' ? keepHint : '');
    return actions.map((action) => `${this.counts[action]} ${labelOf(action)}`).join(', ');
  }
}
