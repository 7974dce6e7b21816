// The named clusters of those cases in adviceCases.ts that need other flags, or a fault that no command causes.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  atEnd,
  Cluster,
  type ClusterOptions,
  LONG_TIMEOUT_MS,
  quickElections,
} from '../../lab/cluster/cluster.js';
import { FakeS3 } from '../support/fakeS3.js';

/** The hash of a block that no server has. */
export const LOST_HASH = '0a'.repeat(32);

export function startCluster(size = 1, options: ClusterOptions = {}): Promise<Cluster> {
  return Cluster.start(size, { durable: true, inProcess: true, flags: quickElections, ...options });
}

export function startJoining(): Promise<Cluster> {
  return startCluster(1, { flags: ['--join'], up: [0] });
}

/** The second line of its file is a server of another cluster. */
export async function startSplit(): Promise<Cluster> {
  const [cluster, stray] = await Promise.all([startCluster(), startCluster(2)]);
  await stray.leader(LONG_TIMEOUT_MS);
  cluster.list([cluster.port(0), stray.port(1)]);
  return cluster;
}

/** Its server 0 is down. */
export async function startWithoutFirst(): Promise<Cluster> {
  const cluster = await startCluster(3);
  await cluster.takeDown(0);
  return cluster;
}

/** An earlier collection has set the block of {@link LOST_HASH} aside in its bucket, where it was damaged. */
export async function startWithDamagedBucket(): Promise<Cluster> {
  const s3 = await FakeS3.start();
  atEnd(() => void s3.close());
  s3.objects.set(`p/aside/${LOST_HASH}-earlier`, Buffer.from('damaged'));
  return startCluster(1, {
    inProcess: false,
    flags: ['--blocks', `s3://bucket/p?endpoint=${s3.endpoint}`],
    env: { AWS_ACCESS_KEY_ID: 'key', AWS_SECRET_ACCESS_KEY: 'secret' },
  });
}

/** Servers 0 and 1 have started with a file that lacks the line of server 2, which does not stand for election. */
export async function startWithShortFiles(): Promise<Cluster> {
  const cluster = await startCluster(3);
  const { ports } = cluster;
  await cluster.takeDown(0, 1, 2);
  cluster.list(ports.slice(0, 2));
  await cluster.restart(0, 1);
  await cluster.leader(LONG_TIMEOUT_MS);
  cluster.list(ports);
  await cluster.startServer(2, ['--election-min-ms', '60000', '--election-max-ms', '120000']);
  return cluster;
}

export async function startWithStaleBackup(): Promise<Cluster> {
  const cluster = await startCluster();
  await cluster.takeDown(0);
  writeFileSync(
    join(cluster.dataDir(0), 'last-backup'),
    JSON.stringify({ time: new Date(Date.now() - 3_600_000) }),
  );
  await cluster.restart(0);
  return cluster;
}
