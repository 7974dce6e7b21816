import { randomInt } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import { rosterOf } from '../../config/clusterFile.js';
import { withoutPlaceholders } from '../../config/placeholder.js';
import { GridTicker, systemClock, systemDefer } from '../../driver/clock.js';
import { misconfiguredPeerText } from '../../driver/peerProblems.js';
import { LeaderRouter } from '../../driver/leaderRouter.js';
import { listeners, type NodeListener } from '../../driver/listener.js';
import { RaftNode } from '../../driver/raftNode.js';
import { TraceRing } from '../../driver/traceRing.js';
import { checkInbound } from '../peers/inbound.js';
import { MisconfiguredPeerCheck } from '../peers/misconfiguredPeers.js';
import type { PeerNetwork } from '../peers/peerNetwork.js';
import { PeerReports } from '../peers/peerReports.js';
import { lacksRoomBeside } from '../../process/heapRoom.js';
import { RaftReceiver } from '../peers/raftReceiver.js';
import { nameHashOf } from '../peers/serverClaim.js';
import { defaultRaftConfig, type RaftConfig } from '../../raft/config.js';
import { BackupRecord } from './backupRecord.js';
import { reportingHooks, type ChaosHooks } from './chaosHooks.js';
import { generateFirstRevision } from './firstRevision.js';
import { PeerPause } from './peerPause.js';
import { ElectionLog } from '../../health/electionLog.js';
import { LinkTimes } from './linkTimes.js';
import { LocalResults } from './localResults.js';
import type { MemoryLimit } from '../admission/memoryLimit.js';
import { MembershipLog } from './membershipLog.js';
import { snapshotChunkChars } from './snapshotChunkSize.js';
import { SlowDisks } from './slowDisks.js';
import { generateId } from '../storage/dataDirectory.js';
import { ChecksumComparison } from './checksumComparison.js';
import { LevelGate } from '../upgrade/levelGate.js';
import { Levels } from '../upgrade/levels.js';
import { programVersion } from '../../config/version.js';
import type { ServerSetup } from '../setup.js';
import type { CommandResult } from '../../protocol/command.js';
import { LEVEL } from '../../protocol/levels.js';
import { firstRevisionIn } from '../stateMachine/entry/head.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import type { DiskLimit } from '../storage/diskLimit.js';
import type { DiskWatch } from '../storage/diskSpace.js';
import type { StatusSource } from './statusSource.js';
import type { StateAndStorage } from './storedState.js';
import { WallClock } from './wallClock.js';
import { WatchedServers } from './watchedServers.js';
import { RevocationGate } from './revocationGate.js';

/** This server's copy of the replicated state and the Raft node that maintains it. The services are built on this. */
export interface Replica {
  /** Every command passes through `gate`, and the requests of peers through `receiver`. */
  readonly node: Omit<RaftNode<CommandResult>, 'propose' | 'receive'>;
  readonly gate: Pick<RevocationGate, 'propose' | 'raiseIfDue'>;
  readonly levels: Pick<Levels, 'fencedPeers' | 'requireUnfenced'>;
  readonly wallClock: Pick<WallClock, 'now' | 'quietMs'>;
  readonly linkTimes: Pick<LinkTimes, 'isDistant'>;
  readonly watched: Pick<WatchedServers, 'countOwn'>;
  /** Forwards calls to the current leader. */
  readonly router: LeaderRouter<CommandResult>;
  readonly state: ServiceState;
  /** Random digits for the ids of sessions opened on this server: see `encodeOpenSession`. */
  readonly salt: string;
  readonly receiver: Pick<RaftReceiver, 'answer'>;
  readonly hooks: ChaosHooks;
  readonly status: StatusSource;
  readonly trace: TraceRing;
  readonly elections: ElectionLog;
  readonly checksums: Pick<ChecksumComparison, 'differing'>;
  /** This field and the next are undefined when the server has no data directory. */
  readonly disk: DiskWatch | undefined;
  readonly diskLimit: DiskLimit | undefined;
  /** Registers a callback for changes of the role, the known leader or the lifecycle state. */
  onChange(follow: () => void): void;
  /** Registers a task that may propose a last entry during a graceful shutdown. It can run more than once. */
  onStopping(task: () => void): void;
  readonly runLastTasks: () => void;
}

/** After a snapshot, the log keeps a tail whose size is the snapshot threshold divided by this. */
const TAIL_SHARE = 4;

/** Upper bound on how long the transport takes to report a request's outcome, for any size and link speed. */
const REPORT_MS_MAX = 10 * 60 * 1000;

/** When the leader is lost, followers campaign in consecutive slots of this length. An election takes less than one. */
const TURN_MS = 40;

/** Capacity of the trace buffer: enough for hours of normal operation, or minutes of elections. */
const TRACED_EVENTS_MAX = 1_000;

/** If a peer is silent for this many maximum election timeouts, the delay before raising the feature level restarts. */
const SILENT_TIMEOUTS = 5;

/** The smallest number of ten digits. */
const TEN_DIGITS = 1_000_000_000;

/** Generates ten random digits for session ids. */
export function randomSessionDigits(): string {
  return String(randomInt(TEN_DIGITS, TEN_DIGITS * 10));
}

/**
 * Builds the Raft node and the components attached to it. Nothing runs until `node.start` is called.
 * @param metrics receives every event before the other listeners
 */
export function buildReplica(
  setup: ServerSetup,
  stored: StateAndStorage,
  peers: PeerNetwork,
  metrics: NodeListener,
): Replica {
  const { options, log } = setup;
  const { state, disk, diskLimit, memory } = stored;
  const trace = new TraceRing(TRACED_EVENTS_MAX, options.tickMs, Date.now);
  const elections = new ElectionLog();
  const slowDisks = new SlowDisks(options.electionMaxMs);
  const linkTimes = new LinkTimes(() => performance.now());
  const peerPause = new PeerPause(options, state, systemClock);
  const followers = [(): void => gate.reconsider(), (): void => router.reconsider()];
  const changed = (): void => followers.forEach((follow) => follow());
  const listener = listeners(
    [
      metrics,
      peers.members,
      setup.listener,
      new MembershipLog(log, peers.members),
      trace,
      elections,
      slowDisks,
      linkTimes,
      peerPause,
      stored.listener,
      {
        roleChanged: changed,
        lifecycleChanged: changed,
        configurationChanged: (configuration) => levels.follow(configuration),
        // A cache must not keep the old state alive beside the new one.
        stateDropped: () => {
          memory.guard.dropCaches();
          changed();
        },
        snapshotInstalled: () => memory.guard.dropCaches(),
        startedOver: () => memory.guard.dropCaches(),
        applied: () => {
          memory.noteApplied();
          wallClock.noteApplied();
        },
      },
    ],
    (error) => log.error({ err: error }, 'an observer threw'),
  );
  const watched = new WatchedServers();
  const raft = {
    ...raftConfig(setup, stored, peerPause),
    appendWindow: linkTimes.windowOf,
    isWatched: watched.has,
  };
  const levels = levelsOf(setup, raft, state, () => systemDefer(() => gate.raiseIfDue()));
  const checksums = new ChecksumComparison(state.results, log);
  const wallClock = new WallClock();
  const reports = peerReportsOf(state, checksums, elections, slowDisks, wallClock, memory, watched);
  const node = new RaftNode<CommandResult>({
    raft: { ...raft, level: levels.highest, openingCommands: levels.openingCommands },
    storage: stored.storage,
    transport: levels.watching(peers.guard.sending(reports.sending(peers.transport))),
    cutLinks: peers.cutLinks,
    stateMachine: state,
    stateLimit: stored.stateLimit,
    lacksRoomForSnapshot: () => lacksRoomBeside(state.bytesWithHistory),
    ticker: new GridTicker(options.tickMs),
    defer: systemDefer,
    endOfTurn: systemDefer,
    clock: systemClock,
    idleMs: () => performance.eventLoopUtilization().idle,
    groupIntervalMs: linkTimes.groupIntervalMs,
    snapshots: {
      entriesMax: options.snapshotEntries,
      get bytesMax() {
        return stored.snapshotBytes();
      },
      get chunkChars() {
        return snapshotChunkChars(state.bytesWithHistory, linkTimes.longestRoundTripMs);
      },
    },
    generateId,
    randomElectionTicks: () => randomInt(options.electionMinMs / options.tickMs, raft.electionMaxTicks + 1),
    replyAfter: options.replyAfter,
    waitingCallsMax: options.waitingCallsMax,
    listener,
  });
  const levelGate = new LevelGate(node, levels, (level) =>
    log.info(`the cluster is at feature level ${level}: older versions can no longer take part`),
  );
  const gate = new RevocationGate(node, levelGate, state.tokens);
  peers.attach(node);
  const leaderCalls = new LocalResults(peers.leaderCalls, state);
  const router = new LeaderRouter(node, gate, leaderCalls, systemClock, {
    callsMax: options.waitingCallsMax,
    charsMax: options.uncommittedBytesMax,
  });
  const misconfigured = new MisconfiguredPeerCheck(
    node,
    { roster: raft.roster, members: peers.members },
    (stranger) => log.warn({ stranger }, misconfiguredPeerText(stranger)),
    (request) => peers.reached.resolved(request),
  );
  const inbound = checkInbound({ misconfigured, guard: peers.guard, reports, levels }, node);
  const receiver = new RaftReceiver({ node, state, raft }, peers, inbound);
  const lastTasks: (() => void)[] = [];
  return {
    ...{
      node,
      gate,
      levels,
      router,
      state,
      receiver,
      trace,
      elections,
      checksums,
      disk,
      diskLimit,
      wallClock,
      linkTimes,
      watched,
    },
    salt: randomSessionDigits(),
    hooks: reportingHooks(node, (line) => log.info(line)),
    status: {
      ...statusSource(setup, stored, { node, levels }, misconfigured, peers),
      slowDisks,
      silentMs: reports.silentMs,
    },
    onChange: (follow) => void followers.push(follow),
    onStopping: (task) => void lastTasks.push(task),
    runLastTasks: () => lastTasks.forEach((task) => task()),
  };
}

function peerReportsOf(
  { results, files, keys }: ServiceState,
  checksums: ChecksumComparison,
  elections: ElectionLog,
  slowDisks: SlowDisks,
  wallClock: WallClock,
  memory: MemoryLimit,
  watched: WatchedServers,
): PeerReports {
  return new PeerReports({
    buildReport: () => {
      const { slowWriteMs } = slowDisks;
      const timeMs = files.history.isKept || keys.history.isKept ? Date.now() : undefined;
      const checksum = results.sums.at(-1);
      const isWatched = watched.isOwnWatched || undefined;
      return {
        checksum,
        elections: elections.recent(),
        slowWriteMs,
        timeMs,
        memory: memory.report,
        isWatched,
      };
    },
    urgent: () => memory.report.full ?? watched.isOwnWatched,
    heard: (peer, report) => {
      if (report.checksum !== undefined) checksums.compare(peer, report.checksum);
      elections.merge(report.elections);
      slowDisks.heard(peer, report.slowWriteMs);
      memory.heard(peer, report.memory);
      watched.heard(peer, report.isWatched === true);
      if (report.timeMs !== undefined) wallClock.heard(peer, report.timeMs);
    },
  });
}

function levelsOf(
  { options, log, tokens }: ServerSetup,
  raft: RaftConfig,
  { level }: ServiceState,
  due: () => void,
): Levels {
  return new Levels({
    raft,
    level,
    afterMs: options.levelAfter * 1000,
    // The assignment's server needs nothing of the highest level, so its log begins as it did before.
    raisesNewCluster: raft.hasDirectory || tokens !== undefined,
    due,
    silenceMs: SILENT_TIMEOUTS * options.electionMaxMs,
    nowMs: () => performance.now(),
    firstRevision: raft.hasDirectory ? undefined : generateFirstRevision,
    fenced: (peer, reason) => log.warn({ peer }, reason),
  });
}

function statusSource(
  { server, options }: ServerSetup,
  { state, openedAt, memory }: StateAndStorage,
  { node, levels }: { readonly node: RaftNode<CommandResult>; readonly levels: Levels },
  { misconfiguredPeers }: MisconfiguredPeerCheck,
  { probes, members, guard }: PeerNetwork,
): StatusSource {
  return {
    id: server.id,
    members,
    node,
    misconfiguredPeers,
    deniedCalls: probes.denied,
    whyNoBootstrap: () => guard.reason,
    backup: new BackupRecord(options.dataDir),
    memory,
    tickMs: options.tickMs,
    bodyBytesMax: options.bodyBytesMax,
    version: programVersion,
    counts: () => ({
      files: state.files.size,
      keys: state.keys.size,
      sessions: state.sessions.size,
      stateBytes: state.bytes,
      stateBytesMax: memory.account.stateBytesMax,
    }),
    levels: () => {
      const risesInMs = node.isLeader ? levels.risesInMs : undefined;
      return {
        programLevel: LEVEL,
        clusterLevel: state.level.current,
        levelHeldBackBy: node.isLeader ? levels.heldBackBy : [],
        levelRisesInSeconds: risesInMs === undefined ? -1 : Math.ceil(risesInMs / 1000),
        resultSums: state.results.sums,
      };
    },
    uptimeSeconds: () => Math.floor((performance.now() - openedAt) / 1000),
  };
}

/**
 * The Raft configuration, with times in ticks. A server without stored state delays voting, because it may have lost
 * the record of an earlier vote.
 */
function raftConfig(
  { cluster, server, options }: ServerSetup,
  stored: StateAndStorage,
  peerPause: PeerPause,
): RaftConfig {
  const ticks = (ms: number): number => ms / options.tickMs;
  const electionMaxTicks = ticks(options.electionMaxMs);
  return {
    ...defaultRaftConfig,
    id: server.id,
    servers: withoutPlaceholders(cluster.servers).map(({ id }) => id),
    roster: rosterOf(cluster, options.clusterName),
    ...(options.clusterName !== undefined && { nameHash: nameHashOf(options.clusterName) }),
    hasDirectory: options.dataDir !== undefined,
    isForgetful: options.dataDir === undefined,
    originIn: firstRevisionIn,
    joins: options.join,
    heartbeatTicks: ticks(options.heartbeatMs),
    // Leader stickiness ends slightly before the minimum election timeout. The peers last heard from the leader at
    // about the same time as the first server to time out, and must be free to vote for that server.
    stickyTicks: Math.ceil((ticks(options.electionMinMs) * 5) / 6),
    electionMinTicks: ticks(options.electionMinMs),
    electionMaxTicks,
    peerPauseTicks: (unapplied) => Math.floor(ticks(peerPause.ms(unapplied))),
    turnTicks: Math.max(1, ticks(TURN_MS)),
    voteDelayTicks: stored.isEmpty && cluster.servers.length > 1 ? electionMaxTicks : 0,
    checkQuorum: options.checkQuorum,
    inFlightTicksMax: Math.ceil(ticks(REPORT_MS_MAX)),
    silentTicksMax: 4 * Math.ceil(ticks(options.rpcTimeoutMs)),
    tailEntriesMax: Math.floor(options.snapshotEntries / TAIL_SHARE),
    tailBytesMax: Math.floor(stored.snapshotBytes() / TAIL_SHARE),
    uncommittedBytesMax: options.uncommittedBytesMax,
  };
}
