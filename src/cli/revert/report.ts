import { counted } from '../../util/format.js';
import { CommandError, print, terminalText, warn } from '../command.js';

type Action = 'restore' | 'delete' | 'attributes' | 'keep' | 'skip';

export const CONCURRENT_WRITE = 'another client has changed it during the revert';

/** Prints a line for each name of a revert, and counts the outcomes. */
export class Report {
  private readonly counts: Record<Action, number> = {
    restore: 0,
    delete: 0,
    attributes: 0,
    keep: 0,
    skip: 0,
  };
  private readonly failed = new Set<string>();

  get hasChanges(): boolean {
    return this.counts.restore + this.counts.delete + this.counts.attributes > 0;
  }

  add(action: Action, name: string, reason?: string): void {
    this.counts[action] += 1;
    print(`${action} ${terminalText(name)}${reason === undefined ? '' : ` (${reason})`}`);
  }

  fail(name: string, reason: string): void {
    this.failed.add(name);
    warn(`${JSON.stringify(name)} was not reverted: ${reason}`);
  }

  hasFailed(name: string): boolean {
    return this.failed.has(name);
  }

  summary(): string {
    const labels: Record<Action, string> = {
      restore: 'restored',
      delete: 'deleted',
      attributes: 'changed only in attributes',
      keep: 'newer kept (see --delete-newer)',
      skip: 'skipped',
    };
    const actions = (Object.keys(labels) as Action[]).filter(
      (action) => action === 'restore' || this.counts[action] > 0,
    );
    return actions.map((action) => `${this.counts[action]} ${labels[action]}`).join(', ');
  }

  /** @throws CommandError */
  requireComplete(): void {
    if (this.failed.size > 0)
      throw new CommandError(`${counted(this.failed.size, 'name')} could not be reverted`);
  }
}
