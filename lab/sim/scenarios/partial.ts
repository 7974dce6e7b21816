import type { NodeId } from '../../../src/raft/types.js';
import type { Shape } from '../shapes.js';
import type { Scenario } from './scenario.js';
import type { ScenarioWorld } from './stage.js';

/** How long a connected majority may be without a leader. */
const LEADER_WITHIN_MS = 5_000;

/** The servers in random order, with the leader at index `place`. */
function orderOf(stage: ScenarioWorld, leader: NodeId, place: number): NodeId[] {
  const others = stage.some(stage.ids.length - 1, stage.othersThan(leader));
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
  stage: ScenarioWorld,
  shapeOf: (leader: NodeId) => Shape,
  stays: boolean,
  down = 0,
): Promise<void> {
  await stage.commit(stage.ids.length);
  const old = await stage.leader();
  const shape = shapeOf(old);
  const crashed = shape.order.slice(shape.order.length - down);
  for (const id of crashed) stage.crash(id);
  stage.shape(shape);
  const waiting = stage.propose(old);
  const cutAt = stage.nowMs;
  await stage.leader(LEADER_WITHIN_MS);
  await stage.commit(stage.majority);
  stage.expect(
    stage.nowMs - cutAt <= 2 * LEADER_WITHIN_MS,
    'a connected majority commits soon',
    `${stage.nowMs - cutAt} ms`,
  );
  const endsAt = stage.nowMs + stage.random.between(8_000, 30_000);
  const first = await stage.leader(LEADER_WITHIN_MS);
  const term = stage.termOf(first);
  stage.expect(!stays || first === old, 'a leader who reaches a majority stays', `${first} leads`);
  while (stage.nowMs < endsAt) {
    await stage.commit(stage.majority);
    await stage.advanceBetween(200, 1_000);
  }
  const last = await stage.leader(LEADER_WITHIN_MS);
  stage.expect(
    last === first && stage.termOf(last) === term,
    'the new leader stays',
    `${first}, then ${last}`,
  );
  stage.shape(null);
  for (const id of crashed) stage.restore(id);
  await stage.answers([waiting]);
}

/** A majority without the old leader reaches itself; the old leader reaches `over` of it, and the last ones are down. */
function bridged(stage: ScenarioWorld, over: number, down: number): Promise<void> {
  const shapeOf = (leader: NodeId): Shape => {
    return { order: orderOf(stage, leader, 0), leaderAt: null, kind: 'bridges', group: 1, over };
  };
  return serveIn(stage, shapeOf, false, down);
}

/** The old leader is heard or hears in these directions only, given as places in the order; it is at place 0. */
function closing(
  closed: (places: readonly number[]) => [number, number][],
): (stage: ScenarioWorld) => Promise<void> {
  return (stage) =>
    serveIn(
      stage,
      (leader) => {
        const places = stage.ids.filter((place) => place > 0);
        return { order: orderOf(stage, leader, 0), leaderAt: null, kind: 'oneWay', closed: closed(places) };
      },
      false,
    );
}

/** All reach only the server in the middle, which is not the leader. */
async function constrain(stage: ScenarioWorld, isBehind: boolean): Promise<void> {
  await stage.commit(stage.ids.length);
  const old = await stage.leader();
  const [middle = 0] = stage.some(1, stage.othersThan(old));
  if (isBehind) {
    stage.cut(middle);
    const call = await stage.commit(stage.ids.length - 1);
    stage.expect(!stage.holds(middle, call), 'the server in the middle lacks an entry');
  }
  const order = [middle, ...stage.othersThan(middle)];
  stage.shape({ order, leaderAt: null, kind: 'star' });
  stage.rejoin(middle);
  stage.crash(old);
  const { elections } = stage;
  if (isBehind) {
    await stage.advanceBetween(8_000, 30_000);
    stage.expect(stage.elections === elections, 'no server that lacks a committed entry is elected');
  } else stage.expect((await stage.leader(LEADER_WITHIN_MS)) === middle, 'the server in the middle leads');
  stage.shape(null);
  stage.restore(old);
  await stage.leader(LEADER_WITHIN_MS);
  await stage.commit(stage.ids.length);
}

const chain = (stage: ScenarioWorld, place: number) => (leader: NodeId) =>
  ({ order: orderOf(stage, leader, place), leaderAt: null, kind: 'chain' }) as const;
const star = (stage: ScenarioWorld, place: number) => (leader: NodeId) =>
  ({ order: orderOf(stage, leader, place), leaderAt: null, kind: 'star' }) as const;

/** Networks in which not all servers reach each other; the first ones are those of the paper on Omni-Paxos (section 2). */
export const partialConnectivity: readonly Scenario[] = [
  {
    name: 'partial connectivity: quorum loss',
    shows:
      'all servers reach only one follower, so the leader has lost its majority, and that follower is elected',
    setup: { servers: [3, 5, 7] },
    condition: 'shapes',
    play: (stage) => serveIn(stage, star(stage, 1), false),
  },
  {
    name: 'partial connectivity: constrained election',
    shows:
      'the only server that reaches a majority lacks a committed entry: nobody can lead, nothing is lost, and the cluster recovers after healing',
    setup: { servers: [5, 7] },
    condition: 'shapes',
    play: (stage) => constrain(stage, true),
  },
  {
    name: 'partial connectivity: constrained election, nothing missing',
    shows: 'the only server that reaches a majority has all that the others have, and is elected',
    setup: { servers: [5, 7] },
    condition: 'shapes',
    play: (stage) => constrain(stage, false),
  },
  {
    name: 'partial connectivity: chained',
    shows:
      'two servers cannot reach each other, but both reach the third: the leader stays, in its term, and serves',
    setup: { servers: [3] },
    condition: 'shapes',
    play: (stage) => serveIn(stage, chain(stage, 0), true),
  },
  {
    name: 'partial connectivity: chained, five servers',
    shows: 'a leader who is not at the end of a chain of five reaches a majority, and stays',
    setup: { servers: [5] },
    condition: 'shapes',
    play: (stage) => serveIn(stage, chain(stage, stage.random.pick([1, 2, 3])), true),
  },
  {
    name: 'partial connectivity: chained, the leader at the end',
    shows:
      'at the end of a chain of five a leader has lost its majority; one of the three in the middle leads',
    setup: { servers: [5] },
    condition: 'shapes',
    play: (stage) => serveIn(stage, chain(stage, 0), false),
  },
  {
    name: 'partial connectivity: the leader in the middle',
    shows: 'all reach the leader and nobody else: it stays, and serves',
    setup: { servers: [3, 4, 5, 6, 7] },
    condition: 'shapes',
    play: (stage) => serveIn(stage, star(stage, 0), true),
  },
  {
    name: 'partial connectivity: a bridge to the old leader',
    shows:
      'the leader reaches only some of the others, and the rest need these for a majority: there is a leader that commits',
    setup: { servers: [4, 5, 6, 7] },
    condition: 'shapes',
    play: (stage) => bridged(stage, stage.ids.length - stage.majority, 0),
  },
  {
    name: 'partial connectivity: bridges, and one server down',
    shows:
      'the leader reaches only some of the others, and one of them is down: there is a leader that commits',
    setup: { servers: [5, 7] },
    condition: 'shapes',
    play: (stage) => bridged(stage, stage.ids.length - stage.majority - 1, 1),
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
