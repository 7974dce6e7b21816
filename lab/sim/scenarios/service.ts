import { restart } from './restarts.js';
import type { Scenario } from './scenario.js';
import type { Setup } from './setup.js';
import { succeeded } from './calls.js';
import type { ScenarioWorld } from './world.js';

const ROUNDS = 10;

/** The faults of the servers while the clients work. */
export interface ServiceFaults {
  readonly partitions: boolean;
  readonly restarts: boolean;
}

/** Partitions the servers into two or three random groups every second, and stops and restarts all servers. */
export async function workThrough(
  world: ScenarioWorld,
  { partitions, restarts }: ServiceFaults,
): Promise<void> {
  await world.leader();
  world.startClients();
  for (let round = 0; round < ROUNDS; round += 1) {
    if (partitions) {
      const shuffled = world.some(world.ids.length);
      const at = world.random.between(1, world.ids.length - 1);
      world.split(shuffled.slice(0, at), shuffled.slice(at));
    }
    await world.advanceBetween(200, 2_000);
    if (restarts) {
      const down = world.some(world.random.between(1, world.ids.length));
      if (world.random.chance(0.5)) restart(world, ...down);
      else {
        world.kill(...down);
        await world.advanceBetween(0, 1_000);
        world.start(...down);
      }
    }
    if (partitions && world.random.chance(0.3)) world.split();
  }
  world.split();
  const before = world.clientSuccesses;
  await world.until('the clients make progress', () => world.clientSuccesses > before);
}

/** A service scenario: clients whose whole history is checked. */
function service(title: string, shows: string, setup: Setup, faults: ServiceFaults): Scenario {
  return {
    name: `service: ${title}`,
    shows,
    setup,
    play: (world) => workThrough(world, faults),
  };
}

const calm: ServiceFaults = { partitions: false, restarts: false };
const splitting: ServiceFaults = { partitions: true, restarts: false };
const restarting: ServiceFaults = { partitions: false, restarts: true };
const everything: ServiceFaults = { partitions: true, restarts: true };
const many: readonly number[] = [5, 8];

/** The file service: the history of each run is linearizable. */
export const services: readonly Scenario[] = [
  service('one client', 'a single client reads what it wrote', { servers: [1, 3, 5], clients: [1] }, calm),
  service(
    'many clients',
    'clients that write the same files see a linearizable history',
    { servers: [1, 3, 5], clients: many, files: [1, 2] },
    calm,
  ),
  service(
    'unreliable network, many clients',
    'the history is linearizable while messages between servers are lost, delayed and duplicated',
    { servers: [3, 5], clients: many, network: 'unreliable' },
    calm,
  ),
  {
    name: 'service: partition',
    shows: 'calls to the minority wait, and those to the majority do not; after healing all are answered',
    setup: { servers: [5], clients: [3] },
    async play(world) {
      world.startClients();
      await world.commit(5);
      await world.advanceBetween(500, 2_000);
      const leader = await world.leader();
      const [companion = leader] = world.some(1, world.othersThan(leader));
      world.split([leader, companion], world.othersThan(leader, companion));
      await world.advance(50);
      const blocked = [world.propose(leader), world.read(leader)];
      const call = await world.commit();
      world.expect(succeeded(call), 'the majority makes progress');
      await world.advanceBetween(500, 5_000);
      world.expect(
        blocked.every(({ outcome }) => outcome === null),
        'nobody is answered without a majority',
      );
      world.split();
      await world.answers(blocked);
      const before = world.clientSuccesses;
      await world.until('the clients make progress', () => world.clientSuccesses > before);
    },
  },
  service(
    'many partitions, one client',
    'a client keeps working through ten network partitions',
    { servers: [3, 5, 7], clients: [1] },
    splitting,
  ),
  service(
    'many partitions, many clients',
    'clients on all sides of ten partitions see a linearizable history',
    { servers: [3, 5, 7], clients: many },
    splitting,
  ),
  service(
    'restarts, one client',
    'a client keeps working through restarts of some and of all servers',
    { servers: [1, 3, 5], clients: [1] },
    restarting,
  ),
  service(
    'restarts, many clients',
    'no acknowledged write is lost in restarts of some and of all servers',
    { servers: [1, 3, 5], clients: many },
    restarting,
  ),
  service(
    'unreliable network, restarts, many clients',
    'no acknowledged write is lost in restarts while messages between servers are lost, delayed and duplicated',
    { servers: [3, 5], clients: many, network: 'unreliable' },
    restarting,
  ),
  service(
    'restarts, partitions, many clients',
    'the history is linearizable with restarts during network partitions',
    { servers: [3, 5], clients: many },
    everything,
  ),
  service(
    'unreliable network, restarts, partitions, many clients',
    'the history is linearizable with restarts during network partitions, while messages are lost',
    { servers: [3, 5], clients: many, network: 'unreliable' },
    everything,
  ),
  service(
    'all together',
    'fifteen clients and seven servers, with restarts, partitions and an unreliable network',
    { servers: [7], clients: [15], network: 'unreliable', files: [3, 5] },
    everything,
  ),
];

/** The replicated state machine, as seen by callers that submit commands to a server. */
export const stateMachine: readonly Scenario[] = [
  {
    name: 'state machine: basic',
    shows: 'submissions, one after another, are answered in order, and all states are equal',
    setup: { servers: [1, 3, 5] },
    async play(world) {
      const submitted: string[] = [];
      for (let count = 0; count < 10; count += 1) submitted.push((await world.commit()).command);
      world.expect(world.committed.join() === submitted.join(), 'the order is that of the answers');
    },
  },
  {
    name: 'state machine: fifty concurrent submissions',
    shows: 'all fifty are answered, each with its own result, and each takes effect once',
    setup: { servers: [3, 4, 5] },
    async play(world) {
      const leader = await world.leader();
      const calls = Array.from({ length: 50 }, () => world.propose(leader));
      await world.answers(calls);
      world.expect(calls.every(succeeded), 'all succeed');
      const asked = calls.map(({ command }) => command).sort();
      world.expect([...world.committed].sort().join() === asked.join(), 'each takes effect once');
    },
  },
  {
    name: 'state machine: leader failure',
    shows:
      'after the loss of a leader submissions succeed at its successor, and everything before is still there',
    setup: { servers: [3, 5] },
    async play(world) {
      const before = await world.commit();
      const leader = await world.leader();
      if (world.random.chance(0.5)) world.cut(leader);
      else world.crash(leader);
      const after = await world.commit(world.ids.length - 1);
      await world.readFromLeader();
      world.expect(world.indexOf(before) < world.indexOf(after), 'earlier commands are kept');
    },
  },
  {
    name: 'state machine: leader in a minority',
    shows:
      'a hundred submissions to a leader without a majority never succeed, and after healing all are answered',
    setup: { servers: [3, 5, 7] },
    async play(world) {
      await world.commit(world.ids.length);
      const leader = await world.leader();
      const few = world.some(world.ids.length - world.majority - 1, world.othersThan(leader));
      world.split([leader, ...few], world.othersThan(leader, ...few));
      const calls = Array.from({ length: 100 }, () => world.propose(leader));
      await world.commit();
      await world.advanceBetween(1_000, 10_000);
      world.expect(
        calls.every(({ outcome }) => outcome === null),
        'nobody is answered without a majority',
      );
      world.split();
      await world.answers(calls);
      await world.commit(world.ids.length);
      world.expect(!calls.some(succeeded), 'none succeeds');
      world.expect(
        calls.every((call) => world.indexOf(call) === 0),
        'none takes effect',
      );
    },
  },
  {
    name: 'state machine: restart and replay',
    shows: 'an empty state machine is brought back to the same state from the log',
    setup: { servers: [1, 3, 5] },
    async play(world) {
      for (let count = world.random.between(1, 20); count > 0; count -= 1) await world.commit();
      const last = await world.commit(world.ids.length);
      restart(world, ...world.ids);
      await world.until('all are replayed', () => world.appliedBy(last) === world.ids.length);
      const read = await world.readFromLeader();
      const files = read.outcome?.kind === 'read' ? read.outcome.files.size : 0;
      world.expect(files === world.committed.length, 'a read shows everything', `${files} files`);
    },
  },
  {
    name: 'state machine: shutdown ends pending submissions',
    shows: 'calls that wait for a server that shuts down, or crashes, end at once with an unknown outcome',
    setup: { servers: [3, 5] },
    async play(world) {
      await world.commit(world.ids.length);
      const leader = await world.leader();
      world.cut(leader);
      const calls = Array.from({ length: world.random.between(1, 20) }, () => world.propose(leader));
      calls.push(world.read(leader));
      await world.advanceBetween(0, 2_000);
      if (world.random.chance(0.5)) world.stop(leader);
      else world.crash(leader);
      await world.advance(0);
      world.expect(
        calls.every(({ outcome }) => outcome?.kind === 'unknown'),
        'each is told that the outcome is unknown',
      );
      const late = world.propose(leader);
      world.expect(late.outcome?.kind === 'failed', 'later calls are refused');
      restart(world, leader);
      world.rejoin(leader);
      await world.commit(world.ids.length);
    },
  },
  {
    name: 'state machine: submissions right after a restart',
    shows: 'submissions to servers that have only just started are refused or carried out, never forgotten',
    setup: { servers: [1, 3, 5] },
    async play(world) {
      await world.commit(world.ids.length);
      restart(world, ...world.ids);
      const calls = world.ids.map((id) => world.propose(id));
      for (let count = 0; count < 10; count += 1) {
        await world.advanceBetween(0, 200);
        calls.push(...world.ids.map((id) => world.propose(id)));
      }
      await world.answers(calls);
      await world.commit(world.ids.length);
      for (const call of calls.filter(succeeded)) world.expect(world.indexOf(call) > 0, 'a success is kept');
    },
  },
];
