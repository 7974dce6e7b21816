import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ProcessGroup } from './processGroup.js';

/** The port at which the server `from` reaches the server `to`. */
export type PeerRoute = (from: number, to: number) => number;

export interface ClusterLayout {
  /** The host name in the cluster files. */
  readonly host: string;
  /** An existing folder for the cluster files. */
  readonly folder: string;
  /** The parent of the data directories. Without it, the servers keep their state in memory. */
  readonly dataRoot: string | undefined;
  /** Without it, the servers connect to each other directly. */
  readonly route?: PeerRoute | undefined;
}

/**
 * The ports, cluster files, data directories and processes of a cluster on this machine. The system tests, the
 * benchmarks, the chaos monkey and the grader each extend this class with their own start command.
 */
export abstract class LocalCluster<Server extends Pick<ProcessGroup, 'kill'>> {
  /** The latest process of each server. */
  protected readonly latest = new Map<number, Server>();

  protected constructor(
    public ports: readonly number[],
    protected readonly layout: ClusterLayout,
  ) {}

  get ids(): number[] {
    return this.ports.map((_port, id) => id);
  }

  /** Whether the servers are given data directories. */
  get durable(): boolean {
    return this.layout.dataRoot !== undefined;
  }

  port(id: number): number {
    const port = this.ports[id];
    if (port === undefined) throw new Error(`there is no server ${id}`);
    return port;
  }

  dataDir(id: number): string {
    const { dataRoot } = this.layout;
    if (dataRoot === undefined) throw new Error('these servers keep their state in memory');
    return join(dataRoot, `server${id}`);
  }

  /** Removes the data directory of a server that is down. */
  wipe(id: number): void {
    rmSync(this.dataDir(id), { recursive: true });
  }

  /** Sends SIGKILL to these servers, and waits until they have exited. */
  async kill(...ids: readonly number[]): Promise<void> {
    await Promise.all(ids.map((id) => this.started(id).kill()));
  }

  /** @throws Error if the server has no process */
  protected started(id: number): Server {
    const server = this.latest.get(id);
    if (server === undefined) throw new Error(`server ${id} was not started`);
    return server;
  }

  /** The arguments with which the `surfstore` program runs this server. */
  protected serverArgs(id: number, configFile: string, flags: readonly string[]): string[] {
    const dataDir = this.durable ? ['--data-dir', this.dataDir(id)] : [];
    return ['server', configFile, String(id), ...flags, ...dataDir];
  }

  /** Writes the cluster file for clients, which lists the ports on which the servers listen. Returns its path. */
  protected writeConfig(): string {
    return this.write('cluster.txt', this.ports);
  }

  /** Writes the cluster file of one server, which lists its own port and the routes to its peers. Returns its path. */
  protected writeConfigOf(id: number): string {
    const { route } = this.layout;
    const ports = this.ports.map((port, peer) => (peer === id ? port : (route?.(id, peer) ?? port)));
    return this.write(`config-of-server${id}.txt`, ports);
  }

  private write(name: string, ports: readonly number[]): string {
    const file = join(this.layout.folder, name);
    writeFileSync(file, clusterFileText(this.layout.host, ports));
    return file;
  }
}

/** A cluster file in the format that the assignment shows. */
export function clusterFileText(host: string, ports: readonly number[]): string {
  return `M: ${ports.length}\n${ports.map((port, id) => `metadata${id}: ${host}:${port}\n`).join('')}`;
}
