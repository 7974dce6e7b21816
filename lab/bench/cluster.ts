import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { SurfStoreClient } from '../../src/client/index.js';
import { atEnd, Cluster, temporaryFolder, type ClusterOptions } from '../cluster/cluster.js';
import { freePorts } from '../cluster/ports.js';
import type { Program } from '../cluster/program.js';
import { ProxyMesh } from '../cluster/proxyMesh.js';
import { type ClientCertificate, ClusterSecrets, newToken } from '../cluster/secrets.js';
import { slowSyncs } from '../cluster/slowSyncs.js';
import { linkRoundTripMs, type UnequalServers } from '../cluster/unequalServers.js';
import { memoryMib } from '../cluster/usage.js';
import { until } from '../cluster/waiting.js';
import { startRelay } from './conditions.js';
import type { LoopDelay } from './loopDelay.js';
import { type Roles, rolesOf, type System } from './system.js';

/** A start with a million files takes a while on a busy machine. */
const START_MS = 600_000;
const DELAY_PROBE = ['--import', 'tsx', '--import', join(import.meta.dirname, 'loopDelay.ts')];

export interface BenchOptions
  extends Pick<ClusterOptions, 'durable' | 'flags' | 'main' | 'nodeFlags' | 'env'>, UnequalServers {
  /** Turns on TLS and tokens. The token of the clients has this permission. */
  readonly permission?: string | undefined;
  /** The round trip between the servers. @default they connect directly */
  readonly roundTripMs?: number | undefined;
  /** Whether the servers measure the delays of their event loops. */
  readonly measuresDelays?: boolean;
}

/** The files of a cluster with TLS, which another system can use too. */
export interface BenchTls {
  /** Holds `tls.crt`, `tls.key` and `ca.crt`. */
  readonly folder: string;
  readonly client: ClientCertificate;
}

/** A cluster that is measured. The warnings of its servers are printed at the end. */
export class BenchCluster extends Cluster implements System {
  tls: BenchTls | undefined;
  private readonly delays = temporaryFolder();
  private unequal: UnequalServers = {};
  private finder: SurfStoreClient | undefined;

  static async open(size: number, options: BenchOptions): Promise<BenchCluster> {
    const {
      permission,
      roundTripMs,
      disksMs,
      linksMs,
      measuresDelays = false,
      flags = [],
      nodeFlags = [],
    } = options;
    const ports = await freePorts(size);
    const relays =
      (roundTripMs ?? linksMs) === undefined
        ? undefined
        : await ProxyMesh.start(ports, (target, from, to) =>
            startRelay(target, (roundTripMs ?? 0) + linkRoundTripMs(options, from, to)),
          );
    const started = {
      ...options,
      nodeFlags: [...(measuresDelays ? DELAY_PROBE : []), ...nodeFlags],
      env: { NODE_OPTIONS: process.env['NODE_OPTIONS'] ?? '', ...options.env },
      startMs: START_MS,
    };
    const cluster = new BenchCluster(ports, ['--log-level', 'warn', ...flags], started, relays?.route);
    cluster.unequal = { disksMs, linksMs };
    atEnd(() => process.stderr.write(cluster.stderr));
    await (permission === undefined ? cluster.restart(...cluster.ids) : cluster.startSecurely(permission));
    return cluster;
  }

  override launch(id: number, flags?: readonly string[]): Program {
    const syncMs = this.unequal.disksMs?.[id] ?? 0;
    return super.launch(id, flags, {
      ...(syncMs > 0 && slowSyncs(syncMs)),
      LOOP_DELAY_FILE: join(this.delays, String(id)),
    });
  }

  /** Among unequal servers, server 0 is made the leader, so that all measurements are of the same arrangement. */
  async roles(): Promise<Roles> {
    const finder = (this.finder ??= this.connect(SurfStoreClient));
    let { id } = await finder.findLeader();
    if (id !== 0 && (this.unequal.disksMs ?? this.unequal.linksMs) !== undefined) {
      await this.waitForVoters();
      id = await finder.transfer(0);
    }
    const secrets = this.credentials;
    const servers = this.servers.map((server) => ({ ...server, secrets, pid: this.process(server.id).pid }));
    return rolesOf(servers, ({ port }) => port === this.port(id));
  }

  memoryMib(id: number, field: Parameters<typeof memoryMib>[1] = 'VmRSS'): number {
    return memoryMib(this.process(id).pid, field);
  }

  /** The delays of a server's event loop since the last call. */
  async loopDelay(id: number): Promise<LoopDelay> {
    const file = join(this.delays, String(id));
    rmSync(file, { force: true });
    this.process(id).signal('SIGUSR2');
    await until(`server ${id} reports its delays`, () => existsSync(file), START_MS);
    return JSON.parse(readFileSync(file, 'utf8')) as LoopDelay;
  }

  /** Unlike `stop`, it waits for as long as the servers need. */
  async stopAll(): Promise<void> {
    for (const server of this.programs) server.signal('SIGTERM');
    await Promise.all(this.programs.map(({ closed }) => closed));
  }

  private async startSecurely(permission: string): Promise<void> {
    const secrets = new ClusterSecrets(this);
    await secrets.certs();
    this.credentials = { token: newToken(), ca: secrets.ca };
    this.tls = { folder: secrets.tls, client: await secrets.issueClientCertificate('client') };
    const tokens = [`peer ${newToken()} servers`, `${permission} ${this.credentials.token} bench`];
    // With this line, servers ask every client for a certificate.
    if (this.flags.includes('--etcd')) tokens.push(`cert:${permission} client`);
    for (const id of this.ids) secrets.copyTo(id, tokens);
    await Promise.all(this.ids.map((id) => this.startServer(id, [...this.flags, ...secrets.flagsOf(id)])));
  }
}
