import assert from 'node:assert/strict';
import { createHash, randomUUID } from 'node:crypto';
import { ClientError, SurfStoreClient } from '../../../src/client/index.js';
import { keyOf } from '../../../src/protocol/blocks.js';
import { forEachOf } from '../../../src/util/concurrency.js';
import { LoadRunner } from '../../cluster/loadRunner.js';
import { until } from '../../cluster/waiting.js';
import type { Prng } from '../../kit/prng.js';
import type { Testbed } from '../testbed.js';
import { clientOf } from './libraryClients.js';
import type { Counts, Load, Workload } from './workload.js';

/** Enough that some clients keep uploading while others wait for a server that is cut off. */
const CLIENTS = 8;
const LARGE_BLOCK_BYTES = 4 * 1024 * 1024;
const ABSENT_HASH = '0'.repeat(64);

/**
 * Uploads files by the steps of docs/reference/blocks.md, and downloads them. Each request goes to a random server, as through a
 * load balancer that may still list a removed server. Every acknowledged file must stay readable.
 */
export const blocks: Workload = { start: (bed, prng) => new Uploads(bed, prng) };

class Uploads implements Load {
  readonly runner: LoadRunner;
  private readonly counts = { acknowledged: 0, failed: 0, abandoned: 0, downloads: 0 };
  private readonly files: { readonly name: string; readonly hashes: readonly string[] }[] = [];
  /** Blocks of uploads that did not finish. Later files use them, and so race with collections. */
  private readonly leftOver: Buffer[] = [];
  private begun = 0;

  constructor(
    private readonly bed: Testbed,
    private readonly prng: Prng,
  ) {
    const acknowledged = (): number => this.counts.acknowledged;
    this.runner = new LoadRunner({ clients: CLIENTS, prng, pauseMsMax: 1_500, acknowledged });
    this.runner.start((number, own) => {
      const client = clientOf(bed, SurfStoreClient, number);
      return () =>
        own.chance(0.3) && this.files.length > 0 ? this.download(own) : this.upload(client(), own);
    });
  }

  /** The server gets the only copy of some blocks, which its removal must not lose. */
  beforeRemoval(id: number): Promise<void> {
    return this.upload(clientOf(this.bed, SurfStoreClient)(), this.prng, id);
  }

  async verify(): Promise<Counts> {
    const { bed, prng } = this;
    await this.runner.end();
    // A server skips the store of a silent peer for some seconds after the link is back. Only 404 shows that all answer.
    const reachesAll = async (id: number): Promise<boolean> =>
      (await bed.access.request(id, `/blocks/${ABSENT_HASH}`)).status === 404;
    for (const id of bed.members)
      await until(`server ${id} reaches the block stores of its peers`, () => reachesAll(id));
    const map = await clientOf(bed, SurfStoreClient)().getFileInfoMap();
    await forEachOf(this.files, 4, async ({ name, hashes }) => {
      assert.deepEqual(map.get(name)?.hashList, hashes, `${name} is not in the map`);
      for (const hash of hashes) {
        const { status, body } = await bed.access.request(prng.pick(bed.members), `/blocks/${hash}`);
        const reason = status === 200 ? 'other content' : body.toString();
        assert.ok(keyOf(body) === hash, `${name}: block ${hash} gives status ${status}: ${reason}`);
      }
    });
    return this.counts;
  }

  private async download(prng: Prng): Promise<void> {
    const { access, members } = this.bed;
    const hash = prng.pick(prng.pick(this.files).hashes);
    const stallMs = prng.pick([0, 0, 1_000]);
    const { status, body } = await access.request(prng.pick(members), `/blocks/${hash}`, { stallMs });
    if (status !== 200) return;
    assert.equal(keyOf(body), hash, 'a download has the wrong content');
    this.counts.downloads += 1;
  }

  /** @param onlyOn the server that gets the only copy of each block */
  private async upload(client: SurfStoreClient, prng: Prng, onlyOn?: number): Promise<void> {
    this.begun += 1;
    const name = `blocks/${this.begun}${onlyOn === undefined ? '' : ` (one copy, on server ${onlyOn})`}`;
    const contents = Array.from({ length: prng.between(1, 3) }, (_none, at) => {
      const pattern = createHash('sha256').update(`${name} ${at}`).digest();
      const bytes = prng.chance(0.005) ? LARGE_BLOCK_BYTES : prng.pick([100, 4_096, 70_000]);
      return (prng.chance(0.3) ? this.leftOver.shift() : undefined) ?? Buffer.alloc(bytes, pattern);
    });
    const hashes = contents.map(keyOf);
    const epoch = await this.store(contents, prng, onlyOn);
    let outcome: keyof Uploads['counts'] = epoch === undefined ? 'failed' : 'abandoned';
    if (epoch !== undefined && (onlyOn !== undefined || prng.chance(0.9)))
      outcome = (await create(client, name, hashes, epoch)) ? 'acknowledged' : 'failed';
    this.counts[outcome] += 1;
    if (outcome === 'acknowledged') this.files.push({ name, hashes });
    else if (onlyOn === undefined) this.leftOver.push(...contents);
  }

  /** Returns the epoch in which all of these blocks are stored, or undefined if a request has failed. */
  private async store(contents: readonly Buffer[], prng: Prng, onlyOn?: number): Promise<number | undefined> {
    const { access, cluster } = this.bed;
    const server = (): number =>
      onlyOn ?? prng.pick(cluster.running.length > 0 ? cluster.running : cluster.ids);
    const answer = await access.request(server(), '/blocks/stored', {
      body: { hashes: contents.map(keyOf) },
    });
    if (answer.status !== 200) return undefined;
    const { epoch, stored } = JSON.parse(answer.body.toString()) as { epoch: number; stored: string[] };
    for (const body of contents.filter((block) => !stored.includes(keyOf(block)))) {
      const path = `/blocks/${keyOf(body)}${onlyOn === undefined ? '' : '?local=1'}`;
      const hangUp = prng.chance(0.03) && { timeoutMs: prng.between(1, 10) };
      const { status } = await access.request(server(), path, { method: 'PUT', body, ...hangUp });
      if (status !== 201 && status !== 204) return undefined;
    }
    return epoch;
  }
}

/** Returns false if a collection has begun since the blocks were stored. */
async function create(
  client: SurfStoreClient,
  name: string,
  hashes: string[],
  epoch: number,
): Promise<boolean> {
  try {
    assert.ok(
      await client.updateFileNamed(randomUUID(), name, 1, hashes, { epoch }),
      `${name} exists already`,
    );
    return true;
  } catch (error) {
    if (error instanceof ClientError && error.message.startsWith('epochMoved')) return false;
    throw error;
  }
}
