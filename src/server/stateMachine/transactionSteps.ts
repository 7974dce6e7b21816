// The steps of a transaction: their validation, their conditions and their actions.
import type { HashList, RequestResult, ChangeResult } from '../../protocol/command.js';
import { isLeaseId, REMOVED_KEYS_MAX } from '../../protocol/history.js';
import type { FileStep, Step, UnchangedPrefix } from '../../protocol/records.js';
import type { CommandTarget } from './definition.js';
import { isTombstone } from './fileMetadata.js';
import type { Leases } from './leases.js';
import { isWholeNumber, type Revisions } from './revisions.js';
import { bytesOfRecord, bytesOfValue } from '../../protocol/sizes.js';

interface Store {
  readonly files: CommandTarget['files'];
  readonly keys: CommandTarget['keys'];
  readonly leases: Leases;
  readonly revisions: Revisions;
}

const TOMBSTONE: HashList = ['0'];

/** The members of each kind of step, in their order in the log. */
export const FILE_MEMBERS = ['file', 'ifRevision', 'hashlist', 'version', 'delete', 'restore'];
export const KEY_MEMBERS = [
  'key',
  'ifRevision',
  'value',
  'ttl_ms',
  'delete',
  'renew',
  'lease',
  'encoding',
  'binary_name',
];

/** The step as it is written to the log, so that equal steps have equal texts. */
export function writtenStep(step: Step): Step {
  const members = step as unknown as Readonly<Record<string, unknown>>;
  const written: Record<string, unknown> = {};
  for (const name of 'file' in step ? FILE_MEMBERS : KEY_MEMBERS)
    if (members[name] !== undefined) written[name] = members[name];
  return written as unknown as Step;
}

/** Whether parsed JSON is a list of valid steps in which no name occurs twice. */
export function areSteps(value: unknown): boolean {
  if (!Array.isArray(value) || !value.every(isStep)) return false;
  const names = value.map((step) => ('file' in step ? `f${step.file}` : `k${step.key}`));
  return new Set(names).size === names.length;
}

function isStep(step: unknown): step is Step {
  if (typeof step !== 'object' || step === null) return false;
  const members = step as Readonly<Record<string, unknown>>;
  const { file, key, ifRevision, hashlist, version, value, ttl_ms: ttlMs, delete: isDelete, renew } = members;
  const { restore, lease, encoding, binary_name: isBinary } = members;
  const allowed = 'file' in members ? FILE_MEMBERS : KEY_MEMBERS;
  return (
    Object.keys(members).every((name) => allowed.includes(name)) &&
    typeof (file ?? key) === 'string' &&
    [hashlist, value, isDelete, renew, restore].filter((action) => action !== undefined).length <= 1 &&
    (ifRevision === undefined || isWholeNumber(ifRevision)) &&
    hashlist !== null &&
    (restore === undefined || isWholeNumber(restore)) &&
    (lease === undefined || (isLeaseId(lease) && value !== undefined && ttlMs === undefined)) &&
    (encoding === undefined || (encoding === 'base64' && typeof value === 'string')) &&
    (version === undefined || (hashlist !== undefined && Number.isSafeInteger(version))) &&
    (ttlMs === undefined || (value !== undefined && Number.isSafeInteger(ttlMs) && Number(ttlMs) > 0)) &&
    (isBinary === undefined || isBinary === true) &&
    (isDelete === undefined || isDelete === true) &&
    (renew === undefined || (renew === true && ifRevision !== undefined))
  );
}

export function isUnchangedPrefix(value: unknown): value is UnchangedPrefix {
  const { prefix, since, ...others } = Object(value) as Readonly<Record<string, unknown>>;
  return typeof prefix === 'string' && isWholeNumber(since) && Object.keys(others).length === 0;
}

/** Whether the step has a member that servers below feature level 3 do not know. */
export function needsHistoryLevel(step: Step): boolean {
  return 'restore' in step || 'lease' in step || 'encoding' in step || 'binary_name' in step;
}

/**
 * Checks all conditions, and then performs all actions under one revision. Nothing is done either if a version to
 * restore is not kept (`refused`), or if a lease does not exist (`missing`) or would get too many keys (`tooLarge`).
 */
export function applySteps(store: Store, steps: readonly Step[], unchanged?: UnchangedPrefix): RequestResult {
  const failed = steps.findIndex((step) => !holds(store, step));
  if (failed >= 0) return `conflict:${failed}`;
  if (unchanged !== undefined && store.keys.history.mayHaveChanged(unchanged))
    return `conflict:${steps.length}`;
  const obstacle = steps.some(needsHistoryLevel) ? obstacleTo(store, steps) : undefined;
  if (obstacle !== undefined) return obstacle;
  for (const step of steps) perform(store, step);
  return `applied:${store.revisions.current}`;
}

/** By how many bytes the state would grow if all conditions held. */
export function growthOfSteps(store: Store, steps: readonly Step[]): number {
  return steps.reduce((sum, step) => sum + growthOf(store, step), 0);
}

/** Whether the step stores a hash list or a value, as opposed to deleting, renewing or checking. */
export function isWrite(step: Step): boolean {
  return ('file' in step ? (step.hashlist ?? step.restore) : step.value) !== undefined;
}

/** Whether the step would change a file if it were performed now. */
export function changesFile({ files }: Store, step: Step): boolean {
  return 'file' in step && hashListAfter(files, step) !== undefined;
}

function holds({ files, keys, revisions }: Store, step: Step): boolean {
  const isFile = 'file' in step;
  if (isFile && step.version !== undefined && step.version !== files.versionOf(step.file) + 1) return false;
  if (step.ifRevision === undefined) return true;
  const record = isFile ? files.recordOf(step.file) : keys.recordOf(step.key);
  if (step.ifRevision === 0) return isFile ? !isLive(files, step.file) : record === undefined;
  return record !== undefined && revisions.of(record) === step.ifRevision;
}

function obstacleTo(
  { files, keys, leases, revisions }: Store,
  steps: readonly Step[],
): ChangeResult | undefined {
  const sizes = new Map<string, number>();
  for (const step of steps) {
    if ('file' in step) {
      const { file, restore } = step;
      if (
        restore !== undefined &&
        (restore >= revisions.current || !files.history.knows(file, restore, revisions))
      )
        return 'refused';
    } else if (step.lease !== undefined) {
      if (!leases.has(step.lease)) return 'missing';
      const attached = keys.leasedTo(step.lease);
      const size = (sizes.get(step.lease) ?? attached.size) + (attached.has(step.key) ? 0 : 1);
      if (size > REMOVED_KEYS_MAX) return 'tooLarge';
      sizes.set(step.lease, size);
    }
  }
  return undefined;
}

function perform({ files, keys }: Store, step: Step): void {
  if ('file' in step) {
    const name = step.file;
    const hashList = hashListAfter(files, step);
    if (hashList !== undefined) files.update({ name, version: files.versionOf(name) + 1, hashList });
  } else if (step.value !== undefined) keys.put({ key: step.key, value: step.value }, step.ttl_ms, step);
  else if (step.delete === true) keys.delete(step);
  else if (step.renew === true) keys.renew(step.key);
}

function growthOf({ files, keys }: Store, step: Step): number {
  if ('file' in step) {
    const hashList = hashListAfter(files, step);
    return hashList === undefined ? 0 : files.growthBy({ name: step.file, version: 0, hashList });
  }
  if (step.value !== undefined)
    return bytesOfRecord(step.key, bytesOfValue(step.value)) - keys.bytesAt(step.key);
  return step.delete === true ? -keys.bytesAt(step.key) : 0;
}

/** The hash list that the step writes; undefined if it leaves the file unchanged. */
function hashListAfter(files: CommandTarget['files'], step: FileStep): HashList | undefined {
  if (step.restore !== undefined) {
    const restored = files.history.at(step.file, step.restore)?.hashList ?? TOMBSTONE;
    return isTombstone(restored) && !isLive(files, step.file) ? undefined : restored;
  }
  return step.delete === true && isLive(files, step.file) ? TOMBSTONE : step.hashlist;
}

function isLive(files: CommandTarget['files'], name: string): boolean {
  const record = files.recordOf(name);
  return record !== undefined && record.deletion === undefined;
}
