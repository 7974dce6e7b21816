import { expect } from 'chai';
import { once } from 'node:events';
import { request, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import type { Prng } from '../sim/prng.js';
import { LONG_TIMEOUT_MS, type Cluster } from './cluster.js';
import { LoadRunner } from './loadRunner.js';
import { until } from './waiting.js';

/**
 * Clients that append to a key each, over plain HTTP at any server and without request ids, so that the servers number
 * the writes in sessions of their own. An item is sent only once, whatever the outcome.
 */
export class KeyLoad {
  /** By client. */
  private readonly acknowledged: string[][];
  private readonly runner: LoadRunner;

  constructor(
    private readonly cluster: Cluster,
    prng: Prng,
    clients: number,
  ) {
    this.acknowledged = Array.from({ length: clients }, () => []);
    const acknowledged = (): number => this.writes;
    this.runner = new LoadRunner(cluster, {
      clients,
      pauseMsMax: 20,
      deadlineMs: LONG_TIMEOUT_MS,
      acknowledged,
      prng,
    });
    this.runner.start((client, own) => (item) => this.append(own.pick(cluster.ids), client, String(item)));
  }

  get writes(): number {
    return this.acknowledged.reduce((sum, items) => sum + items.length, 0);
  }

  progress(writes: number): Promise<void> {
    return this.runner.progress(writes, LONG_TIMEOUT_MS);
  }

  /** Requires that this server's own copy has, or soon gets, every item acknowledged so far, and no item twice. */
  async isHeldBy(id: number): Promise<void> {
    for (const [client, wanted] of this.acknowledged.map((items) => [...items]).entries()) {
      const last = wanted.at(-1);
      if (last === undefined) continue;
      const held = await until(
        `server ${id} has item ${last} of client ${client}`,
        async () => {
          const response = await this.ask(id, `${client}?consistency=local`);
          const items = response.status === 200 ? (JSON.parse(response.text) as string[]) : [];
          return items.includes(last) && items;
        },
        LONG_TIMEOUT_MS,
      );
      expect(held, `the items of client ${client} on server ${id}`).to.include.members(wanted);
      expect(new Set(held).size, `different items of client ${client} on server ${id}`).to.equal(held.length);
    }
  }

  end(): Promise<void> {
    return this.runner.end();
  }

  private async append(server: number, client: number, item: string): Promise<void> {
    const body = JSON.stringify({ type: 'APPEND', value: item });
    const answer = await this.ask(server, String(client), body).catch(() => undefined);
    if (answer?.status === 204) this.acknowledged[client]?.push(item);
  }

  /** Not by `fetch`, whose first call may never settle when its server stops meanwhile. */
  private async ask(id: number, key: string, body?: string): Promise<{ status: number; text: string }> {
    const call = request(`http://127.0.0.1:${this.cluster.port(id)}/keys/client${key}`, {
      method: body === undefined ? 'GET' : 'POST',
      headers: { 'Content-Type': 'application/json' },
      agent: false,
      signal: AbortSignal.timeout(LONG_TIMEOUT_MS),
    });
    // An error after the response has begun ends its body, too.
    call.on('error', () => undefined).end(body);
    const [response] = (await once(call, 'response')) as [IncomingMessage];
    return { status: response.statusCode ?? 0, text: await text(response) };
  }
}
