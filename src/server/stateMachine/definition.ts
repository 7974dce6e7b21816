import type { Urgency } from '../../driver/urgency.js';
import type { ChangeResult, HashList, JsonValue, RequestId } from '../../protocol/command.js';
import type { Step } from '../../protocol/records.js';
import type { CollectionEpoch } from './collectionEpoch.js';
import type { ReplicatedFiles, StoredFile } from './fileMetadata.js';
import type { ReplicatedHistory } from './history.js';
import type { ReplicatedKeys } from './keyValue.js';
import type { Leases } from './leases.js';
import type { ClusterLevel } from './level.js';
import type { Revisions } from './revisions.js';
import type { Sessions } from './sessions.js';
import type { StoredValue } from './storedValue.js';
import type { TokenTable } from './tokenTable.js';

/** The parts of the replicated state, as a command sees them. */
export interface CommandTarget {
  readonly files: ReplicatedFiles & { readonly history: ReplicatedHistory<StoredFile> };
  readonly keys: ReplicatedKeys & { readonly history: ReplicatedHistory<StoredValue> };
  readonly leases: Leases;
  readonly sessions: Sessions;
  readonly tokens: TokenTable;
  readonly epoch: CollectionEpoch;
  readonly level: ClusterLevel;
  readonly revisions: Revisions;
  filesChanged(): void;
}

/** Everything that the server knows about one type of command. */
export interface Definition<C extends { readonly type: string }, Result = ChangeResult> {
  readonly type: C['type'];
  /** The feature level that the cluster must have reached; below it the command is refused. @default 0 */
  readonly needsLevel?: number;
  /**
   * Returns a new object with the properties that go into the log: `type` first, and no request id. Their order must
   * never change, because a retry is recognized by its text.
   */
  readonly write: (command: C) => C;
  /**
   * Whether parsed JSON has the required properties, so that the functions below cannot throw. An invalid entry has no
   * effect.
   */
  readonly isValid: (members: Readonly<Record<string, unknown>>) => boolean;
  /** A short label for the dashboard and the Raft visualization. */
  readonly label: (command: C) => string;
  /** Applies the entry at this index. Must be deterministic: it may depend only on its arguments. */
  readonly apply: (state: CommandTarget, command: C, index: number) => Result;
  /** By how many bytes the state would grow if the command were applied now. */
  readonly growth: (state: CommandTarget, command: C) => number;
  /** Whether the command may pass the limit of waiting calls. Only renewals may; other commands use {@link neverUrgent}. */
  readonly urgency: (command: C) => Urgency;
  /** Whether the command may name many keys, files or leases, so that even a long one may free space on a full disk. */
  readonly isBatch: boolean;
  /**
   * An estimate of the keys that the command would delete or compare without naming them, as by a prefix. Such work is
   * paced, because it delays heartbeats. A command that names all its keys uses {@link onlyNamedKeys}.
   */
  readonly keysTouched: (keys: ReplicatedKeys, command: C) => number;
  /**
   * Whether the command is accepted on a nearly full disk, given a growth of 0 or less. True for deletes and the
   * commands that they need. @default never
   */
  readonly freesSpace?: (growth: number, command: C) => boolean;
  /** The member that may be megabytes long. It is measured in slices before the command is applied. */
  readonly longValue?: (command: C) => JsonValue;
  /** The parts of the command whose `value`, if they have one, may become an attachment. Their order must never change. */
  readonly valueHolders?: (command: C) => readonly object[];
  /**
   * What the leader validates when another server forwards the command. If this is absent or returns undefined, the
   * command cannot be forwarded.
   */
  readonly forwarded?: (command: C) => ClientInput | undefined;
}

interface ClientInput {
  readonly keys: readonly string[];
  readonly values: readonly JsonValue[];
  readonly steps?: readonly Step[];
  readonly file?: { readonly name: string; readonly hashList: HashList };
}

/** A change with a request id takes effect once, however often the log contains it. */
export interface Deduplicated {
  readonly request?: RequestId;
}

/** For {@link Definition.forwarded}, if `isValid` has checked everything. */
export function nothingToValidate(): ClientInput {
  return { keys: [], values: [] };
}

/** For {@link Definition.urgency}. */
export function neverUrgent(): Urgency {
  return 'none';
}

/** For {@link Definition.keysTouched}. */
export function onlyNamedKeys(): number {
  return 0;
}
