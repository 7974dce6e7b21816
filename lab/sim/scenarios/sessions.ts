import { ServiceError } from '../../../src/protocol/errors.js';
import type { NodeId } from '../../../src/raft/types.js';
import type { SnapshotPlan } from '../plan.js';
import { contentsOf } from '../effects.js';
import { restart } from './restarts.js';
import type { Scenario } from './scenario.js';
import type { WriteAttempt, SentWrite } from './calls.js';
import type { ScenarioWorld } from './world.js';

const KEY = 'list';
const often: SnapshotPlan = { entriesMax: 10, chunkChars: 40, tailEntriesMax: 0 };

/** An append of an item that is named like its request. */
function append(world: ScenarioWorld, clientId: string, sequence: number): SentWrite {
  return world.write(
    { kind: 'kvAppend', key: KEY, value: itemOf(clientId, sequence) },
    { clientId, sequence },
  );
}

function itemOf(clientId: string, sequence: number): string {
  return `${clientId}.${sequence}`;
}

/** Sends a write to the leader, again and again, until it has a result. */
export async function sendUntilDone(world: ScenarioWorld, write: SentWrite): Promise<WriteAttempt> {
  for (;;) {
    const sent = world.send(write, await world.leader());
    await world.waitFor(() => sent.answer !== null || world.presentLeader() !== sent.server, 30_000, 5);
    if (typeof sent.answer === 'string' && sent.answer !== 'lost') return sent;
    world.expect(world.nowMs < 600_000, 'a write is done in the end');
  }
}

/** The id of a session that was opened at the leader. */
export async function openSession(world: ScenarioWorld): Promise<string> {
  for (;;) {
    const leader = await world.leader();
    const opening = world.openSession(leader);
    await world.waitFor(() => opening.sessionId !== null || world.presentLeader() !== leader, 30_000, 5);
    if (opening.sessionId !== null) return opening.sessionId;
    world.expect(world.nowMs < 600_000, 'a session is opened in the end');
  }
}

function expectOnce(world: ScenarioWorld, id: NodeId, item: string): void {
  const list = world.held(id, KEY);
  const times = Array.isArray(list) ? list.filter((each) => each === item).length : 0;
  world.expect(times === 1, 'an append takes effect once', `${item} is there ${times} times`);
}

async function expectOnceEverywhere(world: ScenarioWorld, write: SentWrite, item: string): Promise<void> {
  await world.commit(world.ids.length);
  for (const id of world.ids) expectOnce(world, id, item);
  world.expect(write.outcome?.kind === 'written', 'the client is told that it is done');
}

/** Removes the leader, by a random kind of fault. */
function lose(world: ScenarioWorld, leader: NodeId): void {
  world.random.pick([() => world.crash(leader), () => world.kill(leader), () => world.cut(leader)])();
}

function bringBack(world: ScenarioWorld, id: NodeId): void {
  world.start(id);
  world.restore(id);
  world.rejoin(id);
}

/** Sessions, which make retries harmless (section 8; dissertation, section 6.3). */
export const sessions: readonly Scenario[] = [
  {
    name: 'sessions: a retry when the entry was committed',
    shows:
      'the leader and its response are lost; a retry at the next leader is answered, and takes effect once',
    setup: { servers: [3, 5] },
    async play(world) {
      const client = await openSession(world);
      for (let sequence = 2; sequence < 6; sequence += 1) {
        const leader = await world.leader();
        const write = append(world, client, sequence);
        world.send(write, leader, { isHeard: false });
        await world.until('the write is committed', () => world.indexOf(write) > 0);
        const first = world.indexOf(write);
        lose(world, leader);
        const retry = await sendUntilDone(world, write);
        world.expect(retry.answer === 'applied', 'the retry has the first result', String(retry.answer));
        world.expect(world.indexOf(write) > first, 'the retry is an entry of its own');
        bringBack(world, leader);
        await expectOnceEverywhere(world, write, itemOf(client, sequence));
      }
    },
  },
  {
    name: 'sessions: a retry when the entry was not committed',
    shows:
      'the leader dies when some servers hold the entry: whether or not the entry survives, the write takes effect once',
    setup: { servers: [3, 5] },
    async play(world) {
      const client = await openSession(world);
      for (let sequence = 2; sequence < 6; sequence += 1) {
        const leader = await world.leader();
        const [holder = leader, ...others] = world.some(world.ids.length - 1, world.othersThan(leader));
        const isSeen = world.random.chance(0.7);
        world.split(isSeen ? [leader, holder] : [leader], isSeen ? others : [holder, ...others]);
        const write = append(world, client, sequence);
        world.send(write, leader, { isHeard: false });
        if (isSeen && world.ids.length > 3) await world.waitFor(() => world.holds(holder, write), 2_000, 1);
        else await world.advanceBetween(0, 50);
        world.kill(leader);
        world.split();
        await sendUntilDone(world, write);
        world.start(leader);
        await expectOnceEverywhere(world, write, itemOf(client, sequence));
      }
    },
  },
  {
    name: 'sessions: a retry when the entry was overwritten',
    shows: 'an entry of an isolated leader is replaced by the retry of the same request',
    setup: { servers: [3, 5] },
    async play(world) {
      const client = await openSession(world);
      const leader = await world.leader();
      world.cut(leader);
      const write = append(world, client, 2);
      const lost = world.send(write, leader);
      await world.until('the old leader holds the entry', () => world.holds(leader, write));
      await world.until('the leader is replaced', () => (world.presentLeader() ?? leader) !== leader);
      await sendUntilDone(world, write);
      world.rejoin(leader);
      await world.until('the first attempt is answered', () => lost.answer !== null);
      world.expect(lost.answer instanceof ServiceError, 'the first attempt is no success');
      await expectOnceEverywhere(world, write, itemOf(client, 2));
    },
  },
  {
    name: 'sessions: a retry of an update',
    shows: 'an update that is sent again gets its first answer, though its version is no longer the next one',
    setup: { servers: [1, 3, 5] },
    async play(world) {
      const request = { clientId: await openSession(world), sequence: 1 };
      const write = world.write({ kind: 'update', file: 'f', version: 1, content: 'f1' }, request);
      world.send(write, await world.leader(), { isHeard: false });
      await world.until('the write is committed', () => world.indexOf(write) > 0);
      if (world.random.chance(0.5)) restart(world, ...world.ids);
      const retry = await sendUntilDone(world, write);
      world.expect(retry.answer === 'applied', 'the retry has the first result', String(retry.answer));
      const other = world.write({ kind: 'update', file: 'f', version: 2, content: 'f2' }, request);
      const reused = await sendUntilDone(world, other);
      world.expect(reused.answer === 'reused', 'another command with the same request id is rejected');
    },
  },
  {
    name: 'sessions: a retry on other servers',
    shows:
      'one request that goes to every server, at the same moment or later, through the leader, takes effect once',
    setup: { servers: [3, 5, 7], network: 'unreliable' },
    async play(world) {
      const client = await openSession(world);
      for (let sequence = 2; sequence < 8; sequence += 1) {
        const write = append(world, client, sequence);
        const attempts = world.some(world.random.between(2, world.ids.length)).map((id) => {
          return world.send(write, id, { route: 'routed', isHeard: world.random.chance(0.5) });
        });
        await world.advanceBetween(0, 100);
        if (world.random.chance(0.5)) lose(world, await world.leader());
        attempts.push(await sendUntilDone(world, write));
        for (const id of world.ids) bringBack(world, id);
        const isAnswered = ({ answer }: WriteAttempt): boolean => answer !== null;
        await world.until('every attempt is answered', () => attempts.every(isAnswered));
        await expectOnceEverywhere(world, write, itemOf(client, sequence));
      }
    },
  },
  {
    name: 'sessions: an old request after its successor',
    shows: "a request that arrives after the client's next one is stale, and does nothing",
    setup: { servers: [3, 5] },
    async play(world) {
      const client = await openSession(world);
      const leader = await world.leader();
      const slow = world.random.pick(world.othersThan(leader));
      world.pause(slow);
      const old = append(world, client, 2);
      const delayed = world.send(old, slow, { route: 'routed', isHeard: false });
      await world.advanceBetween(0, 400);
      const next = append(world, client, 3);
      await sendUntilDone(world, next);
      world.resume(slow);
      await world.until('the old request is answered', () => delayed.answer !== null);
      world.expect(delayed.answer === 'stale', 'the old request is stale', String(delayed.answer));
      await expectOnceEverywhere(world, next, itemOf(client, 3));
      for (const id of world.ids)
        world.expect(
          !JSON.stringify(world.held(id, KEY)).includes(itemOf(client, 2)),
          'the old request has no effect',
        );
    },
  },
  {
    name: 'sessions: a retry after snapshots and restarts',
    shows: 'sessions survive on disks, and reach servers that were away by a snapshot',
    setup: { servers: [3, 5], snapshots: often },
    async play(world) {
      const client = await openSession(world);
      const away = world.random.pick(world.othersThan(await world.leader()));
      world.cut(away);
      const write = append(world, client, 2);
      const first = world.send(write, await world.leader(), { isHeard: false });
      await world.until('the write is answered', () => first.answer !== null);
      for (let count = world.random.between(25, 40); count > 0; count -= 1) await world.commit();
      const before = world.installed;
      world.rejoin(away);
      const last = await world.commit(world.ids.length);
      world.expect(world.installed > before, 'a snapshot was installed');
      restart(world, ...world.some(world.random.between(1, world.ids.length)), away);
      await world.until('all servers have caught up', () => world.appliedBy(last) === world.ids.length);
      const retry = world.send(write, away, { route: 'routed' });
      await world.until('the retry is answered', () => retry.answer !== null);
      world.expect(retry.answer === 'applied', 'the retry has the first result', String(retry.answer));
      await expectOnceEverywhere(world, write, itemOf(client, 2));
    },
  },
  {
    name: 'sessions: forgotten alike',
    shows:
      'the log decides which sessions are evicted, also on servers that have installed a snapshot or restarted',
    setup: { servers: [3, 5], snapshots: often, sessionsMax: 4 },
    async play(world) {
      const clients: { id: string; sequence: number }[] = [];
      const newClient = async (): Promise<(typeof clients)[number]> => ({
        id: await openSession(world),
        sequence: 1,
      });
      while (clients.length < 6) clients.push(await newClient());
      for (let round = 0; round < 6; round += 1) {
        const away = world.random.pick(world.othersThan(await world.leader()));
        world.kill(away);
        for (let count = world.random.between(10, 20); count > 0; count -= 1) {
          const client = world.random.pick(clients);
          const sent = await sendUntilDone(world, append(world, client.id, client.sequence));
          if (sent.answer === 'applied') client.sequence += 1;
          else {
            world.expect(
              sent.answer === 'sessionExpired',
              'a client whose session was evicted gets sessionExpired',
            );
            clients[clients.indexOf(client)] = await newClient();
          }
        }
        world.start(away);
        await world.commit(world.ids.length);
        const all = world.ids.map((id) => world.server(id).process?.state);
        const texts = new Set(all.map((state) => (state === undefined ? '' : contentsOf(state))));
        world.expect(texts.size === 1, 'all servers remember the same clients');
      }
    },
  },
  {
    name: 'sessions: a forgotten client',
    shows:
      'a retry whose session was evicted is not applied again, even if it is the first request of the session; its outcome is unknown',
    setup: { servers: [3, 5], sessionsMax: 1 },
    async play(world) {
      for (let last = 1; last < 4; last += 1) {
        const client = await openSession(world);
        for (let sequence = 1; sequence < last; sequence += 1)
          await sendUntilDone(world, append(world, client, sequence));
        const write = append(world, client, last);
        const first = world.send(write, await world.leader(), { isHeard: false });
        await world.until('the write is applied', () => first.answer === 'applied');
        await openSession(world);
        const retry = await sendUntilDone(world, write);
        world.expect(retry.answer === 'sessionExpired', 'nobody knows', String(retry.answer));
        await world.commit(world.ids.length);
        for (const id of world.ids) expectOnce(world, id, itemOf(client, last));
      }
    },
  },
  {
    name: 'sessions: opened again and again',
    shows:
      'a request to open a session may be retried if its response is lost: each attempt opens a distinct session',
    setup: { servers: [3, 5], network: 'unreliable', snapshots: often },
    async play(world) {
      const opened = new Set<string>();
      await world.commit(world.ids.length);
      for (let round = 0; round < 5; round += 1) {
        const leader = await world.leader();
        const openings = world.some(world.ids.length).map((id) => world.openSession(id, 'routed'));
        await world.advanceBetween(0, 100);
        if (world.random.chance(0.5)) lose(world, leader);
        const client = await openSession(world);
        for (const id of world.ids) bringBack(world, id);
        world.expect(!opened.has(client), 'a session is opened once', client);
        opened.add(client);
        for (const { sessionId } of openings) {
          if (sessionId === null) continue;
          world.expect(!opened.has(sessionId), 'a session is opened once', sessionId);
          opened.add(sessionId);
        }
        const write = append(world, client, 1);
        await sendUntilDone(world, write);
        await expectOnceEverywhere(world, write, itemOf(client, 1));
      }
    },
  },
];
