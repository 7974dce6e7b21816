import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import { lastReleaseMain } from '../../lab/robustness/faults/upgrade.js';
import { MetadataClient } from '../../src/client/index.js';
import {
  compactWithEtcdctl,
  hasEtcdctl,
  importCommit,
  presentSettings,
  repeat,
  settingsOf,
  succeed,
  undoOf,
  writeKeys,
} from './lastingUndo.js';

const COMMITS = 10;

describe('the undo after a month of other traffic, with the default budgets', function () {
  this.timeout(900_000);
  afterEach(stopEverything);

  for (const isUpgraded of [false, true])
    it(`undoes ten commits in ${isUpgraded ? 'an upgraded' : 'a new'} cluster, before and after a restart`, async function () {
      if (!hasEtcdctl) this.skip();
      const flags = ['--etcd', '--level-after', '0'];
      const cluster = await Cluster.start(3, {
        durable: true,
        flags,
        ...(isUpgraded && { main: lastReleaseMain }),
      });
      const client = cluster.connect(MetadataClient);
      for (let commit = 1; commit <= COMMITS; commit += 1) await importCommit(cluster, commit);
      cluster.main = undefined;
      for (const id of isUpgraded ? cluster.ids : []) await cluster.stop(id).then(() => cluster.restart(id));
      await until(
        'the cluster has an archive',
        async () => (await client.getHistory()).keys.archive !== undefined,
      );

      await writeKeys(client, 1_000_000, (at) => `beats/${at % 1_000}`, 60_000);
      await repeat(1_000, async (at) => (await client.lock(`locks/${at}`, { ttlMs: 60_000 })).release());
      // Further locks, as the history sees them: a key in the queue and one for the holder, which end with their lease.
      await repeat(980, async (batch) => {
        const { id: lease } = await client.grantLease(60_000);
        const names = Array.from({ length: 50 }, (_, at) => `locks/${1_000 + 50 * batch + at}`);
        await client.transact(
          names.flatMap((name) => [name, `${name}/${lease}`].map((key) => ({ key, value: 1, lease }))),
        );
        await client.revokeLease(lease);
      });
      await repeat(100_000, (at) => client.transact([{ key: 'counter', value: at }]));
      await writeKeys(client, 100_000, (at) => `jobs/${at}`);
      await compactWithEtcdctl(cluster);
      await writeKeys(client, 300_000, (at) => `beats/${at % 1_000}`, 60_000);

      for (let commit = COMMITS; commit > 0; commit -= 1) {
        // The traffic has caused many snapshots.
        if (commit === COMMITS / 2) {
          await cluster.kill(...cluster.ids);
          await cluster.restart(...cluster.ids);
          // Answers once the log has been replayed.
          await client.getHistory({ deadlineMs: LONG_TIMEOUT_MS });
        }
        await succeed(cluster, ...undoOf(commit));
        expect(await presentSettings(client)).to.deep.equal(settingsOf(commit - 1));
      }
      const { archive } = (await client.getHistory()).keys;
      expect(archive.bytes).to.be.within(archive.bytes_max / 2, archive.bytes_max);
    });
});
