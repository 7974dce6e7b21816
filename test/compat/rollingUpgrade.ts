import { basename, dirname } from 'node:path';
import { expect } from 'chai';
import { LAST_RELEASE } from '../../lab/robustness/faults/upgrade.js';
import { runPlan } from '../../lab/robustness/run.js';
import { scenarios } from '../../lab/robustness/scenarios.js';

export function isLastRelease(program: string): boolean {
  return basename(dirname(program)) === LAST_RELEASE;
}

/** Declares a test for each of these programs. */
export function itUpgradesFrom(programs: readonly string[]): void {
  for (const older of programs)
    it(`goes from ${basename(dirname(older))} to this version and back, until the level rises`, async () => {
      const { faults, workloads } = await runPlan({
        ...scenarios['feature-level'].run,
        from: older,
        clients: 2,
      });
      expect(faults).to.deep.equal({ 'feature-level': 1 });
      expect(workloads['appends']?.['acknowledged']).to.be.above(0);
    });
}
