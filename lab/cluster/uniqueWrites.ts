import { ClientError, type SurfStoreClient } from '../../src/client/index.js';
import type { Prng } from '../sim/prng.js';
import type { Cluster } from './cluster.js';
import { LoadRunner } from './loadRunner.js';

/** Clients that write one new file after another, each file once and under a unique name. */
export class UniqueWrites {
  /** The names that were acknowledged, in this order. */
  readonly acknowledged: string[] = [];
  /** All names that were sent, whatever their outcome. */
  readonly attempted: string[] = [];
  private readonly runner: LoadRunner;

  constructor(cluster: Cluster, prng: Prng) {
    const acknowledged = (): number => this.acknowledged.length;
    this.runner = new LoadRunner(cluster, {
      clients: 3,
      pauseMsMax: 20,
      deadlineMs: 3_000,
      acknowledged,
      prng,
    });
    this.runner.start((number, own) => {
      const backoff = { minMs: 20, maxMs: 200, random: () => own.next() };
      const client = this.runner.newClient({ attemptMs: 500, backoff });
      return (count) => this.write(client, `client ${number} file ${count}`);
    });
  }

  progress(writes: number, deadlineMs = 10_000): Promise<void> {
    return this.runner.progress(writes, deadlineMs);
  }

  end(): Promise<void> {
    return this.runner.end();
  }

  private async write(client: SurfStoreClient, name: string): Promise<void> {
    this.attempted.push(name);
    try {
      if (!(await client.updateFile(name, 1, [name])))
        throw new Error(`"${name}", which was never written before, was refused as though it were there`);
      this.acknowledged.push(name);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
    }
  }
}
