import type { Output, StorageBatch } from '../../src/raft/output.js';
import type { Entry, Message, NodeId, RequestMessage, ResponseMessage } from '../../src/raft/types.js';
import type { StoredState } from '../../src/driver/storage.js';

/** The commands that remove a server, by its id. */
export const removals = ['remove0', 'remove1', 'remove2', 'remove3', 'remove4'] as const;

/**
 * The things that happen to one process without the network.
 * - `write`, `stage`: its oldest batch, or snapshot, becomes durable.
 * - `timeout`, `heartbeat`: that timer fires. `pause`: two ticks pass.
 * - `stuck`: a write takes so long that a leader steps down. `silence`: a leader has had no answer for long.
 * - `handover`: a leadership transfer is requested. `overdue`: the transfer times out.
 * - `crash`: the crash hook, and the restore. `kill`: a new process on what is durable. `start`: one on an empty disk.
 * - `wipe`: a new process, and all that was stored is lost. `backup`: its directory is copied. `rollback`: a new process
 *   on that copy.
 * - `diskless`: a new process without the directory, which the next `kill` brings back.
 * - `add`: a leader is asked to add the first server that is not a member. `remove2`: to remove server 2. `upgrade`: to
 *   append the first configuration.
 */
export const localKinds = [
  'write',
  'stage',
  'timeout',
  'heartbeat',
  'pause',
  'stuck',
  'silence',
  'handover',
  'overdue',
  'propose',
  'snapshot',
  'crash',
  'kill',
  'start',
  'wipe',
  'backup',
  'rollback',
  'diskless',
  'add',
  ...removals,
  'upgrade',
] as const;
export type LocalKind = (typeof localKinds)[number];

/** Everything that can happen to a host. A slot names the request that ends; 0: one that is no longer awaited. */
export type HostInput =
  | { readonly kind: LocalKind }
  /** `floor`: the number of entries that are committed at this moment. */
  | { readonly kind: 'read'; readonly floor: number }
  | { readonly kind: 'request'; readonly message: RequestMessage }
  | {
      readonly kind: 'answer';
      readonly peer: NodeId;
      readonly slot: number;
      readonly message: ResponseMessage;
    }
  | { readonly kind: 'failure'; readonly peer: NodeId; readonly slot: number };

/** An event for the checks that look at all servers. */
export type HostEvent =
  | { readonly kind: 'started'; readonly isDiskLost: boolean }
  | { readonly kind: 'submitted'; readonly batch: StorageBatch }
  | { readonly kind: 'sent'; readonly message: Message }
  | { readonly kind: 'elected'; readonly term: number }
  | { readonly kind: 'committed'; readonly index: number; readonly term: number }
  | { readonly kind: 'applied'; readonly entry: Entry; readonly term: number }
  | { readonly kind: 'installed'; readonly index: number };

/** The disk of a host at one moment: what is durable, and what will be. */
export interface DiskContents {
  readonly durable: StoredState;
  readonly submitted: StoredState;
  /** The contents of its earlier disks when they were wiped or rolled back, or dropped another cluster's log. */
  readonly lost: readonly StoredState[];
}

/** All that an input causes outside its host. */
export interface Reaction {
  requests: { readonly request: RequestMessage; readonly slot: number }[];
  /** The answer to the request that was the input; null: there is none; undefined: it waits for the disk. */
  reply: ResponseMessage | null | undefined;
  /** Answers that have waited, each with its position among those that waited until then. */
  readonly released: { readonly position: number; readonly answer: ResponseMessage | null }[];
  /** The earlier requests of this host that it no longer waits for. */
  closed: readonly { readonly peer: NodeId; readonly slot: number }[];
  /** Whether its connections have ended, so that no answer to an earlier request will reach it. */
  isDisconnected: boolean;
  changesDisk: boolean;
  readonly observations: (DiskContents & { readonly observed: HostEvent })[];
  readonly outputs: Output[];
}

export function emptyReaction(): Reaction {
  return {
    requests: [],
    reply: undefined,
    released: [],
    closed: [],
    isDisconnected: false,
    changesDisk: false,
    observations: [],
    outputs: [],
  };
}
