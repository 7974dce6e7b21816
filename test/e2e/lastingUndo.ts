// Commits of settings, the traffic of other programs, and then the undo of each commit.
import { spawnSync } from 'node:child_process';
import { expect } from 'chai';
import { type Cluster, temporaryFile } from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';
import { MetadataClient } from '../../src/client/index.js';
import { listRecords } from '../../src/protocol/pagedReads.js';

export const hasEtcdctl = spawnSync('etcdctl', ['version']).status === 0;

export async function attempt(cluster: Cluster, ...args: readonly string[]) {
  const program = surfstore(args, { env: { SURFSTORE_CLUSTER: cluster.configFile } });
  return { status: await program.closed, stdout: program.stdout, stderr: program.stderr };
}

export async function succeed(cluster: Cluster, ...args: readonly string[]): Promise<string> {
  const { status, stdout, stderr } = await attempt(cluster, ...args);
  expect(status, stderr).to.equal(0);
  return stdout;
}

/** Each commit changes one key, adds one, and deletes one. */
export const settingsOf = (commit: number) =>
  commit === 0 ? {} : { 'app/host': `db${commit}`, 'app/user': 'wiki', [`app/flag${commit}`]: 'on' };

export async function importCommit(cluster: Cluster, commit: number): Promise<string> {
  const file = temporaryFile('settings', JSON.stringify(settingsOf(commit)));
  return succeed(
    cluster,
    'kv',
    'import',
    file,
    '--format',
    'json',
    '--delete-missing',
    'app/',
    '--note',
    `c${commit}`,
  );
}

export const undoOf = (commit: number, prefix = 'app/') => [
  'revert',
  prefix,
  '--prefix',
  '--keys',
  '--by-note',
  `c${commit}`,
];

export async function presentSettings(client: MetadataClient) {
  const { records } = await listRecords(client, { of: 'keys', prefix: 'app/', at: undefined });
  return Object.fromEntries([...records.values()].map((each) => [each.name, 'value' in each && each.value]));
}

export async function repeat(count: number, work: (at: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const worker = async () => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: 32 }, worker));
}

/** Writes this many keys, a hundred in each transaction. */
export function writeKeys(
  client: MetadataClient,
  count: number,
  keyOf: (at: number) => string,
  ttlMs?: number,
) {
  return repeat(count / 100, (batch) =>
    client.transact(
      Array.from({ length: 100 }, (_, at) => ({
        key: keyOf(100 * batch + at),
        value: batch,
        ...(ttlMs && { ttl_ms: ttlMs }),
      })),
    ),
  );
}

/** Compacts through the etcd API, at the revision of the last change. */
export async function compactWithEtcdctl(cluster: Cluster): Promise<void> {
  const { revision } = await cluster.connect(MetadataClient).transact([{ key: 'last', value: 1 }]);
  const args = ['--endpoints', `http://${cluster.addresses[0]}`, 'compact', String(revision)];
  const { status, stderr } = spawnSync('etcdctl', args, { encoding: 'utf8' });
  expect(status, stderr).to.equal(0);
}
