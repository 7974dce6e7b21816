// Compares the past with the present, and decides what a revert writes.
import { stepOnKey } from '../protocol/binaryNames.js';
import type { Listing } from '../protocol/pagedReads.js';
import {
  CLUSTER_KEY,
  type FileRecord,
  type KeyRecord,
  liveRecord,
  type NamedRecord,
  type NameSpace,
  type Step,
} from '../protocol/records.js';
import { directoryOf, isAttributesEntry } from '../protocol/treeNames.js';
import type { Selection } from './selection.js';
import type { Past } from './store.js';

/** The names that a revert covers, and the changes to them that it undoes. */
export interface Scope extends Selection {
  readonly of: NameSpace;
  readonly name: string;
  readonly isPrefix: boolean;
  readonly deletesNewer: boolean;
  /** A program has proposed the name, so the name does not override ignore rules. */
  readonly isSuggested?: boolean;
  /** Includes the keys that were permanent at the target, and have a lease or a time to live now. */
  readonly overwritesExpiring?: boolean;
}

/** The records of a scope at the target, and when the revert began. */
export interface Comparison extends Scope {
  readonly past: Past;
  readonly present: Listing;
}

export interface Plan {
  /** By name. Each step requires the present revision of its name. */
  readonly steps: Map<string, Step>;
  /** The files that get this text instead of the version in their step. */
  readonly texts: Map<string, string>;
  /** The names that stay although they did not exist at the target. */
  readonly newer: string[];
  /** The names that are left on purpose, each with the reason. */
  readonly skipped: Map<string, string>;
  /** Those of the skipped keys that {@link Scope.overwritesExpiring} would restore. */
  readonly nowExpiring: string[];
  /** The names that should be reverted, but cannot be, each with the reason. */
  readonly refused: Map<string, string>;
  readonly warnings: string[];
}

export function covers({ name, isPrefix }: Scope, other: string): boolean {
  return isPrefix ? other.startsWith(name) : other === name;
}

export function namesIn({ past, present }: Comparison): string[] {
  return [
    ...new Set([
      ...past.records.keys(),
      ...present.records.keys(),
      ...(past.unknown ?? []),
      ...(past.authored?.keys() ?? []),
    ]),
  ].sort();
}

/** The folders that contain a path, innermost first, without their slashes and without the root. */
export function foldersOf(path: string): string[] {
  const folders: string[] = [];
  for (let folder = directoryOf(path); folder !== ''; folder = directoryOf(folder)) folders.push(folder);
  return folders;
}

export function refuse({ steps, refused }: Plan, name: string, reason: string): void {
  steps.delete(name);
  refused.set(name, reason);
}

/** A name that already has its past content gets no step, so an interrupted revert can be run again. */
export function planRevert(comparison: Comparison): Plan {
  const { of, past, present, deletesNewer, overwritesExpiring = false } = comparison;
  const plan: Plan = {
    steps: new Map(),
    texts: new Map(),
    newer: [],
    skipped: new Map(),
    nowExpiring: [],
    refused: new Map(),
    warnings: [],
  };
  for (const name of namesIn(comparison)) {
    if (of === 'files' && isAttributesEntry(name)) continue;
    if (past.authored?.has(name) === false) continue;
    const whyLeft = past.authored?.get(name);
    const [wanted, current] = [past, present].map(({ records }) => liveRecord(records.get(name)));
    const ifRevision = present.records.get(name)?.revision ?? 0;
    const isNowExpiring = wanted !== undefined && !expires(wanted) && expires(current);
    if (of === 'keys' && name === CLUSTER_KEY)
      plan.skipped.set(name, 'sync identifies the cluster by this key');
    else if (whyLeft !== undefined) refuse(plan, name, whyLeft);
    else if (past.authored !== undefined && expires(wanted) && current !== undefined && !expires(current))
      refuse(
        plan,
        name,
        'it had a lease or a time to live, which cannot be restored; delete it, or write it again',
      );
    else if (isNowExpiring ? !overwritesExpiring : expires(wanted) || expires(current)) {
      plan.skipped.set(name, 'the key has, or had then, a lease or a time to live');
      if (isNowExpiring) plan.nowExpiring.push(name);
    } else if (past.unknown?.has(name) === true)
      refuse(plan, name, `the history no longer shows what it was at ${past.title}`);
    else if (!isNowExpiring && contentOf(wanted) === contentOf(current)) continue;
    else if (wanted !== undefined) plan.steps.set(name, { ...stepToRestore(wanted, past), ifRevision });
    else if (deletesNewer)
      plan.steps.set(name, {
        ...(of === 'files' ? { file: name } : stepOnKey(name)),
        delete: true,
        ifRevision,
      });
    else plan.newer.push(name);
  }
  return plan;
}

export function expires(record: NamedRecord | undefined): boolean {
  return record !== undefined && ('lease' in record || 'ttl_ms' in record);
}

export function contentOf(record: FileRecord | KeyRecord | undefined): string | undefined {
  return record && JSON.stringify('hashlist' in record ? record.hashlist : [record.value, record.encoding]);
}

/** By about how many characters the content of a name grows if it gets its past content. */
export function growthOf({ past, present }: Comparison, name: string): number {
  const lengthIn = ({ records }: Listing): number => contentOf(liveRecord(records.get(name)))?.length ?? 0;
  return lengthIn(past) - lengthIn(present);
}

/** The version's own revision can be restored for as long as the version is kept, even below the compaction revision. */
function stepToRestore(record: FileRecord | KeyRecord, { backup }: Past): Step {
  if ('hashlist' in record)
    return {
      file: record.name,
      ...(backup === undefined ? { restore: record.revision } : { hashlist: record.hashlist }),
    };
  const { name, value, encoding } = record;
  return { ...stepOnKey(name), value, ...(encoding !== undefined && { encoding }) };
}
