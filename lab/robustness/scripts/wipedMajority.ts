import assert from 'node:assert/strict';
import { KeyValueClient } from '../../../src/client/index.js';
import { type Cluster, ELECTION_MS, quickElections } from '../../cluster/cluster.js';
import { pause, within } from '../../cluster/waiting.js';
import { get } from '../../cluster/probes.js';
import { scriptedFault } from './script.js';

const OLD_WRITES = 60;
const NEW_WRITES = 3;
const WATCH_MS = 4_000;
const KEY = 'history';

/**
 * Three servers; two of them lose their disks and are started first, then the third one, which has
 * all data. Acknowledged writes cannot be guaranteed in this case, so it is enough that no two
 * histories are ever read, and that the third server says why it does not take part.
 */
export const wipedMajority = scriptedFault({
  planNeeds: { flags: quickElections },
  async inject({ bed, say }) {
    const { cluster } = bed;
    await write(cluster, 'old', OLD_WRITES);
    await cluster.heal();
    await cluster.kill(...bed.members);
    for (const id of [1, 2]) bed.wipe(id);

    await bed.start(1, 2);
    const isServing = await cluster.leader(ELECTION_MS).then(
      () => true,
      () => false,
    );
    say(`the two emptied servers ${isServing ? 'serve' : 'wait'}`);
    if (isServing) await write(cluster, 'new', NEW_WRITES);

    const third = bed.launch(0);
    bed.mayExit.add(third);
    await third.firstLine().catch(() => undefined);
    const answers = await watch(cluster);
    for (const [id, found] of answers) say(`server ${id} reads ${[...found].join(', ')}`);
    const read = new Set([...answers.values()].flatMap((found) => [...found]));
    assert.ok(!read.has('old') || !(read.has('new') || isServing), 'two histories are read');
    const reason = await reasonOf(cluster);
    say(`server 0: ${reason ?? 'ready'}`);
    assert.ok(!isServing || reason !== undefined, 'server 0 says that it is ready');
  },
});

/** The reason that server 0 gives for not taking part; undefined when it takes part. */
async function reasonOf(cluster: Cluster): Promise<string | undefined> {
  const program = cluster.process(0);
  if (program.hasEnded)
    return `ended with ${await within(program.ended, 1_000, 'its end')}: ${program.stderr.trim()}`;
  const { status, text } = await get(cluster.port(0), '/readyz');
  return status === 200 ? undefined : `/readyz ${status} ${text.trim()}`;
}

async function write(cluster: Cluster, value: string, writes: number): Promise<void> {
  const client = cluster.connect(KeyValueClient, {
    servers: cluster.servers.filter(({ id }) => cluster.running.includes(id)),
  });
  for (let number = 0; number < writes; number += 1) await client.put(KEY, [value]);
}

/** The values that each server returns for the key over a few seconds. */
async function watch(cluster: Cluster): Promise<Map<number, Set<string>>> {
  const found = new Map(cluster.ids.map((id) => [id, new Set<string>()]));
  const endsAt = performance.now() + WATCH_MS;
  while (performance.now() < endsAt) {
    await Promise.all(
      cluster.running.map(async (id) => {
        const { status, text } = await get(cluster.port(id), `/keys/${KEY}?timeout_ms=500`);
        found.get(id)?.add(status === 200 ? String(JSON.parse(text)) : `HTTP ${status}`);
      }),
    );
    await pause();
  }
  return found;
}
