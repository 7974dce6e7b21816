import { Counter, Gauge, type Registry } from 'prom-client';
import type { AlertConditions } from '../../protocol/sample.js';

const gauges: readonly (readonly [
  name: string,
  help: string,
  read: (concerns: AlertConditions) => number,
])[] = [
  [
    'server_hooks_open',
    'Whether other machines may call the crash hooks without a token',
    ({ hasOpenHooks }) => Number(hasOpenHooks),
  ],
  [
    'server_writes_open',
    'Whether other machines may write without a token',
    ({ isOpenToWrites }) => Number(isOpenToWrites),
  ],
  [
    'server_restart_problems',
    'How many of the cluster file, the tokens file, the TLS files and the data directory would fail the next start',
    ({ restartProblems }) => restartProblems.length,
  ],
  [
    'block_store_failing',
    'Whether the last check of the block store of this server failed',
    ({ blockStoreProblem }) => Number(blockStoreProblem !== null),
  ],
  [
    'server_recent_leaders_lost',
    'Leaders that the cluster lost without a leadership transfer in the last 10 minutes, also before this server started',
    ({ recentLeadersLost }) => recentLeadersLost,
  ],
  [
    'server_results_differing_peers',
    'Peers that have reported another checksum than this server for the same entries',
    ({ differingPeers }) => differingPeers.length,
  ],
  [
    'history_retention_unmet',
    'Whether the budget of the history has discarded versions of files before their retention time',
    ({ isRetentionUnmet }) => Number(isRetentionUnmet),
  ],
  [
    'history_retention_at_risk',
    'Histories whose budget, memory or disk space does not cover their retention time at the recent rate of changes',
    ({ retentionAtRisk }) => retentionAtRisk.length,
  ],
  [
    'server_budgets_exhausted',
    'Budgets of memory that have kept a call waiting for long, refused one or ended one in the last 30 seconds',
    ({ exhaustedBudgets }) => exhaustedBudgets.length,
  ],
  [
    'backup_age_seconds',
    'Age of the last complete moment of the continuous backup; NaN if the cluster has none',
    ({ backup }) => (backup?.ageMs ?? NaN) / 1000,
  ],
  [
    'backup_cluster_replaced',
    'Whether the continuous backup reports that this cluster has replaced another one without a restore',
    ({ backup }) => Number(backup?.isReplacement === true),
  ],
  [
    'tls_certificate_expiry_timestamp_seconds',
    'When the certificate of this server expires, in seconds since 1970',
    ({ certificateEndsAtMs }) => (certificateEndsAtMs ?? NaN) / 1000,
  ],
  [
    'server_results_index',
    'Last entry that surfstore_server_results_crc covers',
    ({ checksums }) => checksums.at(-1)?.index ?? NaN,
  ],
  [
    'server_results_crc',
    'CRC-32 of the results of all entries; the same on all servers at the same index',
    ({ checksums }) => parseInt(checksums.at(-1)?.crc ?? '', 16),
  ],
];

/**
 * The metrics for the alert conditions of the health check.
 * @returns a function that updates them all at once, so that a checksum and its index belong together
 */
export function concernMetrics(
  registry: Registry,
  concerns: () => AlertConditions,
  elections: { readonly leadersLost: number },
): () => void {
  const all = gauges.map(([name, help, read]) => ({
    gauge: new Gauge({ name: `surfstore_${name}`, help, registers: [registry] }),
    read,
  }));
  const lost = new Counter({
    name: 'surfstore_server_leaders_lost_total',
    help: 'Elections that this server saw after a leader was lost without a leadership transfer',
    registers: [registry],
  });
  return () => {
    lost.reset();
    lost.inc(elections.leadersLost);
    const now = concerns();
    for (const { gauge, read } of all) gauge.set(read(now));
  };
}
