import { expect } from 'chai';
import { Progress } from '../../src/raft/progress.js';
import type { AppendEntries } from '../../src/raft/types.js';
import { CoreHarness, type Outcome } from '../support/coreHarness.js';
import { accept, only, reject, sentOf } from '../support/coreMessages.js';

describe('a window of appends', () => {
  const config = { appendWindow: (peer: number) => (peer === 1 ? 3 : 1) };
  const rangesOf = (outcome: Pick<Outcome, 'messages'>, to = 1) =>
    sentOf(outcome, 'appendEntries', to).map(({ entries }) => entries.map(({ index }) => index));

  /** A leader that has sent the entries 2, 3 and 4 to server 1, each in an append of its own. */
  function full(): { harness: CoreHarness; appends: [AppendEntries, AppendEntries, AppendEntries] } {
    const harness = CoreHarness.leader({ config });
    const next = (): AppendEntries => only(harness.proposeForCommit(), 'appendEntries', 1);
    return { harness, appends: [next(), next(), next()] };
  }

  it('is open only towards a distant follower', () => {
    const harness = CoreHarness.leader({ config });
    harness.proposeForCommit();
    const second = harness.proposeForCommit();
    expect([rangesOf(second, 1), rangesOf(second, 2)]).to.deep.equal([[[3]], []]);
    expect(only(second, 'appendEntries', 1)).to.include({ prevLogIndex: 2, prevLogTerm: 1 });
  });

  it('is bounded, and moves on with each response', () => {
    const { harness, appends } = full();
    expect(rangesOf(harness.proposeForCommit())).to.deep.equal([]);
    expect(rangesOf(harness.proposeForCommit())).to.deep.equal([]);
    expect(rangesOf(harness.receive(accept(appends[0])))).to.deep.equal([[5, 6]]);
  });

  it('commits only what a response acknowledges', () => {
    const { harness, appends } = full();
    harness.receive(accept(appends[0]));
    harness.receive(accept(appends[0]));
    expect([harness.status.commitIndex, harness.peer(1).matchIndex]).to.deep.equal([2, 2]);
  });

  it('needs no response to an append that a later success covers', () => {
    const { harness, appends } = full();
    harness.receive(accept(appends[2]));
    expect(harness.status.commitIndex).to.equal(4);
    harness.receive(reject(appends[0], 0, 1));
    expect(harness.peer(1).matchIndex).to.equal(4);
  });

  it('sends an append again that has overtaken its predecessor, without doubting the log', () => {
    const { harness, appends } = full();
    harness.receive(accept(appends[0]));
    expect(rangesOf(harness.receive(reject(appends[1], 0, 2)))).to.deep.equal([[3, 4]]);
    expect(harness.peer(1).matchIndex).to.equal(2);
    expect(rangesOf(harness.receive(reject(appends[2], 0, 2)))).to.deep.equal([]);
  });

  it('finds a lost log when the repetition is rejected too, and then ignores the rest of the window', () => {
    const { harness, appends } = full();
    const again = only(harness.receive(reject(appends[1], 0, 1)), 'appendEntries', 1);
    const later = only(harness.proposeForCommit(), 'appendEntries', 1);
    expect(rangesOf(harness.receive(reject(again, 0, 1)))).to.deep.equal([[1]]);
    expect(harness.peer(1).matchIndex).to.equal(0);
    expect(rangesOf(harness.receive(reject(later, 0, 1)))).to.deep.equal([]);
  });

  it('is closed after a failure, until a probe has succeeded', () => {
    const { harness } = full();
    harness.step({ type: 'unreachable', peer: 1 });
    const probe = only({ messages: harness.tick(25) }, 'appendEntries', 1);
    expect(rangesOf({ messages: [probe] })).to.deep.equal([[2]]);
    expect(rangesOf(harness.proposeForCommit())).to.deep.equal([]);
    expect(rangesOf(harness.receive(accept(probe)))).to.deep.equal([[3, 4, 5]]);
  });

  it('never follows the probe of a new leader', () => {
    const harness = new CoreHarness({ config });
    harness.elect();
    expect(rangesOf(harness.proposeForCommit())).to.deep.equal([]);
  });

  it('never follows an append that could not carry all entries', () => {
    const harness = CoreHarness.leader({ config: { ...config, appendEntriesMax: 1 } });
    const proposals = [1, 2].map((request) => ({ request, command: 'x', replyAfter: 'commit' as const }));
    expect(rangesOf(harness.step({ type: 'propose', proposals }))).to.deep.equal([[2]]);
    expect(rangesOf(harness.proposeForCommit())).to.deep.equal([]);
  });

  it('carries the conditional commit of each append', () => {
    const harness = CoreHarness.leader({ config });
    const commits = [1, 2].map(
      (request) => only(harness.propose(request), 'appendEntries', 1).commitOnceStored,
    );
    expect(commits).to.deep.equal([2, 3]);
  });

  it('carries rounds of reads, each of which confirms only the reads before it', () => {
    const harness = CoreHarness.leader({ config });
    const first = only(harness.read(1), 'appendEntries', 1);
    const second = only(harness.read(2), 'appendEntries', 1);
    const confirmedBy = (append: AppendEntries) =>
      harness.receive(accept(append)).readable.map(({ request }) => request);
    expect([confirmedBy(first), confirmedBy(second)]).to.deep.equal([[1], [2]]);
  });

  it('is closed while the follower lacks the newest incarnations', () => {
    const progress = new Progress(1);
    const incarnations = {};
    progress.matched(0);
    progress.offerIncarnations(incarnations);
    progress.answered(progress.sent(0, 0, 0));
    expect([progress.hasRoomIn(2, incarnations), progress.hasRoomIn(2, {})]).to.deep.equal([true, false]);
  });
});
