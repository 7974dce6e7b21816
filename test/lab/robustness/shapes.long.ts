import { expect } from 'chai';
import { connectedMajority, shapes, type Shape } from '../../../lab/robustness/faults/shapes.js';
import { Measurements } from '../../../lab/robustness/measurements.js';
import { runPlan } from '../../../lab/robustness/run.js';
import { scenarios } from '../../../lab/robustness/scenarios.js';
import { SEED } from '../../support/seed.js';

/** `npm run field -- shapes` runs all of them, and often. */
const SIZES = [3, 4, 5];

describe(`servers that reach only some of their peers (SURFSTORE_SEED=${SEED})`, function () {
  this.timeout(120_000);

  it('count as a connected majority when all of them are up and hear each other', () => {
    const shape = (found: Partial<Shape>): Shape => ({
      name: '',
      servers: 5,
      crashed: [],
      arrives: () => true,
      ...found,
    });
    expect(connectedMajority(shape({}))).to.deep.equal([0, 1, 2, 3, 4]);
    expect(connectedMajority(shape({ crashed: [1, 2] }))).to.deep.equal([0, 3, 4]);
    expect(connectedMajority(shape({ crashed: [1, 2, 3] }))).to.deep.equal([]);
    expect(connectedMajority(shape({ arrives: (_from, to) => to !== 0 }))).to.deep.equal([1, 2, 3, 4]);
    expect(connectedMajority(shape({ arrives: (from, to) => from === 1 || to === 1 }))).to.deep.equal([]);
  });

  for (const servers of SIZES)
    it(`commit a write within 5 s, as long as a majority of ${servers} is connected`, async () => {
      const chosen = shapes.filter((shape) => shape.servers === servers);
      const measurements = new Measurements();
      const plan = { ...scenarios.shapes.run, servers, rounds: chosen.length, seed: SEED };
      await runPlan(plan, undefined, measurements);
      const served = Object.entries(measurements.series).filter(([, { times }]) => 'served' in times);
      expect(served.map(([label]) => label.split(': ')[1])).to.include.members(
        chosen.filter((shape) => connectedMajority(shape).length > 0).map(({ name }) => name),
      );
    });
});
