// The cluster that the checks with real programs run on, and the means to run those programs.
import { Cluster, LONG_TIMEOUT_MS } from '../cluster/cluster.js';
import { Program, surfstore } from '../cluster/program.js';
import { ClusterSecrets, newToken } from '../cluster/secrets.js';
import { until, within } from '../cluster/waiting.js';

interface StoreOptions {
  readonly durable?: boolean;
  readonly flags?: readonly string[];
  /** Turns on TLS and tokens. These lines are added to the tokens of the peers and the operator. */
  readonly tokens?: readonly string[];
}

/** Three servers with `--etcd`. `stopEverything` stops them. */
export class Store {
  readonly secrets: ClusterSecrets;
  /** The operator's token; undefined without TLS and tokens. */
  readonly token: string | undefined;

  private constructor(
    readonly cluster: Cluster,
    private readonly options: StoreOptions,
  ) {
    this.secrets = new ClusterSecrets(cluster);
    this.token = options.tokens === undefined ? undefined : newToken();
  }

  static async start(options: StoreOptions = {}): Promise<Store> {
    const cluster = await Cluster.prepare(3, [], {
      durable: options.durable ?? false,
    });
    const store = new Store(cluster, options);
    if (store.token !== undefined) {
      await store.secrets.certs();
      const tokens = [`peer ${newToken()}`, `operate ${store.token}`, ...(options.tokens ?? [])];
      for (const id of cluster.ids) store.secrets.copyTo(id, tokens);
    }
    await Promise.all(cluster.ids.map((id) => store.startServer(id)));
    await store.leader();
    return store;
  }

  get urls(): string[] {
    return this.cluster.ids.map((id) => this.url(id));
  }

  url(id: number): string {
    return `${this.token === undefined ? 'http' : 'https'}://localhost:${this.cluster.port(id)}`;
  }

  async startServer(id: number): Promise<void> {
    // Plain connections stay allowed, because `Cluster` uses them to find the leader.
    const secure = this.token === undefined ? [] : this.secrets.flagsOf(id, false);
    await this.cluster.startServer(id, ['--etcd', ...secure, ...(this.options.flags ?? [])]);
  }

  leader(): Promise<number> {
    return this.cluster.leader(LONG_TIMEOUT_MS);
  }

  async follower(): Promise<number> {
    const [follower = 0] = this.cluster.others(await this.leader());
    return follower;
  }

  /** The command line of etcdctl for one server, by default as the operator. */
  etcdctlCommand(id: number, token = this.token): string[] {
    const secure = token === undefined ? [] : ['--cacert', this.secrets.ca, '--user', `user:${token}`];
    return ['etcdctl', '--endpoints', this.url(id), '--dial-timeout=30s', '--command-timeout=30s', ...secure];
  }

  /** Runs etcdctl on a follower. */
  async etcdctl(...args: readonly string[]): Promise<string> {
    return run(...this.etcdctlCommand(await this.follower()), ...args);
  }

  /** @returns the revision of the write */
  async put(key: string, value: string): Promise<number> {
    const answer = await this.etcdctl('put', key, value, '-w', 'json');
    return (JSON.parse(answer) as { header: { revision: number } }).header.revision;
  }

  /** Compacts everything that has been written so far. */
  async compact(): Promise<void> {
    await this.etcdctl('compaction', String(await this.put('compaction', '')));
  }

  /** Runs SurfStore's own command line as the operator. */
  surfstore(...args: readonly string[]): Promise<string> {
    const secure =
      this.token === undefined ? {} : { SURFSTORE_TOKEN: this.token, SURFSTORE_CA: this.secrets.ca };
    return outputOf(surfstore(args, { env: { SURFSTORE_CLUSTER: this.cluster.configFile, ...secure } }));
  }
}

export function run(...command: readonly string[]): Promise<string> {
  return outputOf(new Program(command));
}

/** {@link Program.output}, with a deadline. */
export function outputOf(program: Program, deadlineMs = LONG_TIMEOUT_MS): Promise<string> {
  return within(program.output(), deadlineMs, 'the end of the program');
}

/** Waits until a program has printed a text on stdout. */
export async function printed(program: Program, text: string): Promise<void> {
  await whileRunning(program, `the output ${JSON.stringify(text)}`, () => program.stdout.includes(text));
}

/** Waits for a condition that depends on a program. The error has the end of that program's output. */
export async function whileRunning(
  program: Program,
  what: string,
  probe: () => Promise<boolean> | boolean,
): Promise<void> {
  const holds = async (): Promise<boolean> => {
    const { hasEnded } = program;
    if (hasEnded) await within(program.closed, LONG_TIMEOUT_MS, 'the end of the output');
    if (await probe()) return true;
    if (hasEnded) throw new Error('the program has ended');
    return false;
  };
  await until(what, holds, 2 * LONG_TIMEOUT_MS).catch((cause: unknown) => {
    throw new Error(`failed: ${what}\n${program.stdout.slice(-2_000)}${program.stderr.slice(-4_000)}`, {
      cause,
    });
  });
}
