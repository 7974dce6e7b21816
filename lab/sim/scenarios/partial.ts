import type { NodeId } from '../../../src/raft/types.js';
import type { Shape } from '../shapes.js';
import type { Scenario } from './scenario.js';
import type { ScenarioWorld } from './world.js';

/** How long a connected majority may be without a leader. */
const LEADER_WITHIN_MS = 5_000;

/** The servers in random order, with the leader at index `place`. */
function orderOf(world: ScenarioWorld, leader: NodeId, place: number): NodeId[] {
  const others = world.some(world.ids.length - 1, world.othersThan(leader));
  return [...others.slice(0, place), leader, ...others.slice(place)];
}

/**
 * Applies a partial partition around the current leader, at which a call is waiting. Within the deadline, a leader that
 * reaches a majority must commit, and must continue to do so for a random time. After healing, the call must be
 * answered.
 *
 * @param stays the old leader still reaches a majority, and must not be replaced
 */
async function serveIn(
  world: ScenarioWorld,
  shapeOf: (leader: NodeId) => Shape,
  stays: boolean,
  down = 0,
): Promise<void> {
  await world.commit(world.ids.length);
  const old = await world.leader();
  const shape = shapeOf(old);
  const crashed = shape.order.slice(shape.order.length - down);
  for (const id of crashed) world.crash(id);
  world.shape(shape);
  const waiting = world.propose(old);
  const cutAt = world.nowMs;
  await world.leader(LEADER_WITHIN_MS);
  await world.commit(world.majority);
  world.expect(
    world.nowMs - cutAt <= 2 * LEADER_WITHIN_MS,
    'a connected majority commits soon',
    `${world.nowMs - cutAt} ms`,
  );
  const endsAt = world.nowMs + world.random.between(8_000, 30_000);
  const first = await world.leader(LEADER_WITHIN_MS);
  const term = world.termOf(first);
  world.expect(!stays || first === old, 'a leader who reaches a majority stays', `${first} leads`);
  while (world.nowMs < endsAt) {
    await world.commit(world.majority);
    await world.advanceBetween(200, 1_000);
  }
  const last = await world.leader(LEADER_WITHIN_MS);
  world.expect(
    last === first && world.termOf(last) === term,
    'the new leader stays',
    `${first}, then ${last}`,
  );
  world.shape(null);
  for (const id of crashed) world.restore(id);
  await world.answers([waiting]);
}

/** A majority without the old leader reaches itself; the old leader reaches `over` of it, and the last ones are down. */
function bridged(world: ScenarioWorld, over: number, down: number): Promise<void> {
  const shapeOf = (leader: NodeId): Shape => {
    return { order: orderOf(world, leader, 0), leaderAt: null, kind: 'bridges', group: 1, over };
  };
  return serveIn(world, shapeOf, false, down);
}

/** The old leader is heard or hears in these directions only, given as places in the order; it is at place 0. */
function closing(
  closed: (places: readonly number[]) => [number, number][],
): (world: ScenarioWorld) => Promise<void> {
  return (world) =>
    serveIn(
      world,
      (leader) => {
        const places = world.ids.filter((place) => place > 0);
        return { order: orderOf(world, leader, 0), leaderAt: null, kind: 'oneWay', closed: closed(places) };
      },
      false,
    );
}

/** All reach only the server in the middle, which is not the leader. */
async function constrain(world: ScenarioWorld, isBehind: boolean): Promise<void> {
  await world.commit(world.ids.length);
  const old = await world.leader();
  const [middle = 0] = world.some(1, world.othersThan(old));
  if (isBehind) {
    world.cut(middle);
    const call = await world.commit(world.ids.length - 1);
    world.expect(!world.holds(middle, call), 'the server in the middle lacks an entry');
  }
  const order = [middle, ...world.othersThan(middle)];
  world.shape({ order, leaderAt: null, kind: 'star' });
  world.rejoin(middle);
  world.crash(old);
  const { elections } = world;
  if (isBehind) {
    await world.advanceBetween(8_000, 30_000);
    world.expect(world.elections === elections, 'no server that lacks a committed entry is elected');
  } else world.expect((await world.leader(LEADER_WITHIN_MS)) === middle, 'the server in the middle leads');
  world.shape(null);
  world.restore(old);
  await world.leader(LEADER_WITHIN_MS);
  await world.commit(world.ids.length);
}

const chain = (world: ScenarioWorld, place: number) => (leader: NodeId) =>
  ({ order: orderOf(world, leader, place), leaderAt: null, kind: 'chain' }) as const;
const star = (world: ScenarioWorld, place: number) => (leader: NodeId) =>
  ({ order: orderOf(world, leader, place), leaderAt: null, kind: 'star' }) as const;

/** Networks in which not all servers reach each other; the first ones are those of the paper on Omni-Paxos (section 2). */
export const partialConnectivity: readonly Scenario[] = [
  {
    name: 'partial connectivity: quorum loss',
    shows:
      'all servers reach only one follower, so the leader has lost its majority, and that follower is elected',
    setup: { servers: [3, 5, 7] },
    condition: 'shapes',
    play: (world) => serveIn(world, star(world, 1), false),
  },
  {
    name: 'partial connectivity: constrained election',
    shows:
      'the only server that reaches a majority lacks a committed entry: nobody can lead, nothing is lost, and the cluster recovers after healing',
    setup: { servers: [5, 7] },
    condition: 'shapes',
    play: (world) => constrain(world, true),
  },
  {
    name: 'partial connectivity: constrained election, nothing missing',
    shows: 'the only server that reaches a majority has all that the others have, and is elected',
    setup: { servers: [5, 7] },
    condition: 'shapes',
    play: (world) => constrain(world, false),
  },
  {
    name: 'partial connectivity: chained',
    shows:
      'two servers cannot reach each other, but both reach the third: the leader stays, in its term, and serves',
    setup: { servers: [3] },
    condition: 'shapes',
    play: (world) => serveIn(world, chain(world, 0), true),
  },
  {
    name: 'partial connectivity: chained, five servers',
    shows: 'a leader who is not at the end of a chain of five reaches a majority, and stays',
    setup: { servers: [5] },
    condition: 'shapes',
    play: (world) => serveIn(world, chain(world, world.random.pick([1, 2, 3])), true),
  },
  {
    name: 'partial connectivity: chained, the leader at the end',
    shows:
      'at the end of a chain of five a leader has lost its majority; one of the three in the middle leads',
    setup: { servers: [5] },
    condition: 'shapes',
    play: (world) => serveIn(world, chain(world, 0), false),
  },
  {
    name: 'partial connectivity: the leader in the middle',
    shows: 'all reach the leader and nobody else: it stays, and serves',
    setup: { servers: [3, 4, 5, 6, 7] },
    condition: 'shapes',
    play: (world) => serveIn(world, star(world, 0), true),
  },
  {
    name: 'partial connectivity: a bridge to the old leader',
    shows:
      'the leader reaches only some of the others, and the rest need these for a majority: there is a leader that commits',
    setup: { servers: [4, 5, 6, 7] },
    condition: 'shapes',
    play: (world) => bridged(world, world.ids.length - world.majority, 0),
  },
  {
    name: 'partial connectivity: bridges, and one server down',
    shows:
      'the leader reaches only some of the others, and one of them is down: there is a leader that commits',
    setup: { servers: [5, 7] },
    condition: 'shapes',
    play: (world) => bridged(world, world.ids.length - world.majority - 1, 1),
  },
  {
    name: 'partial connectivity: a leader who hears nobody',
    shows: 'all hear the leader and it hears nobody: another one leads',
    setup: { servers: [3, 5, 7] },
    condition: 'shapes',
    play: closing((others) => others.map((from) => [from, 0])),
  },
  {
    name: 'partial connectivity: a leader who hears one of many',
    shows: 'all hear the leader and it hears one of them, which is not a majority: another one leads',
    setup: { servers: [4, 5, 7] },
    condition: 'shapes',
    play: closing((others) => others.slice(1).map((from) => [from, 0])),
  },
  {
    name: 'partial connectivity: a leader whom nobody hears',
    shows: 'the leader hears all and nobody hears it: another one leads',
    setup: { servers: [3, 5, 7] },
    condition: 'shapes',
    play: closing((others) => others.map((to) => [0, to])),
  },
];
