import { LONG_TIMEOUT_MS, type Cluster } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import { isReady } from '../../lab/cluster/probes.js';

export async function untilReady(cluster: Cluster, ids: readonly number[]): Promise<void> {
  for (const id of ids) {
    const isVoter = async (): Promise<boolean> => (await cluster.status(id))['standing'] === 'voter';
    await until(
      `server ${id} is ready`,
      async () => (await isVoter()) && isReady(cluster.port(id)),
      LONG_TIMEOUT_MS,
    );
  }
}
