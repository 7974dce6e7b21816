// Reads the histories of files and of keys as one sequence, for a continuous backup.
import type { AllChangesPage, ChangeRecord, ChangesTimestamp } from '../../protocol/allChanges.js';
import { ServiceError } from '../../protocol/errors.js';
import { isTombstone } from '../../protocol/hashLists.js';
import type { NamedRecord, NameSpace } from '../../protocol/records.js';
import type { Sliced } from '../../util/slices/sliced.js';
import type { Revised } from '../stateMachine/changeIndex.js';
import type { StoredFile } from '../stateMachine/fileMetadata.js';
import type { Change } from '../stateMachine/change.js';
import { historyOf } from '../stateMachine/history.js';
import { DATE_EVERY_MS, type DateMark } from '../stateMachine/historyDates.js';
import { PAGE_BYTES } from '../stateMachine/pastReads.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import { type StoredValue, storedOf, withMetadata } from '../stateMachine/storedValue.js';
import type { Reserve } from './keyView.js';

const SPACES = ['files', 'keys'] as const;
const TIMESTAMP_BYTES = 64;
const NO_HISTORY = 'a continuous backup needs a history of files and keys; run: surfstore history keep';

/** The members `revision` and `timeline` of the previous page. */
export interface ChangesPosition {
  readonly after: number;
  readonly timeline: string;
}

/** A record, and about the memory that it takes in an answer. */
type Sized = readonly [record: ChangeRecord, bytes: number];

/**
 * The caller must first complete a linearizable read.
 *
 * @param position undefined for an empty page at the current revision
 * @returns undefined if no timeline is open
 * @throws ServiceError if the history does not continue from the position
 */
export function* allChangesPage(
  state: ServiceState,
  position: ChangesPosition | undefined,
  reserve: Reserve,
): Sliced<AllChangesPage | undefined> {
  do yield;
  while (!SPACES.every((of) => historyOf(state[of]).linkSome()));
  requireContinuous(state, position);
  const { timeline, current } = state.revisions;
  if (timeline === undefined) return undefined;
  const after = position?.after ?? current;
  const records: ChangeRecord[] = [];
  let revision = current;
  let bytes = 0;
  for (const [record, size] of changesAfter(state, after)) {
    if (bytes >= PAGE_BYTES && record.revision !== records.at(-1)?.revision) {
      revision = record.revision - 1;
      break;
    }
    records.push(record);
    bytes += size;
  }
  const timestamps = timestampsBetween(state, after, revision);
  reserve(bytes + timestamps.length * TIMESTAMP_BYTES);
  const { forMs, completeAfter } = state.files.history.retention;
  return {
    records,
    timestamps,
    revision,
    timeline,
    more: revision < current,
    forgotten: state.files.forgotten.forgotten,
    files_for_ms: forMs,
    collected: state.epoch.current === 0 ? 0 : completeAfter,
    ...(!state.tokens.isEmpty && { tokens_revision: state.tokens.changedAt }),
  };
}

function requireContinuous(state: ServiceState, position: ChangesPosition | undefined): void {
  const flags = SPACES.filter((of) => !state[of].history.isKept).map((of) => `--${of} 16MiB`);
  const oldest = Math.max(...SPACES.map((of) => historyOf(state[of]).retainedAfter));
  if (position !== undefined && !state.revisions.includes(position.timeline, position.after))
    throw new ServiceError('cursorRefused', 'that revision is from another cluster; begin again with {}');
  if (flags.length > 0) throw new ServiceError('compacted', `${NO_HISTORY} ${flags.join(' ')}`);
  if (position !== undefined && position.after < oldest)
    throw new ServiceError('compacted', `the history begins after revision ${oldest}; begin again with {}`);
}

/** Within a revision, files come before keys. */
function* changesAfter(state: ServiceState, after: number): Generator<Sized, void, undefined> {
  const files = historyOf(state.files).retainedFrom(after + 1);
  let file = files.next().value;
  for (const key of historyOf(state.keys).retainedFrom(after + 1)) {
    for (; file !== undefined && file.revision <= key.revision; file = files.next().value)
      yield fileChange(state, file);
    yield keyChange(state, key);
  }
  for (; file !== undefined; file = files.next().value) yield fileChange(state, file);
}

function fileChange(state: ServiceState, change: Change<StoredFile>): Sized {
  const { files } = state;
  const { name, revision, previous } = change;
  const written = historyOf(files).writtenBy(change);
  const record = recordOf(state, 'files', change, written && files.named(name, written, revision));
  if (isTombstone(previous?.hashList)) Object.assign(record, { was: 'deleted' });
  return [record, historyOf(files).bytesToReplace(name, written)];
}

function keyChange(state: ServiceState, change: Change<StoredValue>): Sized {
  const { keys, leases } = state;
  const { name, revision, previous } = change;
  const whole = historyOf(keys).writtenBy(change);
  const added = whole && previous && change.isShared ? addedItems(previous, whole) : undefined;
  const written = added ?? whole;
  const record = recordOf(state, 'keys', change, written && keys.named(name, written, revision));
  const ttlMs = written?.lease === undefined ? undefined : leases.lastTtlOf(written.lease);
  if ((previous?.lease ?? previous?.expiry) !== undefined) Object.assign(record, { was: 'expiring' });
  Object.assign(record, added && { appended: true }, ttlMs && { lease_ttl_ms: ttlMs });
  return [record, historyOf(keys).bytesToReplace(name, written)];
}

/** For an append: the version with only its new items. Whole lists would make a backup grow quadratically. */
function addedItems(previous: StoredValue, written: StoredValue): StoredValue | undefined {
  if (!('list' in previous && 'list' in written)) return undefined;
  const items = written.list.items.slice(previous.list.length, written.list.length);
  const keepsLife = previous.lease === written.lease && previous.expiry?.ttlMs === written.expiry?.ttlMs;
  return items.length > 0 && keepsLife ? withMetadata(storedOf(items), written) : undefined;
}

function recordOf(
  state: ServiceState,
  of: NameSpace,
  change: Change<Revised>,
  written?: NamedRecord,
): ChangeRecord {
  const { name, revision, previous, by } = change;
  const replaced = previous && { replaced: state.revisions.of(previous) };
  return Object.assign(
    { of },
    written ?? { name, revision, removed: true as const },
    by?.attribution,
    replaced,
  );
}

/** One entry dates both histories, so a revision has one time. */
function timestampsBetween(state: ServiceState, after: number, until: number): ChangesTimestamp[] {
  const marks = SPACES.flatMap((of) => historyOf(state[of]).datesFrom(after + 1, until));
  const byRevision = new Map<number, DateMark>();
  for (const mark of marks)
    if ((mark[2] ?? 0) <= (byRevision.get(mark[0])?.[2] ?? Infinity)) byRevision.set(mark[0], mark);
  return [...byRevision.values()]
    .sort(([a], [b]) => a - b)
    .map(([revision, atMs, afterMs = atMs]) => ({
      revision,
      time: new Date(atMs).toISOString(),
      ...(atMs - afterMs > 2 * DATE_EVERY_MS && { after: new Date(afterMs).toISOString() }),
    }));
}
