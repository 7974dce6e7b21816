import { setTimeout as sleep } from 'node:timers/promises';
import { watchRecords } from '../../client/api/recordCalls.js';
import type { KeyRecord, Lease, OperationOptions, Client } from '../../client/index.js';
import { shown } from '../../config/savedText.js';
import { liveRecord } from '../../protocol/records.js';
import { expires } from '../../revert/plan.js';
import { messageOf } from '../../util/errors.js';
import { UsageError, warn } from '../shared/command.js';
import { explainDenial } from './denial.js';

/** The lease expires by itself, so the exit does not wait long for its revocation. */
const REVOKE_MS = 2_000;
const RETRY_MS = 1_000;
/** A write with this condition needs its permission, and is never applied. */
const UNREACHED_REVISION = Number.MAX_SAFE_INTEGER;

export interface RegisteredKey {
  readonly key: string;
  readonly value: string;
}

/** A key that exists under a lease until {@link end}, and is written again whenever it is lost. */
export class Registration {
  private readonly ending = new AbortController();
  private lease: Lease | undefined;
  private removal: Promise<unknown> | undefined;
  private lastWarning: string | undefined;

  constructor(
    private readonly client: Client,
    private readonly entry: RegisteredKey,
    private readonly ttlMs: number,
  ) {}

  /** Resolves after the first write. @throws ClientError, CommandError */
  async begin(): Promise<void> {
    await this.claim({}).catch(this.rethrow);
    void this.maintain();
  }

  /** Fails as {@link begin} would, but writes nothing. @throws ClientError, CommandError */
  async verify(): Promise<void> {
    await this.client.transact([{ ...this.entry, ifRevision: UNREACHED_REVISION }]).catch(this.rethrow);
    await this.readExpiring({});
  }

  /** Keeps writing the key, also through outages, until {@link end}. Never rejects. */
  async maintain(): Promise<void> {
    const { signal } = this.ending;
    for (let lease = this.lease; !signal.aborted;)
      try {
        if (lease !== undefined) await this.awaitLoss(lease);
        lease = undefined;
        signal.throwIfAborted();
        lease = await this.claim({ deadlineMs: Infinity, signal });
      } catch (error) {
        if (this.ending.signal.aborted) return;
        this.warnOnce(`cannot register ${shown(this.entry.key)}, and will try again: ${messageOf(error)}`);
        await sleep(RETRY_MS, undefined, { ref: false });
      }
  }

  /** Removes the key. A further call waits for the same removal. */
  async end(): Promise<void> {
    this.ending.abort();
    this.removal ??= this.lease?.revoke({ deadlineMs: REVOKE_MS }).catch((error: unknown) => {
      warn(`the key ${shown(this.entry.key)} could not be removed, and will expire: ${messageOf(error)}`);
    });
    await this.removal;
  }

  /**
   * Takes over an expiring key only if it has the same value, as the key of a lost lease or of a killed predecessor has.
   * Resolves to the lease.
   */
  private async claim(limits: OperationOptions): Promise<Lease> {
    const { client, entry } = this;
    for (;;) {
      if (this.lease?.signal.aborted !== false) this.lease = await client.lease(this.ttlMs, limits);
      const present = await this.readExpiring(limits);
      if (present !== undefined && present.value !== entry.value) {
        this.warnOnce(
          `another client has registered ${shown(entry.key)}; it is written once that key has gone`,
        );
        return this.lease;
      }
      const step = { ...entry, lease: this.lease.id, ifRevision: present?.revision ?? 0 };
      if ((await client.transact([step], limits)).applied) {
        this.lastWarning = undefined;
        return this.lease;
      }
    }
  }

  /** @throws UsageError if the key is permanent */
  private async readExpiring(limits: OperationOptions): Promise<KeyRecord | undefined> {
    const [record] = (await this.client.call('getRecords', { keys: [this.entry.key] }, limits)).keys;
    const present = liveRecord(record) as KeyRecord | undefined;
    if (present !== undefined && !expires(present))
      throw new UsageError(
        `the key ${shown(this.entry.key)} is permanent, and a lease would remove it: delete it, or register another name`,
      );
    return present;
  }

  /** Resolves when the key has gone, or the lease has ended. */
  private async awaitLoss({ signal }: Lease): Promise<void> {
    for await (const { records, isReset } of watchRecords(this.client.records, {
      of: 'keys',
      name: this.entry.key,
      signal,
    }))
      if ((isReset || records.length > 0) && liveRecord(records.at(-1)) === undefined) return;
  }

  private readonly rethrow = (error: unknown): never => {
    throw explainDenial(error, '--register', this.entry.key);
  };

  private warnOnce(text: string): void {
    if (text !== this.lastWarning) warn(text);
    this.lastWarning = text;
  }
}
