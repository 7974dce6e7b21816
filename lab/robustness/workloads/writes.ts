import assert from 'node:assert/strict';
import { KeyValueClient, SurfStoreClient } from '../../../src/client/index.js';
import { LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { LoadRunner, type Operation } from '../../cluster/loadRunner.js';
import { until } from '../../cluster/waiting.js';
import { clientOf } from './libraryClients.js';
import { slowdown, type Workload } from './workload.js';

/**
 * Each client writes its own file, or writes and reads its own key. No call is canceled or refused, so a gap in the
 * acknowledgments is the fault's alone.
 */
export const writes: Workload = {
  start(bed, prng) {
    const { clients, pauseMs } = bed.plan;
    const versions = new Map<string, number>();
    let acknowledged = 0;
    const useFile = (name: string): Operation => {
      const client = clientOf(bed, SurfStoreClient);
      return async (version) => {
        assert.ok(
          await client().updateFile(name, version, [`write ${version}`]),
          `version ${version} of ${name} was refused`,
        );
        versions.set(name, version);
        acknowledged += 1;
      };
    };
    const useKey = (key: string): Operation => {
      const client = clientOf(bed, KeyValueClient);
      return async (count) => {
        if (count % 2 === 0) assert.equal(await client().get(key), count - 1, `${key} lacks its last value`);
        else await client().put(key, count);
        acknowledged += count % 2;
      };
    };
    const runner = new LoadRunner({
      clients,
      prng,
      ...(pauseMs > 0 && { pauseMsMax: pauseMs * slowdown(bed) }),
      acknowledged: () => acknowledged,
    });
    runner.start((number) => (number % 2 === 0 ? useFile : useKey)(`writes/${number}`));
    return {
      runner,
      async verify() {
        await runner.end();
        const client = clientOf(bed, SurfStoreClient)();
        const map = await client.getFileInfoMap();
        for (const [name, version] of versions)
          assert.deepEqual(map.get(name), { version, hashList: [`write ${version}`] });
        for (const id of bed.members)
          for (const [name, version] of versions) {
            const hasIt = async (): Promise<boolean> => (await client.versionAt(id, name)) === version;
            await until(`server ${id} has version ${version} of ${name}`, hasIt, LONG_TIMEOUT_MS);
          }
        return { acknowledged };
      },
    };
  },
};
