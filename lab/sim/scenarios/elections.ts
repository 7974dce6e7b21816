import type { Scenario } from './scenario.js';

/** Section 5.2 of the paper, seen from outside. */
export const elections: readonly Scenario[] = [
  {
    name: 'elections: initial election',
    shows: 'one server leads, all are in its term, and without faults both stay as they are',
    setup: { servers: [1, 2, 3, 4, 5, 6, 7] },
    async play(world) {
      const leader = await world.leader();
      const term = world.termOf(leader);
      await world.advanceBetween(1_000, 10_000);
      world.expect((await world.leader()) === leader, 'the leader stays');
      for (const id of world.ids) world.expect(world.termOf(id) === term, 'the term stays', `server ${id}`);
      world.expect(world.elections === 1, 'one election is enough');
    },
  },
  {
    name: 'elections: re-election',
    shows:
      'a leader that is cut off is replaced; when it rejoins it follows, and deposes nobody; without a majority nobody is elected',
    setup: { servers: [3, 4, 5, 7] },
    async play(world) {
      const first = await world.leader();
      world.cut(first);
      const second = await world.leader();
      world.expect(world.termOf(second) > world.termOf(first), 'each leader has a term of its own');
      world.rejoin(first);
      await world.until(
        'the old leader follows',
        () => world.termOf(first) === world.termOf(second) && !world.leads(first),
      );
      world.expect((await world.leader()) === second, 'the old leader deposes nobody');

      const rest = world.some(world.ids.length - world.majority, world.othersThan(second));
      world.cut(second, ...rest);
      const elections = world.elections;
      await world.advanceBetween(2_000, 8_000);
      world.expect(world.elections === elections, 'nobody is elected without a majority');
      world.rejoin(...rest);
      await world.leader();
      world.rejoin(second);
      await world.leader();
    },
  },
  {
    name: 'elections: a follower that rejoins',
    shows: 'a follower that was cut off for long, and tried to lead, deposes nobody when it is back',
    setup: { servers: [3, 4, 5, 7] },
    async play(world) {
      await world.commit(world.ids.length);
      const leader = await world.leader();
      const term = world.termOf(leader);
      for (let round = 0; round < 5; round += 1) {
        const alone = world.some(world.ids.length - world.majority, world.othersThan(leader));
        world.cut(...alone);
        await world.advanceBetween(500, 5_000);
        world.rejoin(...alone);
        await world.advanceBetween(1_500, 3_000);
      }
      world.expect((await world.leader()) === leader, 'the leader stays');
      world.expect(world.termOf(leader) === term, 'the term stays');
    },
  },
  {
    name: 'elections: many elections',
    shows: 'three random servers of seven are cut off repeatedly, and there is a leader each time',
    setup: { servers: [7] },
    async play(world) {
      await world.leader();
      for (let round = 0; round < 10; round += 1) {
        const cut = world.some(3);
        world.cut(...cut);
        await world.leader();
        await world.advanceBetween(0, 500);
        world.rejoin(...cut);
      }
      await world.leader();
    },
  },
  {
    name: 'elections: a leader that dies',
    shows: 'its followers notice at once that its connections closed, and one election is enough',
    setup: { servers: [3, 4, 5, 7, 10] },
    async play(world) {
      world.setNetwork('reliable');
      for (let round = 0; round < 4; round += 1) {
        const leader = await world.leader();
        await world.advanceBetween(500, 2_000);
        const term = world.termOf(leader);
        const elections = world.elections;
        const isKilled = world.some(1, [0, 1])[0] === 0;
        if (isKilled) world.kill(leader);
        else world.crash(leader);
        const next = await world.leader(FAILOVER_MS);
        world.expect(world.termOf(next) === term + 1, 'one new term is enough', `term ${world.termOf(next)}`);
        await world.advanceBetween(500, 1_000);
        world.expect(world.elections === elections + 1, 'one election is enough');
        if (isKilled) world.start(leader);
        else world.restore(leader);
        await world.advanceBetween(500, 1_000);
      }
    },
  },
  {
    name: 'elections: connections that break',
    shows: 'a broken connection causes no election as long as the leader still answers',
    setup: { servers: [3, 4, 5, 7] },
    async play(world) {
      world.setNetwork('reliable');
      const leader = await world.leader();
      const term = world.termOf(leader);
      const elections = world.elections;
      for (let round = 0; round < 50; round += 1) {
        world.reset(world.some(1)[0] ?? leader);
        if (round % 3 === 0) world.reset(leader);
        await world.advanceBetween(0, 300);
      }
      await world.advance(3_000);
      world.expect(world.elections === elections, 'nobody is elected');
      world.expect(
        (await world.leader()) === leader && world.termOf(leader) === term,
        'the leader and its term stay',
      );
    },
  },
];

/** Allows for several election slots of the followers, and a few round trips. */
const FAILOVER_MS = 400;
