import { existsSync, mkdirSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ServerId } from '../../lab/kit/runRecord.js';
import { NoAnswerError, NotSentError } from '../calls/outcome.js';
import { Server } from '../calls/server.js';
import { ClusterError, type Cluster, type Processes } from './cluster.js';
import { choosePorts, type ClusterPorts } from './clusterPorts.js';
import { ProcessGroup } from '../../lab/kit/processes/processGroup.js';
import { TcpProxy } from '../../lab/kit/processes/tcpProxy.js';
import { ProxiedCluster } from './proxiedCluster.js';

/** Generous, because a busy machine starts servers slowly, and the run's clock has not started yet. */
const READY_MS = 60_000;
const STATUS_MS = 400;
const POLL_INTERVAL_MS = 20;
const REMOVE_TRIES = 50;
const REMOVE_RETRY_MS = 20;

/** The parent of `chaos/`: the source tree, or the folder of the compiled code. */
const above = join(import.meta.dirname, '..', '..');
const compiled = import.meta.filename.endsWith('.ts') ? join(above, 'dist') : above;

/** The compiled program that `--managed` starts as its servers. */
export const serverProgram = join(compiled, 'src', 'cli', 'main.js');

interface ManagedOptions {
  readonly size: number;
  /** The program that runs a server. */
  readonly program: string;
  /** Flags for every server. */
  readonly flags: readonly string[];
  /** Where the servers keep their state; `temporary`: in a folder that is removed at the end. */
  readonly state: 'inMemory' | 'temporary' | { readonly dataDir: string };
  /** Where the servers' stderr goes: `serverN.log`. */
  readonly logDir: string;
  /** The factor by which time limits are stretched on this machine. @default 1 */
  readonly allowance?: number;
}

/**
 * Servers on free local ports that the monkey starts and stops. They end with the monkey, even if it is killed while
 * they are paused.
 */
export class ManagedCluster extends ProxiedCluster<ProcessGroup> implements Cluster, Processes {
  readonly processes: Processes = this;
  readonly dialect = 'own';
  /** Every process that became ready, including those that have been replaced. */
  private readonly history: { readonly server: ServerId; readonly process: ProcessGroup }[] = [];

  private constructor(
    private readonly options: ManagedOptions,
    { own, proxies }: ClusterPorts,
  ) {
    const { state, logDir } = options;
    const folder = mkdtempSync(join(tmpdir(), 'surfstore-chaos-'));
    const dataRoot = state === 'inMemory' ? undefined : state === 'temporary' ? folder : state.dataDir;
    super(own, (_from, to) => proxies[to] ?? this.port(to), { host: '127.0.0.1', folder, dataRoot }, logDir);
  }

  /** @throws ClusterError when a server cannot be started */
  static async start(options: ManagedOptions): Promise<ManagedCluster> {
    if (!existsSync(options.program))
      throw new ClusterError(`there is no ${options.program}: build it, or correct --server-program`);
    const { size, state, logDir } = options;
    const ports = await choosePorts(size, typeof state === 'string' ? undefined : state.dataDir);
    const cluster = new ManagedCluster(options, ports);
    try {
      mkdirSync(logDir, { recursive: true });
      for (const [id, port] of ports.proxies.entries())
        cluster.addProxy(id, await TcpProxy.start(cluster.port(id), { port }));
      const starts = await Promise.allSettled(cluster.ids.map((id) => cluster.start(id)));
      for (const start of starts) if (start.status === 'rejected') throw start.reason;
    } catch (error) {
      await cluster.close();
      throw error;
    }
    return cluster;
  }

  get allowance(): number {
    return this.options.allowance ?? 1;
  }

  /** @throws ClusterError when the server exits, or does not answer in time */
  async start(server: ServerId): Promise<void> {
    const { program, flags } = this.options;
    const logFile = this.logFile(server);
    // The cluster files differ because of the proxies, so a cluster name tells the servers that they belong together.
    const args = this.serverArgs(server, this.writeConfigOf(server), ['--cluster-name', 'monkey', ...flags]);
    const command = [process.execPath, program, ...args];
    const started = new ProcessGroup(command, {
      stdout: 'ignore',
      stderr: { logFile },
      ipc: true,
      endsWithParent: true,
    });
    this.latest.set(server, started);
    const isReady = await Promise.race([
      this.answers(server, started),
      sleep(READY_MS, undefined, { ref: false }),
    ]);
    if (isReady !== true) {
      started.killNow();
      const problem = isReady === false ? 'could not start' : `was not ready within ${READY_MS / 1000} s`;
      throw new ClusterError(`a server ${problem}: see ${logFile}`);
    }
    this.history.push({ server, process: started });
  }

  /** Resolves to true once the server is ready and answers promptly, and to false if it ends before that. */
  private async answers(id: ServerId, process: ProcessGroup): Promise<boolean> {
    const address = this.servers[id];
    if (!(await process.becomesReady()) || address === undefined) return false;
    const server = new Server(address, this.dialect);
    const isSilent = (): Promise<boolean> =>
      server.status(STATUS_MS).then(
        () => false,
        (error: unknown) => error instanceof NotSentError || error instanceof NoAnswerError,
      );
    while (process.isRunning && (await isSilent())) await sleep(POLL_INTERVAL_MS);
    server.hangUp();
    return process.isRunning;
  }

  deaths(): readonly string[] {
    return this.history.flatMap(({ server, process: { deathCause } }) =>
      deathCause === undefined
        ? []
        : [`server ${server} ended on its own (${deathCause}): see ${this.logFile(server)}`],
    );
  }

  override async close(): Promise<void> {
    await super.close();
    for (const file of this.ids.map((id) => this.logFile(id)))
      if (statSync(file, { throwIfNoEntry: false })?.size === 0) rmSync(file);
  }

  /** Retries, because a server that is being killed may still write to the folder. */
  protected cleanUp(): void {
    const pause = new Int32Array(new SharedArrayBuffer(4));
    for (let tries = 1; tries <= REMOVE_TRIES; tries += 1) {
      try {
        rmSync(this.layout.folder, { recursive: true, force: true });
        return;
      } catch {
        Atomics.wait(pause, 0, 0, REMOVE_RETRY_MS);
      }
    }
  }
}
