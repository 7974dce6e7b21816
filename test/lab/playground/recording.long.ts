import { expect } from 'chai';
import { generatePlan } from '../../../lab/sim/generatePlan.js';
import { linkToRun, readRunLink } from '../../../lab/sim/runLink.js';
import { recordRun } from '../../../lab/playground/model/recorder.js';
import type { Recording } from '../../../lab/playground/model/recording.js';
import { failingRun } from './failingRuns.js';

/** Bugs, and the light that turns red: that of the rule by which the simulator notices the bug. */
const noticed = [
  ['vote-before-disk', 'electionSafety'],
  ['tidy-leader', 'logMatching'],
  ['ack-before-disk', 'leaderCompleteness'],
  ['keeps-conflicts', 'stateMachineSafety'],
  ['early-answer', 'linearizability'],
] as const;

function goesOn(): boolean {
  return true;
}

/** A sound run with all kinds of things in it. */
async function soundRun(): Promise<Recording> {
  return recordRun({ plan: generatePlan(7, { servers: 3, chaosMs: 3_000 }) }, goesOn);
}

describe('a run of the simulator that is recorded', () => {
  for (const [bug, light] of noticed) {
    it(`shows the violation of a failing seed by its link: ${bug}`, async () => {
      const played = await failingRun(bug);
      const { plan } = played;
      const recording = await recordRun(await readRunLink(await linkToRun({ plan, bug })), goesOn);
      expect(recording.world.violation?.text).to.equal(played.violation?.message);
      expect(recording.world.violation?.property).to.equal(light);
      expect(recording.world.hash, 'the very run that the simulator had').to.equal(played.traceHash);
      expect(recording.world.events.at(-1)).to.include({ kind: 'broken', position: recording.end });
      recording.stepBack();
      expect(recording.world.violation, 'until then everything held').to.equal(undefined);
      const { world } = await recordRun({ plan }, goesOn);
      expect(world.violation?.text ?? '', 'without the bug nothing is broken').to.equal('');
    });
  }

  it('is the same in both directions, by stepping and by seeking', async () => {
    const recording = await soundRun();
    expect(recording.world.position).to.equal(recording.end);
    const hashes: string[] = [];
    recording.seek(0);
    do hashes.push(recording.world.hash);
    while (recording.step());
    expect(recording.world.position).to.equal(recording.end);
    for (const hash of hashes.slice(0, -1).reverse()) {
      recording.stepBack();
      expect(recording.world.hash).to.equal(hash);
    }
    expect(recording.world.position).to.equal(0);
    recording.stepBack();
    expect(recording.world.position).to.equal(0);
    recording.seek(1e9);
    expect(recording.world.position).to.equal(recording.end);
  });

  it('shows each call waiting until it is answered, and messages in flight', async () => {
    const recording = await soundRun();
    const ended = recording.world.calls.all;
    expect(ended.length).to.be.above(3);
    const call = ended.find(({ outcome, atMs }) => outcome === 'done' && atMs > 100);
    recording.seek(0);
    expect(recording.world.calls.all.some(({ number }) => number === call?.number)).to.equal(false);
    recording.reach(({ calls }) => calls.all.some(({ number }) => number === call?.number), 1e9);
    const { nowMs, calls } = recording.world;
    expect(nowMs).to.equal(call?.atMs);
    expect(calls.all.at(-1)).to.include({ number: call?.number, outcome: 'waiting' });
    recording.reach((world) => world.nowMs >= (call?.endMs ?? 0), 1e9);
    expect(recording.world.calls.all.find(({ number }) => number === call?.number)).to.deep.equal(call);
    recording.seek(0);
    expect(recording.reach(({ flights }) => flights.length > 0, 1e9)).to.equal(true);
    const [flight] = recording.world.flights;
    recording.reach((world) => world.nowMs >= (flight?.arrivesMs ?? 0), 1e9);
    expect(recording.world.flights).not.to.include(flight);
  });

  it('draws what faults do: links that are cut, servers that are down, and a line for each', async () => {
    const base = generatePlan(7, { servers: 3, chaosMs: 3_000, kinds: [] });
    const plan = {
      ...base,
      faults: [
        { atMs: 1_500, forMs: 500, kind: 'partition', side: [0] },
        { atMs: 2_200, forMs: 500, kind: 'kill', targets: [2] },
        { atMs: 2_200, forMs: 500, kind: 'crash', targets: [1] },
      ],
    } as const;
    const recording = await recordRun({ plan }, goesOn);
    const at = (ms: number): Recording['world'] => {
      recording.seek(0);
      recording.reach(({ nowMs }) => nowMs > ms, 1e9);
      return recording.world;
    };
    expect(at(1_400).isCut(0, 1)).to.equal(false);
    expect([at(1_600).isCut(0, 1), at(1_600).isCut(2, 0), at(1_600).isCut(1, 2)]).to.deep.equal([
      true,
      true,
      false,
    ]);
    expect(at(2_100).isCut(0, 1)).to.equal(false);
    expect(
      at(2_300)
        .views()
        .map(({ condition }) => condition),
    ).to.deep.equal(['running', 'crashed', 'stopped']);
    recording.seek(recording.end);
    const lines = recording.world.events.filter(({ kind }) => kind === 'fault').map(({ text }) => text);
    expect(lines).to.include('the process of server 2 is killed').and.to.include('is restored');
    expect(lines).to.include('over: server 0 and the others do not reach each other');
  });

  it('names a violated rule separately if it belongs to none of the properties', async () => {
    const plan = {
      ...generatePlan(7, { servers: 3, chaosMs: 1_000, kinds: [] }),
      waitingCallsMax: 0,
      isLivenessJudged: false,
    };
    const { world } = await recordRun({ plan }, goesOn);
    expect(world.violation).to.include({
      property: null,
      rule: 'a fresh write and read succeed after healing',
    });
  });

  it('yields to the event loop, and stops once the user has left it', async () => {
    const told: number[] = [];
    const recorded = recordRun({ plan: generatePlan(7) }, (nowMs) => {
      told.push(nowMs);
      return told.length < 3;
    });
    const winner = await Promise.race([
      recorded.then(() => 'ended'),
      // Only a promise that is never settled leaves the loop of events empty this often.
      new Promise((resolve) => {
        const look = (left: number): unknown =>
          left === 0 ? resolve('stands still') : setTimeout(() => look(told.length < 3 ? left : left - 1));
        look(20);
      }),
    ]);
    expect(winner).to.equal('stands still');
    expect(told).to.have.length(3);
    expect(told).to.deep.equal([...told].sort((a, b) => a - b));
  });
});
