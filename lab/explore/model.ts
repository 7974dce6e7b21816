/** The actions that a run may take only a limited number of times, in the order of the counters in a {@link Budget}. */
export const countedKinds = [
  'timeouts',
  'heartbeats',
  'entries',
  'reads',
  'snapshots',
  'crashes',
  'kills',
  'losses',
  'duplicates',
  'stalls',
  'handovers',
  'echoes',
  'wipes',
  'rollbacks',
  'diskless',
  'changes',
] as const;
export type CountedKind = (typeof countedKinds)[number];

export const startNames = [
  'empty',
  'leader',
  'lagging',
  'compacted',
  'contested',
  'diverged',
  'reelected',
  'joining',
  'replaced',
  'rebuilt',
  'restarted',
  'restored',
] as const;
export type StartName = (typeof startNames)[number];
/** The starts in which the last server has two processes. */
export const duplicateStarts: readonly StartName[] = ['joining', 'replaced', 'rebuilt'];
/** The starts that need data directories. */
export const directoryStarts: readonly StartName[] = [...duplicateStarts, 'restarted', 'restored'];
export const granularities = ['message', 'exchange', 'dialogue'] as const;
export const diskKinds = ['fast', 'slow', 'instant'] as const;
export const drivers = ['core', 'node'] as const;

/**
 * The cluster that is explored, and the bounds of its runs. Plain data, so that a worker can receive it. The property
 * names are also the names of the flags.
 */
export interface ClusterModel extends Readonly<Record<CountedKind, number>> {
  readonly servers: number;
  /** How many of the last servers are missing from the first cluster file, and wait with `--join` to be added. */
  readonly spare: number;
  /** Whether the servers begin on old directories, whose cluster has no configuration. */
  readonly legacy: boolean;
  /** Whether the servers follow the rules of real servers in memory; see forgetting.ts. Needs the driver `core`. */
  readonly forgetful: boolean;
  /** The number of terms after the highest one of the start. */
  readonly terms: number;
  /** Whether one server may get a duplicate process on an empty directory while its first process keeps running. */
  readonly twin: boolean;
  /** Whether that second process belongs to another cluster, whose file lists these servers by mistake. */
  readonly stranger: boolean;
  /**
   * Whether servers that get an empty directory start with `--join`. Server 0 does not, as if the operator had
   * forgotten it.
   */
  readonly join: boolean;
  /** Whether a server that starts again has a cluster file in which one server has moved. */
  readonly moved: boolean;
  /** Whether every entry is larger than an append may be, so that it travels alone. */
  readonly large: boolean;
  /** How many appends may be in flight to a follower. More than one needs the driver `core`. */
  readonly window: number;
  /** States with more messages in flight are left out; 0: no limit. */
  readonly inFlight: number;
  readonly start: StartName;
  /**
   * The granularity of an action. `message`: one delivery. `exchange`: a request with its response, or a timeout with
   * its pre-votes; a newer request replaces one that is no longer awaited. `dialogue`: exchanges until the sender has
   * no more requests for this peer. The coarser granularities search deeper, but skip interleavings.
   */
  readonly grain: (typeof granularities)[number];
  /** A write is an action of its own, except on `instant` disks. Leaders know that a `slow` disk is slow. */
  readonly disks: (typeof diskKinds)[number];
  /** Whether servers have data directories with identities. */
  readonly directories: boolean;
  /** The production code that runs: `RaftCore` alone, or `RaftNode` around it. */
  readonly driver: (typeof drivers)[number];
  /** Whether the state of a core is rebuilt by replay instead of copied. That of a node always is. */
  readonly rebuild: boolean;
  readonly symmetry: boolean;
  readonly reduction: boolean;
}

export const defaultModel: ClusterModel = {
  servers: 3,
  terms: 1,
  timeouts: 1,
  heartbeats: 0,
  entries: 1,
  reads: 0,
  snapshots: 0,
  crashes: 0,
  kills: 0,
  losses: 0,
  duplicates: 0,
  stalls: 0,
  handovers: 0,
  echoes: 0,
  wipes: 0,
  rollbacks: 0,
  diskless: 0,
  changes: 0,
  spare: 0,
  legacy: false,
  forgetful: false,
  twin: false,
  stranger: false,
  join: false,
  moved: false,
  large: false,
  window: 1,
  inFlight: 0,
  start: 'empty',
  grain: 'message',
  disks: 'fast',
  directories: false,
  driver: 'core',
  rebuild: false,
  symmetry: true,
  reduction: true,
};

/** The default model with these changes. Unless they say otherwise, there is one timeout for each term. */
export function modelWith(changes: Partial<ClusterModel>): ClusterModel {
  const model = { ...defaultModel, timeouts: changes.terms ?? defaultModel.terms, ...changes };
  const { twin, stranger, join, moved, start, rollbacks, diskless, changes: commands, spare, legacy } = model;
  const needsDirectories =
    (twin && !stranger) ||
    join ||
    moved ||
    legacy ||
    rollbacks + diskless + commands + spare > 0 ||
    directoryStarts.includes(start);
  return {
    ...model,
    twin: twin || stranger,
    driver: model.window > 1 || model.forgetful ? 'core' : model.driver,
    directories: model.directories || needsDirectories,
    // These distinguish servers by id. For example, a leader transfers its leadership to the first server that is
    // ready.
    symmetry: model.symmetry && !join && model.echoes + model.handovers + commands + spare === 0,
  };
}

/** Whether a server has a second process at the start, or may get one. */
export function hasDuplicateProcess({ twin, start }: ClusterModel): boolean {
  return twin || duplicateStarts.includes(start);
}

/** How many voters may lose their directories, or their slots to a duplicate process. */
export function lossesIn({ wipes, rollbacks, twin, stranger, start }: ClusterModel): number {
  return wipes + rollbacks + Number(twin && !stranger) + Number(start === 'joining' || start === 'restored');
}

/** Whether empty directories may be a majority twice, and so bootstrap two clusters with different ids. */
export function mayBootstrapTwice(model: ClusterModel): boolean {
  const losses = lossesIn(model);
  return (
    model.directories && !model.legacy && (model.start === 'empty' ? losses > 0 : 2 * losses > model.servers)
  );
}

/** The peer-list hash of a process that belongs to another cluster. */
export const FOREIGN_PEER_LIST = 'foreign';

/** The flags of the command line that give this model. */
export function flagsOf(model: ClusterModel): string[] {
  const usual = modelWith({ terms: model.terms });
  return (Object.keys(defaultModel) as (keyof ClusterModel)[]).flatMap((name) => {
    const value = model[name];
    const flag = name.replace(/[A-Z]/, (letter) => `-${letter.toLowerCase()}`);
    if (value === usual[name] && !['servers', 'terms', 'entries'].includes(name)) return [];
    if (typeof value === 'boolean') return [value ? `--${flag}` : `--no-${flag}`];
    return [`--${flag}`, String(value)];
  });
}

/**
 * The number of a process. The first process of a server has the server's id, its second one that id plus the number
 * of servers.
 */
export type Place = number;

/** The actions that are left, three bits for each kind that the model allows. */
export type Budget = number;

const COUNTER_BITS = 3;
export const COUNT_MAX = 2 ** COUNTER_BITS - 1;

/** The number of counters that fit in a word of 32 bits. */
export const KINDS_MAX = 10;

/** The budget of one action of each kind. */
export type Prices = Readonly<Record<CountedKind, Budget>>;

export function allowedKinds(model: ClusterModel): CountedKind[] {
  return countedKinds.filter((name) => model[name] > 0);
}

/** A kind that the model does not allow costs more than all counters hold. */
export function pricesOf(model: ClusterModel): Prices {
  const allowed = allowedKinds(model);
  if (allowed.length > KINDS_MAX) throw new Error(`a budget counts ${KINDS_MAX} kinds of action at most`);
  const positionOf = (name: CountedKind): number => (model[name] > 0 ? allowed.indexOf(name) : KINDS_MAX);
  return Object.fromEntries(
    countedKinds.map((name) => [name, 1 << (COUNTER_BITS * positionOf(name))]),
  ) as Prices;
}

export function budgetOf(model: ClusterModel): Budget {
  const prices = pricesOf(model);
  return countedKinds.reduce((sum, name) => sum + model[name] * prices[name], 0);
}

/** Affords every action, whatever the model allows. */
export const FULL_BUDGET: Budget = -1;

export function affords(budget: Budget, cost: Budget): boolean {
  return (budget & (cost * COUNT_MAX)) !== 0;
}

/** Whether `budget` has at least as much left of every kind as `other`. */
export function covers(budget: Budget, other: Budget): boolean {
  for (let mine = budget, its = other; its !== 0; mine >>= COUNTER_BITS, its >>= COUNTER_BITS)
    if ((mine & COUNT_MAX) < (its & COUNT_MAX)) return false;
  return true;
}
