// The faults of the simulator. To add one, add an entry to `definitions`; its type and its validation follow from that.
import type { NodeId } from '../../src/raft/types.js';
import { counted } from '../../src/util/format.js';
import {
  either,
  isBoolean,
  isNull,
  listOf,
  ms,
  objectWith,
  SERVERS_MAX,
  integer,
  type Check,
} from './validators.js';
import {
  cutLinks,
  loseDisk,
  moveServer,
  moveWays,
  onEach,
  restartFailed,
  slowLinks,
  startDiskless,
  startElsewhere,
  type FaultContext,
  type FaultTimes,
  type Target,
} from './faultContext.js';
import type { Prng } from '../kit/prng.js';
import { passesIn, shuffledIds, type Shape } from './shapes.js';

/** Everything that the simulator knows about one kind of fault. */
interface Definition<Members> {
  /** The fault's parameters besides kind and times, each with the validator for plans from a link or a file. */
  readonly members: { readonly [Name in keyof Members]: Check<Members[Name]> };
  /** Generates random parameters. A fault without this function occurs only under a condition: see conditions.ts. */
  readonly generate?: (random: Prng, servers: number) => NoInfer<Members>;
  /** Called before the run, for a fault that needs something from the time before it begins. */
  readonly prepare?: (context: FaultContext, fault: Members & FaultTimes) => void;
  /**
   * Begins the fault, and returns the function that ends it. Faults overlap freely: an end undoes only what its own
   * beginning did, and nothing when that is already undone. `healAll` ends all faults without these functions.
   */
  readonly begin: (context: FaultContext, fault: Members & FaultTimes) => () => void;
  /** A few words for the Raft page. */
  readonly describe: (fault: Members) => string;
}

/** Lets the compiler find the type of the members from their checks. */
function define<Members extends object>(definition: Definition<Members>): Definition<Members> {
  return definition;
}

const serverId = integer(0, SERVERS_MAX - 1);
const serverIds = listOf(serverId);
const target = either(serverId, (value) => value === 'leader');
const targets = listOf(target);
const serverIdOrNull = either(serverId, isNull);
const msOrNull = either(ms, isNull);
const places = { order: serverIds, leaderAt: serverIdOrNull };
/** A list that is not a pair closes no direction, and does no harm. */
const directions = listOf(serverIds) as Check<readonly (readonly [from: number, to: number])[]>;

const moveWay = (value: unknown): value is (typeof moveWays)[number] => moveWays.some((way) => way === value);

/**
 * Plans are generated from the kinds with `generate`, in this order: adding or reordering one changes every seed's
 * plan.
 */
const definitions = {
  crash: define({
    members: { targets },
    generate: randomTargets,
    begin: (context, { targets }) =>
      onEach(context, targets, (server) => {
        server.process?.node.crash();
        return () => server.process?.node.restore();
      }),
    describe: ({ targets }) => `crash of ${namesOf(targets)}`,
  }),

  /** The connections from these servers break once, although both ends are healthy. */
  reset: define({
    members: { targets },
    begin: (context, { targets }) =>
      onEach(context, targets, (server) => {
        context.network.closeConnections(server);
        return () => undefined;
      }),
    describe: ({ targets }) => `the connections of ${namesOf(targets)} break once`,
  }),

  kill: define({
    members: { targets },
    generate: randomTargets,
    begin: (context, { targets }) =>
      onEach(context, targets, (server) => {
        server.kill();
        return () => server.start();
      }),
    describe: ({ targets }) => `the process of ${namesOf(targets)} is killed`,
  }),

  pause: define({
    members: { targets },
    generate: randomTargets,
    begin: (context, { targets }) =>
      onEach(context, targets, (server) => {
        const { process } = server;
        server.pause();
        return () => {
          if (server.process === process) server.resume();
        };
      }),
    describe: ({ targets }) => `the process of ${namesOf(targets)} is paused`,
  }),

  diskFailure: define({
    members: { targets },
    generate: randomTargets,
    begin: (context, { targets }) =>
      onEach(context, targets, (server) => {
        server.disk.breakDown();
        return () => restartFailed(server);
      }),
    describe: ({ targets }) => `the disk of ${namesOf(targets)} fails`,
  }),

  slowDisk: define({
    members: { targets, extraMs: ms },
    generate: (random, servers) => ({ ...randomTargets(random, servers), extraMs: random.between(10, 1000) }),
    begin: (context, { targets, extraMs }) =>
      onEach(context, targets, (server) => {
        server.disk.slownessMs += extraMs;
        return () => (server.disk.slownessMs -= extraMs);
      }),
    describe: ({ targets, extraMs }) => `the disk of ${namesOf(targets)} is slower by ${extraMs} ms`,
  }),

  /** No message passes between a server of `side` and one that is not in it. */
  partition: define({
    members: { side: serverIds },
    generate: (random, servers) => ({ side: randomSide(random, servers) }),
    begin: (context, { side }) => cutLinks(context, (from, to) => side.includes(from) !== side.includes(to)),
    describe: ({ side }) => `${namesOf(side)} and the others do not reach each other`,
  }),

  /** Two sides that reach each other through one server only. */
  bridge: define({
    members: { side: serverIds, over: serverId },
    generate: (random, servers) => ({
      side: randomSide(random, servers),
      over: random.between(0, servers - 1),
    }),
    begin: (context, { side, over }) =>
      cutLinks(
        context,
        (from, to) => from !== over && to !== over && side.includes(from) !== side.includes(to),
      ),
    describe: ({ side, over }) =>
      `${namesOf(side)} and the others reach each other only through server ${over}`,
  }),

  isolate: define({
    members: { targets },
    generate: randomTargets,
    begin: (context, { targets }) =>
      onEach(context, targets, ({ id }) => cutLinks(context, (from, to) => from === id || to === id)),
    describe: ({ targets }) => `${namesOf(targets)} is cut off`,
  }),

  deafen: define({
    members: { targets },
    generate: randomTargets,
    begin: (context, { targets }) =>
      onEach(context, targets, ({ id }) => cutLinks(context, (_, to) => to === id)),
    describe: ({ targets }) => `nothing reaches ${namesOf(targets)}`,
  }),

  mute: define({
    members: { targets },
    generate: randomTargets,
    begin: (context, { targets }) =>
      onEach(context, targets, ({ id }) => cutLinks(context, (from) => from === id)),
    describe: ({ targets }) => `nothing comes from ${namesOf(targets)}`,
  }),

  slowLinks: define({
    members: { targets, extraMs: ms },
    generate: (random, servers) => ({ ...randomTargets(random, servers), extraMs: random.between(50, 3000) }),
    begin: (context, { targets, extraMs }) =>
      onEach(context, targets, ({ id }) => slowLinks(context, id, extraMs)),
    describe: ({ targets, extraMs }) => `the links of ${namesOf(targets)} are slower by ${extraMs} ms`,
  }),

  // The next five are the partial partitions of shapes.ts.
  chain: define({
    members: places,
    begin: (context, fault) => cutToShape(context, { ...fault, kind: 'chain' }),
    describe: ({ order }) => `servers reach only their neighbours, in a chain ${order.join('–')}`,
  }),

  ring: define({
    members: places,
    begin: (context, fault) => cutToShape(context, { ...fault, kind: 'ring' }),
    describe: ({ order }) => `servers reach only their neighbours, in a ring ${order.join('–')}`,
  }),

  star: define({
    members: places,
    begin: (context, fault) => cutToShape(context, { ...fault, kind: 'star' }),
    describe: () => 'all servers reach one of them, and nobody else',
  }),

  bridges: define({
    members: { ...places, group: serverId, over: serverId },
    begin: (context, fault) => cutToShape(context, { ...fault, kind: 'bridges' }),
    describe: ({ over }) => `two groups reach each other only through ${counted(over, 'server')}`,
  }),

  oneWay: define({
    members: { ...places, closed: directions },
    begin: (context, fault) => cutToShape(context, { ...fault, kind: 'oneWay' }),
    describe: () => 'some links pass messages in one direction only',
  }),

  /** The process is killed, and comes back on an empty disk. */
  wipe: define({
    members: { targets },
    begin: (context, fault) => onEach(context, fault.targets, (server) => loseDisk(context, fault, server)),
    describe: ({ targets }) => `the disk of ${namesOf(targets)} is replaced by an empty one`,
  }),

  /** The process is killed, and runs without its data directory until the fault ends. */
  diskless: define({
    members: { targets },
    begin: (context, { targets }) => onEach(context, targets, (server) => startDiskless(context, server)),
    describe: ({ targets }) => `${namesOf(targets)} is restarted without its data directory`,
  }),

  /** The process is killed, and comes back on its disk as it was `agoMs` earlier. */
  rollback: define({
    members: { targets, agoMs: ms },
    prepare: (context, fault) => context.copyDisksAt(fault.atMs - fault.agoMs, fault),
    begin: (context, fault) => onEach(context, fault.targets, (server) => loseDisk(context, fault, server)),
    describe: ({ targets, agoMs }) => `the disk of ${namesOf(targets)} is rolled back by ${agoMs} ms`,
  }),

  /**
   * A duplicate process. The machine is unreachable, and the server is started elsewhere on an empty disk. After
   * `awayMs` the old process is reachable again, and the `misled` servers are routed to it instead of the new one. In
   * the end all are routed to the new one, or (`isOldKept`) the old process is restarted and the new one is killed.
   */
  twin: define({
    members: { targets, awayMs: ms, misled: serverIds, isOldKept: isBoolean },
    begin: (context, fault) =>
      onEach(context, fault.targets, (server) => startElsewhere(context, fault, server)),
    describe: ({ targets }) =>
      `${namesOf(targets)} is unreachable, and is started elsewhere on an empty disk`,
  }),

  /** Until they are restarted, the other servers keep the old peer list, and so use the old address. */
  move: define({
    members: { targets, way: moveWay, joins: isBoolean, order: serverIds, everyMs: ms },
    begin: (context, fault) => onEach(context, fault.targets, (server) => moveServer(context, fault, server)),
    describe: ({ targets }) => `${namesOf(targets)} moves to another address, and the others are restarted`,
  }),

  /** A leadership transfer to the server `to`, or to any server. The old leader may be killed a little later. */
  handOver: define({
    members: { to: serverIdOrNull, killAfterMs: msOrNull },
    begin: (context, { to, killAfterMs }) =>
      onEach(context, ['leader'], (server) => {
        const { process } = server;
        process?.host.perform(() => process.node.handOver(to ?? undefined));
        if (killAfterMs === null) return () => undefined;
        context.after(killAfterMs, () => server.kill());
        return () => server.start();
      }),
    describe: ({ killAfterMs }) =>
      `the leader transfers its leadership${killAfterMs === null ? '' : ', and is killed'}`,
  }),

  /** The process is killed, and restarts with the older or the newer version. */
  changeProgram: define({
    members: { targets, isOlder: isBoolean },
    begin: (context, { targets, isOlder }) =>
      onEach(context, targets, (server) => {
        server.kill();
        server.isOlder = isOlder;
        return () => server.start();
      }),
    describe: ({ targets, isOlder }) =>
      `${namesOf(targets)} starts with the ${isOlder ? 'older' : 'newer'} version`,
  }),

  // The next three are membership changes; see `Operator`. A number selects among the servers that qualify.
  addMember: define({
    members: { choice: serverId, startAfterMs: msOrNull, isOldKept: isBoolean },
    begin: ({ operator }, { choice, startAfterMs, isOldKept }) =>
      operator.add(choice, startAfterMs, isOldKept),
    describe: ({ startAfterMs }) => `a server is added${startAfterMs === null ? ', but not started' : ''}`,
  }),

  moveMember: define({
    members: { target },
    begin: ({ operator }, { target }) => operator.move(target),
    describe: ({ target }) => `${target === 'leader' ? 'the leader' : 'a member'} gets another address`,
  }),

  removeMember: define({
    members: { target, isStopped: isBoolean },
    begin: ({ operator }, { target, isStopped }) => operator.remove(target, isStopped),
    describe: ({ target }) => `${target === 'leader' ? 'the leader' : 'a member'} is removed`,
  }),
};

export type FaultKind = keyof typeof definitions;

type MembersOf<Kind extends FaultKind> = Readonly<Parameters<(typeof definitions)[Kind]['describe']>[0]>;

export type Fault = {
  [Kind in FaultKind]: FaultTimes & { readonly kind: Kind } & MembersOf<Kind>;
}[FaultKind];

const faultKinds = Object.keys(definitions) as readonly FaultKind[];

/** The kinds that any plan may have. */
export const basicFaultKinds = faultKinds.filter((kind) => definitions[kind].generate !== undefined);

export function definitionOfFault({
  kind,
}: Fault): Pick<Definition<Fault>, 'prepare' | 'begin' | 'describe'> {
  // The compiler cannot see that each definition is listed under the kind of its own faults.
  return definitions[kind] as unknown as Definition<Fault>;
}

/** A fault in a few words, for display. */
export function describeFault(fault: Fault): string {
  return definitionOfFault(fault).describe(fault);
}

/** @param kind one of {@link basicFaultKinds} */
export function generateFault(random: Prng, servers: number, kind: FaultKind, times: FaultTimes): Fault {
  const { generate } = definitions[kind];
  if (generate === undefined)
    throw new Error(`the fault ${kind} has no generator: only a condition generates it`);
  return { ...times, kind, ...generate(random, servers) } as Fault;
}

export function isFault(value: unknown): value is Fault {
  const given = (value as { readonly kind?: unknown } | null | undefined)?.kind;
  const kind = faultKinds.find((each) => each === given);
  return kind !== undefined && objectWith({ atMs: ms, forMs: ms, ...definitions[kind].members })(value);
}

/** Mostly one server, often the leader; sometimes several at once, or all. */
function randomTargets(random: Prng, servers: number): { targets: Target[] } {
  if (random.chance(0.4)) return { targets: ['leader'] };
  const count = random.chance(0.75) ? 1 : random.between(1, servers);
  return { targets: shuffledIds(random, servers).slice(0, count) };
}

function randomSide(random: Prng, servers: number): NodeId[] {
  return shuffledIds(random, servers).slice(0, random.between(1, Math.max(1, servers - 1)));
}

function cutToShape(context: FaultContext, shape: Shape): () => void {
  const passes = passesIn(shape, context.currentLeader()?.id);
  return cutLinks(context, (from, to) => !passes(from, to));
}

function namesOf(targets: readonly Target[]): string {
  if (targets.length === 1 && targets[0] === 'leader') return 'the leader';
  const ids = targets.filter((target) => target !== 'leader');
  return `${ids.length === 1 ? 'server' : 'servers'} ${ids.sort((a, b) => a - b).join(', ')}`;
}
