import { firstCall, writersOf, type FileHistories, type FileHistory } from './fileHistories.js';
import {
  violation,
  type AnsweredCall,
  type FileOperation,
  type Update,
  type Violation,
  type ReadMap,
} from './history.js';

/** One state of the file map that whole-map reads saw. */
export interface MapSnapshot {
  /** Version by number of file; 0 for a file not listed. */
  readonly versions: readonly number[];
  /** Of the reads that saw it: the one that returned first and the one invoked last. */
  readonly firstReturned: AnsweredCall<ReadMap>;
  readonly lastInvoked: AnsweredCall<ReadMap>;
}

/**
 * The states that whole-map reads saw, oldest first. Versions only grow, so of two states of the map the older
 * one is at most the newer one in every file: states that cannot be compared so are a violation. It is
 * enough to sort by the sum of versions and to compare neighbours, for the comparison is transitive.
 *
 * @param fileNames their order gives each file its number
 */
export function orderSnapshots(
  mapReads: readonly AnsweredCall<ReadMap>[],
  fileNames: readonly string[],
): MapSnapshot[] | Violation<FileOperation> {
  const numbers = new Map(fileNames.map((name, number) => [name, number]));
  const rows = mapReads.map((read) => row(read, numbers)).sort((a, b) => a.sum - b.sum);
  const snapshots: MapSnapshot[] = [];
  for (const { read, versions } of rows) {
    const last = snapshots.at(-1);
    if (last !== undefined) {
      const isUp = (version: number, file: number): boolean => version >= (last.versions[file] ?? 0);
      const backwards = versions.findIndex((version, file) => !isUp(version, file));
      if (backwards >= 0) {
        const forwards = versions.findIndex((version, file) => version > (last.versions[file] ?? 0));
        const [older, newer] = [fileNames[backwards] ?? '', fileNames[forwards] ?? ''].map((name) =>
          JSON.stringify(name),
        );
        return violation(
          `two map reads cannot be put in order: each saw a newer version than the other, of ${older} and of ${newer}`,
          [last.firstReturned, read],
        );
      }
      if (versions.every((version, file) => version === last.versions[file])) {
        snapshots[snapshots.length - 1] = joined(last, read);
        continue;
      }
    }
    snapshots.push({ versions, firstReturned: read, lastInvoked: read });
  }
  return snapshots;
}

interface Row {
  readonly read: AnsweredCall<ReadMap>;
  readonly versions: readonly number[];
  readonly sum: number;
}

function row(read: AnsweredCall<ReadMap>, numbers: ReadonlyMap<string, number>): Row {
  const versions = new Array<number>(numbers.size).fill(0);
  let sum = 0;
  for (const [name, { version }] of Object.entries(read.outcome.files)) {
    versions[numbers.get(name) ?? 0] = version;
    sum += version;
  }
  return { read, versions, sum };
}

function joined(snapshot: MapSnapshot, read: AnsweredCall<ReadMap>): MapSnapshot {
  const { versions, firstReturned, lastInvoked } = snapshot;
  return {
    versions,
    firstReturned: read.returnedAt < firstReturned.returnedAt ? read : firstReturned,
    lastInvoked: read.invokedAt > lastInvoked.invokedAt ? read : lastInvoked,
  };
}

/** An event at a moment. */
type MomentEvent =
  /** The file gets this version. Version 0: before all else. */
  | { readonly type: 'write'; readonly file: FileHistory; readonly version: number }
  /** The map gets into a state that whole-map reads saw, or is about to leave it. */
  | { readonly type: 'begin' | 'end'; readonly snapshot: MapSnapshot };

/** Why a moment cannot be earlier. */
type Cause =
  | { readonly type: 'start' }
  /** The event requires that one of these calls was invoked, or a read invoked then still saw the state before it. */
  | { readonly type: 'invoked'; readonly by: readonly FileOperation[] }
  | { readonly type: 'after'; readonly moment: Moment }
  /** This refusal of the next version must come before it, for that version, if ever written, is too late. */
  | { readonly type: 'refused'; readonly update: AnsweredCall<Update>; readonly next: Moment | undefined };

/** A point in time at which the file map changes or is observed. The checker has to choose its value. */
export interface Moment {
  readonly event: MomentEvent;
  /** The earliest possible time, as far as is known, and why. */
  earliest: number;
  cause: Cause;
  /** The latest time at which it must have been, and the operation that returned then. */
  latest: number;
  latestBy: FileOperation | undefined;
  /** Moments that come after this one. */
  readonly next: Moment[];
  /** Of a write: the write of the version before. */
  readonly before: Moment | undefined;
  /** Of a write: the refused updates to this very version, by time of return, the last one first. */
  readonly refusals: AnsweredCall<Update>[];
}

/**
 * The moments of a history: for each file the write of each version that could have been written, for each
 * snapshot its begin and its end; each with the times that single operations set, and after those it must
 * follow. They are made in an order in which each comes after all it follows, so the earliest times are
 * already propagated when all are made; only refusals are left to `settle`.
 *
 * The order among moments: the versions of a file follow each other; a snapshot follows the versions it
 * saw and comes before the versions after those. Given that snapshots are sorted, it is enough to link a
 * snapshot with the files that changed since the last one and the files that change before the next.
 */
export function momentsOf(claims: FileHistories, snapshots: readonly MapSnapshot[]): Moment[] {
  const moments: Moment[] = [];
  const files = [...claims.files.values()];
  const latestWrites = files.map((file) => write(file, 0, []));
  moments.push(...latestWrites);
  let seen: readonly number[] = files.map(() => 0);
  let lastEnd: Moment | undefined;

  /** Writes a file's next versions up to this one; the first of them comes after the last snapshot. */
  const writeUpTo = (number: number, file: FileHistory, version: number): Moment | undefined => {
    let before = latestWrites[number];
    for (let next = (seen[number] ?? 0) + 1; next <= version; next += 1) {
      const after = [before, next === (seen[number] ?? 0) + 1 ? lastEnd : undefined];
      before = write(
        file,
        next,
        after.filter((moment) => moment !== undefined),
      );
      moments.push(before);
    }
    if (before !== undefined) latestWrites[number] = before;
    return before;
  };

  for (const snapshot of snapshots) {
    const changed: Moment[] = [];
    for (const [number, file] of files.entries()) {
      const version = snapshot.versions[number] ?? 0;
      if (version === seen[number]) continue;
      const last = writeUpTo(number, file, version);
      if (last !== undefined) changed.push(last);
    }
    const begin = follow({ type: 'begin', snapshot }, changed);
    limit(begin, snapshot.firstReturned);
    lastEnd = follow({ type: 'end', snapshot }, [begin]);
    notBefore(lastEnd, [snapshot.lastInvoked], snapshot.lastInvoked.invokedAt);
    moments.push(begin, lastEnd);
    seen = snapshot.versions;
  }
  for (const [number, file] of files.entries()) writeUpTo(number, file, file.writable);
  return moments;
}

/** Makes a moment no earlier than `time`. Returns whether that changed it. */
function raise(moment: Moment, time: number, cause: Cause): boolean {
  if (time <= moment.earliest) return false;
  moment.earliest = time;
  moment.cause = cause;
  return true;
}

function write(file: FileHistory, version: number, after: readonly Moment[]): Moment {
  const claims = file.versions.get(version);
  const refused = [...(claims?.refused ?? [])].sort((a, b) => b.returnedAt - a.returnedAt);
  const before = after[0];
  const moment = follow({ type: 'write', file, version }, after, before, refused);
  if (version === 0) moment.latest = -Infinity;
  else {
    const writers = writersOf(claims);
    notBefore(moment, writers, firstCall(writers));
  }
  const lastBefore = file.versions.get(version - 1)?.lastInvoked;
  if (lastBefore !== undefined && version > 0) notBefore(moment, [lastBefore], lastBefore.invokedAt);
  const [applied] = claims?.applied ?? [];
  if (applied !== undefined) limit(moment, applied);
  if (claims?.firstReturned !== undefined) limit(moment, claims.firstReturned);
  return moment;
}

function follow(
  event: MomentEvent,
  after: readonly Moment[],
  before?: Moment,
  refusals: AnsweredCall<Update>[] = [],
): Moment {
  const moment: Moment = {
    event,
    earliest: -Infinity,
    cause: { type: 'start' },
    latest: Infinity,
    latestBy: undefined,
    next: [],
    before,
    refusals,
  };
  for (const earlier of after) {
    earlier.next.push(moment);
    raise(moment, earlier.earliest, { type: 'after', moment: earlier });
  }
  return moment;
}

function notBefore(moment: Moment, by: readonly FileOperation[], time: number): void {
  raise(moment, time, { type: 'invoked', by });
}

function limit(moment: Moment, by: AnsweredCall<FileOperation>): void {
  if (by.returnedAt >= moment.latest) return;
  moment.latest = by.returnedAt;
  moment.latestBy = by;
}

/**
 * Gives every moment the least time that what precedes it and the refusals allow.
 *
 * A refused update of version v, called from a to b, needs an instant of its call before the write of v - 1 or
 * after the write of v. So once v is known to come after b, v - 1 cannot come before a. Each refusal has
 * this effect at most once, and times only go up, to values that operations have: it ends.
 *
 * @returns a moment that cannot be as early as it must be; undefined when there is none
 */
export function settle(moments: readonly Moment[]): Moment | undefined {
  const late = earliestLimit(moments.filter(isTooLate));
  if (late !== undefined) return late;
  const changed = [...moments];
  for (const moment of moments) {
    for (const update of refusedAfterLast(moment)) {
      raise(moment, update.invokedAt, { type: 'refused', update, next: undefined });
    }
  }
  for (let moment = changed.pop(); moment !== undefined; moment = changed.pop()) {
    if (isTooLate(moment)) return moment;
    for (const later of moment.next) {
      if (raise(later, moment.earliest, { type: 'after', moment })) changed.push(later);
    }
    for (const before of effectOfRefusals(moment)) changed.push(before);
  }
  return undefined;
}

function isTooLate({ earliest, latest }: Moment): boolean {
  return earliest > latest;
}

function earliestLimit(moments: readonly Moment[]): Moment | undefined {
  let first: Moment | undefined;
  for (const moment of moments) if (first === undefined || moment.latest < first.latest) first = moment;
  return first;
}

/** Refused updates to the version after the last one that could have been written: that one never comes. */
function refusedAfterLast({ event }: Moment): Moment['refusals'] {
  if (event.type !== 'write' || event.version !== event.file.writable) return [];
  return event.file.versions.get(event.version + 1)?.refused ?? [];
}

/** Uses up the refusals of this version that returned before it. Returns the moments that this moved. */
function effectOfRefusals(moment: Moment): Moment[] {
  const moved: Moment[] = [];
  const { before, refusals, earliest } = moment;
  for (;;) {
    const update = refusals.at(-1);
    if (before === undefined || update === undefined || update.returnedAt >= earliest) return moved;
    refusals.pop();
    if (raise(before, update.invokedAt, { type: 'refused', update, next: moment })) moved.push(before);
  }
}
