import { join } from 'node:path';
import { expect } from 'chai';
import {
  atEnd,
  Cluster,
  type ClusterOptions,
  LONG_TIMEOUT_MS,
  quickElections,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';
import { running } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { BackupSource } from '../../src/backup/backupSource.js';
import { follow } from '../../src/backup/changes/follower.js';
import { type Client, connect, MetadataClient } from '../../src/client/index.js';

export async function command(...args: readonly string[]) {
  const program = callSurfstore(args);
  return { status: await program.closed, stdout: program.stdout, stderr: program.stderr };
}

/** The output of a command that must succeed. */
export async function succeeds(...args: readonly string[]) {
  const result = await command(...args);
  expect(result.status, result.stdout + result.stderr).to.equal(0);
  return result;
}

/** A durable cluster with a history, and its follower, all in this process. */
export class FollowedCluster {
  directory = join(temporaryFolder(), 'backups');
  /** What the followers have printed. */
  log = '';
  /** The blocks that a follower cannot save. */
  isStuck: (block: Buffer | undefined) => boolean = () => false;
  readonly admin: MetadataClient;
  readonly client: Client;
  private follower: { kill(): Promise<void> } | undefined;

  private constructor(readonly cluster: Cluster) {
    this.admin = cluster.connect(MetadataClient, { deadlineMs: LONG_TIMEOUT_MS });
    const client = (this.client = connect(cluster.addresses, { deadlineMs: LONG_TIMEOUT_MS }));
    atEnd(() => client.close());
  }

  static async start(size = 1, { flags = [], ...options }: ClusterOptions = {}): Promise<FollowedCluster> {
    const cluster = await Cluster.start(size, {
      durable: true,
      inProcess: true,
      flags: [...quickElections, ...flags],
      ...options,
    });
    const followed = new FollowedCluster(cluster);
    await followed.admin.keepHistory({ files_bytes: 2 ** 16, keys_bytes: 2 ** 16, files_for_ms: 60_000 });
    return followed;
  }

  get config(): string {
    return this.cluster.configFile;
  }

  async id(): Promise<string> {
    return (await this.cluster.status(0))['cluster'] as string;
  }

  /** Starts a follower, and waits until it has recorded the present. */
  async follow(baseEveryMs = Infinity): Promise<void> {
    await this.stop();
    const source = new BackupSource(this.cluster.servers, { timeoutMs: 0, allowMissingBlocks: false });
    const fetch = source.block.bind(source);
    source.block = async (hash) => {
      const block = await fetch(hash);
      if (this.isStuck(block)) throw Object.assign(new Error('ENOSPC: no space left'), { code: 'ENOSPC' });
      return block;
    };
    const print = (line: string): void => void (this.log += `${line}\n`);
    const ended = follow(source, this.directory, { baseEveryMs, print, warn: print });
    const kill = async (): Promise<void> => {
      source.close();
      await ended.finally(() => running.delete(follower));
    };
    const follower = (this.follower = { kill });
    running.add(follower);
    await this.recorded();
  }

  async stop(): Promise<void> {
    await this.follower?.kill();
  }

  /** Writes a key, waits until `check --quick` offers that moment, and returns its revision. */
  async recorded(): Promise<number> {
    const revision = await this.client.keys.set('mark', 'set');
    const isOffered = async (): Promise<boolean> =>
      (await this.offered('--quick')).some(([, to]) => to >= revision);
    await until(`revision ${revision} is offered`, isOffered, LONG_TIMEOUT_MS / 2);
    return revision;
  }

  async offered(...flags: readonly string[]): Promise<[from: number, to: number][]> {
    const { stdout } = await command('backup', 'check', this.directory, ...flags);
    return [...stdout.matchAll(/^restorable: from revision (\d+) \S+ to revision (\d+)/gm)].map(
      ([, from, to]) => [Number(from), Number(to)],
    );
  }

  logged(text: string): Promise<unknown> {
    return until(`the follower prints ${text}`, () => this.log.includes(text), LONG_TIMEOUT_MS / 2);
  }
}
