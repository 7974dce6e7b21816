import { expect } from 'chai';
import { bytesOf } from '../server/storage/corruption.js';
import { novelties, writeNewer } from '../server/storage/newerDirectory.js';
import { Cluster, stopEverything } from '../../lab/cluster/cluster.js';

describe('a server on a directory that a newer version wrote to', () => {
  after(stopEverything);

  for (const novelty of novelties)
    it(`ends with exit code ${novelty.exitCode}, and changes nothing: ${novelty.name}`, async () => {
      const cluster = await Cluster.prepare(3, [], { durable: true });
      const directory = cluster.dataDir(0);
      await writeNewer(directory, { server: 0, servers: cluster.addresses }, novelty);
      const before = bytesOf(directory);
      const program = cluster.launch(0);
      expect(await program.closed).to.equal(novelty.exitCode);
      expect(program.stderr)
        .to.include(novelty.words)
        .and.include('start the newer version, and keep this directory');
      expect(program.stderr.trim().split('\n')).to.have.length(1);
      expect(bytesOf(directory)).to.deep.equal(before);
    });
});
