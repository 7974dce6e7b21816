import { expect } from 'chai';
import { allConditions } from '../../../lab/sim/conditions.js';
import { generatePlan } from '../../../lab/sim/generatePlan.js';
import { generateFault, basicFaultKinds, describeFault, isFault } from '../../../lab/sim/faults.js';
import { Prng } from '../../../lab/kit/prng.js';

describe('the table of faults', () => {
  const times = { atMs: 1, forMs: 2 };
  const generated = Array.from(
    { length: 200 },
    (_, seed) => generatePlan(seed, { conditions: allConditions }).faults,
  ).flat();
  const oneOfEach = [...new Map(generated.map((fault) => [fault.kind, fault])).values()];

  it('accepts in a link every generated fault', () => {
    expect(oneOfEach.map(({ kind }) => kind)).to.include.members([...basicFaultKinds, 'rollback', 'oneWay']);
    expect(generated.filter((fault): boolean => !isFault(fault))).to.deep.equal([]);
  });

  it('refuses a fault that lacks any one of its members, or has an unknown kind', () => {
    for (const fault of oneOfEach)
      for (const name of Object.keys(fault))
        expect(isFault({ ...fault, [name]: undefined }), `${fault.kind} without ${name}`).to.equal(false);
    for (const kind of ['flood', 'toString', ['crash']])
      expect(isFault({ ...times, kind, targets: [0] }), String(kind)).to.equal(false);
    expect([null, undefined, 'crash'].filter(isFault)).to.deep.equal([]);
  });

  it('has a distinct description for each kind, which names the servers in order', () => {
    expect(new Set(oneOfEach.map(describeFault)).size).to.equal(oneOfEach.length);
    expect(describeFault({ ...times, kind: 'crash', targets: [2, 0] })).to.equal('crash of servers 0, 2');
    expect(describeFault({ ...times, kind: 'isolate', targets: ['leader'] })).to.equal(
      'the leader is cut off',
    );
  });

  it('throws when asked to generate a kind that only a condition generates', () => {
    expect(() => generateFault(new Prng(1), 3, 'twin', times)).to.throw('only a condition generates it');
  });
});
