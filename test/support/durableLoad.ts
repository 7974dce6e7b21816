import { expect } from 'chai';
import { ConnectionPool } from '../../src/client/cluster/pool.js';
import { ClientError, SurfStoreClient } from '../../src/client/index.js';
import { asBoolean, asFileMap } from '../../src/client/cluster/values.js';
import type { Prng } from '../../lab/kit/prng.js';
import type { ParsedValue, XmlRpcValue } from '../../src/wire/xmlrpc/index.js';
import { ClientHistory, type FileMap, type Figures } from '../../lab/cluster/clientHistory.js';
import { atEnd, type Cluster } from '../../lab/cluster/cluster.js';
import { LoadRunner } from '../../lab/cluster/loadRunner.js';
import { until } from '../../lab/cluster/waiting.js';

/** Long enough that a call to a paused server does not time out. */
const LONG_MS = 60_000;

interface LoadOptions {
  /** @default 4 */
  readonly clients?: number;
  /** @default 5 */
  readonly files?: number;
  /** How much is stored under each version, in bytes. @default 0 */
  readonly contentBytes?: number;
  /** A client pauses for up to this long between two operations. @default 8 */
  readonly pauseMsMax?: number;
  /** The deadline of one operation. @default 4000 */
  readonly deadlineMs?: number;
}

/**
 * Clients that write files and read the map while faults are injected, and the check of their history. The clients find
 * the leader, retry only what is safe to retry, and continue after an unknown outcome.
 */
export class DurableLoad {
  private readonly history = new ClientHistory();
  private readonly files: readonly string[];
  private readonly padding: string;
  private readonly deadlineMs: number;
  private readonly clients: SurfStoreClient[] = [];
  readonly runner: LoadRunner;
  private readonly connections = new ConnectionPool();

  private constructor(
    private readonly cluster: Cluster,
    prng: Prng,
    { clients = 4, files = 5, contentBytes = 0, pauseMsMax = 8, deadlineMs = 4_000 }: LoadOptions,
  ) {
    this.files = Array.from({ length: files }, (_, file) => `file ${file}`);
    this.padding = 'x'.repeat(contentBytes);
    const acknowledged = (): number => this.figures.acknowledged;
    this.deadlineMs = deadlineMs;
    this.runner = new LoadRunner({ clients, pauseMsMax, acknowledged, prng }, deadlineMs);
    this.runner.start((number, own) => this.operationOf(`client ${number}`, own));
    atEnd(() => this.connections.close());
  }

  /** Starts the clients, and waits for their first acknowledged writes. */
  static async start(cluster: Cluster, prng: Prng, options: LoadOptions = {}): Promise<DurableLoad> {
    const load = new DurableLoad(cluster, prng, options);
    await load.progress(10);
    return load;
  }

  get figures(): Readonly<Figures> {
    return this.history.figures;
  }

  progress(updates: number, deadlineMs = 15_000): Promise<void> {
    return this.runner.progress(updates, deadlineMs);
  }

  /** A read at one server, not tried again; part of the history. */
  async readAt(id: number): Promise<void> {
    await this.history.read(`read at ${id}`, async () => asFileMap(await this.ask(id, 'getfileinfomap')));
  }

  /** An update at one server, not tried again; part of the history. */
  async updateAt(id: number, file: string): Promise<void> {
    await this.history.update(`update at ${id}`, file, this.padding, async (version, hashes) =>
      asBoolean(await this.ask(id, 'updatefile', [file, version, hashes])),
    );
  }

  /**
   * Stops the clients and checks that the history is linearizable, no version ever went back, every acknowledged update
   * is there, and all servers are up and have the same versions.
   */
  async verify(): Promise<void> {
    await this.end();
    const map = await this.lastMap();
    const verdict = this.history.checkLinearizability();
    expect(verdict.ok, `the history is linearizable: ${JSON.stringify(verdict, null, 1)}`).to.equal(true);
    expect(this.cluster.running, `servers that run; ${this.cluster.stderr}`).to.deep.equal(this.cluster.ids);
    for (const id of this.cluster.ids) await this.hasAll(id, map);
  }

  /**
   * Stops the clients once their calls in flight are answered or have timed out.
   * @throws the error of a client that failed
   */
  async end(): Promise<void> {
    await this.runner.end();
    for (const client of this.clients) client.close();
    this.connections.close();
  }

  /** The map, once a final update has settled the outcome of all earlier ones. */
  private async lastMap(): Promise<FileMap> {
    const client = this.newClient(Math.random);
    const [file = ''] = this.files;
    const { acknowledged } = this.figures;
    try {
      return await until('a last update and a last read', async () => {
        if (this.figures.acknowledged === acknowledged) await this.update('final check', client, file);
        const map = await this.read('final check', client);
        return this.figures.acknowledged > acknowledged && map;
      });
    } finally {
      client.close();
    }
  }

  private async hasAll(id: number, map: FileMap): Promise<void> {
    const expected = this.files.map((file) => map.get(file)?.version ?? 0).join();
    let found = '';
    const isThere = async (): Promise<boolean> => {
      const versions = await Promise.all(this.files.map((file) => this.cluster.version(id, file)));
      found = versions.join();
      return found === expected;
    };
    await until(`server ${id} has all`, isThere).catch((error: unknown) => {
      throw new Error(`server ${id} has versions ${found} instead of ${expected}`, { cause: error });
    });
    expect((await this.cluster.status(id))['files'], `files on server ${id}`).to.equal(map.size);
  }

  private operationOf(name: string, prng: Prng): () => Promise<void> {
    const client = this.newClient(() => prng.next());
    return async () => {
      if (prng.chance(0.7)) await this.update(name, client, prng.pick(this.files));
      else await this.read(name, client);
    };
  }

  private newClient(random: () => number): SurfStoreClient {
    const backoff = { minMs: 20, maxMs: 200, random };
    const client = this.cluster.connect(SurfStoreClient, {
      deadlineMs: this.deadlineMs,
      attemptMs: 1_000,
      backoff,
    });
    this.clients.push(client);
    return client;
  }

  private update(name: string, client: SurfStoreClient, file: string): Promise<void> {
    return this.history.update(name, file, this.padding, (version, hashes) =>
      client.updateFile(file, version, hashes),
    );
  }

  private read(name: string, client: SurfStoreClient): Promise<FileMap | undefined> {
    return this.history.read(name, () => client.getFileInfoMap());
  }

  /** One attempt at one server. @throws ClientError */
  private async ask(id: number, method: string, params: readonly XmlRpcValue[] = []): Promise<ParsedValue> {
    const server = { id, host: '127.0.0.1', port: this.cluster.port(id) };
    const call = { methodName: `surfstore.${method}`, params };
    const attempt = await this.connections.attempt(server, call, { timeoutMs: LONG_MS, headMs: LONG_MS });
    if ('value' in attempt) return attempt.value;
    const { error, outcome } = attempt.failure;
    throw new ClientError('unreachable', error.message, outcome, error);
  }
}
