import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { syncFaultKinds, type SyncFault } from '../../../../lab/sim/sync/faults.js';
import { generateSyncPlan } from '../../../../lab/sim/sync/syncPlan.js';
import { runSyncPlan, type SyncRunResult } from '../../../../lab/sim/sync/syncRun.js';

/** Runs that show most of the planted mistakes, by parts that take a second or two each. */
const parts: readonly (readonly number[])[] = [
  [1, 2, 3, 4, 5, 6],
  [7, 8, 9, 10, 11, 12],
  [13, 14, 15, 16, 17, 18],
];

function run(seed: number, faultKinds?: readonly SyncFault[]): Promise<SyncRunResult> {
  return runSyncPlan(generateSyncPlan(seed, faultKinds));
}

describe('sync clients on the simulator', () => {
  for (const seeds of parts)
    it(`lose nothing and end with equal folders, seeds ${seeds.join(' ')}`, async () => {
      for (const seed of seeds) {
        const { violation, counts } = await run(seed, []);
        expect(violation?.message ?? 'none', `seed ${seed}`).to.equal('none');
        expect(counts['operations'], `seed ${seed}`).to.be.above(0);
      }
    });

  it('lose nothing and sync all that can be synced with every fault at once', async () => {
    for (const seed of [21, 22, 23, 24])
      expect((await run(seed, syncFaultKinds)).violation?.message ?? 'none', `seed ${seed}`).to.equal('none');
  });

  it('lose nothing to edits that keep size and time, to ignore rules, or to interrupted downloads', async () => {
    for (const seed of [4, 52]) {
      const { violation } = await run(seed, ['hiddenEdits', 'ignoreRules', 'interruptedDownloads']);
      expect(violation?.message ?? 'none', `seed ${seed}`).to.equal('none');
    }
  });

  it('keep private files private while another client changes the rules and moves files', async () => {
    for (const seed of [2, 6, 7]) {
      const { violation } = await run(seed, ['storedRules', 'storedMoves']);
      expect(violation?.message ?? 'none', `seed ${seed}`).to.equal('none');
    }
  });

  it('produce the same trace for the same seed, and a different one for another seed', async () => {
    const first = await run(19);
    const again = await run(19);
    const other = await run(20);
    expect(again).to.deep.equal(first);
    expect(other.traceHash).to.not.equal(first.traceHash);
  });

  it('are run by a command that rejects invalid arguments', () => {
    const main = ['--import', 'tsx', 'lab/sim/sync/main.ts'];
    const result = spawnSync(process.execPath, [...main, '--seeds', 'many'], { encoding: 'utf8' });
    expect(result).to.include({ status: 2, stdout: '' });
    expect(result.stderr).to.match(/--seeds/);
  });
});
