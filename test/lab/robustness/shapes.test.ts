import { expect } from 'chai';
import { connectedMajority, type Shape } from '../../../lab/robustness/faults/shapes.js';

describe('servers that reach only some of their peers', () => {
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
});
