import type { GradingRun } from '../gradingRun.js';
import { keysLeaderDown, keysMinority } from '../keyValue/keysFailures.js';
import { KeysHarness } from '../keyValue/keysHarness.js';
import { keysMany } from '../keyValue/keysMany.js';
import { keysBasics, keysConcurrent, keysStart } from '../keyValue/keysService.js';

const SERVERS = 3;
/** Required only when reads must be linearizable. */
const forLinearizable = ['linearizable', 'minority-no-reads'];

/** The key/value service over HTTP: first one client, then servers are shut down and started again. */
export async function keysSuite(run: GradingRun): Promise<void> {
  const { consistency, seed } = run.options;
  if (consistency === 'eventual') run.notMeasured(forLinearizable, 'Not asked for: --consistency eventual.');
  const preparing = KeysHarness.prepare(run.clusterOptions(SERVERS, 'servers'), consistency);
  await run.withHarness(preparing, async (harness) => {
    await run.perform(keysStart, harness);
    if (run.isStoppedBy('starts')) return;
    await run.perform(keysBasics, harness);
    if (run.isStoppedBy('put')) return;
    for (const step of [keysConcurrent, keysLeaderDown, keysMany(seed), keysMinority])
      await run.perform(step, harness);
  });
}
