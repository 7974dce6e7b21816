import { expect } from 'chai';
import { reportingHooks } from '../../../src/server/replica/chaosHooks.js';
import { Service } from './service.js';

describe('api: the report of hooks', () => {
  it('has one line with the caller for each call that changes something', async () => {
    const { node } = new Service();
    const lines: string[] = [];
    const hooks = reportingHooks(node, (line) => lines.push(line));
    const restore = (): Promise<void> => new Promise((resolve) => hooks.restore(resolve, '::1'));
    await restore();
    for (const caller of ['192.0.2.7', '192.0.2.8']) hooks.crash(caller);
    expect(node.isCrashed).to.equal(true);
    await restore();
    for (const peers of [[], [2, 1], [1, 2], []]) hooks.makeUnreachableFrom(peers, '::1');
    expect(lines).to.deep.equal([
      'crashed by its hook, called from 192.0.2.7: call restore to bring it back',
      'restored by its hook, called from ::1',
      'cut off on purpose from servers 1, 2: makeUnreachableFrom([]) ends it (by its hook, called from ::1)',
      'healed by its hook, called from ::1',
    ]);
  });
});
