// A restored or recovered cluster has lost writes whose revisions clients may still hold, in cursors, conditions and
// fencing tokens. It therefore begins a new history, above every revision that the lost cluster can have reached.
import { BackupError } from '../protocol/backupFormat.js';
import { REVISIONS_LEVEL } from '../protocol/records.js';
import type { Entry } from '../raft/types.js';
import { generateId } from '../server/dataDirectory.js';
import { encodeCommand } from '../server/stateMachine/commandText.js';
import type { ServiceState } from '../server/stateMachine/serviceState.js';

/** No cluster commits this many entries per millisecond, so its revisions never overtake the clock. */
const REVISIONS_PER_MS = 1_000;

/** That of the year 2200. Revisions must stay below 2^53, and the offset never falls again. */
export const FIRST_REVISION_MAX = Date.UTC(2200, 0) * REVISIONS_PER_MS;

/** Where the first revision of a new history comes from. */
interface HistoryStart {
  /** The term of its first entry. */
  readonly term: number;
  /** The operator's choice, which replaces the clock. */
  readonly firstRevision?: number | undefined;
  /** When the state was saved, in ISO 8601. */
  readonly savedAt?: string;
}

/**
 * Applies and returns the entry that begins a new history: it refuses all earlier cursors, and has the first of the new
 * revisions. It also enables revisions if the state has none, because the lost cluster may have enabled them later.
 *
 * @throws BackupError if the clock is evidently wrong
 */
export function beginHistory(state: ServiceState, { term, firstRevision, savedAt }: HistoryStart): Entry {
  const atLeast = firstRevision ?? revisionOfClock(state.revisions.current, savedAt);
  const command = encodeCommand(
    state.level.current < REVISIONS_LEVEL
      ? { type: 'raiseLevel', level: REVISIONS_LEVEL, atLeast }
      : { type: 'beginTimeline', id: generateId(), atLeast },
  );
  const entry: Entry = { term, index: state.lastApplied + 1, kind: 'command', command };
  state.apply(entry);
  return entry;
}

/** What the operator is told about a new history. */
export function historyText(firstRevision: number): string {
  return `Revisions continue from ${firstRevision}, at feature level ${REVISIONS_LEVEL}; earlier cursors are refused.`;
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
