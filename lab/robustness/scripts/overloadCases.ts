// Particular overloads, which the random bursts would rarely draw.
import assert from 'node:assert/strict';
import { LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { until } from '../../cluster/waiting.js';
import type { Fault, FaultContext } from '../faults/fault.js';
import { operationNamed } from '../overload/operations.js';
import { Overload, type Round } from '../overload/overload.js';
import type { Plan } from '../plan.js';
import { loadScript } from './script.js';

const MIB = 1024 * 1024;
const PUT = 'PUT /values/{key}';

export const overloadCases = {
  /** A server keeps its history when it has listed all files, and then loads a snapshot. */
  'listed-snapshot': overloadCase({ heap: 192, snapshotEntries: 100 }, async (overload, { operator }) => {
    const { cluster, client, store, leader } = overload;
    await client.keepHistory({ files_bytes: 16 * MIB });
    await store.fill(0.94, ['files']);
    await store.overwrite(0.2, ['files']);
    const { oldest } = (await client.getHistory()).files;
    assert.deepEqual(await overload.run(round('surfstore.getfileinfomap', 1, 0)), { answered: 1 });
    await cluster.crash(leader);
    const next = await cluster.leader(LONG_TIMEOUT_MS);
    const taken = await operator.metric(next, 'raft_snapshots_taken_total');
    while (
      (await operator.metric(next, 'raft_snapshots_taken_total')) < taken + 1 ||
      (await cluster.version(next, 'count')) < 200
    )
      await client.transact([
        { file: 'count', hashlist: ['h'] },
        { key: 'filler', value: 'x'.repeat(100_000) },
      ]);
    await client.transact([{ file: 'last', hashlist: ['h'] }]);
    const before = Math.max(oldest, (await client.getHistory()).files.oldest);
    await cluster.restore(leader);
    const hasCaughtUp = async () => (await cluster.version(leader, 'last').catch(() => 0)) === 1;
    await until('the server has caught up', hasCaughtUp, 2 * LONG_TIMEOUT_MS);
    assert.ok((await operator.metric(leader, 'raft_snapshots_installed_total')) >= 1);
    for (let count = 0; count < 50; count += 1) await client.transact([{ key: `new${count}`, value: 1 }]);
    assert.equal((await client.getHistory()).files.oldest, before);
    assert.ok(!cluster.stderr.includes('memory is short'));
  }),

  'starved-forwarding': overloadCase({ heap: 128 }, async (overload) => {
    await overload.begin();
    overload.starveCpu();
    for (let time = 0; time < 2; time += 1) await overload.run(round(PUT, 60, 500_000, { at: 'all' }));
    await overload.finish();
  }),

  /** Each of these values leaves half a page of the heap unused, and after a large removal many of them are retained. */
  'half-empty-pages': overloadCase({ heap: 128 }, async (overload) => {
    await overload.client.keepHistory({ keys_bytes: 4 * MIB });
    await overload.begin();
    for (const bytes of [8_000_000, 1])
      assert.deepEqual(await overload.run(round(PUT, 1, bytes)), { answered: 1 });
    for (let time = 0; time < 2; time += 1)
      await overload.run(round(`${PUT}, compressed`, 480, 130_560, { at: 'all' }));
    await overload.finish();
  }),

  /** A full store stays within the memory of the smallest row of the table of sizes. */
  'long-lists': overloadCase({ heap: 320, memory: 512 }, async (overload) => {
    const { client, store } = overload;
    await client.keepHistory({ files_bytes: 33 * MIB, keys_bytes: 33 * MIB });
    await store.addSamples();
    await store.fill(0.94);
    await store.overwrite(0.6);
    await overload.begin();
    for (const list of ['surfstore.getfileinfomap', 'gRPC KV/Range'])
      await overload.run(round(list, 7, 14 * MIB));
    await overload.run(
      round('GET /blocks/{hash}', 60, 4 * MIB, { manner: 'stalled readers' }),
      round('PUT /blocks/{hash}', 60, 4 * MIB),
    );
    await overload.finish();
  }),

  'write-burst': overloadCase({ heap: 2048 }, async (overload) => {
    await overload.begin();
    await overload.run(round(PUT, 600, 50_000));
    await overload.finish();
  }),
};

function overloadCase(
  needs: Partial<Plan>,
  play: (overload: Overload, context: FaultContext) => Promise<void>,
): Fault {
  return loadScript(needs, async (context) =>
    play(new Overload(context.bed, await context.operator.leader()), context),
  );
}

function round(name: string, count: number, bytes: number, more: Partial<Round> = {}): Round {
  return { operation: operationNamed(name), count, bytes, at: 'leader', manner: 'burst', ...more };
}
