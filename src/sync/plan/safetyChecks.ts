import { DELETIONS_FREE } from '../../protocol/treeNames.js';
import { counted } from '../../util/format.js';
import { shellWord } from '../../util/shellWord.js';
import { isSame, type BaseFile, type SyncOperation, type Trees } from './plan.js';

/** Reasons to stop a sync before it changes anything, unless `--allow` names them. */
export const safetyCheckKinds = [
  'mass-deletion',
  'empty-folder',
  'other-folder',
  'empty-store',
  'other-cluster',
  'rollback',
  'lost-base',
] as const;

export type SafetyCheckKind = (typeof safetyCheckKinds)[number];

/** Why the sync stops: a sentence for the user. */
export interface SafetyCheck {
  readonly kind: SafetyCheckKind;
  readonly reason: string;
  /** What to do, if overriding the check is most likely wrong. */
  readonly advice?: string;
}

/** The inputs of the safety checks besides the trees. */
interface Circumstances {
  /** The base could not be read, and why. */
  readonly baseProblem?: string | undefined;
  /** The folder is not the one that was here last time. */
  readonly isOtherFolder?: boolean;
  /** The prefix of the last sync and this one's; undefined stands for the whole store. */
  readonly prefixes?: { readonly last: string | undefined; readonly now: string | undefined };
  /** The store has no files under the prefix, but has some under this spelling of it. */
  readonly otherSpelling?: string | undefined;
  /** The folder has files that are in no tree, because their names are refused or they are being changed. */
  readonly hasOtherFiles?: boolean;
  /** The cluster of the last sync and this one's, when both are known. */
  readonly clusters?: { readonly last: string; readonly now: string } | undefined;
}

/**
 * The safety checks that run before a plan is made. They detect that the folder, the store or the base has been
 * replaced. Overriding any of them makes the client discard its base; see {@link usableBase}.
 */
export function checksBeforePlan(trees: Trees, circumstances: Circumstances): SafetyCheck[] {
  const { baseProblem, isOtherFolder, hasOtherFiles, clusters, prefixes, otherSpelling } = circumstances;
  const failedChecks: SafetyCheck[] = [];
  const add = (kind: SafetyCheckKind, reason: string): void => void failedChecks.push({ kind, reason });
  if (baseProblem !== undefined)
    add('lost-base', `the record of the last sync cannot be read: ${baseProblem}`);
  if (isOtherFolder === true)
    add(
      'other-folder',
      'the folder is not the one that was synced here last time; is the right disk mounted?',
    );
  if (clusters !== undefined && clusters.last !== clusters.now)
    add('other-cluster', 'this is another cluster than the one of the last sync, or it has lost everything');
  if (prefixes !== undefined && prefixes.last !== prefixes.now) {
    const how = (prefix?: string): string =>
      prefix === undefined ? 'without --prefix' : `with --prefix ${JSON.stringify(prefix)}`;
    failedChecks.push({
      kind: 'other-folder',
      reason: `the folder was last synced ${how(prefixes.last)}, and now ${how(prefixes.now)}`,
      advice: prefixes.last === undefined ? 'omit --prefix' : `give --prefix ${shellWord(prefixes.last)}`,
    });
    // The base describes other files, so comparing it with either side would only mislead.
    return failedChecks;
  }
  if (otherSpelling !== undefined)
    failedChecks.push({
      kind: 'other-folder',
      reason: `the store has the folder ${JSON.stringify(otherSpelling)}, which differs from --prefix only in letter case or Unicode form`,
      advice: `give --prefix ${shellWord(otherSpelling)}, or --allow other-folder to create a second folder`,
    });
  const known = liveFiles(trees.base);
  if (known.length > 0 && trees.local.size === 0 && hasOtherFiles !== true)
    add('empty-folder', `the folder is empty, and had ${counted(known.length, 'file')} at the last sync`);
  const behind = [...trees.base].filter(([name, base]) => isBehind(base, trees.remote.get(name)));
  if (trees.base.size > 0 && trees.remote.size === 0)
    add('empty-store', `the store is empty, and had ${counted(known.length, 'file')} at the last sync`);
  else if (behind.length > 0)
    add(
      'rollback',
      `the store has been rolled back: ${counted(behind.length, 'file')} older than at the last sync, such as ${JSON.stringify(behind[0]?.[0])}`,
    );
  return failedChecks;
}

/**
 * The files that a plan deletes and whose content has a new name on the side that deleted them, each with that name. A
 * new name accounts for only one old name: many files may have the same content.
 *
 * @param trees including the names that must wait for a deletion, such as those that differ only by case
 */
export function renamesIn(operations: readonly SyncOperation[], trees: Trees): Map<string, string> {
  const renames = new Map<string, string>();
  for (const [kind, side] of [
    ['deleteRemote', trees.local],
    ['deleteLocal', trees.remote],
  ] as const) {
    const deletions = operations.filter((operation) => operation.kind === kind);
    if (deletions.length === 0) continue;
    const newNames = new Map<string, string[]>();
    for (const [name, { content }] of side) {
      if (content === null || (trees.base.get(name)?.content ?? null) !== null) continue;
      const names = newNames.get(content.join()) ?? [];
      names.push(name);
      newNames.set(content.join(), names);
    }
    for (const { name } of deletions) {
      const content = trees.base.get(name)?.content;
      const newName = content ? newNames.get(content.join())?.pop() : undefined;
      if (newName !== undefined) renames.set(name, newName);
    }
  }
  return renames;
}

/**
 * The safety check against a plan that deletes more than half of the files on either side. Renames do not count.
 *
 * @param unchecked files that incremental rounds have deleted in the store. If events were lost, they may be part of
 *   the same deletion.
 */
export function checksOnPlan(
  operations: readonly SyncOperation[],
  trees: Trees,
  renames: ReadonlyMap<string, string> = new Map(),
  unchecked = 0,
): SafetyCheck[] {
  const sides = [
    { kind: 'deleteLocal', side: 'folder', files: trees.local.size, earlier: 0 },
    { kind: 'deleteRemote', side: 'store', files: liveFiles(trees.remote).length, earlier: unchecked },
  ] as const;
  return sides.flatMap(({ kind, side, files, earlier }): SafetyCheck[] => {
    const deletions = operations.filter(
      (operation) => operation.kind === kind && !renames.has(operation.name),
    ).length;
    if (deletions <= DELETIONS_FREE || deletions * 2 + earlier <= files) return [];
    return [
      { kind: 'mass-deletion', reason: `${deletions} of ${files} files would be deleted in the ${side}` },
    ];
  });
}

/**
 * The base that a plan may rely on once safety checks have been overridden. No base is used if the folder, the store or
 * the base has been replaced, and none for files whose version has decreased. Without a base nothing is deleted.
 */
export function usableBase(
  trees: Trees,
  failedChecks: readonly SafetyCheck[],
): ReadonlyMap<string, BaseFile> {
  const forgetting: readonly SafetyCheckKind[] = [
    'other-folder',
    'empty-store',
    'other-cluster',
    'lost-base',
  ];
  if (failedChecks.some(({ kind }) => forgetting.includes(kind))) return new Map();
  if (!failedChecks.some(({ kind }) => kind === 'rollback')) return trees.base;
  return new Map([...trees.base].filter(([name, base]) => !isBehind(base, trees.remote.get(name))));
}

/** A file's version can never decrease, nor can the same version have different content later. */
export function isBehind(base: BaseFile, remote: BaseFile | undefined): boolean {
  // No store has version 0: it marks a name whose tombstone was purged.
  if (base.version === 0) return false;
  if (remote === undefined) return true;
  if (remote.version !== base.version) return remote.version < base.version;
  return !isSame(remote.content, base.content);
}

function liveFiles(tree: ReadonlyMap<string, BaseFile>): string[] {
  return [...tree].filter(([, { content }]) => content !== null).map(([name]) => name);
}
