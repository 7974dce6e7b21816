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
import { expectAnswers, filesOn, readingOf, releasesWithData, unpackData } from './release.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';

async function succeeds(...args: readonly string[]): Promise<string> {
  const program = callSurfstore(args);
  expect(await program.closed, program.stdout + program.stderr).to.equal(0);
  return program.stdout;
}

/** Starts one server on a restored backup. */
async function restore(...source: readonly string[]): Promise<Cluster> {
  const cluster = await Cluster.prepare(1, quickElections, { durable: true, inProcess: true });
  // With a given revision, the restore does not depend on how this machine's clock compares to the backup's.
  const target = [cluster.configFile, '0', '--data-dir', cluster.dataDir(0), '--first-revision', '1000000'];
  await succeeds('backup', 'restore', ...source, ...target);
  await cluster.restart(0);
  await cluster.leader(LONG_TIMEOUT_MS);
  return cluster;
}

for (const release of releasesWithData('backup.tar.gz'))
  describe(`the backup and the synced folder of ${release}`, () => {
    after(stopEverything);

    it('restore to the same files, leases and binary keys, and sync only what changes afterwards', async () => {
      const saved = temporaryFolder();
      const synced = temporaryFolder();
      const fresh = temporaryFolder();
      unpackData(release, saved, 'backup.tar.gz');
      unpackData(release, synced, 'folder.tar.gz');
      const backup = join(saved, readdirSync(saved).find((name) => name.endsWith('.jsonl')) ?? '');
      const cluster = await restore(backup);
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
      await succeeds('sync', cluster.configFile, fresh, '--flat');
      expect(readdirSync(fresh)).to.have.members(['.surfstore', 'index.txt', 'report.txt', 'with a block']);
      expect(readFileSync(join(fresh, 'report.txt'), 'utf8')).to.equal('edited\n');
    });
  });

for (const release of releasesWithData('followed.tar.gz'))
  describe(`the continuous backup of ${release}`, () => {
    const { files, present = [], past = [] } = readingOf(release);
    let followed: string;
    before(() => unpackData(release, (followed = temporaryFolder()), 'followed.tar.gz'));
    after(stopEverything);

    it('is whole, and restores the last state', async () => {
      expect(await succeeds('backup', 'check', followed)).to.include('is whole');
      const cluster = await restore(followed);
      expect(await filesOn(cluster, 0)).to.deep.equal(files);
      await expectAnswers(
        cluster,
        0,
        present.filter(({ path }) => path === '/records'),
      );
    });

    it('has the contents of a deleted file, and the authors', async () => {
      const { at } = past.findLast(({ path }) => path === '/records')?.members as { at: number };
      const extracted = temporaryFolder();
      const name = 'in the log, deleted';
      await succeeds('backup', 'extract', followed, '--at', String(at), '--to', extracted);
      expect(readFileSync(join(extracted, name), 'utf8')).to.equal(`the second version of ${name}\n`);
      const log = await succeeds('kv', 'log', 'in the log, with authors', '--from-backup', followed);
      for (const text of ['token ci', 'build № 7', 'unnamed-token line 3', 'laptop'])
        expect(log).to.include(text);
    });
  });

for (const release of releasesWithData('export.tar.gz'))
  describe(`the export of ${release}`, () => {
    after(stopEverything);

    it('is imported, and its keys are written again byte for byte, from a cluster and from the backup', async () => {
      const folder = temporaryFolder();
      const saved = temporaryFolder();
      unpackData(release, folder, 'export.tar.gz');
      unpackData(release, saved, 'backup.tar.gz');
      const file = join(folder, 'keys.jsonl');
      const { cluster } = await Cluster.startWithLeader(1, { durable: true, inProcess: true });
      await succeeds('kv', 'import', cluster.configFile, file, '--delete-missing', '', '--all');
      const withoutHeader = (lines: string) => lines.replace(/^\{"begin".*\n/, '');
      const text = withoutHeader(readFileSync(file, 'utf8'));
      expect(text).to.include('long bytes');
      expect(withoutHeader(await succeeds('kv', 'export', cluster.configFile))).to.equal(text);
      expect(withoutHeader(await succeeds('kv', 'export', '--from-backup', saved))).to.equal(text);
    });
  });
