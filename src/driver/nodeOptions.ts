import type { RaftConfig } from '../raft/config.js';
import type { CoreStatus } from '../raft/status.js';
import type { NodeId } from '../raft/types.js';
import type { StateMachine } from './stateMachine.js';
import type { Storage } from './storage.js';
import type { CutLinks } from './cutLinks.js';
import type { Transport } from './transport.js';
import type { Defer, Ticker } from './clock.js';
import type { GroupOptions } from './groupCommit.js';
import type { NodeListener, WaitingCall } from './listener.js';
import type { LifecycleState } from './lifecycle.js';
import type { StateLimit } from './stateLimit.js';
import type { ReplyAfter } from '../raft/output.js';
import type { SnapshotPolicy } from './snapshots.js';

/** The parts and settings of a node. */
export interface RaftNodeOptions<Result> extends GroupOptions {
  readonly raft: RaftConfig;
  readonly storage: Storage;
  readonly transport: Transport;
  /** Shared with the server's other channels to its peers. @default the node has its own */
  readonly cutLinks?: CutLinks;
  readonly stateMachine: StateMachine<Result>;
  readonly ticker: Ticker;
  /** Schedules the steps of long tasks, so that other work can run between them. */
  readonly defer: Defer;
  readonly snapshots: SnapshotPolicy;
  /** Returns a new random election timeout, in ticks. */
  readonly randomElectionTicks: () => number;
  /** Generates a cluster, directory or incarnation id; needed only with a data directory. */
  readonly generateId?: () => string;
  readonly replyAfter: ReplyAfter;
  /** Calls that may wait at the same time; more are refused as `overloaded`. */
  readonly waitingCallsMax: number;
  /** While this server is the leader, refuses commands that would exceed the state size limit. Unlimited if omitted. */
  readonly stateLimit?: Pick<StateLimit, 'reserve'>;
  /** Whether the state machine must drop its contents before more of a leader's snapshot is loaded. @default never */
  readonly lacksRoomForSnapshot?: () => boolean;
  readonly listener?: NodeListener;
}

/** A node's status for operators and monitoring. While it is down, `core` is its last status, shown as a follower. */
export interface NodeStatus {
  readonly lifecycle: LifecycleState;
  readonly core: CoreStatus;
  readonly lastApplied: number;
  readonly waitingCalls: number;
  /** The call that has been waiting longest. */
  readonly oldestCall: WaitingCall | undefined;
  /** The peers that `makeUnreachableFrom` cuts off; in ascending order. */
  readonly unreachableFrom: readonly NodeId[];
  /** The peers that answered the last request, or called before any was sent; in ascending order. */
  readonly reachablePeers: readonly NodeId[];
}
