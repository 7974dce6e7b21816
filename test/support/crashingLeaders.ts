import type { Cluster } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';

const CRASHES = 4;

/**
 * Four writers write one after the other what `write` writes, while leaders are crashed under them. Returns the number
 * of writes of each.
 *
 * @param writesBetween the least number of writes, in total, between two crashes
 */
export async function crashLeadersUnder(
  cluster: Cluster,
  write: (writer: number, count: number) => Promise<void>,
  writesBetween = 20,
): Promise<number[]> {
  const counts = [0, 0, 0, 0];
  let isOver = false;
  const writing = counts.map(async (_count, writer) => {
    for (let count = 1; !isOver; count += 1) {
      await write(writer, count);
      counts[writer] = count;
    }
  });
  // A writer that fails is seen below.
  const allWritten = Promise.all(writing);
  allWritten.catch(() => undefined);
  try {
    for (let crash = 1; crash <= CRASHES; crash += 1) {
      const leader = await cluster.leader();
      const before = total(counts);
      // A write may start a process, so a deadline for these writes would test the speed of the machine.
      const written = until('some writes', () => isOver || total(counts) > before + writesBetween, Infinity);
      await Promise.race([written, allWritten]);
      await cluster.crash(leader);
      await until('another leader', async () => (await cluster.leaders()).length === 1);
      await cluster.restore(leader);
    }
  } finally {
    isOver = true;
  }
  await allWritten;
  return counts;
}

function total(counts: readonly number[]): number {
  return counts.reduce((sum, count) => sum + count, 0);
}
