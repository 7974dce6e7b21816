import { expect } from 'chai';
import { linkedTraceOf } from '../../../lab/explore/linkedTrace.js';
import { replayTrace, shorten } from '../../../lab/explore/trace.js';
import { linkToTrace } from '../../../lab/explore/traceLink.js';
import { RaftLog } from '../../../src/raft/log.js';
import { RaftPage } from '../playground/raftPage.js';
import { planted, search } from './support.js';

describe('model checker: a counterexample on the Raft page', function () {
  this.timeout(120_000);
  const raft = new RaftPage();
  planted(RaftLog.prototype, 'isUpToDate', () => true);
  after(() => raft.end());

  it('opens at the broken rule, goes back move by move, and keeps its link', async function () {
    if (!(await raft.begin())) this.skip();
    const { finding } = await search({ start: 'lagging', terms: 1, disks: 'instant' });
    if (finding === undefined) throw new Error('nothing is found');
    const link = await linkToTrace(
      linkedTraceOf(replayTrace(finding.model, shorten(finding.model, finding), false)),
    );
    const page = await raft.open({}, raft.address + link);
    const narration = page.getByRole('region', { name: 'What happens' });
    await narration.getByText('lacks committed entry 2').waitFor();
    await page.keyboard.press('ArrowLeft');
    await narration.getByText('requestVote of term 2').waitFor();
    expect(page.url()).to.equal(raft.address + link);
    expect(raft.errors).to.deep.equal([]);
  });
});
