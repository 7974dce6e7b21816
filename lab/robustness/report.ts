import { messageOf } from '../../src/util/errors.js';
import { runAndCleanUp } from '../cluster/interrupts.js';
import { SKIPPED } from '../etcd/installation.js';
import { Measurements } from './measurements.js';
import type { Plan } from './plan.js';
import { NotApplicable, runPlan } from './run.js';

/**
 * Runs a plan for the command. Prints the faults as they happen, the figures of the run as a line of JSON, and what
 * timed faults have measured. Then ends the process,
 * since the clients of a failed run may still be waiting for their servers.
 */
export async function runAndExit(plan: Partial<Plan>): Promise<never> {
  await runAndCleanUp(async () => {
    const measurements = new Measurements();
    console.log(JSON.stringify({ ...(await runPlan(plan, console.log, measurements)), problems: [] }));
    const { lines, series } = measurements;
    if (lines.length > 0) console.log(`${lines.join('\n')}\n${JSON.stringify({ series, problems: [] })}`);
  }).catch((error: unknown) => {
    const isSkipped = error instanceof NotApplicable;
    const message = messageOf(error);
    console.log(
      isSkipped
        ? `skipped: ${message}`
        : `FAILED ${message}\n${JSON.stringify({ problems: [message.split('\n')[0]] })}`,
    );
    process.exitCode = isSkipped ? SKIPPED : 1;
  });
  await new Promise((resolve) => process.stdout.write('', resolve));
  process.exit();
}
