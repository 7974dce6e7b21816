import { expect } from 'chai';
import type { RequestContext } from '../../../src/server/service/context.js';
import { requireCertainTime } from '../../../src/server/service/doubtfulTimes.js';
import { revisionOfMoment } from '../../../src/server/stateMachine/pastReads.js';
import { stateWithHistory } from '../stateMachine/revisedStates.js';
import { apply, put } from '../stateMachine/serviceStates.js';

describe('a read at a time, while the timestamp of the last change is being committed', () => {
  const at = new Date(5_000).toISOString();

  /** The timestamp is applied after the read has begun. */
  async function outcomeOf(timestamp: { atMs: number; seenAtMs: number }): Promise<string> {
    const state = stateWithHistory(10_000, { type: 'raiseLevel', level: 4 }, put('a', 1));
    apply(state, { type: 'dateChanges', atMs: 1_000, seen: 0, seenAtMs: 0 });
    const seen = state.revisions.current;
    apply(state, put('a', 2));
    const check = requireCertainTime(state, 'keys', () => true, at, {} as RequestContext);
    setImmediate(() => apply(state, { type: 'dateChanges', seen, ...timestamp }));
    return check.then(() => `revision ${revisionOfMoment(state, ['keys'], at)}`, String);
  }

  it('sees the change if it turns out to be earlier than that time', async () => {
    expect(await outcomeOf({ atMs: 4_000, seenAtMs: 3_000 })).to.equal('revision 7');
  });

  it('is refused if the change may be on either side', async () => {
    expect(await outcomeOf({ atMs: 5_500, seenAtMs: 4_500 })).to.include('such as 5 or 6');
  });

  it('is answered if the change turns out to be later', async () => {
    expect(await outcomeOf({ atMs: 7_000, seenAtMs: 6_000 })).to.equal('revision 5');
  });
});
