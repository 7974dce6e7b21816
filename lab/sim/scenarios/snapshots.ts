import type { NodeId } from '../../../src/raft/types.js';
import type { SnapshotPlan } from '../plan.js';
import { succeeded, type ScenarioCall } from './calls.js';
import { restart } from './restarts.js';
import type { Scenario } from './scenario.js';
import { workThrough } from './service.js';
import type { Setup } from './setup.js';
import type { ScenarioWorld } from './world.js';

/** A snapshot every ten entries, of many small chunks, and no log behind it. */
const often: SnapshotPlan = { entriesMax: 10, chunkChars: 40, tailEntriesMax: 0 };
/** The same with something left for slow followers. */
const withTail: SnapshotPlan = { ...often, tailEntriesMax: 5 };
/** Chunks that are not so small, where many messages are lost. */
const onBadNetwork: SnapshotPlan = { ...often, chunkChars: 200 };
/** Entries in the log that no snapshot covers yet, at most, while one is taken and stored. */
const UNCOVERED_MAX = 60;
const COMPACTED_WITHIN_MS = 30_000;
const ROUNDS = 8;

/** Takes a follower away until `back` is called. */
type Away = (world: ScenarioWorld, id: NodeId) => { readonly back: () => void };

const disconnected: Away = (world, id) => {
  world.cut(id);
  return { back: () => world.rejoin(id) };
};
const killed: Away = (world, id) => {
  world.kill(id);
  return { back: () => world.start(id) };
};
const crashed: Away = (world, id) => {
  world.crash(id);
  return { back: () => world.restore(id) };
};

async function commitMany(world: ScenarioWorld, count: number): Promise<ScenarioCall> {
  for (let left = count; left > 1; left -= 1) await world.commit();
  return world.commit();
}

/** Whether any leader would have to send this server a snapshot. */
function needsSnapshot(world: ScenarioWorld, id: NodeId): boolean {
  const lastIndex = world.server(id).log.length;
  return world.othersThan(id).every((other) => world.core(other).firstIndex > lastIndex + 1);
}

/**
 * Commits until no server still has the entries that this server lacks. A leader keeps them for as long as a snapshot
 * may still arrive there, that is for a few seconds.
 */
async function outrun(world: ScenarioWorld, id: NodeId): Promise<ScenarioCall> {
  const endsAt = world.nowMs + COMPACTED_WITHIN_MS;
  let last = await world.commit(world.ids.length - 1);
  while (!needsSnapshot(world, id)) {
    const isLate = world.nowMs >= endsAt;
    world.expect(!isLate, 'logs are compacted', `server ${id} could still catch up from the log`);
    last = await world.commit(world.ids.length - 1);
  }
  return last;
}

/** A follower is away for longer than the log remembers, again and again. */
async function fallBehind(world: ScenarioWorld, away: Away): Promise<void> {
  await world.commit(world.ids.length);
  for (let round = 0; round < ROUNDS; round += 1) {
    const follower = world.random.pick(world.othersThan(await world.leader()));
    const { back } = away(world, follower);
    const last = await outrun(world, follower);
    const before = world.installed;
    back();
    await world.until('the follower catches up', () => world.hasApplied(follower, world.indexOf(last)));
    world.expect(world.installed > before, 'it is caught up by a snapshot');
  }
}

/** Chunks of a snapshot are in flight to a follower, some have arrived. */
async function inMidTransfer(
  world: ScenarioWorld,
): Promise<{ leader: NodeId; follower: NodeId; last: ScenarioCall }> {
  await commitMany(world, 30);
  const follower = world.random.pick(world.othersThan(await world.leader()));
  world.cut(follower);
  const last = await outrun(world, follower);
  const leader = await world.leader();
  const chunks = world.traffic.chunksTo(follower) + world.random.between(2, 8);
  world.rejoin(follower);
  await world.waitFor(() => world.traffic.chunksTo(follower) >= chunks, 5_000, 1);
  return { leader, follower, last };
}

async function catchesUp(world: ScenarioWorld, id: NodeId, last: ScenarioCall): Promise<void> {
  await world.until('the follower catches up', () => world.hasApplied(id, world.indexOf(last)));
}

function behind(title: string, setup: Partial<Setup>, away: Away): Scenario {
  return {
    name: `snapshots: ${title}`,
    shows:
      'a follower that missed more than the log still holds receives a snapshot, in each of eight rounds',
    setup: { servers: [3, 5], snapshots: often, ...setup },
    play: (world) => fallBehind(world, away),
  };
}

/** Section 7: the log is compacted, and a server that needs compacted entries gets a snapshot. */
export const snapshots: readonly Scenario[] = [
  {
    name: 'snapshots: basic',
    shows:
      'logs stay short however many commands are committed, and nothing is lost with the entries that are dropped',
    setup: { servers: [1, 3, 5], snapshots: withTail },
    async play(world) {
      await world.commit(world.ids.length);
      for (let round = 0; round < ROUNDS; round += 1) {
        const leader = await world.leader();
        const calls = Array.from({ length: 25 }, () => world.propose(leader));
        await world.answers(calls);
        await world.advanceBetween(50, 1_000);
      }
      await world.advance(2_000);
      for (const id of world.ids) {
        const { firstIndex, lastIndex } = world.core(id);
        world.expect(
          lastIndex - firstIndex < UNCOVERED_MAX,
          'logs stay short',
          `server ${id} holds ${firstIndex} to ${lastIndex}`,
        );
      }
    },
  },
  behind('a follower that was cut off', {}, disconnected),
  behind(
    'a follower that was cut off, unreliable network',
    { network: 'unreliable', snapshots: onBadNetwork },
    disconnected,
  ),
  behind('a follower that was killed', {}, killed),
  behind(
    'a follower that was killed, unreliable network',
    { network: 'unreliable', snapshots: onBadNetwork },
    killed,
  ),
  behind('a follower that was crashed', {}, crashed),
  {
    name: 'snapshots: all restart',
    shows: 'servers that were all killed continue from their snapshots and the entries after them',
    setup: { servers: [1, 3, 5], snapshots: withTail },
    async play(world) {
      for (let round = 0; round < ROUNDS; round += 1) {
        const last = await commitMany(world, world.random.between(5, 30));
        if (world.random.chance(0.5)) await world.advanceBetween(0, 100);
        restart(world, ...world.ids);
        await world.commit(world.ids.length);
        world.expect(world.appliedBy(last) === world.ids.length, 'what was committed is everywhere');
      }
    },
  },
  {
    name: 'snapshots: an emptied disk',
    shows: 'a server that lost its disk is caught up by a snapshot, and no election takes place',
    setup: { servers: [3, 5], snapshots: often, voteDelayTicks: 120 },
    async play(world) {
      await world.commit(world.ids.length);
      await commitMany(world, 40);
      const leader = await world.leader();
      const term = world.termOf(leader);
      const follower = world.random.pick(world.othersThan(leader));
      world.kill(follower);
      world.wipe(follower);
      const last = await outrun(world, follower);
      world.start(follower);
      await catchesUp(world, follower, last);
      world.expect(
        world.termOf(leader) === term,
        'no election',
        `term ${world.termOf(leader)} after ${term}`,
      );
    },
  },
  {
    name: 'snapshots: the leader dies in the middle of a transfer',
    shows:
      'another leader, with a snapshot of its own, restarts the transfer, and chunks of the two snapshots are never mixed',
    setup: { servers: [3, 5], snapshots: often },
    async play(world) {
      const { leader, follower, last } = await inMidTransfer(world);
      world.kill(leader);
      if (world.ids.length === 3) world.start(leader);
      await world.commit();
      await catchesUp(world, follower, last);
    },
  },
  {
    name: 'snapshots: the follower dies in the middle of a transfer',
    shows:
      'the chunks that had arrived are lost with the process; the follower starts from what it had stored',
    setup: { servers: [3, 5], snapshots: often },
    async play(world) {
      const { follower, last } = await inMidTransfer(world);
      if (world.random.chance(0.5)) restart(world, follower);
      else {
        world.crash(follower);
        await world.advanceBetween(0, 500);
        world.restore(follower);
      }
      await catchesUp(world, follower, last);
    },
  },
  {
    name: 'snapshots: an election in the middle of a transfer',
    shows:
      'a follower that installs a snapshot keeps its vote and its term right, and never wins with an old log',
    setup: { servers: [3, 5], snapshots: onBadNetwork, network: 'unreliable' },
    async play(world) {
      for (let round = 0; round < 3; round += 1) {
        const { leader, follower, last } = await inMidTransfer(world);
        world.cut(leader);
        await world.advanceBetween(500, 3_000);
        world.rejoin(leader);
        await world.commit();
        await catchesUp(world, follower, last);
      }
    },
  },
  {
    name: 'snapshots: a tail that conflicts',
    shows: 'entries of an isolated leader are replaced by a snapshot, and their calls do not succeed',
    setup: { servers: [3, 5], snapshots: often },
    async play(world) {
      await world.commit(world.ids.length);
      for (let round = 0; round < 3; round += 1) {
        const leader = await world.leader();
        world.cut(leader);
        const lost = Array.from({ length: world.random.between(1, 60) }, () => world.propose(leader));
        const ahead = world.server(leader).log.length;
        let last = await outrunOld(world, leader);
        while (world.random.chance(0.5) && world.indexOf(last) < ahead) last = await world.commit();
        world.rejoin(leader);
        await catchesUp(world, leader, last);
        await world.answers(lost);
        world.expect(!lost.some(succeeded), 'no call to a deposed leader succeeds');
      }
    },
  },
  {
    name: 'snapshots: the disk is slow',
    shows:
      'nothing is lost when batches and chunks become durable late, in the order in which they were written',
    setup: { servers: [3], snapshots: often, disk: { writeMinMs: 0, writeMaxMs: 100 } },
    play: (world) => fallBehind(world, killed),
  },
];

/** The others commit until they have dropped all that they had in common with the server that was cut off. */
async function outrunOld(world: ScenarioWorld, old: NodeId): Promise<ScenarioCall> {
  const { commitIndex } = world.core(old);
  let last = await world.commit();
  const others = world.othersThan(old);
  for (let round = 0; others.some((id) => world.core(id).firstIndex <= commitIndex + 1); round += 1) {
    world.expect(round < 200, 'logs are compacted');
    last = await world.commit(others.length);
  }
  return last;
}

function service(title: string, setup: Partial<Setup>, faults: Parameters<typeof workThrough>[1]): Scenario {
  return {
    name: `service: snapshots, ${title}`,
    shows: 'clients see a linearizable history while logs are compacted and snapshots installed all the time',
    setup: { servers: [3, 5], clients: [5, 8], snapshots: often, ...setup },
    play: (world) => workThrough(world, faults),
  };
}

/** The file service on servers that compact all the time. */
export const snapshotServices: readonly Scenario[] = [
  service('many clients', { servers: [1, 3, 5] }, { partitions: false, restarts: false }),
  service('restarts', { snapshots: withTail }, { partitions: false, restarts: true }),
  service('partitions', {}, { partitions: true, restarts: false }),
  service(
    'unreliable network, restarts, partitions',
    { network: 'unreliable' },
    { partitions: true, restarts: true },
  ),
];
