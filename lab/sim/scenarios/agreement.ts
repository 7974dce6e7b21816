import { succeeded, type ScenarioCall } from './calls.js';
import type { Scenario } from './scenario.js';
import type { ScenarioWorld } from './world.js';

/** Section 5.3: commands are committed if and only if a majority is connected. */
export const agreement: readonly Scenario[] = [
  {
    name: 'agreement: basic',
    shows: 'commands, one after another, are applied by all servers in that order',
    setup: { servers: [1, 2, 3, 4, 5, 6, 7] },
    async play(world) {
      const commands: string[] = [];
      for (let count = world.random.between(3, 10); count > 0; count -= 1) {
        world.expect(world.committed.length === commands.length, 'only proposed commands are committed');
        commands.push((await world.commit(world.ids.length)).command);
      }
      world.expect(world.committed.join() === commands.join(), 'the order is that of the calls');
    },
  },
  {
    name: 'agreement: each command is sent once to each peer',
    shows:
      'on a network that loses nothing the leader sends every command, of up to 5,000 bytes, exactly once to each peer',
    setup: { servers: [2, 3, 5, 7] },
    async play(world) {
      await world.commit(world.ids.length);
      const leader = await world.leader();
      const calls: ScenarioCall[] = [];
      for (let count = 0; count < 10; count += 1) {
        calls.push(world.propose(leader, 'x'.repeat(world.random.between(0, 5_000))));
        if (world.random.chance(0.5)) await world.answers(calls);
      }
      await world.until('all servers apply all commands', () =>
        calls.every((call) => world.appliedBy(call) === world.ids.length),
      );
      for (const { command } of calls) {
        for (const peer of world.othersThan(leader)) {
          const copies = world.traffic.copiesOf(command, peer);
          world.expect(copies === 1, 'each command is sent once', `${copies} times to server ${peer}`);
        }
      }
    },
  },
  {
    name: 'agreement: followers fail one after another',
    shows: 'commands are committed for as long as a majority is left, and none afterwards',
    setup: { servers: [3, 5, 7] },
    async play(world) {
      await world.commit(world.ids.length);
      const leader = await world.leader();
      const followers = world.some(world.ids.length, world.othersThan(leader));
      for (let left = world.ids.length - 1; left >= world.majority; left -= 1) {
        world.cut(...followers.splice(0, 1));
        await world.commit(left);
        world.expect((await world.leader()) === leader, 'the leader stays');
      }
      world.cut(...followers.splice(0, 1));
      const call = world.propose(leader);
      await world.advanceBetween(2_000, 10_000);
      world.expect(call.outcome === null, 'nobody is answered without a majority');
      world.expect(world.indexOf(call) === 0, 'nothing is committed without a majority');
    },
  },
  {
    name: 'agreement: leaders fail one after another',
    shows: 'each lost leader is replaced for as long as a majority is left, and then nothing is committed',
    setup: { servers: [3, 5, 7] },
    async play(world) {
      await world.commit(world.ids.length);
      for (let left = world.ids.length - 1; left >= world.majority; left -= 1) {
        world.cut(await world.leader());
        await world.commit(left);
      }
      world.cut(await world.leader());
      const calls = world.ids.map((id) => world.propose(id));
      await world.advanceBetween(2_000, 10_000);
      world.expect(!calls.some(succeeded), 'nobody succeeds without a majority');
      world.expect(
        calls.every((call) => world.indexOf(call) === 0),
        'nothing is committed without a majority',
      );
    },
  },
  {
    name: 'agreement: a reconnected follower catches up',
    shows: 'what was committed without a follower reaches it when it rejoins',
    setup: { servers: [3, 5, 7] },
    async play(world) {
      await world.commit(world.ids.length);
      const follower = world.random.pick(world.othersThan(await world.leader()));
      world.cut(follower);
      for (let count = world.random.between(1, 20); count > 0; count -= 1) await world.commit();
      await world.advanceBetween(0, 5_000);
      const last = await world.commit(world.ids.length - 1);
      world.expect(!world.hasApplied(follower, world.indexOf(last)), 'nothing passes a cut link');
      world.rejoin(follower);
      await world.until('the follower catches up', () => world.appliedBy(last) === world.ids.length, 5_000);
      await world.commit(world.ids.length);
    },
  },
  {
    name: 'agreement: no commit with three of five cut off',
    shows:
      'a leader with one follower of four keeps its callers waiting; after rejoining the cluster continues',
    setup: { servers: [5] },
    async play(world) {
      await world.commit(5);
      const leader = await world.leader();
      const cut = world.some(3, world.othersThan(leader));
      world.cut(...cut);
      const calls = Array.from({ length: world.random.between(1, 10) }, () => world.propose(leader));
      await world.advanceBetween(2_000, 10_000);
      world.expect(
        calls.every((call) => call.outcome === null && world.indexOf(call) === 0),
        'nothing is committed, and nobody answered, without a majority',
      );
      world.rejoin(...cut);
      await world.answers(calls);
      await world.commit(5);
    },
  },
  {
    name: 'agreement: concurrent starts in one term',
    shows: 'commands that reach a leader at the same moment all get entries of their own, in its term',
    setup: { servers: [1, 3, 4, 5] },
    async play(world) {
      const leader = await world.leader();
      const term = world.termOf(leader);
      const calls = Array.from({ length: world.random.between(2, 20) }, () => world.propose(leader));
      await world.answers(calls);
      world.expect(world.termOf(leader) === term, 'the term stays');
      world.expect(calls.every(succeeded), 'all succeed');
      const places = new Set(calls.map((call) => world.indexOf(call)));
      world.expect(places.size === calls.length && !places.has(0), 'each command has its own log index');
    },
  },
];

const CONFLICTS = 50;
/** One probe for each conflicting term, and a few more for requests that crossed. */
const REJECTIONS_MAX = 20;

function proposeMany(world: ScenarioWorld, leader: number, count: number): ScenarioCall[] {
  return Array.from({ length: count }, () => world.propose(leader));
}

/** Figure 7: logs that have diverged become equal again, without a long search. */
export const conflicts: readonly Scenario[] = [
  {
    name: "agreement: an old leader's uncommitted entries are replaced",
    shows:
      'entries that only an isolated leader holds are discarded when it rejoins, and their calls do not succeed',
    setup: { servers: [3, 5] },
    async play(world) {
      await world.commit(world.ids.length);
      const first = await world.leader();
      world.cut(first);
      const lost = proposeMany(world, first, world.random.between(1, 5));
      const second = await world.leader();
      await world.commit(world.majority);
      world.cut(second);
      world.rejoin(first);
      await world.commit(world.majority);
      world.rejoin(second);
      await world.commit(world.ids.length);
      await world.answers(lost);
      for (const call of lost) {
        world.expect(!succeeded(call), 'a lost command is not reported as successful');
        world.expect(world.indexOf(call) === 0, 'a lost command is not committed');
      }
    },
  },
  {
    name: 'agreement: fast back-up over conflicting entries',
    shows: 'followers with 50 entries from several former leaders are repaired with a few probes',
    setup: { servers: [5] },
    async play(world) {
      await world.commit(5);
      const first = await world.leader();
      const [companion = first] = world.othersThan(first);
      const others = world.othersThan(first, companion);
      world.cut(...others);
      const lost = proposeMany(world, first, CONFLICTS);
      await world.advanceBetween(200, 1_000);

      world.cut(first, companion);
      world.rejoin(...others);
      const second = await world.leader();
      const kept = proposeMany(world, second, CONFLICTS);
      await world.answers(kept);
      const third = world.random.pick(others.filter((id) => id !== second));
      world.cut(third);
      lost.push(...proposeMany(world, second, CONFLICTS));
      await world.advanceBetween(200, 1_000);

      const { rejections } = world.traffic;
      world.cut(...others);
      world.rejoin(first, companion, third);
      await world.commit(3);
      await world.answers(proposeMany(world, await world.leader(), CONFLICTS));

      world.rejoin(...world.ids);
      await world.commit(5);
      world.expect(
        world.traffic.rejections - rejections <= REJECTIONS_MAX,
        'few probes find the last matching entry',
      );
      world.expect(kept.every(succeeded), 'commands that reached a majority succeeded');
      world.expect(!lost.some(succeeded), 'commands that reached no majority did not succeed');
    },
  },
];
