// The only file of the model checker that knows the fields of the core's state and of the simulator's checks. Its table
// defines every state abstraction. A test fails if a field is missing from the table.
import { defaultRaftConfig } from '../../src/raft/config.js';
import type { RaftCore } from '../../src/raft/core.js';
import type { LeadershipTransfer } from '../../src/raft/leadershipTransfer.js';
import type { Leader } from '../../src/raft/leader.js';
import type { Membership } from '../../src/raft/membership/membership.js';
import { PACED_TICKS } from '../../src/raft/progress.js';
import type { Candidacy, Roles } from '../../src/raft/roles.js';
import type { RaftState } from '../../src/raft/state.js';
import type { NodeId } from '../../src/raft/types.js';
import type { Safety, WatchedServer } from '../sim/safety.js';

/** The private parts of a core. */
interface CoreParts {
  readonly state: RaftState;
  readonly membership: Membership;
  readonly roles: Roles;
  readonly transfer: LeadershipTransfer | null;
}

export function partsOf(core: RaftCore): CoreParts {
  return core as unknown as CoreParts;
}

/**
 * The part of a field in the identity of a state.
 * - `kept`: all of it counts.
 * - `ignored`: it is constant, follows from other fields, points back to another part, or is read by no rule of Raft.
 * - `as`: only this view of it counts.
 * - `atRest`: it counts time. No time passes in a search, so it gets this value after every action, and that counts.
 */
export type Treatment =
  | 'kept'
  | 'ignored'
  | { readonly as: (value: never, core: CoreParts, owner: never) => unknown }
  | { readonly atRest: (value: never, core: CoreParts) => unknown };

export const ELECTION_TICKS = defaultRaftConfig.electionMinTicks;
/** A follower has either just answered, or been silent for longer than every limit. */
const SILENT_TICKS = defaultRaftConfig.silentTicksMax;

function all(treatment: Treatment, ...names: readonly string[]): Record<string, Treatment> {
  return Object.fromEntries(names.map((name) => [name, treatment]));
}

function always(value: unknown): Treatment {
  return { atRest: () => value };
}

function without(value: object, ...names: readonly string[]): object {
  return Object.fromEntries(Object.entries(value).filter(([name]) => !names.includes(name)));
}

/** Batches are numbered for ever; only the number of writes until one is durable matters. */
function writesUntil(batch: number, { state }: CoreParts): number {
  return Math.max(0, batch - state.persistedBatch);
}

/** Entries that are durable leave in any case. */
function overdueIn({ state, roles }: CoreParts): number {
  const { pacing } = roles.leader as unknown as { readonly pacing: { readonly overdueIndex: number } };
  return Math.max(pacing.overdueIndex, state.log.stableIndex);
}

/** Terms as names, since a number as a key stands for a server. */
function byTerm(places: ReadonlyMap<number, number>): object {
  return Object.fromEntries([...places].map(([term, place]) => [`term ${term}`, { place }]));
}

/** By class and field. */
export const treatments: Readonly<Record<string, Readonly<Record<string, Treatment>>>> = {
  RaftCore: {
    ...all('kept', 'state', 'membership', 'follower', 'roles', 'election', 'transfer'),
    ...all('ignored', 'invariants', 'isSuperseded'),
  },
  RaftState: {
    ...all('kept', 'term', 'votedFor', 'log', 'snapshot', 'commitIndex', 'applyingIndex', 'role', 'leaderId'),
    ...all('kept', 'electionTimer', 'isDiskSlow', 'isLoading'),
    ...all('ignored', 'config', 'peers', 'majority', 'draft', 'changes', 'leaderHeardAt', 'persistedBatch'),
    ...all('ignored', 'configuration', 'configurationEntry'),
    ...all({ as: writesUntil }, 'batchNumber', 'voteBatch'),
    ticksSinceStart: always(0),
    leaderContactTicks: always(Number.POSITIVE_INFINITY),
  },
  ElectionTimer: {
    elapsed: always(0),
    timeout: always(ELECTION_TICKS),
    isShortened: always(false),
    randomTicks: 'ignored',
  },
  Elections: { survey: 'kept', ...all('ignored', 'state', 'membership', 'roles') },
  History: { provenance: 'kept', ...all('ignored', 'state', 'generateId') },
  Survey: {
    ...all('ignored', 'state', 'history'),
    // Only a campaign reads them, and the next one begins anew.
    ...all(
      { as: (answers: unknown, { state }) => ['preCandidate', 'candidate'].includes(state.role) && answers },
      'answers',
      'conclusive',
    ),
    // A candidate that stops yielding acts as if the better server had not answered, which `--losses` covers.
    yieldingSince: always(null),
    hasYieldedInRound: always(false),
  },
  Roles: {
    ...all('kept', 'leader', 'preCandidacy'),
    ...all('ignored', 'state', 'membership', 'follower'),
    candidacy: { atRest: (candidacy: Candidacy | null) => candidacy && { ...candidacy, retryElapsed: 0 } },
  },
  Follower: {
    ...all('kept', 'conditionalCommit', 'incoming'),
    ...all('ignored', 'state', 'membership', 'catchUpTo'),
  },
  Leader: {
    ...all('kept', 'followers', 'reads', 'pacing', 'changes', 'isBootstrapping'),
    ...all(
      'kept',
      'termStartIndex',
      'conditionalCommitIndex',
      'acknowledged',
      'uncommittedBytes',
      'successor',
    ),
    ...all('ignored', 'state', 'membership', 'hadQuorum'),
    isAppendDeferred: always(false),
    heartbeatElapsed: always(0),
    heartbeatLastIndex: { atRest: (_index, { state }) => state.log.lastIndex },
  },
  LeadershipTransfer: {
    ...all('kept', 'to', 'isShuttingDown', 'declined', 'firstRound', 'transferRound'),
    ...all('ignored', 'state', 'roles', 'isOver'),
    ...all({ as: (calls: readonly object[]) => calls.length }, 'held', 'refused'),
    // Once the leadership has ended, only its successor is read.
    leader: { as: (leader: Leader, { roles }) => leader === roles.leader || { successor: leader.successor } },
    elapsed: always(0),
  },
  Pacing: {
    ...all('kept', 'awaitedIndex', 'storedFirstIndex'),
    ...all('ignored', 'state', 'followers'),
    ...all({ atRest: (_index, core) => overdueIn(core) }, 'overdueIndex', 'tickLastIndex'),
  },
  Membership: {
    ...all('kept', 'stored', 'rollback', 'rejectedPeers', 'bootstrap', 'history'),
    ...all('kept', 'followedCluster', 'committedIndex', 'retiredSenders'),
    ...all('ignored', 'state', 'generateId', 'mismatches', 'retired'),
  },
  StoredIdentity: { ...all('kept', 'identity', 'durable'), batch: { as: writesUntil } },
  RollbackDetection: {
    ...all('kept', 'isRecognised', 'acknowledgements'),
    ...all('ignored', 'state', 'stored'),
  },
  Bootstrap: {
    state: 'ignored',
    // Only the first entry of a log reads them.
    ...all(
      {
        as: (value: unknown, { membership }) => (membership.identity?.standing === 'founder' ? value : null),
      },
      'seen',
    ),
  },
  MembershipChanges: {
    isUpgradeDue: 'kept',
    ...all('ignored', 'state', 'membership', 'leader'),
    request: { as: (request: object | null) => request && without(request, 'request') },
    requestTicks: always(0),
    confirmation: { atRest: (confirmation: object | null) => confirmation && { ...confirmation, ticks: 0 } },
  },
  RaftLog: {
    ...all('kept', 'entries', 'base', 'stable'),
    ...all('ignored', 'membershipEntries', 'completedBatch', 'heldBytes'),
    // No model releases entries from memory.
    ...all('ignored', 'released', 'page'),
    barrier: {
      as: ({ batch, index }: { batch: number; index: number }, core) =>
        writesUntil(batch, core) === 0 ? null : [writesUntil(batch, core), index],
    },
  },
  Progress: {
    ...all(
      'kept',
      'matchIndex',
      'next',
      'reportedCommit',
      'sentCommit',
      'ackedRound',
      'sentRound',
      'replication',
    ),
    ...all('kept', 'isVoter', 'isUnnamed', 'directory', 'isCaughtUp', 'snapshotLag', 'disputedRound'),
    catchUpRound: { atRest: (round: object | null) => round && { ...round, ticksLeft: ELECTION_TICKS } },
    // Sequence numbers grow for ever, and are only compared with that of the append in flight: see `AwaitedRequest`.
    sequence: 'ignored',
    inFlight: { as: (inFlight: readonly object[]) => inFlight.map((each) => without(each, 'sequence')) },
    inFlightTicks: 'ignored',
    // They are only compared, by reference, with the last known incarnations.
    ...all(
      {
        as: (incarnations: object | null, { membership }) =>
          incarnations && incarnations === membership.identity?.met,
      },
      'incarnationsInFlight',
      'ackedIncarnations',
    ),
    silentTicks: { atRest: (ticks: number) => (ticks < SILENT_TICKS ? 0 : SILENT_TICKS) },
    hasAnswered: always(true),
    ...all(always(false), 'isBehind'),
    ...all(always(PACED_TICKS + 1), 'idleTicks', 'gapTicks'),
    awaitedTicks: always(0),
  },
  ReadIndex: {
    counter: 'kept',
    head: 'ignored',
    waiting: {
      as: (waiting: readonly object[], _core, { head }: { head: number }) =>
        waiting.slice(head).map((read) => without(read, 'request')),
    },
  },
  RejectedPeers: {
    known: {
      as: (known: Map<NodeId, object>) =>
        new Map([...known].map(([peer, it]) => [peer, without(it, 'heardAt')])),
    },
    reported: 'ignored',
  },
  Safety: {
    ...all('kept', 'written', 'committed', 'committedIn'),
    ...all('ignored', 'servers', 'count', 'onCommitted', 'configurations'),
    applied: { as: (applied: Map<number, number>) => new Map([...applied].filter(([, index]) => index > 0)) },
    leaders: { as: byTerm },
    votes: {
      as: (votes: Map<number, Map<number, NodeId>>) =>
        new Map([...votes].map(([place, its]) => [place, byTerm(its)])),
    },
  },
};

/** The fields whose number is a server or a place, in classes and in plain objects. So is every number that is a key. */
export const namesServer: ReadonlySet<string> = new Set([
  'from',
  'to',
  'votedFor',
  'leaderId',
  'place',
  'successor',
]);

/** The array of a message that has one item for each server. */
export const BY_SERVER = 'acknowledgements';

/** The fields with a plain object that is changed in place. Copies of a core share all other plain objects. */
export const changedInPlace: ReadonlySet<string> = new Set([
  'draft',
  'changes',
  'preCandidacy',
  'candidacy',
  'incoming',
  'confirmation',
  'catchUpRound',
]);

/** The sequence numbers of the appends or of the chunk in flight to this peer, oldest first. */
export function sequencesInFlight(core: RaftCore, peer: NodeId): number[] {
  const progress = partsOf(core).roles.leader?.followers.get(peer);
  const { inFlight = [] } = (progress ?? {}) as {
    readonly inFlight?: readonly { readonly sequence: number }[];
  };
  return inFlight.map(({ sequence }) => sequence);
}

/** Whether this is a leader with entries that wait for its own disk, and would leave after two ticks. */
export function holdsBackEntries(core: RaftCore): boolean {
  const parts = partsOf(core);
  const { majority, isDiskSlow, log } = parts.state;
  return parts.roles.leader !== null && majority <= 2 && !isDiskSlow && overdueIn(parts) < log.lastIndex;
}

export function isTransferring(core: RaftCore): boolean {
  return partsOf(core).transfer !== null;
}

/** Moves one timer forward, so that it fires at the next tick. At the time of a heartbeat a candidate asks again. */
export function expire(core: RaftCore, timer: 'timeout' | 'heartbeat' | 'overdue'): void {
  const { state, roles, transfer } = partsOf(core);
  const { heartbeatTicks } = state.config;
  if (timer === 'timeout') state.electionTimer.elapsed = state.electionTimer.timeout;
  else if (timer === 'overdue') Object.assign(transfer ?? {}, { elapsed: ELECTION_TICKS });
  else if (roles.leader !== null) Object.assign(roles.leader, { heartbeatElapsed: heartbeatTicks });
  else if (roles.candidacy !== null) roles.candidacy.retryElapsed = heartbeatTicks;
}

/** A leader has had no answer for long. */
export function silenceFollowers(core: RaftCore): void {
  for (const progress of partsOf(core).roles.leader?.followers.values() ?? [])
    progress.silentTicks = SILENT_TICKS;
}

/** The checks look at these servers from now on. */
export function watch(safety: Safety, servers: readonly WatchedServer[]): void {
  Object.assign(safety, { servers });
}

/** The simulator's check of a commit, which it makes only when the entry is applied or announced. */
export function checkCommit(safety: Safety, server: WatchedServer, index: number, term: number): void {
  (safety as unknown as { noteCommitted(...given: unknown[]): void }).noteCommitted(server, index, term);
}
