// The pause in writes during a graceful restart of the leader, beside that of a follower.
import { Measurements } from '../../robustness/measurements.js';
import { runPlan } from '../../robustness/run.js';
import { scenarios } from '../../robustness/scenarios.js';
import type { Settings } from '../flags.js';
import { labelledTable } from '../tables.js';

const HEADS = ['restarted', 'clients', 'median pause', 'longest pause', 'slowest call'];

export async function measureRestarts({
  servers,
  rounds,
  clients: counts,
}: Settings<'servers' | 'rounds' | 'clients'>): Promise<void> {
  const rows: string[][] = [];
  for (const clients of counts) {
    const measurements = new Measurements();
    await runPlan({ ...scenarios.handover.run, rounds, servers, clients }, undefined, measurements);
    for (const [label, { times }] of Object.entries(measurements.series)) {
      const { 'gap in writes': gap, 'slowest call': call } = times;
      const role = label.includes('the leader') ? 'leader' : 'follower';
      rows.push([role, clients, gap?.medianMs, gap?.maxMs, call?.maxMs].map(String));
    }
  }
  console.log(`${servers} durable servers, ${rounds} graceful restarts of each role; times in ms\n`);
  console.log(labelledTable(HEADS, rows));
}
