import { expect } from 'chai';
import { freePorts as claimPorts } from '../../../lab/cluster/ports.js';
import { freePorts } from '../../../src/wire/net/freePorts.js';

describe('free ports', () => {
  it('lie outside the ranges that are claimed, also where no server listens', async () => {
    const claimed = new Set(await claimPorts(500));
    expect((await freePorts(500)).filter((port) => claimed.has(port))).to.deep.equal([]);
  });
});
