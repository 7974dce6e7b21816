import { createHash, randomUUID } from 'node:crypto';
import { ClientError, SurfStoreClient } from '../../src/client/index.js';
import { readClusterFile } from '../../src/config/clusterFile.js';
import { keyOf } from '../../src/protocol/blocks.js';
import { forEachOf } from '../../src/util/concurrency.js';
import { atEnd, type Cluster } from '../cluster/cluster.js';
import type { Prng } from '../sim/prng.js';

/** Longer than a server waits for all of its peers in turn. */
const REQUEST_MS = 120_000;

/** Uploads files by the steps of docs/blocks.md. Each request goes to a random server, as through a load balancer. */
export class Uploads {
  readonly counts = { acknowledged: 0, failed: 0, abandoned: 0 };
  readonly client: SurfStoreClient;
  /** The hash lists of the acknowledged files. */
  private readonly files = new Map<string, readonly string[]>();
  /** Blocks of uploads that did not finish. Later files use them, and so race with collections. */
  private readonly leftOver: Buffer[] = [];
  private begun = 0;

  constructor(
    private readonly cluster: Cluster,
    private readonly prng: Prng,
  ) {
    this.client = new SurfStoreClient(readClusterFile(cluster.configFile), { deadlineMs: 30_000 });
    atEnd(() => this.client.close());
  }

  /** @param onlyOn the server that gets the only copy of each block */
  async upload(onlyOn?: number): Promise<void> {
    const number = (this.begun += 1);
    const prng = this.prng.fork(number);
    const name = `file ${number}${onlyOn === undefined ? '' : ` (one copy, on server ${onlyOn})`}`;
    const blocks = Array.from({ length: prng.pick([1, 2, 3]) }, (_none, at) => {
      const pattern = createHash('sha256').update(`${name} ${at}`).digest();
      const old = prng.chance(0.3) ? this.leftOver.shift() : undefined;
      return old ?? Buffer.alloc(prng.pick([100, 4_096, 70_000]), pattern);
    });
    const outcome = await this.write(name, blocks, prng, onlyOn);
    this.counts[outcome] += 1;
    if (outcome === 'acknowledged') this.files.set(name, blocks.map(keyOf));
    else this.leftOver.push(...blocks);
  }

  /** Describes each acknowledged file that cannot be read through these servers. */
  async unreadable(servers: readonly number[]): Promise<string[]> {
    const map = await this.client.getFileInfoMap();
    const problems: string[] = [];
    await forEachOf(this.files, 4, async ([name, hashes]) => {
      if (JSON.stringify(map.get(name)?.hashList) !== JSON.stringify(hashes))
        problems.push(`${name} is not in the map`);
      for (const hash of hashes) {
        const { status, body } = await this.request(this.prng.pick(servers), hash);
        if (keyOf(body) === hash) continue;
        problems.push(`${name}: block ${hash} gives status ${status}`);
        return;
      }
    });
    return problems;
  }

  private async write(
    name: string,
    blocks: readonly Buffer[],
    prng: Prng,
    onlyOn?: number,
  ): Promise<keyof Uploads['counts']> {
    const server = (): number => onlyOn ?? prng.pick(this.cluster.running);
    const hashes = blocks.map(keyOf);
    const headers = { 'Content-Type': 'application/json' };
    const answer = await this.request(server(), 'stored', {
      method: 'POST',
      headers,
      body: JSON.stringify({ hashes }),
    });
    if (answer.status !== 200) return 'failed';
    const { epoch, stored } = JSON.parse(answer.body.toString()) as { epoch: number; stored: string[] };
    for (const body of blocks.filter((block) => !stored.includes(keyOf(block)))) {
      const path = `${keyOf(body)}${onlyOn === undefined ? '' : '?local=1'}`;
      const { status } = await this.request(server(), path, { method: 'PUT', body });
      if (status !== 201 && status !== 204) return 'failed';
    }
    if (prng.chance(0.1)) return 'abandoned';
    try {
      return (await this.client.updateFileNamed(randomUUID(), name, 1, hashes, { epoch }))
        ? 'acknowledged'
        : 'failed';
    } catch (error) {
      if (error instanceof ClientError) return 'failed';
      throw error;
    }
  }

  /** The status is 0 if there is no answer. */
  private async request(
    server: number,
    path: string,
    init: RequestInit = {},
  ): Promise<{ status: number; body: Buffer }> {
    try {
      const url = `http://127.0.0.1:${this.cluster.port(server)}/blocks/${path}`;
      const response = await fetch(url, { ...init, signal: AbortSignal.timeout(REQUEST_MS) });
      return { status: response.status, body: Buffer.from(await response.arrayBuffer()) };
    } catch {
      return { status: 0, body: Buffer.alloc(0) };
    }
  }
}
