import type { NodeId } from '../../../src/raft/types.js';
import type { SnapshotPlan } from '../plan.js';
import { isSuccess } from '../requests.js';
import type { ScenarioCall } from './calls.js';
import { restart } from './restarts.js';
import type { Scenario } from './scenario.js';
import { workThrough, type ServiceFaults } from './service.js';
import { openSession, sendUntilDone } from './sessions.js';
import type { Setup } from './setup.js';
import type { ScenarioWorld } from './world.js';

const KEY = 'list';
const often: SnapshotPlan = { entriesMax: 10, chunkChars: 40, tailEntriesMax: 0 };

/** Appends an item through the leader, so that it is acknowledged. */
async function append(world: ScenarioWorld, number: number): Promise<string> {
  const value = `i${number}`;
  const request = { clientId: await openSession(world), sequence: 1 };
  await sendUntilDone(world, world.write({ kind: 'kvAppend', key: KEY, value }, request));
  return value;
}

function sees({ outcome }: ScenarioCall, item: string): boolean {
  return outcome?.kind === 'got' && JSON.stringify(outcome.value ?? null).includes(`"${item}"`);
}

async function expectSees(world: ScenarioWorld, read: ScenarioCall, item: string): Promise<void> {
  await world.answers([read]);
  world.expect(isSuccess(read.outcome), 'the read is answered', JSON.stringify(read.outcome));
  world.expect(sees(read, item), 'a read shows what was acknowledged before it', item);
}

function isHeldBy(world: ScenarioWorld, id: NodeId, item: string): boolean {
  return JSON.stringify(world.held(id, KEY) ?? null).includes(`"${item}"`);
}

function service(title: string, setup: Partial<Setup>, faults: ServiceFaults): Scenario {
  return {
    name: `service: keys, ${title}`,
    shows:
      'clients that write keys through any server, and retry writes of unknown outcome, see a linearizable history',
    setup: { servers: [3, 5], clients: [5, 8], keyed: 0.8, network: 'unreliable', ...setup },
    play: (world) => workThrough(world, faults),
  };
}

/** Every server serves every call: reads use the leader's read index, and writes are forwarded. */
export const anyServer: readonly Scenario[] = [
  {
    name: 'any server: a read on a follower that is behind',
    shows:
      'a follower whose disk is slow lets a read wait until it has applied what the leader had committed',
    setup: { servers: [3, 5], disk: { writeMinMs: 0.2, writeMaxMs: 2 } },
    async play(world) {
      await append(world, 1);
      // After the bootstrap a follower may lag until the next heartbeat, and a commit would need the slow one.
      await world.commit(world.ids.length);
      for (let sequence = 2; sequence < 8; sequence += 1) {
        const follower = world.random.pick(world.othersThan(await world.leader()));
        world.server(follower).disk.slownessMs = world.random.between(100, 400);
        const item = await append(world, sequence);
        const read = world.get(follower, KEY, 'routed');
        world.expect(!isHeldBy(world, follower, item), 'the follower is behind');
        await expectSees(world, read, item);
        world.server(follower).disk.slownessMs = 0;
        await world.commit(world.ids.length);
      }
    },
  },
  {
    name: 'any server: a read on a follower that is cut off',
    shows:
      'while the leader is unreachable a read waits, and is not answered from the local state of the follower',
    setup: { servers: [3, 5] },
    async play(world) {
      await append(world, 1);
      await world.commit(world.ids.length);
      const follower = world.random.pick(world.othersThan(await world.leader()));
      world.cut(follower);
      const early = world.get(follower, KEY, 'routed');
      const item = await append(world, 2);
      const late = world.get(follower, KEY, 'routed');
      await world.advanceBetween(500, 5_000);
      world.expect(early.outcome === null && late.outcome === null, 'no read is answered');
      world.rejoin(follower);
      await expectSees(world, late, item);
      await world.answers([early]);
    },
  },
  {
    name: 'any server: a read through a deposed leader',
    shows:
      'in a minority with its old leader a follower answers no read: the leader cannot confirm its index',
    setup: { servers: [5] },
    async play(world) {
      await append(world, 1);
      await world.commit(5);
      const leader = await world.leader();
      const follower = world.random.pick(world.othersThan(leader));
      world.split([leader, follower], world.othersThan(leader, follower));
      const item = await append(world, 2);
      const reads = [world.get(follower, KEY, 'routed'), world.get(leader, KEY, 'routed')];
      await world.advanceBetween(200, 5_000);
      world.expect(
        reads.every(({ outcome }) => outcome === null),
        'no read is answered',
      );
      world.split();
      for (const read of reads) await expectSees(world, read, item);
    },
  },
  {
    name: 'any server: a read right after a restart',
    shows:
      'a server that was restored, or restarted with an empty state machine, answers when it has caught up',
    setup: { servers: [3, 5], snapshots: often },
    async play(world) {
      await append(world, 1);
      for (let sequence = 2; sequence < 8; sequence += 1) {
        const follower = world.random.pick(world.othersThan(await world.leader()));
        const isCrash = world.random.chance(0.5);
        if (isCrash) world.crash(follower);
        else world.kill(follower);
        const item = await append(world, sequence);
        if (isCrash) world.restore(follower);
        else world.start(follower);
        await world.until('the follower is up', () => world.isUp(follower));
        await expectSees(world, world.get(follower, KEY, 'routed'), item);
      }
    },
  },
  {
    name: 'any server: reads in a row',
    shows: 'once a read on one server has returned a value, later reads on all servers return it too',
    setup: { servers: [3, 3, 3, 5, 7], network: 'unreliable' },
    async play(world) {
      const clientId = await openSession(world);
      for (let sequence = 1; sequence < 60; sequence += 1) {
        const item = `i${sequence}`;
        const write = world.write({ kind: 'kvAppend', key: KEY, value: item }, { clientId, sequence });
        world.send(write, world.random.pick(world.ids), { route: 'routed' });
        let isSeen = false;
        while (!isSeen || write.outcome === null) {
          const read = world.get(world.random.pick(world.ids), KEY, 'routed');
          await world.answers([read]);
          world.expect(!isSeen || sees(read, item), 'a value that was read stays visible', item);
          isSeen ||= sees(read, item);
        }
      }
    },
  },
  {
    name: 'any server: a write while the leader is replaced',
    shows:
      'a follower that has forwarded a write also forwards it to the next leader, and it takes effect once',
    setup: { servers: [3, 5] },
    async play(world) {
      await append(world, 1);
      const clientId = await openSession(world);
      for (let sequence = 1; sequence < 5; sequence += 1) {
        const leader = await world.leader();
        const follower = world.random.pick(world.othersThan(leader));
        const value = `p${sequence}`;
        const write = world.write({ kind: 'kvAppend', key: KEY, value }, { clientId, sequence });
        const sent = world.send(write, follower, { route: 'routed' });
        const isTaken = world.random.chance(0.7);
        if (isTaken) await world.waitFor(() => world.holds(leader, write), 100, 0.5);
        if (world.random.chance(0.5)) world.cut(leader);
        else world.kill(leader);
        await world.until('the write is answered', () => sent.answer !== null);
        world.expect(sent.answer === 'applied', 'the write is applied', String(sent.answer));
        if (world.random.chance(0.5)) await world.advanceBetween(0, 2_000);
        world.start(leader);
        world.rejoin(leader);
        await world.commit(world.ids.length);
        for (const id of world.ids) {
          const list = world.held(id, KEY);
          const times = Array.isArray(list) ? list.filter((item) => item === value).length : 0;
          world.expect(times === 1, 'the write takes effect once', `${times} times on server ${id}`);
        }
      }
    },
  },
  {
    name: 'any server: all restart',
    shows:
      'lists of many long items, and the sessions that wrote them, are there again after all servers were killed',
    setup: { servers: [3, 5], snapshots: { ...often, chunkChars: 10_000 } },
    async play(world) {
      const long = 'x'.repeat(3_000);
      const clientId = await openSession(world);
      for (let sequence = 1; sequence < 15; sequence += 1) {
        const request = { clientId, sequence };
        const value = `${sequence} ${long}`;
        await sendUntilDone(world, world.write({ kind: 'kvAppend', key: KEY, value }, request));
      }
      restart(world, ...world.ids);
      await world.commit(world.ids.length);
      for (const id of world.ids) {
        const list = world.held(id, KEY);
        world.expect(Array.isArray(list) && list.length === 14, 'all items are there');
      }
    },
  },
  service('many clients', {}, { partitions: false, restarts: false }),
  service('restarts and partitions', {}, { partitions: true, restarts: true }),
  service('snapshots, restarts', { snapshots: often }, { partitions: false, restarts: true }),
  service(
    'few sessions, snapshots, restarts, partitions',
    { snapshots: often, sessionsMax: 2 },
    { partitions: true, restarts: true },
  ),
];
