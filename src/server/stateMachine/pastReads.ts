// Reads of the history: the records at a past revision, the versions of a name, and the feed of every change.
import { ServiceError } from '../../protocol/errors.js';
import { isTombstone } from '../../protocol/hashLists.js';
import type { HistoryStatus, HistoryUsage, Moment, VersionPage } from '../../protocol/history.js';
import { InputError } from '../../protocol/inputError.js';
import type {
  NameSpace,
  NamedRecord,
  NamedChange,
  FileRecord,
  RemovedRecord,
} from '../../protocol/records.js';
import type { Sliced } from '../../util/slices/sliced.js';
import type { Names } from './archive.js';
import type { Revised } from './changeIndex.js';
import type { Change } from './change.js';
import { type History, historyOf, type HistorySummary } from './history.js';
import type { SharedAuthor } from './historyAuthors.js';
import { revisionAt } from './historyDates.js';
import type { Revisions } from './revisions.js';
import type { ServiceState } from './serviceState.js';

const FROM_BACKUP = 'revert --from-backup restores from a backup';

/**
 * A read needs more history than is kept. The message says what can be read.
 * @param oldest by default the oldest revision at which every name can be read
 */
export function notKept(
  state: ServiceState,
  of: NameSpace,
  what: string,
  oldest = state[of].history.retention.compactionRevision,
): ServiceError {
  const { history } = state[of];
  if (!history.isKept)
    return new ServiceError(
      'compacted',
      `this cluster keeps no history of ${of}; ${FROM_BACKUP}; turn the history on for future changes with: surfstore history keep --${of} 16MiB`,
    );
  const { oldest_time: time } = reachOf(history, oldest);
  return new ServiceError(
    'compacted',
    `${what} is not in the history of ${of}; the oldest revision available is ${oldest}${time === undefined ? '' : `, and the oldest time ${time}`}; ${FROM_BACKUP}`,
  );
}

/** @param namesIn the names for which an archive reports its oldest revision */
export function historyStatusOf(
  state: ServiceState,
  namesIn: (of: NameSpace) => Names = () => ({ prefix: '' }),
): HistoryStatus {
  const { forMs: keysForMs } = state.keys.history.retention;
  return {
    revision: state.revisions.current,
    files: usageOf(state, 'files', namesIn('files')),
    keys: usageOf(state, 'keys', namesIn('keys')),
    files_for_ms: state.files.history.retention.forMs,
    ...(keysForMs > 0 && { keys_for_ms: keysForMs }),
  };
}

function usageOf(state: ServiceState, of: NameSpace, names: Names): HistoryUsage {
  const { history } = state[of];
  const { archived, retention } = history;
  return {
    bytes_max: retention.bytesMax,
    bytes: history.bytes,
    changes: history.size,
    ...reachOf(history, history.isKept ? retention.compactionRevision : state.revisions.current),
    ...(archived && {
      archive: {
        bytes_max: archived.bytesMax,
        bytes: archived.bytes,
        changes: archived.size,
        ...reachOf(history, history.oldestFor(names)),
      },
    }),
  };
}

function reachOf(history: HistorySummary, oldest: number): Pick<HistoryUsage, 'oldest' | 'oldest_time'> {
  const timeMs = history.timeOf(oldest);
  return { oldest, ...(timeMs !== undefined && { oldest_time: new Date(timeMs).toISOString() }) };
}

/** @throws ServiceError for a time before the history; InputError for a revision in the future */
export function revisionOfMoment(state: ServiceState, spaces: readonly NameSpace[], moment: Moment): number {
  const { current } = state.revisions;
  if (typeof moment === 'number') {
    if (moment > current)
      throw new InputError(`revision ${moment} does not exist yet; the newest is ${current}`);
    return moment;
  }
  // A name space is dated only when it has changed, so the later revision is right for both.
  return Math.max(
    0,
    ...spaces.map((of) => {
      const revision = revisionAt(state[of].history.dates, Date.parse(moment));
      if (revision === undefined) throw notKept(state, of, moment, state[of].history.archived?.start);
      return revision;
    }),
  );
}

/** @throws ServiceError unless every name can be read at this revision */
export function requireReadable(state: ServiceState, of: NameSpace, revision: number): void {
  const { isKept, retention } = state[of].history;
  if (!isKept || revision < retention.compactionRevision) throw notKept(state, of, `revision ${revision}`);
}

/** @throws ServiceError unless the files or the permanent keys with these names can be read at this revision */
export function requireArchived(state: ServiceState, of: NameSpace, revision: number, names: Names): void {
  const { isKept, retention } = state[of].history;
  if (isKept && revision >= retention.compactionRevision) return;
  const oldest = state[of].history.oldestFor(names);
  if (!isKept || revision < oldest) throw notKept(state, of, `revision ${revision}`, oldest);
}

/**
 * Like {@link requireReadable}, for a reader that accepts the oldest known version of a name. If that version was
 * written by this revision, it was current then, because it was replaced only after the compaction revision, or never.
 */
export function requirePartlyReadable(state: ServiceState, of: NameSpace, revision: number): void {
  if (!state[of].history.isKept || revision < state.revisions.restoredAt)
    requireReadable(state, of, revision);
}

/** A stored version, with its size. Building the record copies a list, so a page first checks the size. */
interface Version {
  readonly exists: boolean;
  readonly bytes: number;
  readonly record: () => NamedRecord;
}

/** The files or the keys. The functions here pass a table only records from its own history. */
interface Table {
  named(name: string, stored: Revised, revision: number): NamedRecord;
}

function tableOf(state: ServiceState, of: NameSpace): Table {
  return state[of];
}

function versionOf(
  state: ServiceState,
  of: NameSpace,
  name: string,
  stored: Revised | undefined,
  removedAt = 0,
  by?: SharedAuthor,
): Version {
  const table = tableOf(state, of);
  return {
    exists: stored !== undefined,
    bytes: historyOf(state[of]).bytesToReplace(name, stored) + (by?.text.length ?? 0),
    record: () =>
      stored === undefined
        ? removalOf({ name, revision: removedAt, by })
        : Object.assign(table.named(name, stored, state.revisions.of(stored)), by?.attribution),
  };
}

/** @throws ServiceError if the history does not reach back to this revision */
export function versionAt(state: ServiceState, of: NameSpace, name: string, revision: number): Version {
  const history = historyOf(state[of]);
  if (!history.knows(name, revision, state.revisions)) {
    requireArchived(state, of, revision, { prefix: name, isExact: true });
    throw notKept(state, of, `revision ${revision}`);
  }
  return nearestVersion(state, of, name, revision);
}

/** The version at a revision or, where changes are missing, the next version that is known. */
export function nearestVersion(state: ServiceState, of: NameSpace, name: string, revision: number): Version {
  return versionOf(state, of, name, historyOf(state[of]).at(name, revision));
}

/** The file that the transaction of this revision has deleted while it wrote the same content to `name`. */
export function renamedFrom(
  { files }: ServiceState,
  { name, revision, hashlist }: FileRecord,
): string | undefined {
  if (isTombstone(hashlist)) return undefined;
  const history = historyOf(files);
  let content: string | undefined;
  for (const change of history.keptFrom(revision)) {
    if (change.revision > revision) break;
    if (change.name === name || !isTombstone(history.writtenBy(change)?.hashList)) continue;
    if (JSON.stringify(change.previous?.hashList) === (content ??= JSON.stringify(hashlist)))
      return change.name;
  }
  return undefined;
}

/** Every change after a revision that is kept, in order. */
export function everyChangeAfter(
  state: ServiceState,
  of: NameSpace,
  since: number,
): Iterable<Change<Revised>> {
  return historyOf(state[of]).keptFrom(since + 1);
}

export function versionWrittenBy(state: ServiceState, of: NameSpace, change: Change<Revised>): Version {
  const { name, revision, by } = change;
  return versionOf(state, of, name, historyOf(state[of]).writtenBy(change), revision, by);
}

/** The record of a change that removed its name. Does not read the state, which may have changed since. */
export function removalOf({ name, revision, by }: NamedChange & Pick<Change<Revised>, 'by'>): RemovedRecord {
  return Object.assign({ name, revision, removed: true as const }, by?.attribution);
}

export interface VersionQuery {
  readonly of: NameSpace;
  readonly name: string;
  /** Only versions below this revision. */
  readonly before: number;
  readonly limit: number;
}

/** A page ends at about this size, but holds at least one record of a listing, or one whole revision of a feed. */
export const PAGE_BYTES = 1024 * 1024;

/** @throws ServiceError if no history is kept */
export function versionPage(state: ServiceState, { of, name, before, limit }: VersionQuery): VersionPage {
  const history = historyOf(state[of]);
  requireReadable(state, of, state.revisions.current);
  const oldest = history.retention.compactionRevision;
  const versions: VersionPage['versions'][number][] = [];
  let bytes = 0;
  for (const [revision, stored, hasChange, by] of storedVersions(history, name, state.revisions)) {
    if (revision >= before) continue;
    if (versions.length === limit || bytes >= PAGE_BYTES) return { versions, more: true, oldest };
    const version = versionOf(state, of, name, stored, revision, by);
    // Without its change, the next date that is kept may be much later.
    const timeMs = hasChange ? history.timeOf(revision) : undefined;
    versions.push({
      ...version.record(),
      ...(timeMs !== undefined && { time: new Date(timeMs).toISOString() }),
    });
    bytes += version.bytes;
  }
  return { versions, more: false, oldest };
}

function* storedVersions(
  history: History<Revised>,
  name: string,
  revisions: Revisions,
): Generator<readonly [number, Revised | undefined, boolean, (SharedAuthor | undefined)?], void, undefined> {
  for (const change of history.changesOf(name))
    yield [change.revision, history.writtenBy(change), true, change.by];
  const first = history.at(name, 0);
  if (first !== undefined) yield [revisions.of(first), first, false];
}

/**
 * The size that the queue must have to keep `revision` readable while these names are written back to it. With an
 * archive, the changes of other names do not count, because the revert survives their displacing its source.
 */
export function* bytesForRevert(
  state: ServiceState,
  of: NameSpace,
  revision: number,
  isReverted: (name: string) => boolean,
): Sliced<number> {
  const history = historyOf(state[of]);
  const { compactionRevision } = history.retention;
  const names = new Set<string>();
  let bytes = 0;
  for (const [at, change] of history.frozen(revision).entries()) {
    const { name } = change;
    if (history.archive === undefined || (isReverted(name) && change.revision >= compactionRevision))
      bytes += change.bytes;
    if (at % CHANGES_PER_SLICE === CHANGES_PER_SLICE - 1) yield;
    if (change.revision === revision || !isReverted(name) || names.has(name)) continue;
    names.add(name);
    bytes += history.bytesToReplace(name, history.at(name, Infinity));
  }
  return bytes;
}

export const CHANGES_PER_SLICE = 1_000;
