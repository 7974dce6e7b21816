import { join } from 'node:path';
import { parseClusterFile, type ServerAddress } from '../../src/config/clusterFile.js';
import type { ServerId } from '../../lab/kit/runRecord.js';
import type { MessageCounts } from './cluster.js';
import { clusterFileText, LocalCluster, type ClusterLayout } from '../../lab/kit/processes/localCluster.js';
import type { ProcessGroup } from '../../lab/kit/processes/processGroup.js';
import { TcpProxy } from '../../lab/kit/processes/tcpProxy.js';

/**
 * A local cluster of the chaos monkey or the grader. Peers reach each server through a proxy that counts their
 * requests; clients connect directly. If our own process exits before {@link close} is called, the servers are killed.
 */
export abstract class ProxiedCluster<Server extends ProcessGroup> extends LocalCluster<Server> {
  readonly servers: readonly ServerAddress[];
  private readonly proxies: TcpProxy[] = [];
  private readonly onExit = (): void => this.killNow();

  /** @param proxyPorts by server; empty if the servers connect to each other directly */
  protected constructor(
    ports: readonly number[],
    private readonly proxyPorts: readonly number[],
    layout: Omit<ClusterLayout, 'route'>,
    private readonly logDir: string,
  ) {
    super(ports, { ...layout, route: (_from, to) => proxyPorts[to] ?? this.port(to) });
    this.servers = parseClusterFile(
      clusterFileText(layout.host, ports),
      'the config file of the run',
    ).servers;
    process.once('exit', this.onExit);
  }

  /** For each server, the port on which it listens, and the one at which its peers reach it. */
  get knownPorts(): number[][] {
    return this.ports.map((port, id) => [port, this.proxyPorts[id] ?? port]);
  }

  messageCounts(): MessageCounts {
    return new Map(this.proxies.map(({ requests }, server) => [server, requests]));
  }

  /** Does nothing if the server has no process. */
  override async kill(server: ServerId): Promise<void> {
    await this.latest.get(server)?.kill();
    this.latest.delete(server);
  }

  async killAll(): Promise<void> {
    await Promise.all(this.ids.map((id) => this.kill(id)));
  }

  pause(server: ServerId): Promise<void> {
    this.latest.get(server)?.signalGroup('SIGSTOP');
    return Promise.resolve();
  }

  resume(server: ServerId): Promise<void> {
    this.latest.get(server)?.signalGroup('SIGCONT');
    return Promise.resolve();
  }

  async close(): Promise<void> {
    await this.killAll();
    this.killNow();
  }

  /** Kills all servers, including paused ones, and cleans up. Synchronous, so that it works while our process exits. */
  killNow(): void {
    process.removeListener('exit', this.onExit);
    for (const server of this.latest.values()) server.killNow();
    for (const proxy of this.proxies) proxy.close();
    this.cleanUp();
  }

  /** Removes the folder, and whatever else the subclass has created. */
  protected abstract cleanUp(): void;

  protected async startProxies(): Promise<void> {
    for (const [id, port] of this.proxyPorts.entries())
      this.proxies.push(await TcpProxy.start(this.port(id), { port }));
  }

  protected logFile(server: ServerId): string {
    return join(this.logDir, logNameOf(server));
  }
}

export function logNameOf(server: ServerId): string {
  return `server${server}.log`;
}
