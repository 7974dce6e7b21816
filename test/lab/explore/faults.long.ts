import { expect } from 'chai';
import type { ClusterState } from '../../../lab/explore/cluster.js';
import { modelWith, type ClusterModel } from '../../../lab/explore/model.js';
import { replayTrace } from '../../../lab/explore/trace.js';
import { Membership } from '../../../src/raft/membership/membership.js';
import { Progress } from '../../../src/raft/progress.js';
import { planted, plantedIn, search, statesAlong } from './support.js';

const dialogues = { grain: 'dialogue', disks: 'instant' } as const;

/** The standing and the last index of each process. */
function processesIn(cluster: ClusterState | undefined): string {
  const statuses = cluster?.hosts.flatMap((host) => (host && cluster.space.hostIn(host).core?.status) ?? []);
  return statuses?.map(({ standing, lastIndex }) => `${standing ?? 'none'} ${lastIndex}`).join(', ') ?? '';
}

function ruleBrokenBy(model: Partial<ClusterModel>, moves: string): string | undefined {
  return replayTrace(modelWith({ disks: 'instant', ...model }), moves.split(' '), true).broken?.rule;
}

describe('model checker: lost disks, delayed messages and leadership transfers', () => {
  for (const [start, processes] of [
    ['joining', 'voter 2, voter 1, voter 1, learner 1'],
    ['rebuilt', 'voter 5, voter 5, voter 1, voter 5'],
    ['restarted', 'voter 3, voter 3, voter 2'],
    ['restored', 'voter 2, learner 1, voter 1'],
  ] as const) {
    it(`reaches the initial state "${start}" as described`, () => {
      expect(processesIn(statesAlong({ start }, '')[0])).to.equal(processes);
    });
  }

  it('counts an acknowledgement that arrives after its disk was lost', () => {
    const moves = 'propose:0 deliver:0-1:appendEntries wipe:1 deliver:1-0:appendEntriesResponse';
    const model = { start: 'leader', directories: true, disks: 'instant' } as const;
    const end = statesAlong(model, moves).at(-1);
    expect(processesIn(end)).to.equal('voter 2, founder 0, voter 1');
    expect(end?.hostAt(0).applied).to.equal(2);
  });

  it('finds the known gap: a rollback that no running peer can detect', () => {
    const moves = [
      'backup:1 propose:0 deliver:0-1:appendEntries rollback:1 timeout:2',
      'deliver:2-1:preVote deliver:1-2:preVoteResponse deliver:2-1:requestVote deliver:1-2:requestVoteResponse',
    ];
    expect(ruleBrokenBy({ start: 'leader', rollbacks: 1 }, moves.join(' '))).to.equal('leader completeness');
  });

  it('makes no conditional commit while a rollback that lost a vote is still undetected', () => {
    const moves = [
      'backup:1 kill:1 heartbeat:0 deliver:0-1:appendEntries deliver:1-0:appendEntriesResponse timeout:2',
      'deliver:2-1:preVote deliver:1-2:preVoteResponse deliver:2-1:requestVote deliver:1-2:requestVoteResponse',
      'propose:0 rollback:1 deliver:0-1:appendEntries',
    ].join(' ');
    const model = { start: 'leader', rollbacks: 1, kills: 1, heartbeats: 1, disks: 'instant' } as const;
    const end = statesAlong(model, moves).at(-1);
    expect(processesIn(end)).to.equal('voter 2, voter 2, voter 2');
    expect(end?.hostAt(1).applied).to.equal(1);
  });

  it('redelivers a message from before the initial state, and keeps its response', () => {
    const [start, end] = statesAlong({ start: 'reelected', echoes: 1 }, 'echo:0-1:appendEntries');
    expect(start?.packets).to.deep.equal([]);
    expect(end?.packets.map(({ message }) => message)).to.have.length(1);
    expect(end?.packets[0]?.message).to.include({ type: 'appendEntriesResponse', term: 2, success: false });
  });

  it('finds a trace to a completed leadership transfer', async () => {
    const { finding } = await search(
      { ...dialogues, start: 'leader', handovers: 1 },
      { goal: 'completed handover' },
    );
    expect(finding?.rule).to.equal(undefined);
    expect(finding?.words.join()).to.match(/^handover:0,.*requestVote/);
  });

  describe('of a server that is restarted without its directory', () => {
    const model = { start: 'leader', diskless: 1, terms: 1, entries: 1, disks: 'instant' } as const;

    it('finds no violation', async () => {
      expect((await search(model)).finding).to.equal(undefined);
    });

    describe('in a core that counts it as a voter', () => {
      plantedIn(Membership.prototype, { validate: () => null, counts: () => true });

      it('finds a leader that lacks a committed entry', async () => {
        expect((await search({ ...model, legacy: true })).finding).to.include({
          rule: 'leader completeness',
        });
      });
    });
  });

  describe('of a core that rejects no peer', () => {
    planted(Membership.prototype, 'validate', () => null);

    it('finds a leader that was elected by a process of another cluster', async () => {
      const { finding } = await search({ ...dialogues, start: 'lagging', terms: 1, stranger: true });
      expect(finding).to.include({ rule: 'leader completeness' });
    });
  });

  describe('of a core that credits one directory with what another has acknowledged', () => {
    planted(Progress.prototype, 'startOver', function (this: Progress) {
      this.unreachable();
    });

    it('finds a commit that depends on a learner', async () => {
      const { finding } = await search({
        ...dialogues,
        start: 'leader',
        twin: true,
        legacy: true,
        terms: 1,
        heartbeats: 1,
      });
      expect(finding).to.include({ rule: 'committed entries are on a majority of voters' });
    });
  });
});
