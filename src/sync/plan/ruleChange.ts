import { foldedName, isIgnoreFile } from '../../protocol/treeNames.js';
import { unlessRefused } from '../folder/fileSystem.js';
import type { IgnoreRules } from '../folder/ignoreRules.js';
import { unsentFiles } from './heldBack.js';
import type { AnyOperation } from './plan.js';
import type { View } from './selection.js';
import type { SyncState } from '../folder/state.js';

/** Whether an operation creates, replaces or removes a local file from which the rules are read. */
export function changesRules({ kind, name }: AnyOperation, { linkTargets = [] }: IgnoreRules): boolean {
  if (kind !== 'download' && kind !== 'conflict' && kind !== 'deleteLocal') return false;
  const folded = foldedName(name);
  return isIgnoreFile(folded) || linkTargets.some((target) => foldedName(target) === folded);
}

/** While the rules cannot be trusted, only these operations are carried out. They may bring the corrected rules. */
export function isSafeWithoutRules(operation: AnyOperation, rules: IgnoreRules): boolean {
  return operation.kind === 'adopt' || operation.kind === 'download' || changesRules(operation, rules);
}

/**
 * A change of the folder's rules by the store. Before it, all that the folder keeps back is recorded as uncovered, so
 * that a client which is killed at any step publishes nothing. Afterwards, the paths that the new rules cover are
 * forgotten again, so that the user's own edit of those rules takes effect at once.
 */
export class RuleChange {
  private readonly added = new Set<string>();

  constructor(
    private readonly state: SyncState,
    private readonly before: IgnoreRules,
  ) {}

  /** A folder that cannot be read now may have ignored files too. @throws if the disk refuses the record */
  async record({ scan, map }: View): Promise<void> {
    const { base, uncovered } = this.state;
    const suspects = unsentFiles(scan, map, base, (name) => this.before.mayCover?.(name) === true);
    const closed = scan.closed.map((name) => `${name}/`);
    const unknown = [...suspects, ...closed].filter((path) => uncovered.find(path) === undefined);
    for (const path of [...unknown, ...scan.ignored]) if (uncovered.add(path)) this.added.add(path);
    await uncovered.save();
  }

  /** @param last has the files that were created during the change @returns the paths that the change has uncovered */
  async end(last: View | undefined): Promise<string[]> {
    const { uncovered } = this.state;
    if (last !== undefined) await unlessRefused(this.record(last));
    const after = await this.before.reread?.();
    if (after !== undefined) uncovered.forget(after.isIgnored);
    await unlessRefused(uncovered.save());
    return [...this.added].filter((path) => uncovered.find(path) === path);
  }
}
