import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { LocalCluster } from '../kit/processes/localCluster.js';
import type { ProcessGroup } from '../kit/processes/processGroup.js';
import { SurfStoreClient } from '../../src/client/index.js';
import { freePorts } from '../../src/wire/net/freePorts.js';
import type { LoopDelay } from './loopDelay.js';
import { atEnd, memoryMib, startProcess, temporaryDirectory } from './processes.js';
import type { Roles, System } from './results.js';
import { rolesOf } from './rounds.js';
import { makeSecrets, type Secrets } from './secrets.js';

/** The program of this build. */
export const main = fileURLToPath(new URL('../../dist/src/cli/main.js', import.meta.url));
const probe = fileURLToPath(new URL('loopDelay.ts', import.meta.url));

/** How the servers of a cluster are started. */
interface ClusterOptions {
  readonly servers: number;
  /** Whether each server has a data directory. */
  readonly durable: boolean;
  /** Whether the servers demand tokens and TLS. */
  readonly secure?: boolean;
  /** Whether the clients' token is limited to the prefixes that the benchmark uses. */
  readonly limited?: boolean;
  readonly flags?: readonly string[];
  /** The `main.js` of another build, instead of this tree's. */
  readonly main?: string | undefined;
  /** Flags for Node.js itself. */
  readonly nodeFlags?: readonly string[];
  /** Whether the servers measure the delays of their event loops. */
  readonly measuresDelays?: boolean;
}

/** Servers of this build on free ports of this machine. They are stopped, and their directory removed, at the end. */
export class BenchCluster extends LocalCluster<ProcessGroup> implements System {
  readonly addresses: readonly { readonly id: number; readonly host: string; readonly port: number }[];
  readonly secrets: Secrets | undefined;
  private readonly secureFlags: readonly string[];
  private readonly config: string;

  private constructor(
    ports: readonly number[],
    private readonly options: ClusterOptions,
  ) {
    const [host, folder] = ['127.0.0.1', temporaryDirectory('cluster')];
    super(ports, { host, folder, dataRoot: options.durable ? folder : undefined });
    this.addresses = ports.map((port, id) => ({ id, host, port }));
    this.config = this.writeConfig();
    const made =
      options.secure === true ? makeSecrets(main, this.config, folder, options.limited) : undefined;
    this.secrets = made?.secrets;
    this.secureFlags = made?.flags ?? [];
  }

  static async start(options: ClusterOptions): Promise<BenchCluster> {
    const cluster = new BenchCluster(await freePorts(options.servers), options);
    await Promise.all(cluster.ids.map((id) => cluster.startServer(id)));
    // Clean-ups run in reverse order, so the servers are first asked to stop, and have time to write their profiles.
    atEnd(() => cluster.stop());
    return cluster;
  }

  async roles(): Promise<Roles> {
    const { secrets } = this;
    const client = new SurfStoreClient({ servers: this.addresses, ...secrets });
    try {
      const { id: leader } = await client.findLeader();
      const servers = this.addresses.map((address) => ({
        ...address,
        secrets,
        pid: this.started(address.id).pid,
      }));
      return rolesOf(servers, ({ port }) => port === this.addresses[leader]?.port);
    } finally {
      client.close();
    }
  }

  /** Starts a server; resolves, once it answers, to the milliseconds that this took. */
  async startServer(id: number): Promise<number> {
    const { flags = [], nodeFlags = [], measuresDelays = false } = this.options;
    const startedAt = performance.now();
    const delays = measuresDelays ? ['--import', 'tsx', '--import', probe] : [];
    const args = this.serverArgs(id, this.config, ['--log-level', 'warn', ...this.secureFlags, ...flags]);
    const server = startProcess(
      [process.execPath, ...delays, ...nodeFlags, this.options.main ?? main, ...args],
      {
        stdout: 'pipe',
        stderr: 'inherit',
        env: { ...process.env, LOOP_DELAY_FILE: this.delayFile(id) },
      },
    );
    this.latest.set(id, server);
    if (!(await server.becomesReady()))
      throw new Error(`server ${id} ended with ${server.deathCause ?? 'SIGKILL'}`);
    return performance.now() - startedAt;
  }

  /** Resident memory of a server in MiB. */
  residentMib(id: number): number {
    return memoryMib(this.started(id).pid, 'VmRSS');
  }

  /** The resident memory without mapped files, which the system can reclaim. */
  ownMib(id: number): number {
    return memoryMib(this.started(id).pid, 'RssAnon');
  }

  /** The delays of a server's event loop since the last call. */
  async loopDelay(id: number): Promise<LoopDelay> {
    const file = this.delayFile(id);
    rmSync(file, { force: true });
    this.started(id).signal('SIGUSR2');
    for (;;) {
      try {
        return JSON.parse(readFileSync(file, 'utf8')) as LoopDelay;
      } catch {
        await new Promise((resolve) => setTimeout(resolve, 5));
      }
    }
  }

  private async stop(): Promise<void> {
    const servers = [...this.latest.values()];
    for (const server of servers) server.signal('SIGTERM');
    await Promise.all(servers.map(({ ended }) => ended));
  }

  private delayFile(id: number): string {
    return join(this.layout.folder, `delay${id}.json`);
  }
}
