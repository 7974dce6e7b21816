import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../../../../src/util/errors.js';
import type { DataSet } from './dataSet.js';
import type { Servers } from './servers.js';

const BULK_CLIENTS = 12;
/** The steady client overwrites up to about 1 MB a second. */
const STEADY_PAUSE_MS = 50;
const RETRY_PAUSE_MS = 20;
/** A write that still fails after this long, for example for lack of space, ends the run. */
const RETRY_MS = 30_000;

/** The clients that write a data set. Each write is one transaction, and is repeated until it is acknowledged. */
export class Writers {
  /** The number of writes that have begun. */
  writes = 0;
  private leader = 0;
  private longestMs = 0;
  /** The revisions since the last compaction. */
  private readonly revisions: string[] = [];

  /** @param keptWrites if set, the clients compact the history to about this many writes */
  constructor(
    private readonly servers: Servers,
    private readonly data: DataSet,
    private readonly keptWrites: number | undefined,
  ) {}

  /** Writes as fast as the servers allow, until `isDone`. */
  async writeInBulk(isDone: () => boolean): Promise<void> {
    this.leader = (await this.servers.leader()).id;
    const client = async (): Promise<void> => {
      while (!isDone()) await this.write();
    };
    await Promise.all(Array.from({ length: BULK_CLIENTS }, client));
  }

  /** One client writes at a moderate rate until the action has ended. */
  async writeDuring(action: Promise<unknown>): Promise<void> {
    const ended = action.then(() => true);
    const client = async (): Promise<void> => {
      do await this.write();
      while (!(await Promise.race([ended, sleep(STEADY_PAUSE_MS, false)])));
    };
    await Promise.all([ended, client()]);
  }

  /** The longest time that a write has taken, with its retries, since the last call. */
  takeLongestMs(): number {
    const { longestMs } = this;
    this.longestMs = 0;
    return longestMs;
  }

  private async write(): Promise<void> {
    const write = this.writes;
    this.writes += 1;
    const success = this.data.pairs(write).map((pair) => ({ request_put: pair }));
    const startedAt = performance.now();
    const revision = await this.callLeader('KV/Txn', { success });
    this.longestMs = Math.max(this.longestMs, performance.now() - startedAt);
    this.data.noteAcknowledged(write, revision);
    await this.compactIfDue(revision);
  }

  private async compactIfDue(latest: string): Promise<void> {
    const { keptWrites, revisions } = this;
    if (keptWrites === undefined || this.writes <= this.data.batches) return;
    if (revisions.push(latest) <= 1.25 * keptWrites + BULK_CLIENTS) return;
    const revision = revisions.splice(0, revisions.length - keptWrites).at(-1);
    // If this compaction fails, the next one makes up for it.
    await this.servers
      .connection(this.leader)
      .ask('KV/Compact', { revision })
      .catch(() => undefined);
  }

  private async callLeader(method: string, request: object): Promise<string> {
    const endsAt = performance.now() + RETRY_MS;
    for (;;) {
      try {
        return (await this.servers.connection(this.leader).ask(method, request)).header.revision;
      } catch (cause) {
        if (performance.now() > endsAt)
          throw new Error(`server ${this.leader} refuses a write: ${messageOf(cause)}`, { cause });
        await sleep(RETRY_PAUSE_MS);
        this.leader = (await this.servers.leader()).id;
      }
    }
  }
}
