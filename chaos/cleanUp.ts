import type { RunOperation } from '../lab/kit/runRecord.js';
import { hashListOf } from '../src/protocol/hashLists.js';
import { Client } from './clients/client.js';
import { ClientLog } from './clients/workload.js';
import type { Cluster } from './cluster/cluster.js';

const CALL_MS = 5_000;
/** An update that a client has abandoned may still take the version of a deletion. */
const ROUNDS = 3;

/**
 * Deletes the files that a run has created, because they name blocks that do not exist. A file that someone else has
 * created, or has written last, is left alone. These calls are not part of the run's history.
 *
 * @returns the files that may be left, because their deletion could not be confirmed
 */
export async function deleteFilesOfRun(
  cluster: Pick<Cluster, 'servers' | 'dialect' | 'allowance'>,
  operations: readonly RunOperation[],
): Promise<string[]> {
  const updates = operations
    .filter((operation) => operation.kind === 'update')
    .filter(({ outcome }) => (outcome.status === 'ok' ? outcome.applied : outcome.status === 'unknown'));
  const left = new Set(updates.filter(({ version }) => version === 1).map(({ file }) => file));
  const limitMs = CALL_MS * (cluster.allowance ?? 1);
  const log = new ClientLog(() => performance.now());
  const client = new Client('clean-up', cluster, log, { timeoutMs: limitMs, retryMs: limitMs });
  for (let round = 0; round < ROUNDS && left.size > 0; round += 1) {
    const map = await client.read([...left]);
    if (map === undefined) break;
    for (const name of left) {
      const isOurs = updates.some(({ file, content }) => file === name && content === map[name]?.content);
      const isDone = !isOurs || (await client.update(name, hashListOf(null)));
      if (isDone === undefined) break;
      if (isDone) left.delete(name);
    }
  }
  client.hangUp();
  return [...left];
}
