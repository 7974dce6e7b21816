import { stopEverything } from '../cluster/cluster.js';
import { Measurements } from '../robustness/measurements.js';
import { runPlan } from '../robustness/run.js';
import { scenarios } from '../robustness/scenarios.js';
import { atEnd } from './processes.js';

interface RestartSettings {
  readonly servers: number;
  readonly clients: readonly number[];
}

/** Compares the pause in writes during a graceful restart of the leader with that of a follower, as a Markdown table. */
export async function measureRestartPauses(
  { servers, clients: counts }: RestartSettings,
  restarts: number,
): Promise<string> {
  atEnd(stopEverything);
  const lines = [
    `${servers} durable servers, ${restarts} graceful restarts of each role; times in ms`,
    '',
    '| clients | restarted | median pause | longest pause | slowest call |',
    '| ------: | --------- | -----------: | ------------: | -----------: |',
  ];
  for (const clients of counts) {
    const measurements = new Measurements();
    await runPlan({ ...scenarios.handover.run, rounds: restarts, servers, clients }, undefined, measurements);
    for (const [at, { times }] of Object.values(measurements.series).entries()) {
      const { 'gap in writes': gap, 'slowest call': call } = times;
      const cells = [clients, at === 0 ? 'leader' : 'follower', gap?.medianMs, gap?.maxMs, call?.maxMs];
      lines.push(`| ${cells.join(' | ')} |`);
    }
  }
  return `${lines.join('\n')}\n`;
}
