// Compares the past with the present, and decides what a revert writes.
import type { FileRecord, KeyRecord, NamedRecord, NameSpace, Step } from '../../client/index.js';
import { stepOnKey } from '../../protocol/binaryNames.js';
import { CLUSTER_KEY, liveRecord } from '../../protocol/records.js';
import { isAttributesEntry } from '../../protocol/treeNames.js';
import type { Listing } from '../records.js';

/** The names that a revert covers. */
export interface Scope {
  readonly of: NameSpace;
  readonly name: string;
  readonly isPrefix: boolean;
  readonly deletesNewer: boolean;
}

/** The records of a scope at the target revision, and when the revert began. */
export interface Comparison extends Scope {
  readonly past: Listing;
  readonly present: Listing;
}

export interface Plan {
  /** By name. Each step requires the present revision of its name. */
  readonly steps: Map<string, Step>;
  /** The names that stay although they did not exist at the target revision. */
  readonly newer: string[];
  /** The keys that are never reverted, each with the reason. */
  readonly skipped: Map<string, string>;
}

export function covers({ name, isPrefix }: Scope, other: string): boolean {
  return isPrefix ? other.startsWith(name) : other === name;
}

export function namesIn({ past, present }: Comparison): string[] {
  return [...new Set([...past.records.keys(), ...present.records.keys()])].sort();
}

/** A name that already has its past content gets no step, so an interrupted revert can be run again. */
export function planRevert(comparison: Comparison): Plan {
  const { of, past, present, deletesNewer } = comparison;
  const plan: Plan = { steps: new Map(), newer: [], skipped: new Map() };
  for (const name of namesIn(comparison)) {
    if (of === 'files' && isAttributesEntry(name)) continue;
    const [wanted, current] = [past, present].map(({ records }) => liveRecord(records.get(name)));
    const ifRevision = present.records.get(name)?.revision ?? 0;
    if (of === 'keys' && name === CLUSTER_KEY)
      plan.skipped.set(name, 'sync identifies the cluster by this key');
    else if (expires(wanted) || expires(current))
      plan.skipped.set(name, 'the key has, or had then, a lease or a time to live');
    else if (contentOf(wanted) === contentOf(current)) continue;
    else if (wanted !== undefined) plan.steps.set(name, { ...stepToRestore(wanted), ifRevision });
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

function expires(record: NamedRecord | undefined): boolean {
  return record !== undefined && ('lease' in record || 'ttl_ms' in record);
}

function contentOf(record: FileRecord | KeyRecord | undefined): string | undefined {
  return record && JSON.stringify('hashlist' in record ? record.hashlist : [record.value, record.encoding]);
}

/** The version's own revision can be restored for as long as the version is kept, even below the compaction revision. */
function stepToRestore(record: FileRecord | KeyRecord): Step {
  if ('hashlist' in record) return { file: record.name, restore: record.revision };
  const { name, value, encoding } = record;
  return { ...stepOnKey(name), value, ...(encoding !== undefined && { encoding }) };
}
