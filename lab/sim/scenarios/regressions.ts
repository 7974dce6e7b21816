import type { NodeId, RequestMessage } from '../../../src/raft/types.js';
import type { Prng } from '../../kit/prng.js';
import type { Scenario } from './scenario.js';
import { succeeded, type ScenarioCall } from './calls.js';
import type { ScenarioWorld } from './world.js';

/** Whether a read shows the update of a call. */
function shows({ outcome }: ScenarioCall, { command }: ScenarioCall): boolean {
  const { name } = JSON.parse(command) as { readonly name: string };
  return outcome?.kind === 'read' && outcome.files.has(name);
}

/** A request of a random type that no server has sent. */
function forged(random: Prng, term: number, from: NodeId, to: NodeId): RequestMessage {
  const addressed = { from, to, term };
  const log = { lastLogIndex: random.pick([0, 1_000]), lastLogTerm: random.pick([0, term - 1]) };
  return random.pick<RequestMessage>([
    { type: 'preVote', ...addressed, ...log },
    { type: 'requestVote', ...addressed, ...log },
    {
      type: 'appendEntries',
      ...addressed,
      prevLogIndex: 0,
      prevLogTerm: 0,
      entries: [],
      leaderCommit: 0,
      hasQuorum: true,
      sequence: 1,
      readRound: random.pick([0, 1]),
    },
  ]);
}

/** Forged terms hit the servers between commands; the cluster must keep working. */
async function forgeTerms(world: ScenarioWorld, terms: readonly number[]): Promise<void> {
  await world.commit(world.ids.length);
  for (const term of terms) {
    for (let count = world.random.between(1, 10); count > 0; count -= 1) {
      const [from = 0, to = 0] = world.some(2);
      world.forge(forged(world.random, term, from, to));
      await world.advanceBetween(0, 300);
    }
    await world.commit(world.ids.length);
  }
}

/** Bugs that were found in other implementations or in their checkers, with the issue number if there is one. */
export const regressions: readonly Scenario[] = [
  {
    name: 'regression: a deposed leader reads locally',
    shows: 'a leader that was replaced without knowing answers no read from its own state (etcd #741)',
    setup: { servers: [3, 5] },
    async play(world) {
      await world.commit(world.ids.length);
      const old = await world.leader();
      world.cut(old);
      const early = world.read(old);
      const fresh = await world.commit();
      const late = world.read(old);
      await world.advanceBetween(100, 3_000);
      world.expect(early.outcome === null && late.outcome === null, 'a deposed leader answers no read');
      world.rejoin(old);
      await world.answers([early, late]);
      world.expect(!succeeded(late) || shows(late, fresh), 'no read is stale');
    },
  },
  {
    name: 'regression: a read before the first commit of a term',
    shows:
      'a new leader, which does not know yet what is committed, lets reads wait until it does (etcd #7331)',
    setup: { servers: [3, 5] },
    async play(world) {
      for (let round = 0; round < 5; round += 1) {
        const old = await world.leader();
        const written = world.propose(old);
        await world.waitFor(() => written.outcome !== null, 10_000, 1);
        world.kill(...world.random.pick([world.ids, [old]]));
        world.start(...world.othersThan(old));
        await world.waitFor(() => world.presentLeader() !== undefined, 10_000, 1);
        const leader = await world.leader();
        if (world.random.chance(0.5)) world.cut(leader);
        const read = world.read(leader);
        await world.advanceBetween(0, 100);
        world.rejoin(leader);
        world.start(old);
        await world.answers([read]);
        world.expect(
          !succeeded(read) || !succeeded(written) || shows(read, written),
          'a read shows what was acknowledged before',
        );
      }
    },
  },
  {
    name: 'regression: a stale read after a process pause',
    shows:
      'a leader that was replaced while it was paused answers no read from its stale state (etcd #20418)',
    setup: { servers: [3, 5] },
    async play(world) {
      for (let round = 0; round < 5; round += 1) {
        await world.commit(world.ids.length);
        const old = await world.leader();
        const reads = [world.read(old)];
        await world.advanceBetween(0, 30);
        world.pause(old);
        reads.push(world.read(old));
        const fresh = await world.commit(world.ids.length - 1);
        const afterwards = world.read(old);
        world.resume(old);
        const last = world.read(old);
        await world.answers([...reads, afterwards, last]);
        for (const read of [afterwards, last]) {
          world.expect(!succeeded(read) || shows(read, fresh), 'no read is stale');
        }
      }
    },
  },
  {
    name: 'regression: servers that take turns',
    shows: 'a leader and a follower that never run at the same time are a majority: messages wait for them',
    setup: { servers: [3] },
    async play(world) {
      await world.commit(world.ids.length);
      const leader = await world.leader();
      const [first = 0, second = 0] = world.othersThan(leader);
      world.pause(first);
      world.pause(second);
      await world.advance(1);
      const read = world.read(leader);
      for (let turn = 0; turn < 10 && !succeeded(read); turn += 1) {
        await world.advance(30);
        world.pause(leader);
        world.resume(first);
        await world.advance(30);
        world.pause(first);
        world.resume(leader);
      }
      world.expect(succeeded(read), 'the read is answered');
      world.resume(first);
      world.resume(second);
    },
  },
  {
    name: 'regression: an acknowledged write is lost in a crash',
    shows:
      'acknowledged writes survive if all servers are killed right afterwards, on slow disks (etcd #14370)',
    setup: { servers: [1, 3, 5], disk: { writeMinMs: 0, writeMaxMs: 150 } },
    async play(world) {
      const acknowledged: ScenarioCall[] = [];
      for (let round = 0; round < 5; round += 1) {
        const leader = await world.leader();
        const calls = Array.from({ length: world.random.between(1, 20) }, () => world.propose(leader));
        await world.waitFor(() => calls.some(succeeded), 10_000, 1);
        await world.advanceBetween(0, 20);
        acknowledged.push(...calls.filter(succeeded));
        world.kill(...world.ids);
        world.start(...world.ids);
        const read = await world.readFromLeader();
        for (const call of acknowledged) world.expect(shows(read, call), 'what was acknowledged is there');
      }
    },
  },
  {
    name: 'regression: forged terms near 2^31',
    shows: 'messages with terms around 2^31 and 2^32 neither stop the cluster nor lose anything',
    setup: { servers: [3, 5] },
    play: (world) =>
      forgeTerms(world, [2 ** 31 - 1, 2 ** 31, 2 ** 31 + 1, 2 ** 32 - 1, 2 ** 32, 2 ** 32 + 1]),
  },
  {
    name: 'regression: forged terms near 2^53',
    shows: 'messages with a term so high that no later election is possible are ignored',
    setup: { servers: [3, 5] },
    async play(world) {
      await forgeTerms(world, [2 ** 52, 2 ** 53 - 2, 2 ** 53 - 1, 2 ** 53, Number.MAX_VALUE]);
      for (const id of world.ids) {
        world.expect(
          world.termOf(id) < 2 ** 31,
          'no server adopts an absurdly high term',
          `${world.termOf(id)}`,
        );
      }
    },
  },
  {
    name: 'regression: a wiped server rejoins',
    shows: 'a server that lost its disk is caught up by the leader, which remains leader',
    setup: { servers: [3, 5], voteDelayTicks: 120 },
    async play(world) {
      for (let count = world.random.between(1, 50); count > 0; count -= 1) await world.commit();
      const last = await world.commit(world.ids.length);
      await world.advance(1_000);
      const leader = await world.leader();
      const term = world.termOf(leader);
      const wiped = world.random.pick(world.othersThan(leader));
      world.kill(wiped);
      world.wipe(wiped);
      await world.advanceBetween(0, 5_000);
      world.start(wiped);
      await world.until(
        'the wiped server catches up',
        () => world.hasApplied(wiped, world.indexOf(last)),
        5_000,
      );
      await world.commit(world.ids.length);
      await world.advanceBetween(0, 3_000);
      world.expect((await world.leader()) === leader, 'the leader stays');
      world.expect(world.termOf(leader) === term, 'the term stays');
    },
  },
];
