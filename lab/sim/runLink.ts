import { LEVEL_MIN } from '../../src/protocol/levels.js';
import { APPEND_WINDOW_MAX } from '../../src/raft/config.js';
import { bugs } from './bugs.js';
import {
  between,
  either,
  isBoolean,
  isNull,
  ITEMS_MAX,
  listOf,
  ms,
  objectWith,
  optional,
  SERVERS_MAX,
  integer,
  type Check,
} from './validators.js';
import { isFault } from './faults.js';
import type { HistoryPlan, Plan, RevisionsPlan } from './plan.js';
import { pack } from '../../src/protocol/pageLinks.js';
import { unpack } from './unpackLink.js';

/** A reproducible run, which is determined by its plan and by the bug that is injected into the servers. */
export interface LinkedRun {
  readonly plan: Plan;
  /** A bug that all servers have, by its id. @default none */
  readonly bug?: string | undefined;
  /** The frame that is shown. @default the last one */
  readonly position?: number;
}

/** The beginning of a link to a run, which distinguishes it from other links. */
export const RUN_PREFIX = '#s1.';

/** The transactions of the condition `etcd` compare values with `Buffer`, which browsers lack. */
export function canPageReplay(plan: Plan): boolean {
  return plan.revisions?.history?.etcd === undefined;
}

/** The URL fragment with which the Raft page opens this run. */
export async function linkToRun({ plan, bug, position }: LinkedRun): Promise<string> {
  return RUN_PREFIX + (await pack([plan, bug ?? '', ...(position === undefined ? [] : [position])]));
}

/** @throws Error that says what is wrong with the link */
export async function readRunLink(hash: string): Promise<LinkedRun> {
  const parsed = await unpack(hash.slice(RUN_PREFIX.length));
  const [value, id, position] = Array.isArray(parsed) ? (parsed as unknown[]) : [];
  const bug = bugs.find((each) => each.id === id)?.id;
  if (!isPlan(value) || (bug === undefined && id !== '') || !optional(integer(0, POSITION_MAX))(position))
    throw new Error('this link does not contain a run of the simulator');
  return {
    plan: value,
    ...(bug === undefined ? {} : { bug }),
    ...(typeof position === 'number' ? { position } : {}),
  };
}

const POSITION_MAX = 10_000_000;

const seed = integer(0, 2 ** 32 - 1);
const share = between(0, 1);
const positive = integer(0, Number.MAX_SAFE_INTEGER);

const network = objectWith({
  latencyMinMs: ms,
  latencyMaxMs: ms,
  tail: share,
  tailMs: ms,
  loss: share,
  duplication: share,
  bytesPerSecond: optional(between(1, Number.MAX_SAFE_INTEGER)),
  hidesEnds: optional(isBoolean),
} satisfies Record<keyof Plan['network'], Check>);

const client = objectWith({
  operations: integer(0, ITEMS_MAX),
  thinkMinMs: ms,
  thinkMaxMs: ms,
  patienceMs: either(ms, isNull),
  reads: share,
  wrongVersions: share,
  breaks: share,
  keyed: share,
  puts: share,
  deletes: optional(share),
  routed: share,
  routedMs: ms,
  isNumbered: isBoolean,
  opensByWrite: optional(isBoolean),
  attemptMs: either(ms, isNull),
} satisfies Record<keyof Plan['clients'][number], Check>);

const historyPlan = objectWith({
  bytes: positive,
  readers: integer(0, ITEMS_MAX),
  holders: integer(0, ITEMS_MAX),
  etcd: optional(
    objectWith({
      writers: integer(0, ITEMS_MAX),
      watchers: integer(0, ITEMS_MAX),
      hasLargeRevision: isBoolean,
    }),
  ),
} satisfies Record<keyof HistoryPlan, Check>);

const revisions = objectWith({
  writers: integer(0, ITEMS_MAX),
  watchers: integer(0, ITEMS_MAX),
  holders: integer(0, ITEMS_MAX),
  thinkMaxMs: ms,
  breaks: share,
  history: optional(historyPlan),
  recoverAtMs: optional(ms),
  rollback: optional(objectWith({ copyAtMs: ms, forMs: ms })),
} satisfies Record<keyof RevisionsPlan, Check>);

const hasPlanParts = objectWith({
  seed,
  servers: integer(1, SERVERS_MAX),
  initialServers: optional(integer(1, SERVERS_MAX)),
  chaosMs: ms,
  network,
  disk: objectWith({ writeMinMs: ms, writeMaxMs: ms }),
  syncMs: optional(listOf(ms)),
  isLivenessJudged: optional(isBoolean),
  clockSkew: between(0, 0.5),
  files: integer(1, ITEMS_MAX),
  keys: integer(1, ITEMS_MAX),
  itemChars: positive,
  sessionsMax: integer(1, Number.MAX_SAFE_INTEGER),
  waitingCallsMax: positive,
  voteDelayTicks: optional(positive),
  hasDirectory: optional(isBoolean),
  replyAfter: optional((value) => value === 'majority' || value === 'commit'),
  raft: optional(
    objectWith({ checkQuorum: isBoolean, appendEntriesMax: integer(1, Number.MAX_SAFE_INTEGER) }),
  ),
  appendWindow: optional(integer(1, APPEND_WINDOW_MAX)),
  levels: optional(
    objectWith({
      older: listOf(integer(0, SERVERS_MAX - 1)),
      olderLevels: optional(listOf(integer(0, LEVEL_MIN - 1))),
      afterMs: ms,
    }),
  ),
  revisions: optional(revisions),
  snapshots: objectWith({
    entriesMax: integer(1, Number.MAX_SAFE_INTEGER),
    chunkChars: integer(1, Number.MAX_SAFE_INTEGER),
    tailEntriesMax: positive,
  }),
  clients: listOf(client),
  faults: listOf(isFault),
} satisfies Record<keyof Plan, Check>);

/** Whether the value has all properties of a plan, with numbers in the supported ranges. */
export function isPlan(value: unknown): value is Plan {
  if (!hasPlanParts(value)) return false;
  const { servers, initialServers = servers } = value as Plan;
  return initialServers <= servers;
}
