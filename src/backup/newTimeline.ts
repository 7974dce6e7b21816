// A restored or recovered cluster has lost writes whose revisions clients may still hold, in cursors, conditions and
// fencing tokens. It therefore begins a new timeline, above every revision that the lost cluster can have reached.
import { randomInt } from 'node:crypto';
import { promisify } from 'node:util';
import type { Storage, StreamedSnapshot } from '../driver/storage.js';
import { BackupError, CHUNK_CHARS } from '../protocol/backupFormat.js';
import { LEVEL, LEVEL_MIN } from '../protocol/levels.js';
import { configurationEntry, type ConfigurationRecord } from '../raft/membership/configuration.js';
import type { Identity } from '../raft/types.js';
import { generateId } from '../server/storage/dataDirectory.js';
import { encodeCommand } from '../server/stateMachine/entry/encode.js';
import type { ServiceState } from '../server/stateMachine/serviceState.js';

/**
 * A new timeline raises the garbage collection epoch by a random amount in this range. Clients may hold any epoch that
 * the lost cluster reached, or the epoch of an earlier restore. If the new cluster accepted such an epoch, their updates
 * could refer to blocks that it does not have.
 */
const EPOCH_JUMP_MIN = 100_000;
const EPOCH_JUMP_MAX = 1_000_000;

/** No cluster commits this many entries per millisecond, so its revisions never overtake the clock. */
const REVISIONS_PER_MS = 1_000;

/** The first revision that the clock gives in the year 2200. Revisions must stay below 2^53, and the offset never falls again. */
export const FIRST_REVISION_MAX = Date.UTC(2200, 0) * REVISIONS_PER_MS;

/** Where the first revision of a new timeline comes from. */
interface TimelineStart {
  /** The term of its first entry. */
  readonly term: number;
  /** The operator's choice, which replaces the clock. */
  readonly firstRevision?: number | undefined;
  /** When the state was saved, in ISO 8601. */
  readonly savedAt?: string;
}

/**
 * Applies the entry that begins a new timeline: it refuses all earlier cursors, and has the first of the new
 * revisions. For an old state, that is the entry that raises the feature level.
 *
 * @throws BackupError if the clock is evidently wrong
 */
export function beginTimeline(state: ServiceState, { term, firstRevision, savedAt }: TimelineStart): void {
  const atLeast = firstRevision ?? revisionOfClock(state.revisions.current, savedAt);
  const command = encodeCommand(
    state.level.current < LEVEL_MIN
      ? { type: 'raiseLevel', level: LEVEL, atLeast }
      : { type: 'beginTimeline', id: generateId(), atLeast },
  );
  state.apply({ term, index: state.lastApplied + 1, kind: 'command', command });
  // The new cluster has no older release to return to. It begins from a snapshot, so the rise needs no entry.
  state.level.raise(LEVEL);
  const epoch = state.epoch.load();
  epoch.add({ epoch: state.epoch.current + randomInt(EPOCH_JUMP_MIN, EPOCH_JUMP_MAX) });
  epoch.install();
}

/** A snapshot that encodes its chunks each time they are read, so that they are never in memory together. */
export interface FirstSnapshot extends StreamedSnapshot {
  readonly chunks: Iterable<string>;
}

/** The snapshot from which all servers of the new cluster begin. Like a backup, it holds no past versions. */
export function firstSnapshot(
  state: ServiceState,
  term: number,
  configuration: ConfigurationRecord,
): FirstSnapshot {
  const last = { term, index: state.lastApplied };
  return {
    last,
    chunks: { [Symbol.iterator]: () => state.frozenView(CHUNK_CHARS) },
    configuration: configurationEntry(last, configuration),
  };
}

/** Atomically replaces whatever the storage holds. */
export async function writeFirstSnapshot(
  storage: Storage,
  snapshot: FirstSnapshot,
  identity: Identity,
): Promise<void> {
  const { last } = snapshot;
  if (storage.stageStream === undefined)
    await promisify(storage.stage.bind(storage))({ ...snapshot, chunks: [...snapshot.chunks] });
  else await promisify(storage.stageStream.bind(storage))(snapshot);
  await promisify(storage.persist.bind(storage))({
    number: 1,
    hardState: { term: last.term, votedFor: null },
    identity,
    snapshot: last,
    truncateFrom: null,
    compactTo: last,
    appended: [],
    last,
  });
}

/** What the operator is told about a new timeline. */
export function describeTimeline(firstRevision: number): string {
  return `Revisions continue from ${firstRevision}; earlier cursors are refused.`;
}

function revisionOfClock(stored: number, savedAt = ''): number {
  const now = Date.now();
  const revision = now * REVISIONS_PER_MS;
  const wrongClock = (what: string): BackupError =>
    new BackupError(
      'failed',
      `new revisions are derived from this machine's clock, but its time ${new Date(now).toISOString()} is ${what}; set the ` +
        'clock, or give --first-revision with a number above every revision of the lost cluster',
    );
  if (now < Date.parse(savedAt)) throw wrongClock(`before that of the backup, ${savedAt}`);
  if (revision <= stored) throw wrongClock(`too early for the stored revision ${stored}`);
  if (revision > FIRST_REVISION_MAX) throw wrongClock('after the year 2200');
  return revision;
}
