import { expect } from 'chai';
import { Cluster, quickElections, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { SurfStoreClient } from '../../src/client/index.js';
import { readClusterFile } from '../../src/config/clusterFile.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';

describe('sync with a prefix that the store spells differently', () => {
  const decomposed = 'café/'.normalize('NFD');
  let config: string;

  before(async () => {
    config = (await Cluster.startWithLeader(1, { flags: quickElections, inProcess: true })).cluster
      .configFile;
    const client = new SurfStoreClient({ servers: readClusterFile(config).servers });
    for (const folder of ['Fotos/2026/Mai/', 'fotos2/', decomposed])
      await client.updateFile(`${folder}a`, 1, []);
    await client.updateFile('Gone/a', 1, ['0']);
    client.close();
  });
  after(stopEverything);

  for (const [prefix, stored] of [
    ['fotos/', 'Fotos/'],
    ['Fotos/2026/MAI/', 'Fotos/2026/Mai/'],
    ['café/', decomposed],
    ['Fotos/', undefined],
    ['gone/', undefined],
  ] as const)
    it(`${stored === undefined ? 'goes on' : 'stops, and names that spelling'} for ${prefix}`, async () => {
      const sync = callSurfstore(['sync', config, temporaryFolder(), '--tree', '--prefix', prefix]);
      expect(await sync.closed, sync.stderr).to.equal(stored === undefined ? 0 : 4);
      expect(/the store has the folder "(.*?)"/.exec(sync.stderr)?.[1]).to.equal(stored);
    });

  it('advises the prefix of the last sync if the next one lacks it', async () => {
    const command = ['sync', config, temporaryFolder(), '--tree'];
    expect(await callSurfstore([...command, '--prefix', 'my notes/']).closed).to.equal(0);
    const sync = callSurfstore(command);
    expect(await sync.closed).to.equal(4);
    expect(sync.stderr).to.include("give --prefix 'my notes/'").and.not.include('--allow');
  });
});
