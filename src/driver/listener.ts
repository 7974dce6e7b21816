import type { Configuration } from '../raft/membership/configuration.js';
import type { PeerMismatch, RoleChange, TraceRecord } from '../raft/output.js';
import type { EntryId, Identity, NodeId, RequestMessage } from '../raft/types.js';
import type { LifecycleState } from './lifecycle.js';

/** An operation whose duration the listener measures. */
export interface TimedOperation {
  /** The start time by the listener's clock. The listener sets it, because the driver has no clock. */
  startedAt: number;
}

/** A pending call: a command, a linearizable read, or a read that another server has confirmed. */
export interface WaitingCall extends TimedOperation {
  readonly kind: 'write' | 'read' | 'whenApplied';
}

/** A request in flight to a peer. */
export interface RequestInFlight extends TimedOperation {
  readonly request: RequestMessage;
}

/** The events of a node, for logs, metrics and other observers. All methods are optional, and must not throw. */
export interface NodeListener {
  callStarted?(call: WaitingCall): void;
  callAnswered?(call: WaitingCall, result: unknown): void;
  callFailed?(call: WaitingCall, error: unknown): void;
  /** The caller has disconnected. */
  callAbandoned?(call: WaitingCall): void;
  /** The call was refused before it started. */
  callRefused?(kind: 'write' | 'read', error: unknown): void;
  persistStarted?(batch: TimedOperation): void;
  /** The batch is durable. */
  persisted?(batch: TimedOperation): void;
  requestSent?(sent: RequestInFlight): void;
  requestEnded?(sent: RequestInFlight, outcome: 'answered' | 'failed' | 'abandoned'): void;
  /** The state machine has applied this many entries. */
  applied?(entries: number): void;

  roleChanged?(change: RoleChange): void;
  /** Reasons for the core's decisions; never empty. */
  traced?(records: readonly TraceRecord[]): void;
  lifecycleChanged?(state: LifecycleState): void;
  /** This server in memory has dropped the entries up to this index, and its state, for the history of other servers. */
  startedOver?(lastApplied: number): void;
  /** Reported once per outage, not for each failed request. */
  peerUnreachable?(peer: NodeId, reason: string): void;
  /** Reported at a peer's first response, and at its first response after an outage. */
  peerReachable?(peer: NodeId): void;
  /** A peer mismatch was detected or resolved. */
  peerMismatchChanged?(peerMismatch: PeerMismatch): void;
  /** The configuration that counts; reported at each start and each change, before any message is sent under it. */
  configurationChanged?(configuration: Configuration): void;
  /** The identity of this server's directory has changed. */
  identityChanged?(identity: Identity): void;
  /** A disk write has been in flight for this many ticks. Reported once per stall. */
  diskSlow?(ticks: number): void;
  /** A snapshot of the local state machine is stored, and the entries that it covers are dropped. */
  snapshotTaken?(last: EntryId): void;
  /** The state machine has dropped its contents to make room for a leader's snapshot, and serves no calls meanwhile. */
  stateDropped?(last: EntryId): void;
  /** The state machine was replaced by a leader's snapshot. */
  snapshotInstalled?(last: EntryId, chunks: number): void;
  /** A received snapshot cannot be decoded by the state machine. */
  snapshotUnusable?(error: Error): void;
  /** The storage had no space for a snapshot of this node's own state. The log stays as it is. */
  snapshotPostponed?(last: EntryId): void;
  /** The node has failed permanently and serves no more calls. */
  failed?(error: Error): void;
}

/**
 * Dispatches every event to several listeners, in order. A listener that throws affects neither the others nor the
 * node.
 *
 * @param thrown receives the error that a listener threw
 */
export function listeners(
  all: readonly NodeListener[],
  thrown: (error: unknown) => void,
): Required<NodeListener> {
  const toAll = (event: keyof NodeListener): AnyEvent => {
    const methods = all.flatMap((one) => (one[event]?.bind(one) as AnyEvent | undefined) ?? []);
    return (first, second) => {
      for (const method of methods) {
        try {
          method(first, second);
        } catch (error) {
          thrown(error);
        }
      }
    };
  };
  return {
    callStarted: toAll('callStarted'),
    callAnswered: toAll('callAnswered'),
    callFailed: toAll('callFailed'),
    callAbandoned: toAll('callAbandoned'),
    callRefused: toAll('callRefused'),
    persistStarted: toAll('persistStarted'),
    persisted: toAll('persisted'),
    requestSent: toAll('requestSent'),
    requestEnded: toAll('requestEnded'),
    applied: toAll('applied'),
    roleChanged: toAll('roleChanged'),
    traced: toAll('traced'),
    lifecycleChanged: toAll('lifecycleChanged'),
    startedOver: toAll('startedOver'),
    peerUnreachable: toAll('peerUnreachable'),
    peerReachable: toAll('peerReachable'),
    peerMismatchChanged: toAll('peerMismatchChanged'),
    configurationChanged: toAll('configurationChanged'),
    identityChanged: toAll('identityChanged'),
    diskSlow: toAll('diskSlow'),
    snapshotTaken: toAll('snapshotTaken'),
    stateDropped: toAll('stateDropped'),
    snapshotInstalled: toAll('snapshotInstalled'),
    snapshotUnusable: toAll('snapshotUnusable'),
    snapshotPostponed: toAll('snapshotPostponed'),
    failed: toAll('failed'),
  };
}

/** No event has more than two arguments; rest parameters would allocate an array on every client call. */
type AnyEvent = (first: unknown, second?: unknown) => void;
