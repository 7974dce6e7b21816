import { stopEverything } from '../cluster/cluster.js';
import { rollingRestarts } from '../system/rollingRestarts.js';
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
    const { figures } = await rollingRestarts({ restarts, servers, clients }, () => undefined);
    await stopEverything();
    for (const role of ['leader', 'follower'] as const) {
      const { gap, slowestCall } = figures[role];
      lines.push(`| ${[clients, role, gap.medianMs, gap.maxMs, slowestCall.maxMs].join(' | ')} |`);
    }
  }
  return `${lines.join('\n')}\n`;
}
