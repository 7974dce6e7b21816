import { setTimeout as sleep } from 'node:timers/promises';
import type { Prng } from '../../lab/kit/prng.js';
import type { ServerAddress } from '../../src/config/clusterFile.js';
import type { ChangePage, Records, Step, TransactionOutcome } from '../../src/protocol/records.js';
import { messageOf } from '../../src/util/errors.js';
import { KeyServer } from '../calls/keyServer.js';
import { Refusal } from '../calls/outcome.js';

/** How long a server may take to answer a call, and how much longer the client waits for any response. */
const DEADLINE_MS = 1_500;
const SILENCE_MS = 1_000;
/** The share of transactions whose attempt is abandoned almost at once, to provoke a retry. */
const HANG_UP_SHARE = 0.1;
const HANG_UP_MS = 3;
const RETRY_MS = 50;
const CURSOR_REFUSED = 410;

interface ChangeQuery {
  readonly prefix: string;
  readonly cursor: string | undefined;
  readonly limit: number;
  readonly waitMs: number;
}

/** A client of `/records`, `/feed` and `/transactions`. Every attempt goes to a random server. */
export class RecordClient {
  private readonly servers: readonly KeyServer[];
  private requests = 0;
  private hasHungUp = false;

  /**
   * @param name unique among all runs on these servers, because request ids begin with it
   * @param onError called with the message of every attempt that fails
   */
  constructor(
    private readonly name: string,
    addresses: readonly ServerAddress[],
    readonly prng: Prng,
    private readonly onError: (message: string) => void,
  ) {
    this.servers = addresses.map((address) => new KeyServer(address));
  }

  /** Retries until there is an answer. Undefined: the client has hung up. */
  getRecords(keys: readonly string[]): Promise<Records | undefined> {
    return this.persist(() => this.post('/records', { keys }, DEADLINE_MS + SILENCE_MS));
  }

  /** Retries under one request id until the outcome is known. Undefined: the client has hung up. */
  transact(steps: readonly Step[]): Promise<TransactionOutcome | undefined> {
    this.requests += 1;
    const headers = { 'Idempotency-Key': `"${this.name}-${this.requests}"` };
    return this.persist(() => {
      const timeoutMs = this.prng.chance(HANG_UP_SHARE) ? HANG_UP_MS : DEADLINE_MS + SILENCE_MS;
      return this.post('/transactions', { steps }, timeoutMs, headers);
    });
  }

  /** A single attempt to read a page of keys. Undefined: there was no answer. */
  async getChanges({ waitMs, ...query }: ChangeQuery): Promise<ChangePage | 'cursorRefused' | undefined> {
    try {
      const body = { of: 'keys', ...query, wait_ms: waitMs };
      return await this.post<ChangePage>('/feed', body, waitMs + DEADLINE_MS + SILENCE_MS);
    } catch (error) {
      this.onError(messageOf(error));
      return error instanceof Refusal && error.status === CURSOR_REFUSED ? 'cursorRefused' : undefined;
    }
  }

  /** Abandons the current call, and never sends another. */
  hangUp(): void {
    this.hasHungUp = true;
    for (const server of this.servers) server.hangUp();
  }

  private async persist<T>(attempt: () => Promise<T>): Promise<T | undefined> {
    while (!this.hasHungUp) {
      try {
        return await attempt();
      } catch (error) {
        this.onError(messageOf(error));
      }
      await sleep(RETRY_MS);
    }
    return undefined;
  }

  private async post<T>(
    path: string,
    body: object,
    timeoutMs: number,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<T> {
    const server = this.prng.pick(this.servers);
    return (await server.postJson(path, { ...body, timeout_ms: DEADLINE_MS }, timeoutMs, headers)) as T;
  }
}
