import { restart } from './restarts.js';
import type { Scenario } from './scenario.js';
import type { Setup } from './setup.js';
import { succeeded } from './calls.js';
import type { ScenarioWorld } from './stage.js';

const ROUNDS = 10;

/** The faults of the servers while the clients work. */
export interface Trouble {
  readonly partitions: boolean;
  readonly restarts: boolean;
}

/** Partitions the servers into two or three random groups every second, and stops and restarts all servers. */
export async function workThrough(stage: ScenarioWorld, { partitions, restarts }: Trouble): Promise<void> {
  await stage.leader();
  stage.startClients();
  for (let round = 0; round < ROUNDS; round += 1) {
    if (partitions) {
      const shuffled = stage.some(stage.ids.length);
      const at = stage.random.between(1, stage.ids.length - 1);
      stage.split(shuffled.slice(0, at), shuffled.slice(at));
    }
    await stage.advanceBetween(200, 2_000);
    if (restarts) {
      const down = stage.some(stage.random.between(1, stage.ids.length));
      if (stage.random.chance(0.5)) restart(stage, ...down);
      else {
        stage.kill(...down);
        await stage.advanceBetween(0, 1_000);
        stage.start(...down);
      }
    }
    if (partitions && stage.random.chance(0.3)) stage.split();
  }
  stage.split();
  const before = stage.clientSuccesses;
  await stage.until('the clients make progress', () => stage.clientSuccesses > before);
}

/** A service scenario: clients whose whole history is checked. */
function service(title: string, shows: string, setup: Setup, trouble: Trouble): Scenario {
  return {
    name: `service: ${title}`,
    shows,
    setup,
    play: (stage) => workThrough(stage, trouble),
  };
}

const calm: Trouble = { partitions: false, restarts: false };
const splitting: Trouble = { partitions: true, restarts: false };
const restarting: Trouble = { partitions: false, restarts: true };
const everything: Trouble = { partitions: true, restarts: true };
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
    async play(stage) {
      stage.startClients();
      await stage.commit(5);
      await stage.advanceBetween(500, 2_000);
      const leader = await stage.leader();
      const [companion = leader] = stage.some(1, stage.othersThan(leader));
      stage.split([leader, companion], stage.othersThan(leader, companion));
      await stage.advance(50);
      const blocked = [stage.propose(leader), stage.read(leader)];
      const call = await stage.commit();
      stage.expect(succeeded(call), 'the majority makes progress');
      await stage.advanceBetween(500, 5_000);
      stage.expect(
        blocked.every(({ outcome }) => outcome === null),
        'nobody is answered without a majority',
      );
      stage.split();
      await stage.answers(blocked);
      const before = stage.clientSuccesses;
      await stage.until('the clients make progress', () => stage.clientSuccesses > before);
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
    async play(stage) {
      const submitted: string[] = [];
      for (let count = 0; count < 10; count += 1) submitted.push((await stage.commit()).command);
      stage.expect(stage.committed.join() === submitted.join(), 'the order is that of the answers');
    },
  },
  {
    name: 'state machine: fifty concurrent submissions',
    shows: 'all fifty are answered, each with its own result, and each takes effect once',
    setup: { servers: [3, 4, 5] },
    async play(stage) {
      const leader = await stage.leader();
      const calls = Array.from({ length: 50 }, () => stage.propose(leader));
      await stage.answers(calls);
      stage.expect(calls.every(succeeded), 'all succeed');
      const asked = calls.map(({ command }) => command).sort();
      stage.expect([...stage.committed].sort().join() === asked.join(), 'each takes effect once');
    },
  },
  {
    name: 'state machine: leader failure',
    shows:
      'after the loss of a leader submissions succeed at its successor, and everything before is still there',
    setup: { servers: [3, 5] },
    async play(stage) {
      const before = await stage.commit();
      const leader = await stage.leader();
      if (stage.random.chance(0.5)) stage.cut(leader);
      else stage.crash(leader);
      const after = await stage.commit(stage.ids.length - 1);
      await stage.readFromLeader();
      stage.expect(stage.indexOf(before) < stage.indexOf(after), 'earlier commands are kept');
    },
  },
  {
    name: 'state machine: leader in a minority',
    shows:
      'a hundred submissions to a leader without a majority never succeed, and after healing all are answered',
    setup: { servers: [3, 5, 7] },
    async play(stage) {
      await stage.commit(stage.ids.length);
      const leader = await stage.leader();
      const few = stage.some(stage.ids.length - stage.majority - 1, stage.othersThan(leader));
      stage.split([leader, ...few], stage.othersThan(leader, ...few));
      const calls = Array.from({ length: 100 }, () => stage.propose(leader));
      await stage.commit();
      await stage.advanceBetween(1_000, 10_000);
      stage.expect(
        calls.every(({ outcome }) => outcome === null),
        'nobody is answered without a majority',
      );
      stage.split();
      await stage.answers(calls);
      await stage.commit(stage.ids.length);
      stage.expect(!calls.some(succeeded), 'none succeeds');
      stage.expect(
        calls.every((call) => stage.indexOf(call) === 0),
        'none takes effect',
      );
    },
  },
  {
    name: 'state machine: restart and replay',
    shows: 'an empty state machine is brought back to the same state from the log',
    setup: { servers: [1, 3, 5] },
    async play(stage) {
      for (let count = stage.random.between(1, 20); count > 0; count -= 1) await stage.commit();
      const last = await stage.commit(stage.ids.length);
      restart(stage, ...stage.ids);
      await stage.until('all are replayed', () => stage.appliedBy(last) === stage.ids.length);
      const read = await stage.readFromLeader();
      const files = read.outcome?.kind === 'read' ? read.outcome.files.size : 0;
      stage.expect(files === stage.committed.length, 'a read shows everything', `${files} files`);
    },
  },
  {
    name: 'state machine: shutdown ends pending submissions',
    shows: 'calls that wait for a server that shuts down, or crashes, end at once with an unknown outcome',
    setup: { servers: [3, 5] },
    async play(stage) {
      await stage.commit(stage.ids.length);
      const leader = await stage.leader();
      stage.cut(leader);
      const calls = Array.from({ length: stage.random.between(1, 20) }, () => stage.propose(leader));
      calls.push(stage.read(leader));
      await stage.advanceBetween(0, 2_000);
      if (stage.random.chance(0.5)) stage.stop(leader);
      else stage.crash(leader);
      await stage.advance(0);
      stage.expect(
        calls.every(({ outcome }) => outcome?.kind === 'unknown'),
        'each is told that the outcome is unknown',
      );
      const late = stage.propose(leader);
      stage.expect(late.outcome?.kind === 'failed', 'later calls are refused');
      restart(stage, leader);
      stage.rejoin(leader);
      await stage.commit(stage.ids.length);
    },
  },
  {
    name: 'state machine: submissions right after a restart',
    shows: 'submissions to servers that have only just started are refused or carried out, never forgotten',
    setup: { servers: [1, 3, 5] },
    async play(stage) {
      await stage.commit(stage.ids.length);
      restart(stage, ...stage.ids);
      const calls = stage.ids.map((id) => stage.propose(id));
      for (let count = 0; count < 10; count += 1) {
        await stage.advanceBetween(0, 200);
        calls.push(...stage.ids.map((id) => stage.propose(id)));
      }
      await stage.answers(calls);
      await stage.commit(stage.ids.length);
      for (const call of calls.filter(succeeded)) stage.expect(stage.indexOf(call) > 0, 'a success is kept');
    },
  },
];
