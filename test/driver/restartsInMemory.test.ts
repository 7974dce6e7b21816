import { expect } from 'chai';
import { Prng } from '../../lab/kit/prng.js';
import { runInMemory } from '../../lab/sim/inMemory/memoryRun.js';
import { MemoryWorld } from '../../lab/sim/inMemory/memoryWorld.js';
import type { MemoryServer } from '../../lab/sim/inMemory/memoryServer.js';
import { majorityOf } from '../../src/raft/config.js';
import { LINEAGE_MAX } from '../../src/raft/inMemory/lineage.js';

/** Thrown if chance has led to another situation than the one that a story is about. */
class OtherStory extends Error {}

/** Runs a story under several seeds, because each is a race between election timeouts. */
function story(title: string, servers: number, play: (cluster: Story) => void, seeds = 20): void {
  it(title, () => {
    let told = 0;
    for (let seed = 1; seed <= seeds; seed += 1)
      try {
        play(new Story(new Prng(seed), servers));
        told += 1;
      } catch (error) {
        if (!(error instanceof OtherStory))
          throw new Error(`seed ${seed}: ${String(error)}`, { cause: error });
      }
    expect(told).to.be.above(seeds / 2);
  });
}

class Story extends MemoryWorld {
  /** Starts all servers. Returns the leader and then the others, once all have the key `one`. */
  begin(): [MemoryServer, MemoryServer, MemoryServer, ...MemoryServer[]] {
    this.restart(...this.all);
    const leader = this.write('one');
    return [leader, ...this.all.filter((server) => server !== leader)] as ReturnType<Story['begin']>;
  }

  leader(): MemoryServer {
    const find = (): MemoryServer | undefined => this.up.find(({ process }) => process?.node.hasQuorum);
    expect(
      this.within(5_000, () => find() !== undefined),
      'a leader within 5 s',
    ).to.equal(true);
    return find() ?? expect.fail();
  }

  /** Returns the leader, once all running servers have applied the key. */
  write(key: string): MemoryServer {
    const leader = this.leader();
    leader.write(key);
    expect(
      this.within(1_500, () => this.up.every(({ keys }) => keys.includes(key))),
      `all have ${key}`,
    ).to.equal(true);
    return leader;
  }

  restart(...servers: MemoryServer[]): void {
    for (const server of servers) server.kill();
    for (const server of servers) server.start();
  }

  expectEverywhere(...keys: string[]): void {
    this.wait(5_000);
    this.write('last');
    for (const server of this.up)
      expect(server.keys, `server ${server.id}`).to.have.members([...keys, 'last']);
  }
}

const crash = (...servers: MemoryServer[]): void => servers.forEach(({ process }) => process?.node.crash());
const restore = (...servers: MemoryServer[]): void =>
  servers.forEach(({ process }) => process?.node.restore());

describe('servers in memory', () => {
  story(
    'keep a write that only a running follower has, although the stale follower could win',
    3,
    (cluster) => {
      const [leader, , stale] = cluster.begin();
      crash(stale);
      cluster.write('two');
      cluster.restart(leader);
      cluster.wait(700);
      restore(stale);
      cluster.expectEverywhere('one', 'two');
    },
  );

  story('keep it also if the stale follower returns much later', 5, (cluster) => {
    const [leader, , second, ...stale] = cluster.begin();
    crash(...stale);
    cluster.write('two');
    second.kill();
    cluster.restart(leader);
    cluster.wait(10_000);
    restore(...stale);
    cluster.expectEverywhere('one', 'two');
  });

  story('give one answer if the only server with a write was crashed during the election', 3, (cluster) => {
    const [leader, holder, stale] = cluster.begin();
    crash(stale);
    cluster.write('two');
    crash(holder);
    cluster.restart(leader);
    restore(stale);
    cluster.write('three');
    restore(holder);
    cluster.expectEverywhere('one', 'three');
    crash(stale);
    cluster.write('with the vote of the former holder');
  });

  story(
    'keep the data of a single distant survivor',
    3,
    (cluster) => {
      const [leader, follower, survivor] = cluster.begin();
      cluster.moveAway(survivor.id, 50);
      cluster.restart(leader, follower);
      cluster.expectEverywhere('one');
    },
    60,
  );

  for (const isLeaderless of [false, true])
    story(
      `keep the history of the majority${isLeaderless ? ', also while it has no leader' : ''}, whatever the clocks say`,
      3,
      (cluster) => {
        const [first, ...others] = cluster.begin();
        // The lone server has the higher term, and the longer log.
        for (const key of ['a', 'b', 'c']) {
          const leader = cluster.write(key);
          crash(leader);
          restore(leader);
        }
        cluster.write('d');
        crash(first);
        cluster.restart(...others);
        const leader = cluster.write('new');
        const { term } = leader.process?.node.status.core ?? {};
        if (isLeaderless) crash(leader);
        restore(first, leader);
        cluster.expectEverywhere('new');
        if (!isLeaderless) expect(leader.process?.node.status.core).to.include({ role: 'leader', term });
      },
    );

  story('notice two leaders of one term, whose entries have the same indexes', 3, (cluster) => {
    const [leader, follower, stale] = cluster.begin();
    crash(stale, leader);
    restore(leader);
    const holder = cluster.write('left');
    crash(holder);
    cluster.restart(holder === leader ? follower : leader);
    restore(stale);
    cluster.write('right');
    const ends = [holder, stale].map(({ process }) => process?.node.logTail.entries.map(({ term }) => term));
    // After a split vote the terms differ.
    if (String(ends[0]) !== String(ends[1])) throw new OtherStory();
    restore(holder);
    cluster.expectEverywhere('one', 'right');
  });

  story('elect a leader if the only two that are up hold different histories', 3, (cluster) => {
    const [first, ...others] = cluster.begin();
    crash(first);
    cluster.restart(...others);
    const leader = cluster.write('new');
    crash(...others.filter((server) => server !== leader));
    cluster.wait(1_000);
    restore(first);
    cluster.wait(5_000);
    cluster.write('last');
    expect(first.keys).to.have.members(leader.keys);
  });

  story('prefer a history with a write to one in which only terms have passed', 3, (cluster) => {
    const [, , stale] = cluster.begin();
    crash(stale);
    for (let election = 0; election < 3; election += 1) {
      const leader = cluster.leader();
      crash(leader);
      restore(leader);
    }
    const absent = cluster.leader();
    cluster.wait(500);
    crash(absent);
    cluster.restart(...cluster.up);
    restore(stale);
    cluster.restart(cluster.write('two'));
    restore(absent);
    cluster.expectEverywhere('one', 'two');
  });

  story(
    'do not follow a paused leader of another history, which still believes in its majority',
    3,
    (cluster) => {
      const [first, ...others] = cluster.begin();
      first.process?.host.pause();
      cluster.restart(...others);
      const leader = cluster.write('new');
      crash(leader);
      cluster.wait(500);
      restore(leader);
      first.process?.host.resume();
      cluster.expectEverywhere('new');
    },
  );

  story('stop yielding to a server that has the data but reaches no majority', 5, (cluster) => {
    const [leader, holder, ...others] = cluster.begin();
    leader.kill();
    for (const { id } of others) cluster.network.cutLink(holder.id, id);
    // Its answers reach one server, but its own requests to the others are lost.
    cluster.network.joinLink(holder.id, others[0].id);
    crash(...others.slice(1));
    cluster.restart(...others);
    expect(cluster.leader()).not.to.equal(holder);
  });

  story('elect a leader in time beside a silent server, also after a split vote', 3, (cluster) => {
    cluster.restart(...cluster.all);
    cluster.all[1].process?.host.pause();
    cluster.wait(1_500);
    for (const { process } of cluster.up) process?.node.campaign();
    cluster.wait(600);
    expect(cluster.up.map(({ process }) => process?.node.status.core.role)).to.deep.equal([
      'candidate',
      'candidate',
    ]);
    expect(
      cluster.within(1_300, () => cluster.up.every(({ process }) => process?.node.status.core.term === 2)),
    ).to.equal(true);
    cluster.leader();
  });

  story('wait for no server that is crashed or down', 5, (cluster) => {
    const [crashed, , ...three] = cluster.all;
    if (crashed === undefined) expect.fail();
    cluster.restart(crashed, ...three);
    crash(crashed);
    expect(
      cluster.within(3_000, () => three.some(({ process }) => process?.node.status.core.term === 1)),
    ).to.equal(true);
    const roles = three.map(({ process }) => process?.node.status.core.role);
    expect(roles).not.to.include('preCandidate');
  });

  story(
    'lose nothing to the hooks when a follower has missed more elections than a lineage names',
    3,
    (cluster) => {
      const [, , absent] = cluster.begin();
      crash(absent);
      for (let election = 0; election < LINEAGE_MAX + 5; election += 1) {
        const leader = cluster.write('again');
        crash(leader);
        restore(leader);
      }
      crash(cluster.write('two'));
      restore(absent);
      cluster.expectEverywhere('one', 'again', 'two');
      expect(cluster.drops).to.equal(0);
    },
    2,
  );

  for (let size = 1; size <= 10; size += 1)
    for (const way of ['crashes', 'kills'])
      story(
        `pass the strawman with ${way} in a cluster of ${size}`,
        size,
        (cluster) => {
          const majority = majorityOf(size);
          const hasLeader = (): boolean => cluster.up.some(({ process }) => process?.node.isLeader);
          const leaders = new Set<MemoryServer>();
          for (const server of cluster.all) {
            server.start();
            if (cluster.up.length < majority) expect(cluster.within(3_000, hasLeader)).to.equal(false);
            else leaders.add(cluster.write('one'));
          }
          expect(leaders.size).to.equal(1);
          while (cluster.up.length >= majority) {
            const leader = cluster.write('one');
            if (way === 'kills') leader.kill();
            else crash(leader);
          }
          expect(cluster.within(3_000, hasLeader)).to.equal(false);
          cluster.restart(...cluster.all.filter(({ process }) => process === undefined));
          restore(...cluster.all);
          cluster.expectEverywhere(...(size === 1 && way === 'kills' ? [] : ['one']));
        },
        3,
      );

  it('keep their promises under random kills, hooks and cuts', () => {
    for (let seed = 1; seed <= 40; seed += 1)
      expect(runInMemory(seed).violation, `seed ${seed}`).to.equal(undefined);
  });
});
