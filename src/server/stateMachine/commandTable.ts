// The commands of the state machine. To add one, declare its type and its definition, and list it in `definitions`
// below. lab/sim/reference.ts implements each effect a second time, and the simulator compares the two.
import {
  NO_SALT,
  openedSession,
  type CommandResult,
  type HashList,
  type JsonValue,
  type RequestResult,
} from '../../protocol/command.js';
import { bytesOfName } from '../../protocol/binaryNames.js';
import { REMOVED_KEYS_MAX } from '../../protocol/history.js';
import { hasFeature, LEVEL_OF } from './features.js';
import type { Step, UnchangedPrefix } from '../../protocol/records.js';
import {
  type Deduplicated,
  type Definition,
  nothingToValidate,
  neverUrgent,
  onlyNamedKeys,
} from './definition.js';
import { historyCommands } from './historyCommands.js';
import type { ReplicatedKeys } from './keyValue.js';
import { leaseCommands } from './leaseCommands.js';
import { isWholeNumber } from './revisions.js';
import { AFTER_ALL_BYTES } from './sortedKeys.js';
import { bytesOfItems, bytesOfRecord, bytesOfValue } from '../../protocol/sizes.js';
import {
  applySteps,
  areSteps,
  changesFile,
  growthOfSteps,
  isUnchangedPrefix,
  isWrite,
  writtenStep,
} from './transactionSteps.js';
import { tokenCommands } from './tokenCommands.js';
import { runTxn } from './etcdTxnCommand.js';

interface UpdateFile extends Deduplicated {
  readonly type: 'updateFile';
  readonly name: string;
  readonly version: number;
  readonly hashList: HashList;
  /** The epoch of garbage collection in which the client was told that the blocks are stored. */
  readonly epoch?: number | undefined;
}

const updateFile: Definition<UpdateFile> = {
  type: 'updateFile',
  write: ({ type, name, version, hashList, epoch }) =>
    epoch === undefined ? { type, name, version, hashList } : { type, name, version, hashList, epoch },
  isValid: ({ name, version, hashList, epoch }) =>
    typeof name === 'string' &&
    Number.isSafeInteger(version) &&
    hashList !== undefined &&
    hashList !== null &&
    (epoch === undefined || Number.isSafeInteger(epoch)),
  label: ({ name, version }) => `${name} v${version}`,
  apply: (state, command) => {
    if (command.epoch !== undefined && command.epoch !== state.epoch.current) return 'epochMoved';
    const result = state.files.update(command);
    if (result === 'applied') state.filesChanged();
    return result;
  },
  growth: ({ files }, command) => files.growthBy(command),
  freesSpace: (growth) => growth < 0,
  longValue: ({ hashList }) => hashList,
  // A forwarded command may be sent twice, so it needs a request id.
  forwarded: (file) => (file.request === undefined ? undefined : { keys: [], values: [], file }),
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

interface PutKey extends Deduplicated {
  readonly type: 'kvPut';
  readonly key: string;
  readonly value: JsonValue;
}

const putKey: Definition<PutKey> = {
  type: 'kvPut',
  write: ({ type, key, value }) => ({ type, key, value }),
  isValid: ({ key, value }) => typeof key === 'string' && value !== undefined,
  label: ({ key, value }) => `${key}=${JSON.stringify(value)}`,
  apply: ({ keys }, command) => keys.put(command),
  growth: ({ keys }, { key, value }) => bytesOfRecord(key, bytesOfValue(value)) - keys.bytesAt(key),
  longValue: ({ value }) => value,
  valueHolders: (command) => [command],
  forwarded: ({ key, value }) => ({ keys: [key], values: [value] }),
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

/** Adds items at the end of the list under a key. */
interface AppendToKey extends Deduplicated {
  readonly type: 'kvAppend';
  readonly key: string;
  readonly items: readonly JsonValue[];
}

const appendToKey: Definition<AppendToKey> = {
  type: 'kvAppend',
  write: ({ type, key, items }) => ({ type, key, items }),
  isValid: ({ key, items }) => typeof key === 'string' && Array.isArray(items),
  label: ({ key, items }) => `${key}+=${JSON.stringify(items)}`,
  apply: ({ keys }, command) => keys.append(command),
  growth: ({ keys }, { key, items }) =>
    (keys.bytesAt(key) > 0 ? 0 : bytesOfRecord(key, bytesOfValue([]))) + bytesOfItems(items),
  longValue: ({ items }) => items,
  forwarded: ({ key, items }) => ({ keys: [key], values: items }),
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

/** Removes a key and its value. */
interface DeleteKey extends Deduplicated {
  readonly type: 'kvDelete';
  readonly key: string;
}

const deleteKey: Definition<DeleteKey> = {
  type: 'kvDelete',
  write: ({ type, key }) => ({ type, key }),
  isValid: ({ key }) => typeof key === 'string',
  label: ({ key }) => `-${key}`,
  apply: ({ keys }, command) => keys.delete(command),
  growth: ({ keys }, { key }) => -keys.bytesAt(key),
  freesSpace: () => true,
  forwarded: ({ key }) => ({ keys: [key], values: [] }),
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

/** Removes all keys with a prefix under one revision, or none if they are too many. The result has their number. */
interface DeletePrefix extends Deduplicated {
  readonly type: 'kvDeletePrefix';
  readonly prefix: string;
}

const deletePrefix: Definition<DeletePrefix, RequestResult> = {
  type: 'kvDeletePrefix',
  needsLevel: LEVEL_OF.history,
  write: ({ type, prefix }) => ({ type, prefix }),
  isValid: ({ prefix }) => typeof prefix === 'string',
  label: ({ prefix }) => `-${prefix}*`,
  apply: ({ keys }, { prefix }) => {
    const names = keys.withPrefix(prefix, REMOVED_KEYS_MAX);
    if (names === undefined) return 'tooLarge';
    keys.deleteAll(names);
    return `applied:${names.length}`;
  },
  growth: ({ keys }, { prefix }) =>
    (keys.withPrefix(prefix, REMOVED_KEYS_MAX) ?? []).reduce((sum, key) => sum - keys.bytesAt(key), 0),
  freesSpace: () => true,
  forwarded: nothingToValidate,
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: (keys, { prefix }) => {
    const from = bytesOfName(prefix);
    return keys.sorted.count({ from, end: from + AFTER_ALL_BYTES });
  },
};

/**
 * Opens a session (Raft dissertation, section 6.3). Its id begins with the index of the entry, so ids are unique within
 * a log, and a new session cannot be mistaken for an expired one. Sent twice, the command opens two sessions.
 */
interface OpenSession {
  readonly type: 'openSession';
  /**
   * Random digits from the proposing process, appended to the id. An in-memory cluster starts again at index 1 after a
   * restart, while clients from before the restart may still be running.
   */
  readonly salt?: string;
  readonly request?: never;
}

const openSession: Definition<OpenSession, CommandResult> = {
  type: 'openSession',
  write: ({ type, salt = NO_SALT }) => ({ type, salt }),
  isValid: ({ request, salt }) =>
    request === undefined && (salt === undefined || (typeof salt === 'string' && /^\d{1,20}$/.test(salt))),
  label: () => 'session',
  apply: ({ sessions }, { salt }, index) => openedSession(sessions.open(index, salt)),
  growth: () => 0,
  freesSpace: () => true,
  forwarded: nothingToValidate,
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

/**
 * Begins a garbage collection epoch: from now on, updates that carry an earlier epoch are rejected. The new epoch must
 * be exactly one above the stored one, so that one of two concurrent collections fails.
 */
interface RaiseEpoch {
  readonly type: 'raiseEpoch';
  readonly epoch: number;
  readonly request?: never;
}

const raiseEpoch: Definition<RaiseEpoch> = {
  type: 'raiseEpoch',
  write: ({ type, epoch }) => ({ type, epoch }),
  isValid: ({ request, epoch }) => request === undefined && Number.isSafeInteger(epoch),
  label: ({ epoch }) => `epoch ${epoch}`,
  apply: (state, { epoch }) => state.epoch.raise(epoch),
  growth: () => 0,
  freesSpace: () => true,
  forwarded: nothingToValidate,
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

/** Raises the feature level. From here on the log and snapshots may use that level's commands and records. */
interface RaiseLevel {
  readonly type: 'raiseLevel';
  readonly level: number;
  /** For a restored cluster, and a new one in memory: the minimum revision of this entry. */
  readonly atLeast?: number;
  /** For a new cluster, from level 3 on: the budget of each history. */
  readonly historyBytes?: number;
  readonly request?: never;
}

const raiseLevel: Definition<RaiseLevel> = {
  type: 'raiseLevel',
  write: ({ type, level, atLeast, historyBytes }) => ({
    type,
    level,
    ...(atLeast !== undefined && { atLeast }),
    ...(historyBytes !== undefined && { historyBytes }),
  }),
  isValid: ({ request, level, atLeast = 0, historyBytes = 0 }) =>
    request === undefined &&
    Number.isSafeInteger(level) &&
    isWholeNumber(atLeast) &&
    isWholeNumber(historyBytes),
  label: ({ level }) => `level ${level}`,
  apply: (state, { level, atLeast, historyBytes }) => {
    const result = state.level.raise(level);
    if (result === 'applied' && hasFeature(level, 'revisions')) state.revisions.enable(atLeast);
    if (result === 'applied' && hasFeature(level, 'history'))
      for (const { history } of [state.files, state.keys])
        history.keep(state.revisions.current, historyBytes);
    return result;
  },
  growth: () => 0,
  freesSpace: () => true,
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

/** Timestamps all tombstones that have no timestamp yet with the leader's time, in milliseconds since 1970. */
interface DateDeletions {
  readonly type: 'dateDeletions';
  readonly atMs: number;
  readonly request?: never;
}

const dateDeletions: Definition<DateDeletions> = {
  type: 'dateDeletions',
  needsLevel: LEVEL_OF.purging,
  write: ({ type, atMs }) => ({ type, atMs }),
  isValid: ({ request, atMs }) => request === undefined && Number.isSafeInteger(atMs),
  label: () => 'date',
  apply: ({ files }, { atMs }) => files.dateDeletions(atMs),
  growth: () => 0,
  freesSpace: () => true,
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

/**
 * Purges the tombstones among `names` that were deleted by `deletedByMs`. Listing the names bounds the entry's work.
 */
interface ForgetFiles {
  readonly type: 'forgetFiles';
  readonly deletedByMs: number;
  readonly names: readonly string[];
  readonly request?: never;
}

const forgetFiles: Definition<ForgetFiles> = {
  type: 'forgetFiles',
  needsLevel: LEVEL_OF.purging,
  write: ({ type, deletedByMs, names }) => ({ type, deletedByMs, names }),
  isValid: ({ request, deletedByMs, names }) =>
    request === undefined &&
    Number.isSafeInteger(deletedByMs) &&
    Array.isArray(names) &&
    names.every((name) => typeof name === 'string'),
  label: ({ names }) => `forget ${names.length}`,
  apply: (state, { names, deletedByMs }) => {
    const result = state.files.forget(names, deletedByMs);
    if (result === 'applied') state.filesChanged();
    return result;
  },
  growth: ({ files }, { names, deletedByMs }) => -files.bytesFreedBy(names, deletedByMs),
  freesSpace: () => true,
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

/** Performs all steps under one revision, or none if a condition fails. */
interface Transact extends Deduplicated {
  readonly type: 'transact';
  readonly steps: readonly Step[];
  /** As in {@link UpdateFile}. */
  readonly epoch?: number | undefined;
  /** Only from the feature level that has archives. */
  readonly unchanged?: UnchangedPrefix | undefined;
}

const transact: Definition<Transact, RequestResult> = {
  type: 'transact',
  needsLevel: LEVEL_OF.revisions,
  write: ({ type, steps, epoch, unchanged }) => ({
    type,
    steps: steps.map(writtenStep),
    ...(epoch === undefined ? {} : { epoch }),
    ...(unchanged && { unchanged: { prefix: unchanged.prefix, since: unchanged.since } }),
  }),
  isValid: ({ steps, epoch, unchanged }) =>
    areSteps(steps) &&
    (epoch === undefined || Number.isSafeInteger(epoch)) &&
    (unchanged === undefined || isUnchangedPrefix(unchanged)),
  label: ({ steps }) => `transact ${steps.length}`,
  apply: (state, { steps, epoch, unchanged }) => {
    if (epoch !== undefined && epoch !== state.epoch.current) return 'epochMoved';
    const changesFiles = steps.some((step) => changesFile(state, step));
    const result = applySteps(state, steps, unchanged);
    if (changesFiles && result.startsWith('applied')) state.filesChanged();
    return result;
  },
  growth: (state, { steps }) => growthOfSteps(state, steps),
  freesSpace: (_growth, { steps }) => !steps.some(isWrite),
  longValue: ({ steps }) => steps as unknown as JsonValue,
  valueHolders: ({ steps }) => steps,
  forwarded: ({ steps }) => ({ keys: [], values: [], steps }),
  urgency: ({ steps }) =>
    steps.length === 1 && steps.every((step) => 'renew' in step && !isWrite(step)) ? 'single' : 'none',
  isBatch: true,
  keysTouched: onlyNamedKeys,
};

/**
 * Removes keys whose time to live has passed on the leader. Each key is paired with the `renewedAt` that the leader
 * saw, so that the entry cannot remove a key that was renewed or overwritten in the meantime.
 */
interface ExpireKeys {
  readonly type: 'expireKeys';
  readonly keys: readonly (readonly [key: string, renewedAt: number])[];
  readonly request?: never;
}

const expireKeys: Definition<ExpireKeys> = {
  type: 'expireKeys',
  needsLevel: LEVEL_OF.revisions,
  write: ({ type, keys }) => ({ type, keys }),
  isValid: ({ request, keys }) =>
    request === undefined &&
    Array.isArray(keys) &&
    keys.every((pair) => Array.isArray(pair) && typeof pair[0] === 'string' && isWholeNumber(pair[1])),
  label: ({ keys }) => `expire ${keys.length}`,
  apply: ({ keys }, command) => {
    const expired = expiredKeys(keys, command);
    for (const key of expired) keys.delete({ key });
    return expired.length === 0 ? 'missing' : 'applied';
  },
  growth: ({ keys }, command) => expiredKeys(keys, command).reduce((sum, key) => sum - keys.bytesAt(key), 0),
  freesSpace: () => true,
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

function expiredKeys(keys: ReplicatedKeys, command: ExpireKeys): string[] {
  const pairs = command.keys.filter(([key, renewedAt]) => keys.wasRenewedAt(key, renewedAt));
  return [...new Set(pairs.map(([key]) => key))];
}

/** Opens the timeline that cursors refer to; see {@link Revisions}. Refused while a timeline is open. */
interface BeginTimeline {
  readonly type: 'beginTimeline';
  /** Random, from the proposing process. */
  readonly id: string;
  /** For a restored cluster: the minimum revision of this entry. All earlier timelines and changes are dropped. */
  readonly atLeast?: number;
  readonly request?: never;
}

const beginTimeline: Definition<BeginTimeline> = {
  type: 'beginTimeline',
  needsLevel: LEVEL_OF.revisions,
  write: ({ type, id, atLeast }) => (atLeast === undefined ? { type, id } : { type, id, atLeast }),
  isValid: ({ request, id, atLeast }) =>
    request === undefined && typeof id === 'string' && (atLeast === undefined || isWholeNumber(atLeast)),
  label: () => 'timeline',
  apply: ({ revisions, files, keys }, { id, atLeast }) => {
    const result = revisions.beginTimeline(id, atLeast);
    if (atLeast !== undefined) for (const { history } of [files, keys]) history.compact(revisions.current);
    return result;
  },
  growth: () => 0,
  freesSpace: () => true,
  forwarded: ({ id, atLeast }) => (atLeast === undefined ? { keys: [id], values: [] } : undefined),
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

const definitions = [
  updateFile,
  putKey,
  appendToKey,
  deleteKey,
  openSession,
  raiseEpoch,
  raiseLevel,
  dateDeletions,
  forgetFiles,
  transact,
  expireKeys,
  beginTimeline,
  deletePrefix,
  runTxn,
  ...historyCommands,
  ...leaseCommands,
  ...tokenCommands,
] as const;

/** A command in the log. */
export type Command = ReturnType<(typeof definitions)[number]['write']>;

/** A change of files or keys: a command that may have a request id. */
export type ClientChange = Exclude<Command, { readonly request?: never }>;

/** The definitions by type, for looking up unvalidated input. */
export const commandTable: ReadonlyMap<unknown, (typeof definitions)[number]> = new Map(
  definitions.map((definition) => [definition.type, definition]),
);

type DefinitionOf<C extends Command> = Definition<C, C extends OpenSession ? CommandResult : RequestResult>;

export function definitionOf<C extends Command>(command: C): DefinitionOf<C> {
  // The compiler cannot see that each definition is listed under the type of its own commands.
  return commandTable.get(command.type) as unknown as DefinitionOf<C>;
}
