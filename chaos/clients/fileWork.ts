import type { Prng } from '../../lab/kit/prng.js';
import type { Cluster } from '../cluster/cluster.js';
import { Client } from './client.js';
import type { ClientLog, Worker } from './workload.js';

/** Every second client waits as long as it takes, as the assignment prescribes; the others try another server. */
const LONG_TIMEOUT_MS = 600_000;
const SHORT_TIMEOUT_MS = 1_500;
const RETRY_MS = 5_000;

const UPDATE_SHARE = 0.7;

/**
 * Every fourth client only reads. A leader without a majority must not answer, and only a reader would notice if it
 * answered reads: a client that writes there is stuck.
 */
const READER_EVERY = 4;

/**
 * Every fourth client, one that writes, learns versions from `tester_getversion`, so a broken map does not keep it from
 * writing.
 */
const WITHOUT_MAP_INDEX = 2;

interface FileWorkPlan {
  readonly clients: number;
  readonly cluster: Pick<Cluster, 'servers' | 'dialect' | 'allowance'>;
  /** The files that these clients write. */
  readonly files: readonly string[];
  /** All files of the run, including those that these clients do not write. */
  readonly allFiles: readonly string[];
  readonly prng: Prng;
  /** Whether the map that the servers return can be parsed. */
  readonly readsMap: boolean;
}

/** Clients that update and read the files of the run. */
export function fileWorkers(plan: FileWorkPlan, log: ClientLog): Worker[] {
  return Array.from({ length: plan.clients }, (_, number) => {
    const timeoutMs = number % 2 === 0 ? LONG_TIMEOUT_MS : SHORT_TIMEOUT_MS;
    const updateShare = number % READER_EVERY === READER_EVERY - 1 ? 0 : UPDATE_SHARE;
    const client = new Client(`c${number + 1}`, plan.cluster, log, { timeoutMs, retryMs: RETRY_MS });
    const readsMap = plan.readsMap && number % READER_EVERY !== WITHOUT_MAP_INDEX;
    return new FileWorker(client, plan, { updateShare, readsMap }, plan.prng.fork(number));
  });
}

class FileWorker implements Worker {
  private mustRead = true;

  constructor(
    private readonly client: Client,
    private readonly plan: FileWorkPlan,
    private readonly behavior: { readonly updateShare: number; readonly readsMap: boolean },
    readonly prng: Prng,
  ) {}

  async work(): Promise<void> {
    const { client, plan, prng, behavior } = this;
    if (!behavior.readsMap) {
      const file = prng.pick(plan.files);
      if (this.mustRead || !client.known.has(file)) await client.learnVersion(file);
      this.mustRead = (await client.update(file)) !== true;
    } else if (this.mustRead || !prng.chance(behavior.updateShare)) {
      this.mustRead = (await client.read(plan.allFiles)) === undefined;
    } else {
      // After a refusal, or without an answer, only a read tells what the version is.
      this.mustRead = (await client.update(prng.pick(plan.files))) !== true;
    }
  }

  hangUp(): void {
    this.client.hangUp();
  }
}
