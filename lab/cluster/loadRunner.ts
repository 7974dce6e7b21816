import { setTimeout as sleep } from 'node:timers/promises';
import { SurfStoreClient } from '../../src/client/index.js';
import type { Prng } from '../sim/prng.js';
import { atEnd, type Cluster } from './cluster.js';
import { until, within } from './waiting.js';

type ClientOptions = Omit<ConstructorParameters<typeof SurfStoreClient>[0], 'servers' | 'deadlineMs'>;

interface LoadShape {
  readonly clients: number;
  /** A client pauses for up to this long after each operation. */
  readonly pauseMsMax: number;
  /** The deadline of one operation. */
  readonly deadlineMs: number;
  /** The number of writes that have been acknowledged so far. */
  readonly acknowledged: () => number;
}

/** One client's next operation. `count` starts at 1. */
type Operation = (count: number) => Promise<void>;

/** Runs the clients of a workload concurrently, until the load is ended or a client fails. */
export class LoadRunner {
  private readonly clients: SurfStoreClient[] = [];
  private readonly work: Promise<void>[] = [];
  private isEnding = false;
  private failure: Error | undefined;

  constructor(
    private readonly cluster: Cluster,
    private readonly shape: LoadShape,
  ) {
    // A test that fails must stop its clients too, or the process would never exit.
    atEnd(() => {
      this.isEnding = true;
      this.close();
    });
  }

  /** A client for the cluster's current ports. {@link close} closes it. */
  newClient(options: ClientOptions): SurfStoreClient {
    const { cluster, shape } = this;
    const servers = cluster.ids.map((id) => ({ id, host: '127.0.0.1', port: cluster.port(id) }));
    const client = new SurfStoreClient({ servers, deadlineMs: shape.deadlineMs, ...options });
    this.clients.push(client);
    return client;
  }

  /** Starts the clients, each with its own random generator. */
  start(prng: Prng, operationOf: (client: number, prng: Prng) => Operation): void {
    for (let client = 0; client < this.shape.clients; client += 1) {
      const own = prng.fork(client);
      this.work.push(this.run(operationOf(client, own), own));
    }
  }

  /** @throws the error of a client that failed */
  check(): void {
    if (this.failure !== undefined) throw this.failure;
  }

  /** Waits until this many more writes are acknowledged. @throws the error of a client that failed */
  async progress(writes: number, deadlineMs: number): Promise<void> {
    const { acknowledged } = this.shape;
    const goal = acknowledged() + writes;
    const isReached = (): boolean => {
      this.check();
      return acknowledged() >= goal;
    };
    await until(`${writes} more writes are acknowledged`, isReached, deadlineMs);
  }

  /** Stops each client after its operation in flight. @throws the error of a client that failed */
  async end(): Promise<void> {
    this.isEnding = true;
    await within(Promise.all(this.work), this.shape.deadlineMs + 5_000, 'the end of the clients');
    this.check();
  }

  close(): void {
    for (const client of this.clients.splice(0)) client.close();
  }

  private async run(operation: Operation, prng: Prng): Promise<void> {
    try {
      for (let count = 1; !this.isEnding && this.failure === undefined; count += 1) {
        await operation(count);
        await sleep(prng.between(0, this.shape.pauseMsMax));
      }
    } catch (error) {
      this.failure ??= error instanceof Error ? error : new Error(String(error));
    }
  }
}
