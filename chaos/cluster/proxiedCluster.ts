import { join } from 'node:path';
import { parseClusterFile, type ServerAddress } from '../../src/config/clusterFile.js';
import type { ServerId } from '../../lab/kit/runRecord.js';
import type { MessageCounts } from './cluster.js';
import {
  clusterFileText,
  LocalCluster,
  type ClusterLayout,
  type PeerRoute,
} from '../../lab/kit/processes/localCluster.js';
import type { ProcessGroup } from '../../lab/kit/processes/processGroup.js';
import type { TcpProxy } from '../../lab/kit/processes/tcpProxy.js';

/**
 * A local cluster of the chaos monkey or the grader. Peers reach each server through proxies that count their
 * requests; clients connect directly. If our own process exits before {@link close} is called, the servers are killed.
 */
export abstract class ProxiedCluster<Server extends ProcessGroup> extends LocalCluster<Server> {
  readonly servers: readonly ServerAddress[];
  private readonly proxies: { readonly callee: ServerId; readonly proxy: TcpProxy }[] = [];
  private readonly onExit = (): void => this.killNow();

  /** @param route the ports of the proxies; undefined if the servers connect to each other directly */
  protected constructor(
    ports: readonly number[],
    route: PeerRoute | undefined,
    layout: Omit<ClusterLayout, 'route'>,
    private readonly logDir: string,
  ) {
    super(ports, { ...layout, route });
    this.servers = parseClusterFile(
      clusterFileText(layout.host, ports),
      'the config file of the run',
    ).servers;
    process.once('exit', this.onExit);
  }

  /** For each server, the port on which it listens, and those at which its peers reach it. */
  get knownPorts(): number[][] {
    return this.ports.map((port, id) => [port, ...this.proxiesOf(id).map((proxy) => proxy.port)]);
  }

  messageCounts(): MessageCounts {
    return new Map(
      this.ids.map((id) => [id, this.proxiesOf(id).reduce((sum, { requests }) => sum + requests, 0)]),
    );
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
    for (const { proxy } of this.proxies) proxy.close();
    this.cleanUp();
  }

  /** Removes the folder, and whatever else the subclass has created. */
  protected abstract cleanUp(): void;

  /** Counts the requests of a proxy in front of this server, and closes it with the cluster. */
  protected addProxy(callee: ServerId, proxy: TcpProxy): void {
    this.proxies.push({ callee, proxy });
  }

  protected logFile(server: ServerId): string {
    return join(this.logDir, logNameOf(server));
  }

  private proxiesOf(server: ServerId): TcpProxy[] {
    return this.proxies.filter(({ callee }) => callee === server).map(({ proxy }) => proxy);
  }
}

export function logNameOf(server: ServerId): string {
  return `server${server}.log`;
}
