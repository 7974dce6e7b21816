import {
  type Profile,
  OWN_FOLDER,
  isOutside,
  isAttributesEntry,
  problemOfName,
  foldedName,
} from '../../protocol/treeNames.js';
import { isSame, type Trees } from './plan.js';

/** A file that is skipped on both sides, and the reason. */
export interface LeftFile {
  readonly name: string;
  readonly reason: string;
}

/**
 * The name of a temporary file for a target. It includes any characters of the target's name that Windows disks reject,
 * so that such a disk fails before anything is fetched.
 */
export function temporaryName(id: string, count: number, target: string): string {
  const doubtful = new Set(target.slice(target.lastIndexOf('/') + 1).match(/[<>:"|?*]/g));
  return `${OWN_FOLDER}-${id}-${count}${[...doubtful].join('')}.tmp`;
}

/** Removes the files that must be skipped from the trees, and returns them with their reasons. */
export function checkNames(
  trees: Trees,
  profile: Profile,
): { readonly trees: Trees; readonly refused: LeftFile[] } {
  const names = new Set([...trees.local.keys(), ...trees.remote.keys(), ...trees.base.keys()]);
  const reasons = new Map<string, string>();
  const live: string[] = [];
  for (const name of names) {
    // Attribute entries, even deleted ones, are never part of a plan for files.
    if (isAttributesEntry(name)) reasons.set(name, '');
    if (!isLive(name, trees)) continue;
    const reason = isOutside(name, profile) ? '' : problemOfName(name, profile);
    if (reason === undefined) live.push(name);
    else reasons.set(name, reason);
  }
  for (const [name, other] of caseVariants(live, trees)) reasons.set(name, caseVariantReason(other));
  if (profile === 'tree') {
    const staying = live.filter((name) => !isBeingDeleted(name, trees));
    for (const [name, reason] of clashes(staying, trees)) reasons.set(name, reason);
  }
  const refused = [...reasons]
    .filter(([, reason]) => reason !== '')
    .map(([name, reason]) => ({ name, reason }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  if (reasons.size === 0) return { trees, refused };
  return { trees: treesOf(trees, (name) => !reasons.has(name)), refused };
}

/** The trees, filtered by name. */
export function treesOf({ local, remote, base }: Trees, isKept: (name: string) => boolean): Trees {
  const kept = <T>(tree: ReadonlyMap<string, T>): Map<string, T> => {
    const part = new Map<string, T>();
    for (const [name, file] of tree) if (isKept(name)) part.set(name, file);
    return part;
  };
  return { local: kept(local), remote: kept(remote), base: kept(base) };
}

function isLive(name: string, { local, remote, base }: Trees): boolean {
  return (
    local.has(name) ||
    (remote.get(name)?.content ?? null) !== null ||
    (base.get(name)?.content ?? null) !== null
  );
}

/** Whether one side has deleted the file and the other has not changed it: its name is free after this round. */
function isBeingDeleted(name: string, { local, remote, base }: Trees): boolean {
  const contents = [local, remote].map((tree) => tree.get(name)?.content ?? null);
  const known = base.get(name)?.content ?? null;
  return contents.includes(null) && contents.every((content) => content === null || isSame(content, known));
}

export function caseVariantReason(other: string): string {
  return `the name differs from ${JSON.stringify(other)} only by case or Unicode form`;
}

export const FOLDER_HERE = 'it is a file in the store and a subfolder here';

/**
 * Names that collide with another name on a disk that ignores case or Unicode form, each with the name that is kept.
 * The kept name is the one that is about to be deleted, else the one that both sides know, else the store's. If that
 * does not decide, the local name is kept, and otherwise the first in sort order.
 */
function* caseVariants(
  names: readonly string[],
  trees: Trees,
): Iterable<readonly [name: string, kept: string]> {
  const groups = new Map<string, string[]>();
  for (const name of names) {
    const folded = foldedName(name);
    const group = groups.get(folded);
    if (group === undefined) groups.set(folded, [name]);
    else group.push(name);
  }
  const rank = (name: string): number => {
    if (isBeingDeleted(name, trees)) return 0;
    if ((trees.base.get(name)?.content ?? null) !== null) return 1;
    return (trees.remote.get(name)?.content ?? null) !== null ? 2 : 3;
  };
  const absence = (name: string): number => (trees.local.has(name) ? 0 : 1);
  for (const group of groups.values()) {
    if (group.length < 2) continue;
    const [kept = '', ...others] = group.sort(
      (a, b) => rank(a) - rank(b) || absence(a) - absence(b) || (a < b ? -1 : 1),
    );
    for (const other of others) yield [other, kept];
  }
}

/** Names that are a file in the store and a subfolder locally, or the other way round. */
function* clashes(names: readonly string[], trees: Trees): Iterable<readonly [name: string, reason: string]> {
  const all = new Set(names);
  for (const name of names) {
    for (let end = name.indexOf('/'); end !== -1; end = name.indexOf('/', end + 1)) {
      const parent = name.slice(0, end);
      if (!all.has(parent)) continue;
      // The local entry stays where it is, and the store's entry is skipped.
      if (trees.local.has(parent)) yield [name, `${JSON.stringify(parent)} is a file in the folder`];
      else if (trees.local.has(name)) yield [parent, FOLDER_HERE];
      else yield [name, `${JSON.stringify(parent)} is also a file in the store`];
    }
  }
}
