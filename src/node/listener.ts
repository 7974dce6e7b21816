import type { PeerMismatch, RoleChange, TraceRecord } from '../raft/output.js';
import type { EntryId, Identity, NodeId, RequestMessage } from '../raft/types.js';
import type { LifecycleState } from './lifecycle.js';

/** An operation whose duration the listener measures. */
export interface TimedOperation {
  /** For the listener: when it began, by the listener's clock; the driver has none. */
  startedAt: number;
}

/** A call that waits: a command, a linearizable read, or a read that another server has confirmed. */
export interface WaitingCall extends TimedOperation {
  readonly kind: 'write' | 'read' | 'whenApplied';
}

/** A request on its way to a peer. */
export interface RequestInFlight extends TimedOperation {
  readonly request: RequestMessage;
}

/** The events of a node, for logs, metrics and the parts that follow it. A listener has the methods that it needs, and must not throw. */
export interface NodeListener {
  callStarted?(call: WaitingCall): void;
  callAnswered?(call: WaitingCall, result: unknown): void;
  callFailed?(call: WaitingCall, error: unknown): void;
  /** Its caller has gone. */
  callAbandoned?(call: WaitingCall): void;
  /** The call did not even start. */
  callRefused?(kind: 'write' | 'read', error: unknown): void;
  persistStarted?(batch: TimedOperation): void;
  /** The batch is durable. */
  persisted?(batch: TimedOperation): void;
  requestSent?(sent: RequestInFlight): void;
  requestEnded?(sent: RequestInFlight, outcome: 'answered' | 'failed' | 'abandoned'): void;
  /** A number of entries was applied. */
  applied?(entries: number): void;

  roleChanged?(change: RoleChange): void;
  /** Reasons for the core's decisions; never empty. */
  traced?(records: readonly TraceRecord[]): void;
  lifecycleChanged?(state: LifecycleState): void;
  /** Once per outage, not per attempt. */
  peerUnreachable?(peer: NodeId, reason: string): void;
  /** At the first answer of a peer, and at the first one after an outage. */
  peerReachable?(peer: NodeId): void;
  /** This server and a peer have begun to ignore each other, or have stopped doing so. */
  peerMismatchChanged?(estrangement: PeerMismatch): void;
  /** The identity of this server's directory has changed. */
  identityChanged?(identity: Identity): void;
  /** A write has been on its way to the disk for this many ticks; once per stall. */
  diskSlow?(ticks: number): void;
  /** A snapshot of the local state machine is stored, and the entries that it covers are dropped. */
  snapshotTaken?(last: EntryId): void;
  /** The state machine was replaced by a leader's snapshot. */
  snapshotInstalled?(last: EntryId, chunks: number): void;
  /** A received snapshot cannot be decoded by the state machine. */
  snapshotUnusable?(error: Error): void;
  /** The node has failed for good and serves no more calls. */
  failed?(error: Error): void;
}

/**
 * Passes every event to several listeners, in this order. One that throws harms neither the others nor the node.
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
    peerUnreachable: toAll('peerUnreachable'),
    peerReachable: toAll('peerReachable'),
    peerMismatchChanged: toAll('peerMismatchChanged'),
    identityChanged: toAll('identityChanged'),
    diskSlow: toAll('diskSlow'),
    snapshotTaken: toAll('snapshotTaken'),
    snapshotInstalled: toAll('snapshotInstalled'),
    snapshotUnusable: toAll('snapshotUnusable'),
    failed: toAll('failed'),
  };
}

/** No event has more than two arguments, and a list of them would be garbage on every client call. */
type AnyEvent = (first: unknown, second?: unknown) => void;
