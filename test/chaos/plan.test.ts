import { expect } from 'chai';
import { randomFaults, type RandomFault, generateSteps } from '../../chaos/random/plan.js';
import { resolveTarget } from '../../chaos/faults/targets.js';
import { bridgeGroups, partitionCuts } from '../../chaos/faults/links.js';
import { planFrom } from '../../chaos/runPlan.js';
import { scenarios } from '../../chaos/scenarios/index.js';
import type { Step } from '../../chaos/scenarios/scenario.js';
import { Prng } from '../../lab/kit/prng.js';

const plan = (seed: number, changes: object = {}): Step[] =>
  generateSteps(new Prng(seed), {
    ...{ servers: 5, seconds: 60, faults: randomFaults, atMostDown: undefined },
    ...changes,
  });

/** The most servers that are crashed, killed or paused at one time; `leader` counts as one that was up. */
function mostDown(steps: readonly Step[]): number {
  let leaders = 0;
  const down = new Set<unknown>();
  let most = 0;
  for (const step of steps) {
    for (const name of ['crash', 'kill', 'pause'] as const) {
      if (!(name in step)) continue;
      const target: unknown = Object.values(step)[0];
      if (target === 'leader') leaders += 1;
      else down.add(target);
    }
    for (const name of ['restore', 'start', 'resume'] as const) {
      if (!(name in step)) continue;
      const target: unknown = Object.values(step)[0];
      if (target === 'all') {
        leaders = 0;
        down.clear();
      } else down.delete(target);
    }
    if ('partition' in step) most = Math.max(most, ...step.partition.slice(1).map((group) => group.length));
    most = Math.max(most, down.size + leaders);
  }
  expect(down.size + leaders, 'servers left down').to.equal(0);
  return most;
}

describe('chaos: random plans', () => {
  it('are the same for the same seed, and differ for another', () => {
    expect(plan(7)).to.deep.equal(plan(7));
    expect(plan(7)).not.to.deep.equal(plan(8));
  });

  it('begin with a crash of the leader by default, unless no server may be down', () => {
    const flags = { duration: 2, clients: 1, files: 1 };
    const firstFault = (more: object, seed: number): Step | undefined =>
      planFrom({ ...flags, ...more }, 5, seed, 'own').steps.find((step) => !('wait' in step));
    for (let seed = 0; seed < 20; seed += 1) expect(firstFault({}, seed)).to.deep.equal({ crash: 'leader' });
    expect(firstFault({ atMostDown: 0 }, 1)).to.equal(undefined);
    expect(firstFault({ faults: 'partition' }, 1)).to.have.property('partition');
  });

  it('last about as long as requested', () => {
    const seconds = plan(3).reduce((sum, step) => sum + ('wait' in step ? step.wait : 0), 0);
    expect(seconds).to.be.within(60, 75);
  });

  for (const atMostDown of [0, 1, 2]) {
    it(`never have more than ${atMostDown} of five servers down when that is the limit, and end all faults`, () => {
      for (let seed = 0; seed < 50; seed += 1)
        expect(mostDown(plan(seed, { atMostDown, seconds: 200 }))).to.be.at.most(atMostDown);
    });
  }

  it('sometimes take down a majority when there is no limit', () => {
    const most = Array.from({ length: 20 }, (_, seed) => mostDown(plan(seed)));
    expect(Math.max(...most)).to.be.at.least(3);
    expect(Math.min(...most)).to.be.at.most(2);
  });

  it('have no bridge whose smaller half exceeds the number of servers that may be down', () => {
    const bridges = (servers: number, atMostDown: number): number =>
      plan(1, { servers, atMostDown, faults: ['bridge'] }).length;
    expect(bridges(4, 1)).to.be.above(0);
    expect(bridges(5, 1)).to.be.above(0);
    expect(bridges(6, 1)).to.equal(0);
    expect(bridges(6, 2)).to.be.above(0);
  });

  it('have each kind of fault, and only those that were asked for', () => {
    for (const fault of randomFaults) {
      const only: readonly RandomFault[] = [fault];
      const names = new Set(plan(1, { faults: only }).flatMap((step) => Object.keys(step)));
      expect([...names], fault)
        .to.include('wait')
        .and.to.have.length.above(1);
      expect(names.has('kill'), fault).to.equal(fault === 'kill');
      expect(names.has('pause'), fault).to.equal(fault === 'pause');
      expect(names.has('partition'), fault).to.equal(fault === 'partition');
    }
  });
});

describe('chaos: targets and links', () => {
  const choice = { servers: [0, 1, 2, 3, 4], up: [0, 1, 2, 3], leader: 2, oldLeader: 4 };
  const resolved = (target: Parameters<typeof resolveTarget>[0]): number[] =>
    resolveTarget(target, choice, new Prng(1));

  it('resolve a target among the servers that are up', () => {
    expect(resolved('leader')).to.deep.equal([2]);
    expect(resolved('oldLeader')).to.deep.equal([4]);
    expect(resolved('spareFollowers')).to.have.length(1).and.not.include(2);
    expect(resolved('enoughFollowers')).to.have.length(2).and.not.include(2);
    expect(resolved('majority')).to.have.length(3).and.not.include(4);
    expect(resolved('minority')).to.have.length(2);
    expect(resolved(3)).to.deep.equal([3]);
    expect(resolved(5)).to.deep.equal([]);
  });

  it('cut the links between servers that share no group', () => {
    const cuts = partitionCuts([0, 1, 2, 3, 4], bridgeGroups([0, 1, 2, 3, 4], 2));
    expect([...cuts]).to.deep.equal([
      [0, [3, 4]],
      [1, [3, 4]],
      [2, []],
      [3, [0, 1]],
      [4, [0, 1]],
    ]);
  });
});

describe('chaos: scenarios', () => {
  it('have unique names, and heal their faults before they are repeated', () => {
    expect(new Set(scenarios.map(({ name }) => name)).size).to.equal(scenarios.length);
    for (const { name, steps, shows } of scenarios) {
      expect(shows, name).to.match(/\.$/);
      const last = (...names: string[]): number =>
        steps.findLastIndex((step) => names.some((verb) => verb in step));
      expect(last('restore'), name).to.be.at.least(last('crash'));
      expect(last('start'), name).to.be.at.least(last('kill'));
      expect(last('resume'), name).to.be.at.least(last('pause'));
      expect(last('heal'), name).to.be.at.least(last('partition', 'isolate', 'oneWay', 'bridge'));
    }
  });
});
