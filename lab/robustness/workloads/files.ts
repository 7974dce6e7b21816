import assert from 'node:assert/strict';
import { SurfStoreClient, type OperationOptions } from '../../../src/client/index.js';
import { ClientHistory, type FileMap } from '../../cluster/clientHistory.js';
import { LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { LoadRunner } from '../../cluster/loadRunner.js';
import { until } from '../../cluster/waiting.js';
import { clientOf, mayCancel } from './libraryClients.js';
import { slowdown, type Workload } from './workload.js';

const PREFIX = 'files/';
const LARGE_SHARE = 0.005;
const LARGE_PADDING = 'x'.repeat(256 * 1024);

/** Clients compete for the versions of a few files over XML-RPC, and read the map. The history must be linearizable. */
export const files: Workload = {
  start(bed, prng) {
    const { clients } = bed.plan;
    const history = new ClientHistory();
    const acknowledged = (): number => history.figures.acknowledged;
    const runner = new LoadRunner({ clients, prng, pauseMsMax: 30 * slowdown(bed), acknowledged });
    runner.start((number, own) => {
      const name = `client ${number}`;
      const client = clientOf(bed, SurfStoreClient, number);
      return async () => {
        const file = own.between(0, clients);
        const padding = own.chance(LARGE_SHARE) ? LARGE_PADDING : '';
        if (own.chance(0.2))
          await history.read(name, () => mayCancel(own, (options) => readMap(client(), options)));
        else
          await history.update(name, `${PREFIX}${file}`, padding, (version, hashes) =>
            mayCancel(own, (options) => client().updateFile(`${PREFIX}${file}`, version, hashes, options)),
          );
      };
    });
    return {
      runner,
      async verify() {
        await runner.end();
        const client = clientOf(bed, SurfStoreClient)();
        assert.ok(await history.read('last reader', () => readMap(client)), 'the last read failed');
        const verdict = history.checkLinearizability();
        assert.equal(verdict.ok, true, `the history is not linearizable: ${JSON.stringify(verdict)}`);
        for (const id of bed.members) {
          const isEqual = async (): Promise<boolean> => {
            for (const [name, { version }] of await readMap(client))
              if ((await client.versionAt(id, name)) !== version) return false;
            return true;
          };
          await until(`server ${id} has the versions of the leader`, isEqual, LONG_TIMEOUT_MS);
        }
        const { failed, unknown, ...answered } = history.figures;
        return { ...answered, canceled: failed + unknown };
      },
    };
  },
};

async function readMap(client: SurfStoreClient, options?: OperationOptions): Promise<FileMap> {
  return new Map([...(await client.getFileInfoMap(options))].filter(([name]) => name.startsWith(PREFIX)));
}
