import { expect } from 'chai';
import { replayOf, replayPage } from '../../../chaos/report/replay.js';
import type { RunRecord } from '../../../lab/kit/runRecord.js';
import type { Recording } from '../../../lab/playground/model/recording.js';
import { recordingOf } from '../../../lab/playground/model/replayed.js';
import { healthOf } from '../../../lab/playground/model/health.js';
import { emptyRecord, failingRecord, longRecord, passingRecord } from '../../chaos/support/sampleRecords.js';

describe('a run of the chaos monkey on the Raft page', () => {
  /** The picture of a run at a moment. */
  function at(recording: Recording, ms: number): Recording['world'] {
    recording.seek(recording.positionAt(ms));
    return recording.world;
  }

  it('shows what the monkey saw and did: roles, terms, commits, and servers that were down', () => {
    const record = passingRecord();
    const recording = recordingOf(replayOf(record));
    const fault = record.faults.find(({ kind }) => kind === 'crash' || kind === 'kill');
    if (fault === undefined) throw new Error('the sample has no crash');
    const condition = (ms: number): string | undefined => at(recording, ms).views()[fault.server]?.condition;
    expect(condition(fault.startedAt + 50)).to.equal(fault.kind === 'kill' ? 'stopped' : 'crashed');
    for (const { electedAt, to, term } of record.elections) {
      const view = at(recording, electedAt + 100).views()[to];
      expect(view).to.include({ role: 'leader', term });
    }
    const last = record.samples.findLast(({ server }) => server === 0);
    expect(at(recording, 1e9).views()[0]?.commitIndex).to.equal(last?.commitIndex);
  });

  it('shows no follower ahead of its leader because it was polled later', () => {
    const seen = { crashed: false, term: 2, leader: 0 };
    const record = emptyRecord({
      durationMs: 1_000,
      servers: [0, 1, 2].map((id) => ({ id, address: `localhost:${id}` })),
      samples: [
        { ...seen, server: 0, at: 100, role: 'leader', commitIndex: 5 },
        { ...seen, server: 1, at: 150, role: 'follower', commitIndex: 7 },
        { ...seen, server: 2, at: 150, role: 'leader', term: 3, leader: 2, commitIndex: 9 },
      ],
    });
    const views = at(recordingOf(replayOf(record)), 200).views();
    expect(views.map(({ commitIndex }) => commitIndex)).to.deep.equal([7, 7, 9]);
  });

  it('draws the links that did not carry messages, each in its direction', () => {
    const record: RunRecord = emptyRecord({
      durationMs: 3_000,
      servers: [0, 1, 2].map((id) => ({ id, address: `localhost:${id}` })),
      faults: [{ server: 1, kind: 'unreachable', startedAt: 1_000, endedAt: 2_000, from: [2] }],
    });
    const recording = recordingOf(replayOf(record));
    const cuts = (ms: number): boolean[] => {
      const world = at(recording, ms);
      return [world.isCut(2, 1), world.isCut(1, 2), world.isCut(0, 1)];
    };
    expect(cuts(990)).to.deep.equal([false, false, false]);
    expect(cuts(1_010)).to.deep.equal([true, false, false]);
    expect(cuts(2_010)).to.deep.equal([false, false, false]);
  });

  it('says of a leader that is cut off that nobody leads', () => {
    const record = passingRecord();
    const recording = recordingOf(replayOf(record));
    const words = (ms: number): string => {
      const world = at(recording, ms);
      return healthOf(world.views(), (from, to) => world.isCut(from, to)).word;
    };
    // Server 2 led term 2, and heard no peer from 18 s on.
    expect([words(17_000), words(18_500)]).to.deep.equal(['healthy', 'no leader']);
  });

  it('has each call waiting until it was answered, in the lane of its client', () => {
    const record = failingRecord();
    const recording = recordingOf(replayOf(record));
    const proof = record.operations.find(({ id }) => id === record.checks[0]?.operations?.[0]);
    if (typeof proof?.returnedAt !== 'number') throw new Error('the sample has no proof');
    const call = (ms: number): object | undefined =>
      at(recording, ms).calls.all.find(({ number }) => number === proof.id);
    expect(call(proof.invokedAt - 25)).to.equal(undefined);
    expect(call(proof.invokedAt + 20.1)).to.include({ outcome: 'waiting' });
    const answered = call(proof.returnedAt + 25);
    expect(answered).to.include({ outcome: 'done', label: 'notes.txt v7', server: 0 });
    const { clients } = recording.world.calls;
    expect(clients[(answered as { client: number }).client]?.name).to.equal(proof.client);
    expect(call(proof.returnedAt + 10_000), 'it is over, and not drawn any more').to.equal(undefined);
  });

  it('stops where something happened, and ends with the failed check', () => {
    const record = failingRecord();
    const recording = recordingOf(replayOf(record));
    recording.seek(0);
    let steps = 0;
    while (recording.step()) steps += 1;
    expect(steps).to.be.within(record.steps.length / 2, record.steps.length + record.samples.length);
    const { world } = recording;
    const { name, summary } = record.checks.find(({ verdict }) => verdict === 'fail') ?? {};
    expect(world.violation).to.deep.equal({ property: null, rule: name, text: summary });
    expect(world.events.filter(({ kind }) => kind === 'broken')).to.have.length(2);
    expect(world.events.filter(({ kind }) => kind === 'elected')).to.have.length(record.elections.length);
  });

  it('handles a run of several hours, and an empty run', () => {
    const record = longRecord();
    const recording = recordingOf(replayOf(record));
    expect(recording.end).to.be.below(61_000);
    expect(at(recording, record.durationMs).nowMs).to.be.within(record.durationMs - 200, record.durationMs);
    expect(recordingOf(replayOf(emptyRecord())).end).to.equal(0);
  });

  it('cannot be embedded in a page that has no placeholder for it', () => {
    expect(() => replayPage('<p>', emptyRecord())).to.throw('no place');
  });
});
