import { succeeded } from './calls.js';
import type { Scenario } from './scenario.js';

const ELECTION_REQUESTS_MAX = 30;
const TEN_ENTRIES_REQUESTS_MAX = 42;
/** A heartbeat every 250 ms to each of two followers makes eight. */
const IDLE_REQUESTS_PER_S_MAX = 10;
/** A client waits for three exchanges and a disk; the shortest timer, that of heartbeats, takes longer than this. */
const PUT_MS_MAX = 200;

/** The costs of operations. */
export const counts: readonly Scenario[] = [
  {
    name: 'counts: requests to elect, for ten entries, and when idle',
    shows: 'three servers need at most 30 requests to elect, 42 for ten entries, and 10 a second when idle',
    setup: { servers: [3] },
    async play(world) {
      const leader = await world.leader();
      const { requests: toElect } = world.traffic;
      world.expect(toElect <= ELECTION_REQUESTS_MAX, 'few requests elect a leader', `${toElect}`);

      await world.commit(3);
      const before = world.traffic.requests;
      const calls = Array.from({ length: 10 }, () => world.propose(leader));
      await world.answers(calls);
      await world.until('all servers apply all commands', () =>
        calls.every((call) => world.appliedBy(call) === 3),
      );
      const forTen = world.traffic.requests - before;
      world.expect(calls.every(succeeded), 'all succeed');
      world.expect(forTen <= TEN_ENTRIES_REQUESTS_MAX, 'few requests carry ten entries', `${forTen}`);

      await world.advance(1_000);
      const idleFrom = world.traffic.requests;
      const seconds = world.random.between(1, 20);
      await world.advance(seconds * 1_000);
      const idle = (world.traffic.requests - idleFrom) / seconds;
      world.expect(idle <= IDLE_REQUESTS_PER_S_MAX, 'an idle cluster is quiet', `${idle} requests/s`);
    },
  },
  {
    name: 'counts: a hundred writes without waiting for a timer',
    shows:
      'of a hundred writes one after another, on healthy disks and links, each is answered within 200 ms',
    setup: { servers: [3, 5] },
    async play(world) {
      await world.commit(world.ids.length);
      const leader = await world.leader();
      for (let count = 0; count < 100; count += 1) {
        const call = world.propose(leader);
        await world.waitFor(() => call.outcome !== null, 1_000, 1);
        const tookMs = (call.returnedAt ?? Number.POSITIVE_INFINITY) - call.invokedAt;
        world.expect(succeeded(call), 'each write succeeds');
        world.expect(tookMs <= PUT_MS_MAX, 'a write waits for no timer', `${tookMs.toFixed(1)} ms`);
      }
    },
  },
];

const LEADER_WITHIN_MS = 5_000;
const BYTES_PER_SECOND = 50_000_000 / 8;
const VALUE_CHARS = 5_000_000;

/** Disks and links that work, but slowly. */
export const slowness: readonly Scenario[] = [
  {
    name: 'slowness: every disk takes 700 ms',
    shows: 'leaders are lost, one after another, and there is another within 5 s each time',
    setup: { servers: [3, 5], syncMs: 700, disk: { writeMinMs: 0, writeMaxMs: 5 } },
    condition: 'slowSyncs',
    async play(world) {
      for (let round = 0; round < 4; round += 1) {
        const old = await world.leader(LEADER_WITHIN_MS);
        await world.commit();
        const loss = world.random.pick(['kill', 'crash', 'cut'] as const);
        world[loss](old);
        await world.leader(LEADER_WITHIN_MS);
        await world.commit();
        if (loss === 'kill') world.start(old);
        else if (loss === 'crash') world.restore(old);
        else world.rejoin(old);
      }
    },
  },
  {
    name: 'slowness: one disk takes a second',
    shows: 'a follower with a slow disk does not delay commits, whichever server leads',
    setup: { servers: [3, 5], syncMs: [900, 0, 0, 0, 0], disk: { writeMinMs: 0, writeMaxMs: 5 } },
    condition: 'slowSyncs',
    async play(world) {
      const first = await world.leader(LEADER_WITHIN_MS);
      for (let round = 0; round < 10; round += 1) {
        await world.commit();
        await world.advanceBetween(0, 500);
      }
      const term = world.termOf(first);
      world.expect((await world.leader()) === first, 'the leader stays');
      world.kill(first);
      world.expect(world.termOf(await world.leader(LEADER_WITHIN_MS)) > term, 'another one leads');
      world.start(first);
    },
  },
  {
    name: 'slowness: a large value over slow links',
    shows:
      'a value of 5 MB reaches five servers over 50 Mbit/s; leader and term stay, and others write meanwhile',
    setup: { servers: [5], bytesPerSecond: BYTES_PER_SECOND },
    condition: 'largeValues',
    async play(world) {
      await world.commit(world.ids.length);
      const leader = await world.leader();
      const term = world.termOf(leader);
      const large = world.propose(leader, 'x'.repeat(VALUE_CHARS));
      await world.advanceBetween(0, 300);
      const small = world.propose(leader);
      await world.answers([large, small], 10_000);
      await world.until(
        'all servers apply the value',
        () => world.appliedBy(large) === world.ids.length,
        10_000,
      );
      world.expect((await world.leader()) === leader, 'the leader stays');
      world.expect(world.termOf(leader) === term, 'the term stays');
    },
  },
];
