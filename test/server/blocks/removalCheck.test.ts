import { expect } from 'chai';
import type { Configuration } from '../../../src/raft/membership/configuration.js';
import { whyNotRemovable, type BlockReport } from '../../../src/server/blocks/removalCheck.js';
import { adding, configurationAfter } from '../../support/members.js';

const dead = { failure: 'connection refused' };

/** Servers without a report have all their blocks. */
function refusalOf(
  configuration: Configuration,
  id: number,
  reports: Readonly<Record<number, BlockReport>>,
): Promise<string | undefined> {
  return whyNotRemovable(configuration, id, (server) =>
    Promise.resolve(reports[server] ?? { index: configuration.index, hasAllBlocks: true }),
  );
}

describe('the block check before a removal', () => {
  const three = configurationAfter(3);

  it('allows removing a dead server while the others have their blocks', async () => {
    expect(await refusalOf(three, 2, { 2: dead })).to.equal(undefined);
  });

  for (const [what, report, reason] of [
    ['lacks blocks', { index: 1, hasAllBlocks: false }, 'server 1 has not fetched all of its blocks yet'],
    ['goes by another configuration', { index: 0, hasAllBlocks: true }, 'server 1 has not fetched'],
    ['does not answer', dead, 'server 1 does not answer (connection refused)'],
  ] as const)
    it(`refuses while a remaining server ${what}`, async () => {
      expect(await refusalOf(three, 2, { 1: report, 2: dead })).to.include(reason);
    });

  it('neither asks nor protects a learner that was added', async () => {
    const growing = configurationAfter(3, adding(3));
    expect(await refusalOf(growing, 2, { 3: dead })).to.equal(undefined);
    expect(await refusalOf(growing, 3, { 1: dead, 3: dead })).to.equal(undefined);
  });

  it('allows removing one of two dead servers of five, but not a live one', async () => {
    const five = configurationAfter(5);
    expect(await refusalOf(five, 4, { 3: dead, 4: dead })).to.equal(undefined);
    expect(await refusalOf(five, 4, { 3: dead })).to.include('server 3 does not answer');
  });
});
