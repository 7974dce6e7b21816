import { expect } from 'chai';
import { modelWith } from '../../../lab/explore/model.js';
import { linkedTraceOf } from '../../../lab/explore/linkedTrace.js';
import { replayTrace } from '../../../lab/explore/trace.js';
import { linkToTrace, readTraceLink, TRACE_PREFIX } from '../../../lab/explore/traceLink.js';
import { pack } from '../../../src/protocol/pageLinks.js';

const moves = ['propose:0', 'write:0', 'deliver:0-2b:appendEntries', 'write:2b'];

function story(): ReturnType<typeof linkedTraceOf> {
  return linkedTraceOf(replayTrace(modelWith({ start: 'replaced' }), moves, false));
}

describe('model checker: the link to a trace', () => {
  it('contains the initial state and a frame for each move, with a duplicate process as an additional server', async () => {
    const { pictures } = await readTraceLink(await linkToTrace(story()));
    expect(pictures).to.have.length(moves.length + 1);
    expect(pictures[0]?.text).to.contain('server 3 stands for 2b');
    expect(pictures.at(-2)?.servers.map(({ log, durable }) => [log.length, durable])).to.deep.equal([
      [4, 4],
      [3, 3],
      [1, 1],
      [4, 3],
    ]);
    expect(pictures.at(-1)?.flights.at(-1)).to.include({ type: 'appendEntriesResponse', from: 3, to: 0 });
  });

  it('rejects a link that contains something else', async () => {
    const [picture] = story().pictures;
    for (const pictures of [
      [],
      [{ ...picture, servers: [{ term: 1 }] }],
      [{ ...picture, flights: [{ type: 'heartbeat' }] }],
    ]) {
      const error: unknown = await readTraceLink(
        TRACE_PREFIX + (await pack({ pictures, broken: null })),
      ).catch((reason: unknown) => reason);
      expect(error).to.have.property('message').that.contains('does not contain a trace');
    }
  });
});
