import { freePorts } from '../../../src/wire/net/freePorts.js';
import type { Roles } from '../results.js';
import type { System, SystemServer } from '../results.js';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { Connection } from '../connection.js';
import { BENCH_KEY } from '../protocols/conversation.js';
import { putOverGrpc } from '../protocols/etcdCalls.js';
import { temporaryDirectory } from '../processes.js';
import { rolesOf } from '../rounds.js';
import { startLogged, whenReady } from './peerServers.js';

const HOST = '127.0.0.1';
const BINARY = 'etcd';

interface MaintenanceStatus {
  readonly header: { readonly member_id: string };
  readonly leader?: string;
}

/** An etcd cluster with default settings, on free ports of this machine. */
export class EtcdCluster implements System {
  private constructor(
    private readonly servers: readonly SystemServer[],
    private readonly logFile: string,
  ) {}

  /** Why it cannot be measured here; undefined when it can. */
  static missing(): string | undefined {
    return spawnSync(BINARY, ['--version']).status === 0
      ? undefined
      : `there is no ${BINARY} on PATH (Debian: etcd-server)`;
  }

  /** Resolves when it has a leader and {@link BENCH_KEY} has a value. */
  static async start(size: number): Promise<EtcdCluster> {
    const directory = temporaryDirectory('etcd');
    const ports = await freePorts(2 * size);
    const logFileOf = (name: string): string => join(directory, `log-${name}`);
    const servers = Array.from({ length: size }, (_, id) => {
      const pid = startLogged(logFileOf(`etcd${id}`), etcdCommand(directory, ports, id));
      return { host: HOST, port: ports[2 * id] ?? 0, pid };
    });
    const cluster = new EtcdCluster(servers, logFileOf('etcd0'));
    const { leader } = await cluster.roles();
    await Connection.exchange(leader, putOverGrpc(BENCH_KEY), 1);
    return cluster;
  }

  /** Waits for a leader on which all servers agree. */
  roles(): Promise<Roles> {
    return whenReady('etcd', this.logFile, async () => {
      const statuses = await Promise.all(this.servers.map(statusOf));
      if (new Set(statuses.map(({ leader }) => leader)).size !== 1)
        throw new Error('the servers do not agree on a leader');
      return rolesOf(this.servers, (server) => {
        const status = statuses[this.servers.indexOf(server)];
        return status !== undefined && status.header.member_id === status.leader;
      });
    });
  }
}

/**
 * The command that runs one member, whose data directory is `etcdID` in `directory`.
 * @param ports for each member in turn, the port for its clients and that for its peers
 */
export function etcdCommand(directory: string, ports: readonly number[], id: number): string[] {
  const urlAt = (at: number): string => `http://${HOST}:${ports[at] ?? 0}`;
  const [name, client, peer] = [`etcd${id}`, urlAt(2 * id), urlAt(2 * id + 1)];
  const members = Array.from({ length: ports.length / 2 }, (_, at) => `etcd${at}=${urlAt(2 * at + 1)}`);
  return [
    BINARY,
    ...['--name', name, '--data-dir', join(directory, name), '--logger', 'zap', '--log-level', 'warn'],
    ...['--listen-client-urls', client, '--advertise-client-urls', client],
    ...['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer],
    ...['--initial-cluster', members.join(','), '--initial-cluster-state', 'new'],
  ];
}

async function statusOf({ host, port }: SystemServer): Promise<MaintenanceStatus> {
  const answer = await fetch(`http://${host}:${port}/v3/maintenance/status`, { method: 'POST', body: '{}' });
  return (await answer.json()) as MaintenanceStatus;
}
