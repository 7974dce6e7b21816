import { expect } from 'chai';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  quickElections,
  stopEverything,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';
import { expectAnswers, filesOn, readingOf, releasesWithData, unpackData } from './release.js';

async function succeeds(...args: readonly string[]): Promise<void> {
  const program = surfstore(args);
  expect(await program.closed, program.stdout + program.stderr).to.equal(0);
}

for (const release of releasesWithData('backup.tar.gz'))
  describe(`the backup and the synced folder of ${release}`, function () {
    this.timeout(120_000);
    after(stopEverything);

    it('restore to the same files, leases and binary keys, and sync only what changes afterwards', async () => {
      const [saved, synced, fresh] = [temporaryFolder(), temporaryFolder(), temporaryFolder()];
      unpackData(release, saved, 'backup.tar.gz');
      unpackData(release, synced, 'folder.tar.gz');
      const backup = join(saved, readdirSync(saved).find((name) => name.endsWith('.jsonl')) ?? '');
      const cluster = await Cluster.prepare(1, quickElections, { durable: true });
      // With a given revision, the restore does not depend on how this machine's clock compares to the backup's.
      const target = [
        cluster.configFile,
        '0',
        '--data-dir',
        cluster.dataDir(0),
        '--first-revision',
        '1000000',
      ];
      await succeeds('backup', 'restore', backup, ...target);
      await cluster.restart(0);
      await cluster.leader(LONG_TIMEOUT_MS);
      const { files, present } = readingOf(release);
      expect(await filesOn(cluster, 0)).to.deep.equal(files);
      await expectAnswers(cluster, 0, present);

      await succeeds('sync', cluster.configFile, synced);
      expect(await filesOn(cluster, 0)).to.deep.equal(files);
      const extracted = temporaryFolder();
      await succeeds('backup', 'extract', backup, '--to', extracted);
      expect(readdirSync(extracted)).to.have.members(['naïve.md', 'report.txt', 'with a block']);
      for (const name of readdirSync(extracted))
        expect(readFileSync(join(extracted, name))).to.deep.equal(readFileSync(join(synced, name)));

      rmSync(join(synced, 'naïve.md'));
      writeFileSync(join(synced, 'report.txt'), 'edited\n');
      await succeeds('sync', cluster.configFile, synced);
      await succeeds('sync', cluster.configFile, fresh);
      expect(readdirSync(fresh)).to.have.members(['.surfstore', 'index.txt', 'report.txt', 'with a block']);
      expect(readFileSync(join(fresh, 'report.txt'), 'utf8')).to.equal('edited\n');
    });
  });
