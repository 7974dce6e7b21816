import { Measurements } from '../robustness/measurements.js';
import { runPlan } from '../robustness/run.js';
import { scenarios } from '../robustness/scenarios.js';

interface RestartSettings {
  readonly servers: number;
  readonly clients: readonly number[];
}

/** Compares the pause in writes during a graceful restart of the leader with that of a follower, as a Markdown table. */
export async function measureRestartPauses(
  { servers, clients: counts }: RestartSettings,
  restarts: number,
): Promise<string> {
  const lines = [
    `${servers} durable servers, ${restarts} graceful restarts of each role; times in ms`,
    '',
    '| clients | restarted | median pause | longest pause | slowest call |',
    '| ------: | --------- | -----------: | ------------: | -----------: |',
  ];
  for (const clients of counts) {
    const measurements = new Measurements();
    await runPlan({ ...scenarios.handover.run, rounds: restarts, servers, clients }, undefined, measurements);
    for (const [label, { times }] of Object.entries(measurements.series)) {
      const { 'gap in writes': gap, 'slowest call': call } = times;
      const role = label.includes('the leader') ? 'leader' : 'follower';
      const cells = [clients, role, gap?.medianMs, gap?.maxMs, call?.maxMs];
      lines.push(`| ${cells.join(' | ')} |`);
    }
  }
  return `${lines.join('\n')}\n`;
}
