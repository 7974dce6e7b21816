// The commands that control how much history is kept.
import type { HistorySettings } from '../../protocol/history.js';
import { LEVEL_OF } from './features.js';
import type { NameSpace } from '../../protocol/records.js';
import {
  type Deduplicated,
  type Definition,
  nothingToValidate,
  neverUrgent,
  onlyNamedKeys,
} from './definition.js';
import { isWholeNumber } from './revisions.js';

/** None of these commands changes the size of the state, and a nearly full disk accepts them all. */
const common = { needsLevel: LEVEL_OF.history, growth: () => 0, freesSpace: () => true };

function isSpace(of: unknown): boolean {
  return of === 'files' || of === 'keys';
}

/** Sets the budgets and the retention time of files. */
interface KeepHistory extends Omit<HistorySettings, 'keys_for_ms'>, Deduplicated {
  readonly type: 'keepHistory';
}

const keepHistory: Definition<KeepHistory> = {
  ...common,
  type: 'keepHistory',
  write: ({ type, files_bytes, keys_bytes, files_for_ms }) => ({
    type,
    ...(files_bytes !== undefined && { files_bytes }),
    ...(keys_bytes !== undefined && { keys_bytes }),
    ...(files_for_ms !== undefined && { files_for_ms }),
  }),
  isValid: ({ files_bytes = 0, keys_bytes = 0, files_for_ms = 0 }) =>
    [files_bytes, keys_bytes, files_for_ms].every(isWholeNumber),
  label: () => 'history',
  apply: ({ files, keys, revisions }, settings) => {
    files.history.keep(revisions.current, settings.files_bytes, settings.files_for_ms);
    keys.history.keep(revisions.current, settings.keys_bytes);
    if (settings.keys_bytes !== undefined) keys.history.markChosen();
    return 'applied';
  },
  forwarded: nothingToValidate,
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

/** Like {@link KeepHistory}, and also sets the retention time of keys, which a server below this level would ignore. */
interface RetainHistory extends Omit<KeepHistory, 'type'> {
  readonly type: 'retainHistory';
  readonly keys_for_ms: number;
}

const retainHistory: Definition<RetainHistory> = {
  ...common,
  type: 'retainHistory',
  needsLevel: LEVEL_OF.retention,
  write: ({ type, keys_for_ms, ...others }) => ({
    ...keepHistory.write({ ...others, type: 'keepHistory' }),
    type,
    keys_for_ms,
  }),
  isValid: (members) => keepHistory.isValid(members) && isWholeNumber(members['keys_for_ms']),
  label: () => 'history',
  apply: (state, command, index) => {
    keepHistory.apply(state, { ...command, type: 'keepHistory' }, index);
    state.keys.history.keep(state.revisions.current, undefined, command.keys_for_ms);
    return 'applied';
  },
  forwarded: nothingToValidate,
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

/** Sets the budget for the history of keys. Refused if the operator has ever set that budget. */
interface OfferHistory extends Deduplicated {
  readonly type: 'offerHistory';
  readonly bytes: number;
}

const offerHistory: Definition<OfferHistory> = {
  ...common,
  type: 'offerHistory',
  write: ({ type, bytes }) => ({ type, bytes }),
  isValid: ({ bytes }) => isWholeNumber(bytes),
  label: () => 'history',
  apply: ({ keys: { history }, revisions }, { bytes }) => {
    if (history.retention.budgetSetByOperator === true) return 'refused';
    history.keep(revisions.current, bytes);
    return 'applied';
  },
  forwarded: nothingToValidate,
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

/** Raises a compaction revision, at most to the revision of this entry. */
interface Compact {
  readonly type: 'compact';
  readonly of: NameSpace;
  readonly revision: number;
  readonly request?: never;
}

const compact: Definition<Compact> = {
  ...common,
  type: 'compact',
  write: ({ type, of, revision }) => ({ type, of, revision }),
  isValid: ({ request, of, revision }) => request === undefined && isSpace(of) && isWholeNumber(revision),
  label: ({ of }) => `compact ${of}`,
  apply: (state, { of, revision }) => {
    state[of].history.compact(Math.min(revision, state.revisions.current));
    return 'applied';
  },
  forwarded: nothingToValidate,
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

/**
 * Moves the compaction revision of the etcd API, and discards only the versions whose retention time has passed by
 * `atMs`. Without a retention time it discards none if there is an archive, and otherwise all.
 */
interface CompactForEtcd {
  readonly type: 'compactForEtcd';
  readonly revision: number;
  readonly atMs: number;
  readonly request?: never;
}

const compactForEtcd: Definition<CompactForEtcd> = {
  ...common,
  type: 'compactForEtcd',
  needsLevel: LEVEL_OF.retention,
  write: ({ type, revision, atMs }) => ({ type, revision, atMs }),
  isValid: ({ request, revision, atMs }) =>
    request === undefined && isWholeNumber(revision) && isWholeNumber(atMs),
  label: () => 'compact keys',
  apply: ({ keys: { history } }, { revision, atMs }) => {
    history.compactForEtcd(revision);
    if (history.archived !== undefined && history.retention.forMs === 0) return 'applied';
    history.compact(Math.min(revision, history.lastRevision, history.expiredBefore(atMs)), false);
    return 'applied';
  },
  forwarded: nothingToValidate,
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

/** Frees memory or disk space. Unlike {@link Compact}, it leaves the names that hold little their versions. */
interface TrimHistory extends Omit<Compact, 'type'> {
  readonly type: 'trimHistory';
  readonly archiveBytes: number;
}

const trimHistory: Definition<TrimHistory> = {
  ...common,
  type: 'trimHistory',
  needsLevel: LEVEL_OF.archive,
  write: ({ type, of, revision, archiveBytes }) => ({ type, of, revision, archiveBytes }),
  isValid: (members) => compact.isValid(members) && isWholeNumber(members['archiveBytes']),
  label: ({ of }) => `trim ${of}`,
  apply: (state, { of, revision, archiveBytes }) => {
    state[of].history.trim(Math.min(revision, state.revisions.current), archiveBytes);
    return 'applied';
  },
  forwarded: nothingToValidate,
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

/** Keeps the writes of a revert from evicting the revision that it reads. Refused if that revision is compacted. */
interface HoldHistory {
  readonly type: 'holdHistory';
  readonly of: NameSpace;
  readonly revision: number;
  readonly untilMs: number;
  readonly request?: never;
}

const holdHistory: Definition<HoldHistory> = {
  ...common,
  type: 'holdHistory',
  write: ({ type, of, revision, untilMs }) => ({ type, of, revision, untilMs }),
  isValid: ({ request, of, revision, untilMs }) =>
    request === undefined && isSpace(of) && isWholeNumber(revision) && isWholeNumber(untilMs),
  label: ({ of }) => `hold ${of}`,
  apply: (state, { of, revision, untilMs }) =>
    state[of].history.hold(revision, untilMs) ? 'applied' : 'refused',
  forwarded: nothingToValidate,
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

/** Dates the changes so far with the leader's time, in milliseconds since 1970, and ends a hold that has expired. */
interface DateHistory {
  readonly type: 'dateHistory';
  readonly atMs: number;
  readonly request?: never;
}

const dateHistory: Definition<DateHistory> = {
  ...common,
  type: 'dateHistory',
  write: ({ type, atMs }) => ({ type, atMs }),
  isValid: ({ request, atMs }) => request === undefined && isWholeNumber(atMs),
  label: () => 'time',
  apply: ({ files, keys, revisions }, { atMs }) => {
    for (const { history } of [files, keys]) history.date(revisions.current, atMs);
    return 'applied';
  },
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

/** Like {@link DateHistory}, but changes no earlier date. The changes after revision `seen` were made after `seenAtMs`. */
interface DateChanges extends Omit<DateHistory, 'type'> {
  readonly type: 'dateChanges';
  readonly seen: number;
  readonly seenAtMs: number;
}

const dateChanges: Definition<DateChanges> = {
  ...common,
  type: 'dateChanges',
  needsLevel: LEVEL_OF.timeIntervals,
  write: ({ type, atMs, seen, seenAtMs }) => ({ type, atMs, seen, seenAtMs }),
  isValid: ({ request, atMs, seen, seenAtMs }) =>
    request === undefined && [atMs, seen, seenAtMs].every(isWholeNumber),
  label: () => 'time',
  apply: ({ files, keys, revisions }, { atMs, seen, seenAtMs }) => {
    for (const { history } of [files, keys]) history.date(revisions.current, atMs, [seen, seenAtMs]);
    return 'applied';
  },
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

export const historyCommands = [
  keepHistory,
  retainHistory,
  offerHistory,
  compact,
  compactForEtcd,
  trimHistory,
  holdHistory,
  dateHistory,
  dateChanges,
] as const;
