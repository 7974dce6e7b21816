import { expect } from 'chai';
import type { RaftConfig } from '../../src/raft/config.js';
import { PACED_TICKS } from '../../src/raft/progress.js';
import type { NodeId } from '../../src/raft/types.js';
import { CoreHarness, type Outcome } from '../support/coreHarness.js';
import { accept, sentOf } from '../support/coreMessages.js';

/** Who receives appends with this outcome, and how many entries each. */
function receivers({ messages }: Pick<Outcome, 'messages'>): Map<NodeId, number> {
  return new Map(sentOf({ messages }, 'appendEntries').map(({ to, entries }) => [to, entries.length]));
}

/** A leader in the midst of many proposals; at this moment all followers hold all of them. */
function underLoad(size: number, id = 0, config: Partial<RaftConfig> = {}): CoreHarness {
  const leader = CoreHarness.leader({ size, id, config });
  for (let tick = 0; tick <= PACED_TICKS; tick += 1) {
    for (let count = 0; count < 3; count += 1) leader.replicate(leader.proposeForCommit());
    leader.replicate({ messages: leader.tick() });
  }
  return leader;
}

function proposeTwo(leader: CoreHarness): Outcome {
  const proposals = [1, 2].map((request) => ({ request, command: 'x' }));
  return leader.step({ type: 'propose', proposals });
}

describe('a follower without which the leader has a majority', () => {
  for (const [size, needed] of [
    [3, 1],
    [4, 2],
    [5, 2],
    [7, 3],
  ] as const) {
    it(`waits under load: an entry goes to ${needed} of ${size - 1} followers, and to the others after three ticks`, () => {
      const leader = underLoad(size);
      const first = leader.proposeForCommit();
      expect([...receivers(first).values()]).to.deep.equal(Array<number>(needed).fill(1));
      leader.replicate(first);
      leader.replicate(leader.proposeForCommit());
      expect(leader.status.commitIndex, 'committed without the others').to.equal(leader.status.lastIndex);
      expect(leader.core.quietTicks, 'the tick may not be put off').to.equal(0);
      const others = receivers({ messages: leader.tick(PACED_TICKS) });
      for (const peer of receivers(first).keys()) others.delete(peer);
      expect([...others.values()], 'all that gathered, in one message').to.deep.equal(
        Array<number>(size - 1 - needed).fill(2),
      );
    });
  }

  it('is not the follower with the first election slot when the leader is lost', () => {
    for (const [id, next] of [
      [0, 1],
      [1, 2],
      [2, 0],
    ] as const)
      expect([...receivers(underLoad(3, id).proposeForCommit()).keys()], `leader ${id}`).to.deep.equal([
        next,
      ]);
  });

  it('gets each entry and its commit at once if clients watch at it', () => {
    const leader = underLoad(3, 0, { isWatched: (peer) => peer === 2 });
    const appends = sentOf(leader.proposeForCommit(), 'appendEntries', 2);
    expect(appends.map(({ entries }) => entries.length)).to.deep.equal([1]);
    const notices = sentOf(leader.receive(accept(appends[0])), 'appendEntries', 2);
    expect(notices.map(({ leaderCommit }) => leaderCommit)).to.deep.equal([leader.status.lastIndex]);
  });

  it('does not wait while it lacks more than an append can carry', () => {
    const leader = underLoad(3, 0, { appendEntriesMax: 2 });
    for (let count = 0; count < 7; count += 1) leader.replicate(leader.proposeForCommit());
    const sizes: number[] = [];
    for (let [next] = sentOf(leader.tick(PACED_TICKS), 'appendEntries', 2); next !== undefined;) {
      sizes.push(next.entries.length);
      [next] = sentOf(leader.receive(accept(next)), 'appendEntries', 2);
    }
    expect(sizes).to.deep.equal([2, 2, 2, 1]);
  });

  it('receives an entry at once after a pause', () => {
    const leader = underLoad(3);
    leader.replicate({ messages: leader.tick(PACED_TICKS + 1) });
    expect(receivers(leader.proposeForCommit()).size).to.equal(2);
  });

  it('receives an entry at once when the other one cannot be reached', () => {
    const leader = underLoad(3);
    const [[busy = 0] = []] = receivers(leader.proposeForCommit());
    const replaced = leader.step({ type: 'unreachable', peer: busy });
    expect([...receivers(replaced)]).to.deep.equal([[3 - busy, 1]]);
  });

  it('takes the place of one that falls silent, after two ticks', () => {
    const leader = underLoad(3);
    const [[silent = 0] = []] = receivers(leader.proposeForCommit());
    const spare = 3 - silent;
    const messages = leader.tick(2);
    expect([...receivers({ messages })]).to.deep.equal([[spare, 1]]);
    leader.replicate({ messages });
    expect(leader.status.commitIndex).to.equal(leader.status.lastIndex);
    expect([...receivers(leader.proposeForCommit()).keys()], 'the next entry').to.deep.equal([spare]);
  });

  it('confirms reads at once while the other one is silent', () => {
    const leader = underLoad(3);
    const spare = 3 - ([...receivers(leader.read()).keys()][0] ?? 0);
    for (let tick = 0; tick < 3; tick += 1) {
      leader.replicate({ messages: leader.tick() }, [spare]);
      leader.replicate(leader.read(2), [spare]);
    }
    expect([...receivers(leader.read(3))]).to.deep.equal([[spare, 0]]);
  });

  it('receives an entry at once when it reads its own state for its clients', () => {
    const leader = underLoad(3);
    const proposed = leader.proposeForCommit();
    const [[busy = 0] = []] = receivers(proposed);
    const follower = 3 - busy;
    const asked = leader.step({ type: 'read', reads: [{ request: 1, follower }] });
    expect([...receivers(asked)]).to.deep.equal([[follower, 1]]);
    leader.replicate(proposed);
    leader.replicate(asked);
    leader.replicate({ messages: leader.tick() });
    leader.replicate(leader.proposeForCommit());
    expect([...receivers(leader.proposeForCommit()).keys()], 'in the next tick, too').to.include(follower);
  });
});

describe('a commit that no client waits to be known', () => {
  it('is told at once without load', () => {
    const leader = CoreHarness.leader();
    const [first, second] = sentOf(leader.proposeForCommit(), 'appendEntries');
    if (first === undefined || second === undefined) throw new Error('nothing was sent');
    expect([...receivers(leader.receive(accept(first)))]).to.deep.equal([[first.to, 0]]);
    expect([...receivers(leader.receive(accept(second)))]).to.deep.equal([[second.to, 0]]);
  });

  it('waits under load for the next entry, or for three ticks', () => {
    const leader = underLoad(3);
    leader.replicate(leader.proposeForCommit());
    const [append] = sentOf(leader.proposeForCommit(), 'appendEntries');
    if (append === undefined) throw new Error('nothing was sent');
    expect(receivers(leader.receive(accept(append))).size, 'at its commit').to.equal(0);
    expect(leader.status.commitIndex).to.equal(leader.status.lastIndex);
    const told = sentOf(leader.tick(PACED_TICKS), 'appendEntries', append.to);
    expect(told.map(({ leaderCommit }) => leaderCommit)).to.deep.equal([leader.status.commitIndex]);
  });
});

describe('an update whose client waits until a majority knows of it', () => {
  it('goes to all followers at once under load, too, if it is the only one', () => {
    const leader = underLoad(5);
    const sent = leader.propose();
    expect(receivers(sent).size).to.equal(4);
    const answers = sentOf(sent, 'appendEntries').map((append) => leader.receive(accept(append)));
    const told = answers.flatMap(({ messages }) => [...receivers({ messages }).keys()]);
    expect(told, 'and so does its commit').to.have.members([1, 2, 3, 4]);
  });

  it('is sent to all at its commit, if it is the last of several', () => {
    const leader = underLoad(5);
    const needed = sentOf(proposeTwo(leader), 'appendEntries');
    expect(needed.map(({ entries }) => entries.length)).to.deep.equal([2, 2]);
    const answers = needed.map((append) => leader.receive(accept(append)));
    expect([
      ...receivers({ messages: answers.flatMap(({ messages }) => messages) }).values(),
    ]).to.have.members([0, 0, 2, 2]);
  });

  it('waits with a follower that the majority does not need, while others come after it', () => {
    const leader = underLoad(5);
    const needed = sentOf(proposeTwo(leader), 'appendEntries');
    leader.propose();
    const answers = needed.map((append) => leader.receive(accept(append)));
    const receiving = answers.flatMap(({ messages }) => [...receivers({ messages }).keys()]);
    expect(new Set(receiving)).to.deep.equal(new Set(needed.map(({ to }) => to)));
  });
});
