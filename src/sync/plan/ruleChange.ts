import { foldedName, isIgnoreFile } from '../../protocol/treeNames.js';
import { unlessRefused } from '../folder/fileSystem.js';
import type { IgnoreRules } from '../folder/ignoreRules.js';
import type { SyncOperation } from './plan.js';
import type { View } from './selection.js';
import type { UncoveredPaths } from '../folder/uncoveredPaths.js';

/** Whether an operation creates, replaces or removes a local file from which the rules are read. */
export function changesRules({ kind, name }: SyncOperation, { linkTarget }: IgnoreRules): boolean {
  if (kind !== 'download' && kind !== 'conflict' && kind !== 'deleteLocal') return false;
  const folded = foldedName(name);
  return (!name.includes('/') && isIgnoreFile(folded)) || folded === foldedName(linkTarget ?? '');
}

/** Whether a rule in force ignores a path. The rules of a conflict copy do not count, since the user will delete it. */
export function isCovered(path: string, { isIgnored, doubtAbout }: IgnoreRules): boolean {
  return isIgnored(path) && doubtAbout?.(path)?.isOnlyCase !== false;
}

/**
 * A change of the folder's rules by the store. Before it, all that the folder keeps back is recorded as uncovered, so
 * that a client which is killed at any step publishes nothing. Afterwards, the paths that the new rules cover are
 * forgotten again, so that the user's own edit of those rules takes effect at once.
 */
export class RuleChange {
  private readonly added = new Set<string>();

  constructor(
    private readonly uncovered: UncoveredPaths,
    private readonly before: IgnoreRules,
  ) {}

  /** A folder that cannot be read now may have ignored files too. @throws if the disk refuses the record */
  async record({ scan, map, heldBack }: View): Promise<void> {
    const held = heldBack.pathsIn(scan, map);
    const closed = scan.closed.map((name) => `${name}/`);
    for (const path of [...held, ...closed].filter((each) => this.uncovered.find(each) === undefined))
      this.add(path);
    for (const path of scan.ignored) this.add(path);
    await this.uncovered.save();
  }

  /** @param last has the files that were created during the change @returns the paths that the change has uncovered */
  async end(last: View | undefined): Promise<string[]> {
    const { uncovered, added, before } = this;
    if (last !== undefined) await unlessRefused(this.record(last));
    const after = await before.reread?.();
    const [guessBefore, guessAfter] = [before, after].map((rules) => rules?.guess?.([]));
    const isStillHeld = (path: string): boolean =>
      added.has(path) && guessAfter?.(path) !== undefined && guessAfter(path) === guessBefore?.(path);
    uncovered.forget((path) => (after !== undefined && isCovered(path, after)) || isStillHeld(path));
    await unlessRefused(uncovered.save());
    return [...added].filter((path) => uncovered.find(path) === path);
  }

  private add(path: string): void {
    if (this.uncovered.add(path)) this.added.add(path);
  }
}
