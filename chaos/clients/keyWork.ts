import type { ServerAddress } from '../../src/config/clusterFile.js';
import type { Prng } from '../../lab/kit/prng.js';
import type { ServerId } from '../../lab/kit/runRecord.js';
import type { ClientLog, Worker } from './workload.js';
import { KeyClient, type KeyPool } from './keyClient.js';

/** How long a server may take to answer a call, and how long the client waits for any response. */
const DEADLINE_MS = 1_500;
const SILENCE_MS = 2_500;
/** Every second client does not wait for the answer: it hangs up and sends the call again. */
const SHORT_TIMEOUT_MS = 400;
/** How long one operation is retried. */
const RETRY_MS = 15_000;

const GET_SHARE = 0.3;
/** The share of puts among the writes to a `mixed` key. */
const PUT_SHARE = 0.15;

interface KeyWorkPlan {
  readonly clients: number;
  readonly addresses: readonly ServerAddress[];
  readonly keyPool: KeyPool;
  /** The presumed leader. */
  readonly leader: () => ServerId | undefined;
  readonly prng: Prng;
}

/** Clients that append to lists under keys, read them, and now and then put a fresh list. */
export function keyWorkers(plan: KeyWorkPlan, log: ClientLog): Worker[] {
  return Array.from({ length: plan.clients }, (_, number) => {
    const name = `k${number + 1}`;
    const prng = plan.prng.fork(number);
    const client = new KeyClient(name, plan.addresses, log, {
      deadlineMs: DEADLINE_MS,
      timeoutMs: number % 2 === 0 ? DEADLINE_MS + SILENCE_MS : SHORT_TIMEOUT_MS,
      retryMs: RETRY_MS,
      leader: plan.leader,
      prng,
    });
    return new KeyWorker(client, plan.keyPool, prng);
  });
}

class KeyWorker implements Worker {
  private elements = 0;

  constructor(
    private readonly client: KeyClient,
    private readonly keyPool: KeyPool,
    readonly prng: Prng,
  ) {}

  async work(): Promise<void> {
    const { client, keyPool, prng } = this;
    const key = keyPool.pick(prng);
    if (prng.chance(GET_SHARE)) {
      await client.get(key.name);
      return;
    }
    keyPool.countWrite(key);
    if (key.use === 'mixed' && prng.chance(PUT_SHARE)) {
      return client.put(key.name, [this.newElement(), this.newElement()]);
    }
    return client.append(key.name, this.newElement());
  }

  hangUp(): void {
    this.client.hangUp();
  }

  /** A string that is unique in this run. */
  private newElement(): string {
    this.elements += 1;
    return `${this.client.name}-${this.elements}`;
  }
}
