import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { clusterFileText, LocalCluster, type PeerRoute } from '../kit/processes/localCluster.js';
import type { ServerInfo, SurfStoreClientOptions } from '../../src/client/index.js';
import { LEVEL } from '../../src/protocol/levels.js';
import {
  XmlRpcClient,
  XmlRpcFault,
  type ParsedValue,
  type XmlRpcValue,
} from '../../src/wire/xmlrpc/index.js';
import { killPrograms, surfstore, type BuildOptions, type ExitStatus, Program } from './program.js';
import { freePorts } from './ports.js';
import { hasTimeLimits, until, within } from './waiting.js';
import { InProcessServer } from './inProcess.js';

/** The contract's limit: a leader is elected this long after a majority is up. */
export const ELECTION_MS = 5_000;

/** Flags that halve the time of an election, for tests that do not check timing. */
export const quickElections: readonly string[] = [
  ...[
    '--heartbeat-ms',
    '100',
    '--election-min-ms',
    '300',
    '--election-max-ms',
    '600',
    '--rpc-timeout-ms',
    '250',
  ],
];

/** Longer election timeouts than usual, so that a busy machine causes no spurious elections. */
export const slowElections: readonly string[] = [
  ...['--election-min-ms', '1000', '--election-max-ms', '2000'],
];

/**
 * Flags for tests that need one leader throughout. The election timeout is a time limit on the leader's process, which
 * other tests can keep from the CPU for longer. So the default timeout applies only where time limits do.
 */
export function steadyElections(): readonly string[] {
  return hasTimeLimits() ? [] : ['--election-min-ms', '4000', '--election-max-ms', '5000'];
}

/** The timeout for steps whose duration is not checked, such as a server's start. It allows for a busy machine. */
export const LONG_TIMEOUT_MS = 60_000;

const cleanups: (() => void)[] = [];

export interface ClusterOptions extends BuildOptions {
  /** Flags for every server. */
  readonly flags?: readonly string[];
  /** The servers to start; all of them unless said otherwise. */
  readonly up?: readonly number[];
  /** Whether each server keeps its state in a directory of its own; they are removed after the tests. @default false */
  readonly durable?: boolean;
  /** Whether the servers run inside this process, which takes far less CPU time. @default false */
  readonly inProcess?: boolean;
  /** Variables that every server finds in its environment. */
  readonly env?: Readonly<Record<string, string>>;
  /** How long a server may take to become ready. @default LONG_TIMEOUT_MS */
  readonly startMs?: number;
  /** Starts proxies between the servers, and returns the ports at which the servers reach each other. */
  readonly routes?: (ports: readonly number[]) => Promise<PeerRoute>;
  /** Whether servers with `routes`, whose cluster files differ, get a common `--cluster-name`. @default true */
  readonly isNamed?: boolean;
}

export type { PeerRoute };

/** Servers of one cluster file, on free ports. */
export class Cluster extends LocalCluster<Program | InProcessServer> {
  readonly configFile: string;
  /** The program of the servers that are started from now on; undefined: this tree's. */
  main: string | undefined;
  /** Whether the servers that are started from now on run inside this process. */
  inProcess: boolean;
  /** The token and the path of `ca.crt` that {@link connect} uses. */
  credentials: { readonly token: string; readonly ca: string } | undefined;
  /** Every server that was started, those that have ended included. */
  private readonly all: (Program | InProcessServer)[] = [];

  protected constructor(
    ports: readonly number[],
    protected readonly flags: readonly string[],
    private readonly options: Omit<ClusterOptions, 'flags' | 'up'>,
    route?: PeerRoute,
  ) {
    const dataRoot = options.durable === true ? temporaryFolder() : undefined;
    super(ports, { host: 'localhost', folder: temporaryFolder(), dataRoot, route });
    this.configFile = this.writeConfig();
    this.main = options.main;
    this.inProcess = options.inProcess === true;
  }

  /** A cluster with no server started yet. */
  static async prepare(
    size: number,
    flags: readonly string[] = [],
    options: Omit<ClusterOptions, 'flags' | 'up'> = {},
  ): Promise<Cluster> {
    const ports = await freePorts(size);
    return new Cluster(ports, flags, options, await options.routes?.(ports));
  }

  /** Starts the servers. If all of them are started with data directories, also waits for the bootstrap. */
  static async start(size: number, { flags, up, ...options }: ClusterOptions = {}): Promise<Cluster> {
    const cluster = await Cluster.prepare(size, flags, options);
    await Promise.all((up ?? cluster.ids).map((id) => cluster.startServer(id)));
    if (options.durable === true && up === undefined) await cluster.waitForBootstrap();
    return cluster;
  }

  /** Starts the servers, and waits for a leader. */
  static async startWithLeader(
    size: number,
    options?: ClusterOptions,
  ): Promise<{ cluster: Cluster; leader: number }> {
    const cluster = await Cluster.start(size, options);
    return { cluster, leader: await cluster.leader() };
  }

  /** Every process that was started, those that have ended included. */
  get programs(): Program[] {
    return this.all.filter((server) => server instanceof Program);
  }

  /** `host:port` of every server. */
  get addresses(): string[] {
    return this.ports.map((port) => `localhost:${port}`);
  }

  get servers(): ServerInfo[] {
    return this.ports.map((port, id) => ({ id, host: '127.0.0.1', port }));
  }

  /** A client of the library for the current ports. {@link stopEverything} closes it. */
  connect<Client extends { close(): void }>(
    Class: new (options: SurfStoreClientOptions) => Client,
    options: Partial<SurfStoreClientOptions> = {},
  ): Client {
    const client = new Class({ servers: this.servers, ...this.credentials, ...options });
    atEnd(() => client.close());
    return client;
  }

  /** The servers whose process runs. */
  get running(): number[] {
    return this.ids.filter((id) => this.latest.get(id)?.isRunning === true);
  }

  others(id: number): number[] {
    return this.running.filter((other) => other !== id);
  }

  async startServer(id: number, flags = this.flags): Promise<void> {
    if (this.inProcess && (this.main ?? this.options.env ?? this.options.nodeFlags) !== undefined)
      throw new Error('main, env and nodeFlags need real processes: remove inProcess');
    if (this.inProcess) await this.add(id, new InProcessServer(this.argsOf(id, flags).slice(1))).ready;
    else await this.launch(id, flags).firstLine(this.options.startMs ?? LONG_TIMEOUT_MS);
  }

  /**
   * Starts the process of a server, which need not become ready.
   * @param env variables that only this process finds in its environment
   */
  launch(id: number, flags = this.flags, env: Readonly<Record<string, string>> = {}): Program {
    const options = { ...this.options, main: this.main, env: { ...this.options.env, ...env } };
    return this.add(id, surfstore(this.argsOf(id, flags), options));
  }

  private argsOf(id: number, flags: readonly string[]): string[] {
    const isRouted = this.layout.route !== undefined;
    const name = isRouted && this.options.isNamed !== false ? ['--cluster-name', 'routed'] : [];
    const hasMode =
      this.options.durable === true || flags.some((flag) => /^--(?:data-dir|in-memory)/.test(flag));
    const needsMode = !hasMode && flags.some((flag) => /^--(?:etcd|tokens|tls|blocks)\b/.test(flag));
    const mode = needsMode ? ['--in-memory'] : [];
    return this.serverArgs(id, isRouted ? this.writeConfigOf(id) : this.configFile, [
      ...flags,
      ...name,
      ...mode,
    ]);
  }

  private add<Server extends Program | InProcessServer>(id: number, server: Server): Server {
    this.all.push(server);
    this.latest.set(id, server);
    return server;
  }

  /** Stops servers gracefully with SIGTERM, and returns their exit codes. */
  async stop(...ids: readonly number[]): Promise<ExitStatus[]> {
    for (const id of ids) this.process(id).signal('SIGTERM');
    return within(Promise.all(ids.map((id) => this.process(id).closed)), 5_000, 'the end of the servers');
  }

  /** Restarts servers on their stored data, all at the same time. */
  async restart(...ids: readonly number[]): Promise<void> {
    await Promise.all(ids.map((id) => this.startServer(id)));
  }

  /**
   * Gives a server that is down another port in the cluster file. Running servers keep the list that they have read.
   */
  async givePort(id: number): Promise<void> {
    const [port = 0] = await freePorts(1);
    this.list(this.ports.toSpliced(id, 1, port));
  }

  /** Writes the cluster files with these ports. Running servers keep the list that they have read. */
  list(ports: readonly number[]): void {
    this.ports = ports;
    this.writeConfig();
    if (this.layout.route !== undefined) for (const id of this.ids) this.writeConfigOf(id);
  }

  /** @throws Error if the server has no process of its own */
  process(id: number): Program {
    const server = this.started(id);
    if (server instanceof InProcessServer)
      throw new Error(`server ${id} runs inside the test: remove inProcess`);
    return server;
  }

  /** Only a real process shows what a kill leaves behind. */
  override async kill(...ids: readonly number[]): Promise<void> {
    await Promise.all(ids.map((id) => this.process(id).kill()));
  }

  /** For tests that need these servers to be down, no matter how they have ended. */
  async takeDown(...ids: readonly number[]): Promise<void> {
    await super.kill(...ids);
  }

  /** Calls a method of one server on a connection of its own. */
  async call(
    id: number,
    method: string,
    params: readonly XmlRpcValue[] = [],
    timeoutMs = 30_000,
    signal?: AbortSignal,
  ): Promise<ParsedValue> {
    const client = new XmlRpcClient({ host: '127.0.0.1', port: this.port(id), keepAlive: false });
    return client.call(`surfstore.${method}`, params, { timeoutMs, ...(signal && { signal }) });
  }

  /** The fault that the call ends in; throws when it ends in anything else. */
  async faultOf(id: number, method: string, params: readonly XmlRpcValue[] = []): Promise<XmlRpcFault> {
    try {
      const value = await this.call(id, method, params);
      throw new Error(`${method} on server ${id} gave ${inspect(value)} and no fault`);
    } catch (error) {
      if (error instanceof XmlRpcFault) return error;
      throw error;
    }
  }

  /** The servers that claim to be the leader. */
  async leaders(): Promise<number[]> {
    const answers = await Promise.all(
      this.running.map(async (id) => ((await this.call(id, 'isLeader')) === true ? [id] : [])),
    );
    return answers.flat();
  }

  /** Waits until exactly one running server claims to be the leader, and returns its id. */
  async leader(deadlineMs = ELECTION_MS): Promise<number> {
    return until(
      'exactly one server leads',
      async () => {
        const [leader, ...more] = await this.leaders();
        return more.length === 0 ? leader : undefined;
      },
      deadlineMs,
    );
  }

  /**
   * Waits until the servers are voters. A server that starts late, or is killed before it has stored the
   * bootstrap entry, is a learner for a while, and until then the cluster survives one failure less than its size says.
   */
  async waitForVoters(ids = this.running): Promise<void> {
    await until(
      'all servers are voters',
      async () => {
        const views = await Promise.all(ids.map((id) => this.status(id)));
        return views.every(({ standing }) => standing !== 'founder' && standing !== 'learner');
      },
      LONG_TIMEOUT_MS,
    );
  }

  /** A bootstrap has two entries: the first makes the servers voters, and the second sets the feature level. */
  private async waitForBootstrap(): Promise<void> {
    await this.waitForVoters();
    // Other builds may raise the level much later, or have none.
    if (this.main !== undefined) return;
    const hasLevel = async (id: number): Promise<boolean> =>
      (await this.status(id))['clusterLevel'] === LEVEL;
    for (const id of this.ids) await until('the feature level is set', () => hasLevel(id), LONG_TIMEOUT_MS);
  }

  async crash(...ids: readonly number[]): Promise<void> {
    await Promise.all(ids.map((id) => this.call(id, 'crash')));
  }

  async restore(...ids: readonly number[]): Promise<void> {
    await Promise.all(ids.map((id) => this.call(id, 'restore')));
  }

  /** Restores all servers; returns the leader once all the others follow it. */
  async heal(deadlineMs = 2 * ELECTION_MS): Promise<number> {
    await this.restore(...this.running);
    return until(
      'one server leads and all others follow it',
      async () => {
        const [leader, ...more] = await this.leaders();
        if (leader === undefined || more.length > 0) return undefined;
        const views = await Promise.all(this.running.map((id) => this.status(id)));
        return views.every((status) => status['leader'] === leader) ? leader : undefined;
      },
      deadlineMs,
    );
  }

  async version(id: number, name: string): Promise<number> {
    return Number(await this.call(id, 'tester_getversion', [name]));
  }

  /** The committed version that each running server has. */
  async versions(name: string): Promise<number[]> {
    return Promise.all(this.running.map((id) => this.version(id, name)));
  }

  async update(id: number, name: string, version: number, hashes: XmlRpcValue = ['h']): Promise<ParsedValue> {
    return this.call(id, 'updatefile', [name, version, hashes]);
  }

  /** `surfstore.status` of one server, its members by name. */
  async status(id: number): Promise<Record<string, ParsedValue>> {
    const status = await this.call(id, 'status');
    if (!(status instanceof Map)) throw new Error(`the status of server ${id} is no struct`);
    return Object.fromEntries(status);
  }

  async term(id: number): Promise<number> {
    return Number((await this.status(id))['term']);
  }

  async waitingCalls(id: number): Promise<number> {
    return Number((await this.status(id))['waitingCalls']);
  }

  /** The stderr of all servers together, including those that were replaced. */
  get stderr(): string {
    return this.all.map(({ stderr }) => stderr).join('');
  }
}

/** A folder that is removed after the tests. */
export function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'surfstore-e2e-'));
  atEnd(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** A file in a folder that is removed after the tests. */
export function temporaryFile(name: string, text: string): string {
  const file = join(temporaryFolder(), name);
  // A server refuses tokens that all users can read.
  writeFileSync(file, text, { mode: name.includes('tokens') ? 0o600 : 0o666 });
  return file;
}

export function writeClusterFile(ports: readonly number[]): string {
  return temporaryFile('cluster.txt', clusterFileText('localhost', ports));
}

/** Registers a clean-up for {@link stopEverything}, which runs however the tests end. */
export function atEnd(cleanup: () => void): void {
  cleanups.push(cleanup);
}

/**
 * Kills all processes, then runs the clean-ups in reverse order to close connections and remove files. Use it in
 * `after`.
 */
export async function stopEverything(): Promise<void> {
  const failures: unknown[] = [];
  await killPrograms().catch((error: unknown) => failures.push(error));
  for (const cleanup of cleanups.splice(0).reverse())
    try {
      cleanup();
    } catch (error) {
      failures.push(error);
    }
  if (failures.length > 0) throw failures[0];
}
