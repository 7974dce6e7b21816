import { APPEND_WINDOW_MAX, defaultRaftConfig } from '../../src/raft/config.js';
import { SESSIONS_MAX } from '../../src/server/stateMachine/sessions.js';
import { basicFaultKinds, type Fault } from './faults.js';
import { moveWays, type FaultTimes, type Target } from './faultContext.js';
import type { Plan, RevisionsPlan } from './plan.js';
import type { Prng } from '../kit/prng.js';
import { generateShape, shuffledIds } from './shapes.js';
import type { NetworkBehaviour } from './simNetwork.js';

/**
 * Optional conditions that add to the basic faults of a plan. A condition is generated only on request if it is not in
 * {@link defaultConditions}; that includes those under which no cluster could keep all its guarantees.
 */
export const allConditions = [
  'liveness', // the liveness check while faults last
  'shapes', // chains, rings, stars, bridges and one-way links that last 8 to 40 s
  'slowSyncs', // disks that take up to a second for every write
  'largeValues', // slow links, and values that take up to a second to send
  'lostDisks', // a killed server returns with an empty disk; never more than a minority at a time
  'resets', // connections between healthy servers break
  'oldCopies', // a killed server returns with its disk rolled back by a few seconds
  'twins', // a server is started on an empty disk while its old process keeps running
  'moves', // a server gets another address, and the others restart one by one
  'handOvers', // the leader is asked to transfer leadership, and is sometimes killed meanwhile
  'levels', // servers switch between this release and a model of an older one
  'diskless', // a killed server runs without a data directory for a while
  'revisions', // transactions, watchers and locks, and a rollback of all disks
  'members', // servers are added, moved and removed
  'history', // includes `revisions`, and adds past reads, compactions and leases
  'etcd', // includes `history`, and adds transactions and watchers of the etcd API
  'settings', // other settings of the servers, such as --reply-after and --check-quorum
  'smallHeaps', // servers read entries back from their disks, and drop their state to load a snapshot
] as const;
export type Condition = (typeof allConditions)[number];

export const defaultConditions: readonly Condition[] = [
  'liveness',
  'shapes',
  'slowSyncs',
  'largeValues',
  'lostDisks',
  'resets',
  'twins',
];

const SHAPES_FORK = 0;
const DISKS_FORK = 1;
const VALUES_FORK = 2;
const LOST_FORK = 3;
const ROLLBACKS_FORK = 4;
const RESETS_FORK = 5;
const DUPLICATES_FORK = 6;
const MOVES_FORK = 7;
const TRANSFERS_FORK = 8;
const LEVELS_FORK = 9;
const DISKLESS_FORK = 10;
const REVISIONS_FORK = 11;
const MEMBERS_FORK = 12;
const SETTINGS_FORK = 13;
const HEAPS_FORK = 14;

/** A plan with some of these conditions in it, each from its own random stream. */
export function withConditions(plan: Plan, conditions: readonly Condition[], random: Prng): Plan {
  const has = (condition: Condition): boolean => conditions.includes(condition);
  let wider = plan;
  if (has('shapes')) wider = withShapes(wider, random.fork(SHAPES_FORK));
  if (has('slowSyncs')) wider = withSlowSyncs(wider, random.fork(DISKS_FORK));
  if (has('largeValues')) wider = withLargeValues(wider, random.fork(VALUES_FORK));
  if (has('lostDisks')) wider = withLostDisks(wider, random.fork(LOST_FORK));
  if (has('oldCopies')) wider = withRollbacks(wider, random.fork(ROLLBACKS_FORK));
  if (has('resets')) wider = withResets(wider, random.fork(RESETS_FORK));
  if (has('twins')) wider = withDuplicateProcesses(wider, random.fork(DUPLICATES_FORK));
  if (has('moves')) wider = withMoves(wider, random.fork(MOVES_FORK));
  if (has('handOvers')) wider = withLeadershipTransfers(wider, random.fork(TRANSFERS_FORK));
  if (has('levels')) wider = withLevels(wider, random.fork(LEVELS_FORK));
  if (has('diskless')) wider = withDiskless(wider, random.fork(DISKLESS_FORK));
  if (has('revisions') || has('history') || has('etcd'))
    wider = withRevisions(wider, random.fork(REVISIONS_FORK), has);
  if (has('members')) wider = withMembershipChanges(wider, random.fork(MEMBERS_FORK));
  if (has('smallHeaps')) {
    const heldBytesMax = random.fork(HEAPS_FORK).pick([0, 300, 3_000]);
    wider = { ...wider, snapshots: { ...wider.snapshots, heldBytesMax } };
  }
  if (has('liveness')) wider = { ...wider, isLivenessJudged: true };
  return has('settings') ? withSettings(wider, random.fork(SETTINGS_FORK)) : wider;
}

/**
 * Adds one or two partial partitions that last long enough for the liveness check. Most such plans drop their other
 * faults, which would only interrupt the check.
 */
function withShapes(plan: Plan, random: Prng): Plan {
  if (plan.servers < 3 || random.chance(0.4)) return plan;
  const isAlone = random.chance(0.7);
  const faults: Fault[] = [];
  let atMs = random.between(1_000, 5_000);
  for (let count = random.between(1, 2); count > 0; count -= 1) {
    const forMs = random.chance(0.1) ? 40_000 : random.between(8_000, 20_000);
    faults.push({ atMs, forMs, ...generateShape(random, plan.servers) });
    if (random.chance(0.3)) {
      const kind = random.pick(['crash', 'kill'] as const);
      const early = { atMs: Math.max(0, atMs - random.between(0, 2_000)), forMs: forMs + 4_000 };
      faults.push({ ...early, kind, targets: [random.between(0, plan.servers - 1)] });
    }
    if (random.chance(0.3)) {
      const later = { atMs: atMs + random.between(0, forMs), forMs: random.between(10, 4_000) };
      faults.push({ ...later, kind: random.pick(['crash', 'kill', 'pause'] as const), targets: ['leader'] });
    }
    atMs += forMs + random.between(0, 4_000);
  }
  return {
    ...plan,
    chaosMs: Math.max(plan.chaosMs, atMs),
    network: calmed(plan.network, isAlone),
    faults: isAlone ? faults : [...plan.faults, ...faults],
  };
}

/** Servers with other settings than the defaults. Short appends often end before the leader's commit index. */
function withSettings(plan: Plan, random: Prng): Plan {
  const needsDirectory =
    plan.levels !== undefined || plan.faults.some(({ kind }) => !basicFaultKinds.includes(kind));
  const appendEntriesMax = random.chance(0.5) ? random.pick([1, 3]) : defaultRaftConfig.appendEntriesMax;
  const varied: Plan = {
    ...plan,
    hasDirectory: random.chance(0.5) || needsDirectory,
    network: { ...plan.network, hidesEnds: random.chance(0.3) },
    replyAfter: random.pick(['majority', 'commit'] as const),
    voteDelayTicks: random.pick([0, defaultRaftConfig.electionMaxTicks]),
    raft: { checkQuorum: random.chance(0.5), appendEntriesMax },
    appendWindow: random.pick([1, 2, APPEND_WINDOW_MAX]),
  };
  if (appendEntriesMax === defaultRaftConfig.appendEntriesMax) return varied;
  // Catching up now takes a round trip and a sync for every few entries, so deadlines hold only while both are fast.
  return {
    ...varied,
    network: { ...varied.network, latencyMinMs: 0.05, latencyMaxMs: 2 },
    disk: { writeMinMs: 0.2, writeMaxMs: 2 },
    syncMs: [],
    isLivenessJudged: false,
  };
}

/** Connections that break although both ends are healthy. */
function withResets(plan: Plan, random: Prng): Plan {
  if (random.chance(0.5)) return plan;
  const faults = Array.from({ length: random.between(1, 20) }, (): Fault => ({
    atMs: random.between(0, plan.chaosMs),
    forMs: 1,
    kind: 'reset',
    targets: [random.chance(0.6) ? 'leader' : random.between(0, plan.servers - 1)],
  }));
  return { ...plan, faults: [...plan.faults, ...faults] };
}

/** If `isCalm`, a fast network without loss; otherwise the network unchanged. */
function calmed(network: NetworkBehaviour, isCalm: boolean): NetworkBehaviour {
  const latencyMaxMs = Math.min(20, network.latencyMaxMs);
  const latencyMinMs = Math.min(latencyMaxMs, network.latencyMinMs);
  return isCalm ? { ...network, latencyMinMs, latencyMaxMs, loss: 0, tail: 0 } : network;
}

/** Disks of all or some servers that are slow from the beginning to the end. */
function withSlowSyncs(plan: Plan, random: Prng): Plan {
  if (random.chance(0.7)) return plan;
  const isOnAll = random.chance(0.5);
  const mostMs = random.pick([200, 500, 700, 990]);
  const syncMs = Array.from({ length: plan.servers }, () =>
    isOnAll || random.chance(0.5) ? random.between(isOnAll ? mostMs / 2 : 0, mostMs) : 0,
  );
  return { ...plan, syncMs };
}

/**
 * Before a client retries a large value, it allows the previous attempt this many upload times. Otherwise the log would grow
 * faster than any cluster could carry it, and no fresh write would come through for as long as that takes.
 */
const UPLOADS_PER_ATTEMPT = 4;

/** Clients that write large values, over slow links. */
function withLargeValues(plan: Plan, random: Prng): Plan {
  if (random.chance(0.9)) return plan;
  const isAlone = random.chance(0.6);
  const hasNoTimeout = random.chance(0.7);
  const bytesPerSecond = random.pick([1_250_000, 6_250_000, 12_500_000]);
  const itemChars = Math.min(random.pick([200_000, 1_000_000, 4_000_000, 8_000_000]), bytesPerSecond);
  const uploadMs = (itemChars / bytesPerSecond) * 1000;
  const operations = Math.ceil(WRITTEN_CHARS_MAX / itemChars / 2);
  const clients = plan.clients.slice(0, 2).map((client) => ({
    ...client,
    operations: Math.min(client.operations, operations),
    keyed: 1,
    puts: 1,
    ...(hasNoTimeout
      ? { patienceMs: null, attemptMs: null, breaks: 0 }
      : { attemptMs: client.attemptMs && Math.max(client.attemptMs, uploadMs * UPLOADS_PER_ATTEMPT) }),
  }));
  // A snapshot after every entry would carry all of it again and again.
  const entriesMax = Math.max(plan.snapshots.entriesMax, 20);
  return {
    ...plan,
    network: { ...calmed(plan.network, isAlone), bytesPerSecond },
    snapshots: { ...plan.snapshots, entriesMax, chunkChars: 10_000 },
    itemChars,
    clients,
    faults: isAlone ? plan.faults.filter(({ kind }) => kind === 'kill').slice(0, 2) : plan.faults,
  };
}

/** More would take long to compare. */
const WRITTEN_CHARS_MAX = 16_000_000;

/** Servers whose disk is replaced by an empty one. */
function withLostDisks(plan: Plan, random: Prng): Plan {
  return withDiskFaults(plan, random, (when, targets) => ({ ...when, kind: 'wipe', targets }));
}

/**
 * Rolls a data directory back to a copy that was taken while its process ran. The rollback cannot be detected if only
 * servers that are down know the directory's later state, so this is not a default condition.
 */
function withRollbacks(plan: Plan, random: Prng): Plan {
  return withDiskFaults(plan, random, (when, targets) => {
    const agoMs = random.between(200, Math.min(when.atMs, 8_000));
    return { ...when, kind: 'rollback', targets, agoMs };
  });
}

/**
 * Duplicate processes: a server is started elsewhere while its old process keeps running, as happens to a container
 * whose machine is unreachable. When the old process is reachable again, the leader or a server that is routed to the
 * old process is often isolated too.
 */
function withDuplicateProcesses(plan: Plan, random: Prng): Plan {
  if (plan.servers < 3 || random.chance(0.3)) return plan;
  const faults: Fault[] = [];
  for (let count = random.between(1, 2); count > 0; count -= 1) {
    const atMs = random.between(1_000, plan.chaosMs);
    const awayMs = random.between(100, 6_000);
    const forMs = awayMs + random.between(100, 10_000);
    const misled = shuffledIds(random, plan.servers).slice(0, random.between(1, plan.servers - 1));
    const targets = [random.pick(['leader', random.between(0, plan.servers - 1)] as const)];
    faults.push({ atMs, forMs, kind: 'twin', targets, awayMs, misled, isOldKept: random.chance(0.3) });
    if (random.chance(0.3)) continue;
    const cutMs = atMs + awayMs - random.between(0, 1_000);
    faults.push({
      atMs: Math.max(0, cutMs),
      forMs: random.between(1_000, 6_000),
      kind: 'isolate',
      targets: [random.pick([...misled, 'leader'] as const)],
    });
  }
  return { ...plan, faults: [...plan.faults, ...faults] };
}

/** Servers that move to another address, after which the others are restarted one by one, quickly or slowly. */
function withMoves(plan: Plan, random: Prng): Plan {
  if (plan.servers < 3) return plan;
  const faults = Array.from({ length: random.between(1, 4) }, (): Fault => {
    const everyMs = random.between(50, random.pick([500, 6_000]));
    return {
      ...{ kind: 'move', atMs: random.between(1_000, plan.chaosMs), everyMs },
      forMs: plan.servers * everyMs + random.between(1, 4_000),
      targets: [random.pick(['leader', random.between(0, plan.servers - 1)] as const)],
      way: random.pick(moveWays),
      joins: random.chance(0.7),
      order: shuffledIds(random, plan.servers),
    };
  });
  return { ...plan, faults: [...plan.faults, ...faults] };
}

/** Leadership transfers at random times. Some leaders are killed before, around or after the end of the transfer. */
function withLeadershipTransfers(plan: Plan, random: Prng): Plan {
  const faults = Array.from({ length: random.between(1, 20) }, (): Fault => {
    const killAfterMs = random.chance(0.6) ? null : random.between(0, random.pick([10, 100, 700]));
    return {
      atMs: random.between(0, plan.chaosMs),
      forMs: (killAfterMs ?? 0) + random.between(1, 2_000),
      kind: 'handOver',
      to: random.chance(0.5) ? null : random.between(0, plan.servers - 1),
      killAfterMs,
    };
  });
  return { ...plan, faults: [...plan.faults, ...faults] };
}

/**
 * A rolling upgrade, usually of all servers, with downgrades before, during and after the rise of the feature level.
 */
function withLevels(plan: Plan, random: Prng): Plan {
  const older = shuffledIds(random, plan.servers).slice(0, random.between(0, plan.servers));
  const upgraded = random.chance(0.3) ? older.slice(1) : older;
  const change = (target: Target, untilMs: number, isOlder: boolean): Fault => ({
    ...{ kind: 'changeProgram', atMs: random.between(0, untilMs), forMs: random.between(10, 3_000) },
    ...{ targets: [target], isOlder },
  });
  const faults = upgraded.map((id) => change(id, Math.floor(plan.chaosMs / 2), false));
  for (let count = random.between(0, 6); count > 0; count -= 1) {
    const target = random.pick(['leader', random.between(0, plan.servers - 1)] as const);
    faults.push(change(target, plan.chaosMs, random.chance(0.6)));
  }
  const afterMs = random.pick([0, 500, 3_000]);
  const oldLevels = random.pick([[0], [1], [2], [3], [0, 1], [0, 2, 3, 4, 5]]);
  const levels = {
    older,
    olderLevels: Array.from({ length: plan.servers }, () => random.pick(oldLevels)),
    afterMs,
  };
  return { ...plan, levels, faults: [...plan.faults, ...faults] };
}

/**
 * Servers that are restarted without `--data-dir`. Often a minority has just missed some writes and the other servers
 * are killed, so that only the unused directory could prevent the election of a server that lags.
 */
function withDiskless(plan: Plan, random: Prng): Plan {
  if (plan.servers < 3) return plan;
  const faults: Fault[] = [];
  for (let count = random.between(1, 3); count > 0; count -= 1) {
    const [diskless = 0, ...others] = shuffledIds(random, plan.servers);
    const when = {
      atMs: random.between(3_000, Math.max(3_000, plan.chaosMs)),
      forMs: random.between(100, 8_000),
    };
    faults.push({ ...when, kind: 'diskless', targets: [diskless] });
    if (random.chance(0.3)) continue;
    const lagging = others.slice(0, Math.floor((plan.servers - 1) / 2));
    const lagMs = random.between(100, 2_000);
    faults.push({ atMs: when.atMs - lagMs, forMs: lagMs, kind: 'kill', targets: lagging });
    faults.push({ ...when, kind: 'kill', targets: others.slice(lagging.length) });
  }
  return { ...plan, faults: [...plan.faults, ...faults] };
}

/**
 * Transactions, watchers and lock holders, beside fewer of the other clients. No session is evicted, because a client
 * settles an unknown outcome by resending its request id.
 * @param has `history` adds readers of the past and holders of leases; `etcd` adds those, `kvTxn` and watchers of ranges
 */
function withRevisions(plan: Plan, random: Prng, has: (condition: Condition) => boolean): Plan {
  const anyTime = (): number => random.between(1_000, plan.chaosMs - 1_000);
  return {
    ...plan,
    levels: plan.levels ?? { older: [], afterMs: 0 },
    sessionsMax: SESSIONS_MAX,
    clients: plan.clients
      .slice(0, 2)
      .map((client) => ({ ...client, operations: Math.min(client.operations, 30) })),
    revisions: {
      writers: random.between(1, 3),
      watchers: random.between(1, 3),
      holders: random.between(0, 2),
      thinkMaxMs: random.pick([400, 800, 1_500]),
      breaks: random.pick([0, 0.02, 0.1]),
      ...(random.chance(0.2) ? { recoverAtMs: anyTime() } : {}),
      ...(random.chance(0.4)
        ? { rollback: { copyAtMs: anyTime(), forMs: random.between(3_000, 8_000) } }
        : {}),
      ...((has('history') || has('etcd')) && {
        history: {
          bytes: random.pick([500, 4_000, 20_000]),
          readers: random.between(1, 3),
          holders: random.between(1, 3),
          ...(has('etcd') && {
            etcd: {
              writers: random.between(1, 2),
              watchers: random.between(2, 6),
              // The deadlines on slow links allow only for the other clients' values.
              hasLargeRevision: random.chance(0.2) && plan.network.bytesPerSecond === undefined,
            },
          }),
        },
      }),
    },
  };
}

/**
 * Servers are added, moved and removed. Half of the commands come just before or after another fault begins, and some
 * are followed at once by the loss of the leader, so that changes are left uncommitted.
 */
function withMembershipChanges(plan: Plan, random: Prng): Plan {
  const servers = plan.servers < 3 ? plan.servers + 2 : plan.servers;
  const initialServers = plan.servers < 3 ? plan.servers : servers - random.pick([0, 0, 1, 1, 2]);
  const anyServer = (): number => random.between(0, servers - 1);
  const faults: Fault[] = [];
  for (let count = random.between(2, 14); count > 0; count -= 1) {
    const near = plan.faults.length > 0 && random.chance(0.5) ? random.pick(plan.faults) : undefined;
    const atMs = near
      ? Math.max(0, near.atMs + random.between(-300, 300))
      : random.between(500, plan.chaosMs);
    const when = { atMs, forMs: random.between(10, 5_000) };
    const target = random.chance(0.3) ? 'leader' : anyServer();
    const kind = random.pick(['add', 'add', 'add', 'remove', 'remove', 'move'] as const);
    if (kind === 'move') faults.push({ ...when, kind: 'moveMember', target });
    else if (kind === 'remove')
      faults.push({ ...when, kind: 'removeMember', target, isStopped: random.chance(0.4) });
    else {
      const startAfterMs = random.chance(0.15) ? null : random.pick([0, random.between(0, 3_000)]);
      faults.push({
        ...when,
        kind: 'addMember',
        choice: anyServer(),
        startAfterMs,
        isOldKept: random.chance(0.5),
      });
    }
    if (random.chance(0.75)) continue;
    faults.push({
      atMs: atMs + random.between(0, 6 * plan.network.latencyMaxMs + 2 * Math.ceil(plan.disk.writeMaxMs)),
      forMs: random.between(500, 4_000),
      kind: random.pick(['kill', 'isolate'] as const),
      targets: ['leader'],
    });
  }
  return { ...plan, servers, initialServers, faults: [...plan.faults, ...faults] };
}

/** The plan for the time after a rollback of all disks. It repeats the first of the basic faults. */
export function afterRollback(plan: Plan, { rollback, ...clients }: RevisionsPlan, nowMs: number): Plan {
  const forMs = rollback?.forMs ?? 0;
  return {
    ...plan,
    // The servers must not generate the same ids again.
    seed: ~plan.seed >>> 0,
    chaosMs: nowMs + forMs,
    isLivenessJudged: false,
    levels: { older: [], afterMs: 0 },
    revisions: { ...clients, recoverAtMs: undefined },
    clients: [],
    faults: plan.faults
      .filter(({ kind, atMs }) => basicFaultKinds.includes(kind) && atMs < forMs)
      .map((fault) => ({ ...fault, atMs: nowMs + fault.atMs })),
  };
}

function withDiskFaults(
  plan: Plan,
  random: Prng,
  faultOf: (when: FaultTimes, targets: Target[]) => Fault,
): Plan {
  if (plan.servers < 3 || random.chance(0.6)) return plan;
  const faults: Fault[] = [];
  for (let count = random.between(1, 4); count > 0; count -= 1) {
    const when = { atMs: random.between(1_000, plan.chaosMs), forMs: random.between(100, 4_000) };
    faults.push(faultOf(when, [random.pick(['leader', random.between(0, plan.servers - 1)] as const)]));
  }
  return { ...plan, faults: [...plan.faults, ...faults] };
}

/** The extra time in ms for which the clients' writes may occupy links and disks, compared with small writes. */
export function transferMs({ network, itemChars, clients, syncMs = [] }: Plan): number {
  const { bytesPerSecond } = network;
  const uploadMs =
    bytesPerSecond === undefined ? 0 : (clients.length * 4 * itemChars * 1000) / bytesPerSecond;
  return uploadMs + 6 * Math.max(0, ...syncMs);
}

/**
 * How much longer than usual a server that has missed everything may take to get it: in a snapshot, and once more in
 * the log, where each append is stored before the next one comes. Appends are at least half full.
 *
 * @param repeats the clients' retries after an unknown outcome, each of which can add another copy to the log
 */
export function catchUpMs(plan: Plan, repeats = 0): number {
  const { network, itemChars, clients, syncMs = [] } = plan;
  const { bytesPerSecond } = network;
  if (bytesPerSecond === undefined) return transferMs(plan);
  const written = itemChars * clients.reduce((sum, { operations }) => sum + operations, repeats);
  const appends = (2 * written) / defaultRaftConfig.appendBytesMax;
  return transferMs(plan) + (2 * written * 1000) / bytesPerSecond + appends * Math.max(0, ...syncMs);
}
