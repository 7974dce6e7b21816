import { expect } from 'chai';
import { IncrementalState } from '../../src/sync/watch/incremental.js';
import { StampSweep } from '../../src/sync/watch/stampSweep.js';
import { manyFiles, twoMachines } from './machines.js';

describe('the sweep of a watched folder', () => {
  it('reaches every file, and reports each change once', async () => {
    const { a } = await twoMachines('tree', manyFiles(250, 'file-'));
    a.kept = new IncrementalState();
    await a.sync();
    const sweep = new StampSweep(a.files);
    const state = a.kept.state ?? expect.fail('no state');
    const pass = async () => [...(await sweep.step(state)), ...(await sweep.step(state))];
    expect(await pass()).to.deep.equal([]);
    const edits = manyFiles(250, 'file-', 'a longer text');
    a.write(edits);
    expect(await pass()).to.have.members(Object.keys(edits));
    expect(await pass()).to.deep.equal([]);
  });
});
