import { statSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import {
  areSameServers,
  ConfigError,
  parseClusterFile,
  type ClusterConfig,
  type ServerAddress,
} from '../../config/clusterFile.js';
import { withoutPlaceholders } from '../../config/placeholder.js';
import { WatchedFiles } from '../../config/watchedFiles.js';
import type { Members } from '../peers/members.js';
import type { PeerProbes } from '../peers/peerProbes.js';
import { addressOf } from '../../wire/net/connections.js';
import type { FailedCall } from '../../protocol/sample.js';
import { ownerOf } from '../storage/dataDirectory.js';
import { RetriedCheck } from '../../process/retriedCheck.js';
import type { ServerSetup } from '../setup.js';
import { acknowledgedPathOf } from '../storage/directory.js';
import { WriteAheadLog } from '../storage/writeAheadLog.js';
import { whySecretsLeak } from './secretChecks.js';
import type { Storage } from '../../driver/storage.js';

/** How often the server checks that its data directory is still in place. */
const PERIOD_MS = 5_000;

/** Checks whether this server could be restarted now, by reading its files with the same code as at startup. */
export class RestartCheck {
  private readonly clusterFile: WatchedFiles<ClusterConfig> | undefined;
  private readonly directory: RetriedCheck | undefined;
  private readonly stopWatching: (() => void) | undefined;
  private leak: string | undefined;
  private timer: NodeJS.Timeout | undefined;
  private running: Promise<FailedCall[]> | undefined;

  constructor(
    private readonly setup: ServerSetup,
    storage: Storage | undefined,
    private readonly probes: Pick<PeerProbes, 'probeAll'>,
    private readonly members: Members,
  ) {
    const { options, log } = setup;
    if (options.dataDir !== undefined && storage instanceof WriteAheadLog)
      this.directory = this.watchDirectory(options.dataDir, storage);
    this.clusterFile = watchClusterFile(setup, members);
    this.stopWatching = this.clusterFile?.watch({
      changed: () => {
        log.info('the cluster file has changed: the next start will use it');
        this.directory?.suspect();
      },
      unusable: (reason) => log.error({ reason }, 'the cluster file is not usable: a restart would fail'),
    });
  }

  /** The problems found by the latest check. */
  get problems(): string[] {
    const { tokens, tls } = this.setup;
    const findings = [
      ['the cluster file on disk is not usable', this.clusterFile],
      ['the tokens in use are not those on disk', tokens],
      ['the TLS files in use are not those on disk', tls],
      ['the data directory on disk is not usable', this.directory],
    ] as const;
    return [
      ...findings.flatMap(([what, check]) =>
        check?.problem === undefined ? [] : `${what}: ${check.problem}`,
      ),
      ...(this.leak === undefined ? [] : [`it would refuse to start: ${this.leak}`]),
      ...this.unlistedMembers(),
    ];
  }

  /** Updates {@link problems}, and probes the peers. Concurrent callers share one run. Never rejects. */
  run(): Promise<FailedCall[]> {
    return (this.running ??= this.runNow().finally(() => (this.running = undefined)));
  }

  close(): void {
    clearInterval(this.timer);
    this.stopWatching?.();
    this.directory?.close();
  }

  private get clusterOnDisk(): ClusterConfig {
    return this.clusterFile?.current ?? this.setup.cluster;
  }

  /**
   * A server with an empty data directory takes its cluster file for the members. If that file is out of date, a
   * majority of it may be a minority of the cluster, and bootstraps a second one.
   */
  private unlistedMembers(): string[] {
    const listed = withoutPlaceholders(this.clusterOnDisk.servers).map(({ id }) => id);
    const { index, members } = this.members.configuration;
    const unlisted = index === 0 ? [] : members.filter(({ id }) => !listed.includes(id));
    const isUnreachable = unlisted.some(({ address }) => address === undefined);
    if (unlisted.length === 0 || (this.setup.options.join && !isUnreachable)) return [];
    const whom = `${unlisted.length === 1 ? 'server' : 'servers'} ${unlisted.map(({ id }) => id).join(', ')}`;
    const advice = 'write the file that surfstore member list --file prints';
    return [
      isUnreachable
        ? `its cluster file does not list ${whom}, so after a restart it could not call every member: ${advice}`
        : `its cluster file does not list ${whom}, so on an empty disk it could bootstrap a second cluster: ${advice}, or start it with --join`,
    ];
  }

  private async runNow(): Promise<FailedCall[]> {
    const { tokens, tls } = this.setup;
    const { members } = this;
    await Promise.all([this.clusterFile?.refresh(), tokens?.refresh(), tls?.refresh()]);
    this.leak = whySecretsLeak(this.setup);
    const isKnown = (line: ServerAddress): boolean =>
      members.addressesOf(line.id).some((known) => areSameServers([addressOf(known)], [addressOf(line)]));
    const moved = withoutPlaceholders(this.clusterOnDisk.servers).filter(
      (line) => members.has(line.id) && !isKnown(line),
    );
    const [failedCalls] = await Promise.all([this.probes.probeAll(moved), this.directory?.run()]);
    return failedCalls;
  }

  /**
   * A server keeps writing to its open files when their directory is removed or replaced, even by an exact copy. The
   * file `acknowledged` stays open while the server runs, so its inode identifies the directory.
   */
  private watchDirectory(path: string, storage: WriteAheadLog): RetriedCheck {
    const { server, options, log } = this.setup;
    const opened = statSync(acknowledgedPathOf(path), { bigint: true });
    const requireInPlace = async (): Promise<void> => {
      const found = await stat(acknowledgedPathOf(path), { bigint: true }).catch(() => undefined);
      if (found?.dev !== opened.dev || found.ino !== opened.ino)
        throw new Error(
          `the files that this server writes are no longer in ${path}: put them back, or restart it on an empty ` +
            'directory while all other servers are up',
        );
    };
    const check = new RetriedCheck(
      async () => {
        await requireInPlace();
        await storage.verify(ownerOf(this.clusterOnDisk, server, options.clusterName));
      },
      log,
      {
        failed: 'the data directory is not usable: a restart would fail, or lose its contents',
        recovered: 'the data directory is usable again',
      },
    );
    // At most one check is in flight, so that a hung disk does not exhaust the thread pool.
    let looking: Promise<void> | undefined;
    this.timer = setInterval(() => {
      looking ??= requireInPlace()
        .catch(check.suspect)
        .finally(() => (looking = undefined));
    }, PERIOD_MS).unref();
    return check;
  }
}

/** Undefined when the list of servers came from something that cannot be read again, such as a pipe. */
function watchClusterFile(
  { clusterFile: path, cluster }: ServerSetup,
  members: Members,
): WatchedFiles<ClusterConfig> | undefined {
  if (path === undefined) return undefined;
  try {
    return new WatchedFiles([path], ([text = '']) => {
      const onDisk = parseClusterFile(text, path);
      const size = onDisk.servers.length;
      const sizeInUse = cluster.servers.length;
      if (size === sizeInUse || members.configuration.index > 0) return onDisk;
      throw new ConfigError(
        `${path} lists ${size} servers, but the cluster has ${sizeInUse}: a rolling restart cannot resize a cluster`,
      );
    });
  } catch (error) {
    if (error instanceof ConfigError) return undefined;
    throw error;
  }
}
