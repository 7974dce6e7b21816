import { expect } from 'chai';
import { Cluster, stopEverything } from '../../lab/cluster/cluster.js';
import { TcpProxy } from '../../lab/kit/processes/tcpProxy.js';
import { MetadataClient } from '../../src/client/index.js';
import { pythonDriver, typeScriptDriver } from './drivers.js';

const VALUE_BYTES = 5_000;

describe('a lock with 400 ordinary keys below its name', () => {
  let proxy: TcpProxy;
  let downloaded = 0;

  before(async () => {
    const cluster = await Cluster.start(1, { inProcess: true });
    const admin = cluster.connect(MetadataClient);
    const value = 'x'.repeat(VALUE_BYTES);
    for (let batch = 0; batch < 40; batch += 1)
      await admin.transact(Array.from({ length: 10 }, (_, at) => ({ key: `deploy/${batch}/${at}`, value })));
    proxy = await TcpProxy.start(cluster.port(0), {
      throttle: (bytes, isRequest) => {
        if (!isRequest) downloaded += bytes;
        return Promise.resolve();
      },
    });
  });
  after(async () => {
    proxy.close();
    await stopEverything();
  });

  for (const [language, start] of Object.entries({
    TypeScript: () => typeScriptDriver,
    Python: pythonDriver,
  }))
    it(`is refused in ${language} after one small page, with the name of a lock that works`, async () => {
      const call = start();
      const client = await call(null, 'connect', [`localhost:${proxy.port}`], {});
      try {
        downloaded = 0;
        const refusal = String(await call(client, 'lock', ['deploy'], {}).catch(String));
        expect(downloaded).to.be.within(VALUE_BYTES, 50 * VALUE_BYTES);
        const [, name] = /such as ["'](.*)["']/.exec(refusal) ?? [];
        expect(await call(await call(client, 'lock', [name], {}), 'release', [], {}), refusal).to.equal(true);
      } finally {
        await call(client, 'close', [], {});
      }
    });
});
