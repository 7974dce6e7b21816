import assert from 'node:assert/strict';
import { ClientError, KeyValueClient } from '../../../src/client/index.js';
import { LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { LoadRunner } from '../../cluster/loadRunner.js';
import { until } from '../../cluster/waiting.js';
import type { Prng } from '../../kit/prng.js';
import { checkList, type Append, type ListRead } from '../checks/lists.js';
import type { Testbed } from '../testbed.js';
import { clientOf, mayCancel } from './libraryClients.js';
import { slowdown, type Counts, type Load, type Workload } from './workload.js';

/** The clients go on to a new key after this many appends, which bounds the size of a read. */
const ITEMS_PER_KEY = 200;
const TIMEOUTS_MS = [5, 300, 300, 300, 1_000, 1_000, 1_000, 5_000];

interface List {
  readonly key: string;
  readonly appends: Append[];
  readonly reads: ListRead[];
}

type Outcome = 'acknowledged' | 'unknown' | 'notDone';

/**
 * Clients append unique items to a shared key, and read it. Half of them use the library, which retries under a request
 * id. The others send each item once, over plain HTTP to any server, which then numbers the write in its own session.
 */
export const appends: Workload = { start: (bed, prng) => new Appends(bed, prng) };

class Appends implements Load {
  readonly runner: LoadRunner;
  private readonly lists: List[] = [];
  private readonly counts = { acknowledged: 0, unknown: 0, notDone: 0, reads: 0 };
  /** The acknowledged appends over HTTP. */
  private plainWrites = 0;

  constructor(
    private readonly bed: Testbed,
    prng: Prng,
  ) {
    const acknowledged = (): number => this.plainWrites;
    this.runner = new LoadRunner({
      clients: bed.plan.clients,
      prng,
      pauseMsMax: 30 * slowdown(bed),
      acknowledged,
    });
    this.runner.start((number, own) => {
      const client = number % 2 === 0 ? undefined : clientOf(bed, KeyValueClient, number >> 1);
      return (count) =>
        client === undefined && own.chance(0.4)
          ? this.read(own)
          : this.append(`${number}.${count}`, own, client?.());
    });
  }

  async verify(): Promise<Counts> {
    await this.runner.end();
    const client = clientOf(this.bed, KeyValueClient)();
    for (const list of this.lists)
      checkList(list.appends, list.reads, (await client.get<string[]>(list.key)) ?? []);
    for (const id of this.bed.members) await this.checkReplica(id);
    return this.counts;
  }

  async checkReplica(id: number): Promise<void> {
    for (const list of [...this.lists]) {
      const wanted = list.appends.filter(({ returnedAt }) => returnedAt < Infinity);
      const hasAll = async (): Promise<boolean> => {
        const items = (await this.itemsAt(id, `${list.key}?consistency=local`, LONG_TIMEOUT_MS)) ?? [];
        assert.equal(new Set(items).size, items.length, `server ${id} has an item of ${list.key} twice`);
        return wanted.every(({ item }) => items.includes(item));
      };
      await until(`server ${id} has every acknowledged item of ${list.key}`, hasAll, LONG_TIMEOUT_MS);
    }
  }

  private get current(): List {
    const at = Math.floor(this.counts.acknowledged / ITEMS_PER_KEY);
    return (this.lists[at] ??= { key: `appends-${at}`, appends: [], reads: [] });
  }

  private async append(item: string, prng: Prng, client: KeyValueClient | undefined): Promise<void> {
    const list = this.current;
    const invokedAt = performance.now();
    const outcome = await this.send(list.key, item, prng, client);
    this.counts[outcome] += 1;
    if (outcome === 'notDone') return;
    list.appends.push({ item, invokedAt, returnedAt: outcome === 'unknown' ? Infinity : performance.now() });
  }

  private async send(key: string, item: string, prng: Prng, client?: KeyValueClient): Promise<Outcome> {
    if (client === undefined) {
      const request = { body: { type: 'APPEND', value: item }, timeoutMs: prng.pick(TIMEOUTS_MS) };
      const { status } = await this.bed.access.request(
        prng.pick(this.bed.cluster.ids),
        `/keys/${key}`,
        request,
      );
      if (status !== 204) return 'unknown';
      this.plainWrites += 1;
      return 'acknowledged';
    }
    try {
      await mayCancel(prng, (options) => client.append(key, item, options));
      return 'acknowledged';
    } catch (error) {
      if (error instanceof ClientError) return error.outcome;
      throw error;
    }
  }

  private async read(prng: Prng): Promise<void> {
    const list = this.current;
    const invokedAt = performance.now();
    const items = await this.itemsAt(prng.pick(this.bed.cluster.ids), list.key, prng.pick(TIMEOUTS_MS));
    if (items === undefined) return;
    list.reads.push({ items, invokedAt, returnedAt: performance.now() });
    this.counts.reads += 1;
  }

  private async itemsAt(id: number, key: string, timeoutMs: number): Promise<string[] | undefined> {
    const { status, body } = await this.bed.access.request(id, `/keys/${key}`, { timeoutMs });
    if (status === 404) return [];
    return status === 200 ? (JSON.parse(body.toString()) as string[]) : undefined;
  }
}
