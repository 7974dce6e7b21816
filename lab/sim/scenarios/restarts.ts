import type { NodeId } from '../../../src/raft/types.js';
import { succeeded, type ScenarioCall } from './calls.js';
import type { Scenario } from './scenario.js';
import type { ScenarioWorld } from './world.js';

/** Ends processes and starts them again on their disks. */
export function restart(world: ScenarioWorld, ...ids: readonly NodeId[]): void {
  world.kill(...ids);
  world.start(...ids);
}

/** Figure 2, "Persistent state": a process may end at any moment, and what was committed stays. */
export const restarts: readonly Scenario[] = [
  {
    name: 'persistence: all restart, then one by one',
    shows: 'the log continues where it was after restarts of all servers, of the leader, and of a follower',
    setup: { servers: [1, 3, 5] },
    async play(world) {
      const all = world.ids.length;
      await world.commit(all);
      restart(world, ...world.ids);
      await world.commit(all);
      restart(world, await world.leader());
      await world.commit(all);

      const leader = await world.leader();
      world.kill(leader);
      if (all > 1) await world.commit(all - 1);
      world.start(leader);
      await world.commit(all);
      const follower = world.random.pick(world.ids);
      world.kill(follower);
      if (all > 1) await world.commit(all - 1);
      world.start(follower);
      await world.commit(all);
    },
  },
  {
    name: 'persistence: majorities take turns',
    shows: 'whichever servers were off and missed entries, nothing that was committed is lost',
    setup: { servers: [5] },
    async play(world) {
      for (let round = 0; round < 5; round += 1) {
        await world.commit(5);
        const order = world.some(5, [...world.ids]);
        const [a = 0, b = 1, c = 2, d = 3, e = 4] = order;
        world.kill(a, b);
        await world.commit(3);
        world.kill(c, d, e);
        world.start(a, b);
        await world.advanceBetween(0, 2_000);
        world.start(c);
        await world.commit(3);
        world.start(d, e);
      }
    },
  },
  {
    name: 'persistence: leader and followers mixed',
    shows: 'a leader cut off with entries of its own, a restarted pair and a late third agree in the end',
    setup: { servers: [3] },
    async play(world) {
      await world.commit(3);
      const leader = await world.leader();
      const [a = 0, b = 0] = world.some(2, world.othersThan(leader));
      world.cut(b);
      await world.commit(2);
      world.kill(leader, a);
      world.rejoin(b);
      world.start(leader);
      await world.commit(2);
      world.start(a);
      await world.commit(3);
    },
  },
];

const FIGURE8_ROUNDS = 300;
const LONG_REORDERING_ROUNDS = 300;
const CHURN_MS = 30_000;

/** Figure 8 again and again: leaders die at bad moments, with entries that only some servers have received. */
async function figure8(world: ScenarioWorld): Promise<void> {
  await world.commit(1);
  for (let round = 0; round < FIGURE8_ROUNDS; round += 1) {
    for (const id of world.ids) if (world.leads(id)) world.propose(id);
    if (world.random.chance(0.1)) await world.advanceBetween(0, 1_000);
    else await world.advanceBetween(0, world.random.pick([2, 10, 30]));
    const leader = world.ids.find((id) => world.leads(id));
    if (leader !== undefined) world.kill(leader);
    const up = world.ids.filter((id) => world.isUp(id));
    if (up.length < world.majority) world.start(world.random.pick(world.othersThan(...up)));
    await world.waitFor(() => world.ids.some((id) => world.leads(id)), 1_500, 2);
  }
  world.start(...world.ids);
  await world.commit(world.ids.length);
}

/** Figure 8 itself, (a) to (d): an entry of an earlier term is on a majority, and yet it is replaced. */
async function figure8StepByStep(world: ScenarioWorld): Promise<void> {
  await world.commit(5);
  const s1 = await world.leader();
  const [s2 = s1, ...others] = world.some(4, world.othersThan(s1));
  world.split([s1, s2], others);
  const old = world.propose(s1);
  await world.until('(a) the entry is on two servers', () => world.holds(s2, old));
  world.kill(s1, s2);

  await world.waitFor(() => others.some((id) => world.asksForVotes(id)), 10_000, 1);
  const s5 = others.find((id) => world.asksForVotes(id)) ?? world.random.pick(others);
  world.mute(s5);
  await world.waitFor(() => world.leads(s5), 1_000, 1);
  world.kill(s5);

  world.rejoin(s5);
  const [s3 = s1, ...s4] = others.filter((id) => id !== s5);
  world.split([s1, s2, s3], [s5, ...s4]);
  world.start(s1, s2);
  const again = await world.leader();
  await world.waitFor(() => world.holds(s3, old), 5_000, 1);
  world.mute(again);
  await world.advance(200);
  world.kill(s1, s2);

  world.rejoin(again);
  world.split();
  world.start(s5);
  await world.commit(3);
  world.start(s1, s2);
  await world.commit(5);
}

/** The same with cut links instead of kills, over a network that loses and reorders. */
async function figure8OnBadNetwork(world: ScenarioWorld): Promise<void> {
  await world.commit(1);
  for (let round = 0; round < LONG_REORDERING_ROUNDS; round += 1) {
    if (round === Math.floor(LONG_REORDERING_ROUNDS / 5)) world.setNetwork('reordering');
    for (const id of world.ids) if (world.leads(id)) world.propose(id);
    if (world.random.chance(0.1)) await world.advanceBetween(0, 500);
    else await world.advanceBetween(0, 13);
    const leader = world.ids.find((id) => world.leads(id) && !world.links.isCutOff(id));
    if (leader !== undefined && world.random.chance(0.5)) world.cut(leader);
    const cut = world.ids.filter((id) => world.links.isCutOff(id));
    if (world.ids.length - cut.length < world.majority) world.rejoin(world.random.pick(cut));
    await world.waitFor(() => world.presentLeader() !== undefined, 1_000);
  }
}

/** Callers that never rest, while servers are cut off, ended and started. */
async function churn(world: ScenarioWorld): Promise<void> {
  await world.leader();
  const calls: ScenarioCall[] = [];
  const endsAt = world.nowMs + CHURN_MS;
  while (world.nowMs < endsAt) {
    if (world.random.chance(0.2)) world.cut(world.random.pick(world.ids));
    if (world.random.chance(0.5)) world.rejoin(world.random.pick(world.ids));
    if (world.random.chance(0.2)) restart(world, world.random.pick(world.ids));
    for (let burst = world.random.between(1, 3); burst > 0; burst -= 1) {
      for (const id of world.ids) if (world.leads(id)) calls.push(world.propose(id));
      await world.advanceBetween(0, 400);
    }
  }
  await world.heal();
  world.expect(calls.some(succeeded), 'some commands succeed');
  for (const call of calls.filter(succeeded)) {
    world.expect(world.indexOf(call) > 0, 'an observed commit stays', call.command);
  }
}

/** The long-running scenarios. */
export const churns: readonly Scenario[] = [
  {
    name: 'persistence: figure 8',
    shows: '300 rounds of leaders that die with entries that some servers hold: nothing committed changes',
    setup: { servers: [3, 5] },
    play: figure8,
  },
  {
    name: 'persistence: figure 8, step by step',
    shows:
      'an entry of an earlier term counts as committed only with one of the current term, however many hold it',
    setup: { servers: [5] },
    play: figure8StepByStep,
  },
  {
    name: 'persistence: agreement on an unreliable network',
    shows: 'bursts of commands are all committed although messages are lost, delayed and duplicated',
    setup: { servers: [3, 5], network: 'unreliable' },
    async play(world) {
      for (let round = 0; round < 20; round += 1) {
        const leader = await world.leader();
        const calls = Array.from({ length: 5 }, () => world.propose(leader));
        await world.commit();
        await world.answers(calls);
      }
      world.setNetwork('reliable');
      await world.commit(world.ids.length);
    },
  },
  {
    name: 'persistence: figure 8 on a network with long reordering',
    shows: '300 rounds of leaders that are cut off while messages arrive seconds late and out of order',
    setup: { servers: [5], network: 'unreliable' },
    play: figure8OnBadNetwork,
  },
  {
    name: 'persistence: churn, reliable network',
    shows: 'while servers are cut off and restarted at random, every observed commit stays',
    setup: { servers: [3, 5] },
    play: churn,
  },
  {
    name: 'persistence: churn, unreliable network',
    shows:
      'every observed commit survives random isolations and restarts while messages are lost, delayed and duplicated',
    setup: { servers: [3, 5], network: 'unreliable' },
    play: churn,
  },
];
