import { expect } from 'chai';
import { randomModel } from '../../../lab/explore/randomModel.js';
import { exploreCommand, readFlags } from '../../../lab/explore/flags.js';
import { countedKinds, flagsOf, type ClusterModel } from '../../../lab/explore/model.js';
import { replayTrace, shorten } from '../../../lab/explore/trace.js';
import { RaftLog } from '../../../src/raft/log.js';
import { Progress } from '../../../src/raft/progress.js';
import { planted, search } from './support.js';

/** The verdict of a search with the reduction, which must be the same without it. */
async function verdictOf(model: Partial<ClusterModel>): Promise<{ rule: string | undefined; depth: number }> {
  const verdicts: { rule: string | undefined; depth: number }[] = [];
  for (const reduction of [true, false]) {
    const { finding } = await search({ ...model, reduction });
    if (finding === undefined) throw new Error('nothing is found');
    const { rule, depth } = finding;
    const words = shorten(finding.model, finding);
    expect(replayTrace(finding.model, words, true).broken?.rule, 'the story shows it again').to.equal(rule);
    verdicts.push({ rule, depth });
  }
  expect(verdicts[0]).to.deep.equal(verdicts[1]);
  return verdicts[0] ?? { rule: undefined, depth: 0 };
}

describe('model checker: the search', () => {
  const write = { start: 'leader', entries: 1 } as const;

  it('exhausts a write with a crash, the same by copying as by replay', async () => {
    const copied = await search({ ...write, crashes: 1 });
    expect(copied).to.include({ end: 'exhausted' });
    expect(copied.healed).to.be.above(0);
    const { end, states, transitions, hostStates } = copied;
    expect(await search({ ...write, crashes: 1, rebuild: true })).to.include({
      end,
      states,
      transitions,
      hostStates,
    });
  });

  for (const fault of ['losses', 'duplicates'] as const)
    it(`exhausts two writes in a window of appends, with ${fault}`, async () => {
      const model = { start: 'leader', terms: 0, entries: 2, servers: 2, [fault]: 1 } as const;
      const pipelined = await search({ ...model, window: 2 });
      expect(pipelined).to.include({ end: 'exhausted' });
      expect(pipelined.states).to.be.above((await search(model)).states);
    });

  for (const model of [
    { terms: 1, disks: 'instant' },
    { ...write, losses: 1, kills: 1, directories: true, disks: 'instant' },
  ] as const) {
    it(`reaches every state of every server with the reduction, in fewer transitions: ${JSON.stringify(model)}`, async () => {
      const reduced = await search({ ...model, symmetry: false }, { healEvery: 0 });
      const whole = await search({ ...model, symmetry: false, reduction: false }, { healEvery: 0 });
      expect(reduced).to.include({ end: 'exhausted', hostStates: whole.hostStates });
      expect(whole).to.include({ end: 'exhausted' });
      expect(reduced.transitions).to.be.below(whole.transitions);
    });
  }

  it('needs at least a sixth of the states of three servers with symmetry, and at most half', async () => {
    const { states } = await search({ terms: 1, disks: 'instant' }, { healEvery: 0 });
    const all = await search({ terms: 1, disks: 'instant', symmetry: false }, { healEvery: 0 });
    expect(states).to.be.within(all.states / 6, all.states / 2);
  });

  it('reports which limit stopped it', async () => {
    expect(await search(write, { depthMax: 2 })).to.include({ end: 'depth', depth: 2 });
    expect(await search(write, { cpuSecondsMax: 0 })).to.include({ end: 'time', states: 1 });
    expect(await search(write, { memoryBytesMax: 1 })).to.include({ end: 'memory', states: 1 });
    expect(await search(write, { statesMax: 1 })).to.include({ end: 'memory', depth: 1 });
  });

  it('finds the shortest trace to a goal', async () => {
    const { finding } = await search(write, { goal: 'commit by a follower' });
    expect(finding).to.deep.include({
      rule: undefined,
      words: ['propose:0', 'write:0', 'deliver:0-1:appendEntries', 'write:1'],
    });
  });

  describe('of a core that votes for any log', () => {
    planted(RaftLog.prototype, 'isUpToDate', () => true);

    for (const driver of ['core', 'node'] as const) {
      it(`finds a leader without a committed entry, with and without the reduction, in the ${driver}`, async () => {
        const verdict = await verdictOf({ start: 'lagging', terms: 1, disks: 'instant', driver });
        expect(verdict).to.deep.equal({ rule: 'leader completeness', depth: 5 });
      });
    }
  });

  describe('of a core that never retries a follower', () => {
    planted(Progress.prototype, 'resume', () => undefined);

    it('finds a liveness violation, with and without the reduction', async () => {
      expect(await verdictOf({ ...write, losses: 1, disks: 'instant' })).to.include({ rule: 'liveness' });
    });
  });

  describe('of a core that cannot even start', () => {
    planted(RaftLog.prototype, 'termAt', () => undefined);

    it('reports the trace from an empty cluster', async () => {
      expect(await verdictOf({ start: 'lagging' })).to.include({ depth: 0 });
    });
  });
});

describe('model checker: models', () => {
  it('prints flags that give the same model again', () => {
    for (let seed = 1; seed <= 50; seed += 1)
      expect(readFlags(exploreCommand(), flagsOf(randomModel(seed))).model).to.deep.equal(randomModel(seed));
  });

  it('rejects unsupported bounds, and says how to correct them', () => {
    const read = (line: string) => () =>
      readFlags(
        exploreCommand()
          .exitOverride()
          .configureOutput({ writeErr: () => undefined }),
        line.split(' '),
      );
    expect(read('--losses 8')).to.throw('from 0 to 7');
    expect(read('--servers 2 --start lagging')).to.throw('--servers 3 or more');
    expect(read('--servers 2 --wipes 1')).to.throw('--servers 3 or more');
    expect(read('--start replaced --stranger')).to.throw('omit --stranger');
    expect(read(countedKinds.map((name) => `--${name} 1`).join(' '))).to.throw('set one of the bounds to 0');
    expect(read('--corner')).to.throw('add --seconds');
    expect(read('--corner 1 --seconds 1 --terms 2')).to.throw('cannot be used with');
  });
});
