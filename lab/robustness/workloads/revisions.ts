import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError, isConflict, MetadataClient } from '../../../src/client/index.js';
import type { NamedRecord, Step } from '../../../src/protocol/records.js';
import { LoadRunner, type Operation } from '../../cluster/loadRunner.js';
import {
  checkRevisions,
  type RevisionCall,
  type RevisionOperation,
} from '../../kit/linearizability/index.js';
import type { Prng } from '../../kit/prng.js';
import type { Testbed } from '../testbed.js';
import { clientOf, mayCancel } from './libraryClients.js';
import { slowdown, type Counts, type Load, type Workload } from './workload.js';

const PREFIX = 'revisions/accounts/';
const ACCOUNTS = Array.from({ length: 6 }, (_none, at) => `${PREFIX}${at}`);
const LOCK = 'revisions/lock';
const COUNTER = 'revisions/counter';
const LOCK_TTL_MS = 2_000;
/** Held from the start of a run to its end, by a client that must find later members by itself. */
const HELD_LOCK = 'revisions/held';
const HELD_LOCK_TTL_MS = 30_000;
/** With the steps on two accounts, the most that a transaction may have. */
const BULK_KEYS = 998;

/**
 * Through the library, clients transfer amounts between accounts, keep copies of the accounts with a watch, and
 * increment a counter that only a lock protects. The history must be linearizable in the order of its revisions.
 */
export const revisions: Workload = {
  async start(bed, prng) {
    if (!bed.plan.expect.includes('unbroken-lock')) return new Revisions(bed, prng);
    const { revision } = await clientOf(bed, MetadataClient)().lock(HELD_LOCK, { ttlMs: HELD_LOCK_TTL_MS });
    return new Revisions(bed, prng, revision);
  },
};

class Revisions implements Load {
  readonly runner: LoadRunner;
  private readonly history: RevisionOperation[] = [];
  private readonly counts = { transfers: 0, conflicts: 0, copies: 0, increments: 0, fenced: 0 };

  constructor(
    private readonly bed: Testbed,
    prng: Prng,
    private readonly heldLockRevision?: number,
  ) {
    const { counts } = this;
    // Progress needs every kind of client.
    const acknowledged = (): number => Math.min(counts.transfers, counts.increments);
    this.runner = new LoadRunner({ clients: 6, prng, pauseMsMax: 80 * slowdown(bed), acknowledged });
    this.runner.start((number, own) => {
      const client = clientOf(bed, MetadataClient, number);
      if (number < 2) return () => this.transfer(client(), own);
      return number < 4 ? this.watcher(client, own) : () => this.increment(client(), own);
    });
  }

  async verify(): Promise<Counts> {
    const { counts, runner } = this;
    const { copies } = counts;
    await runner.until('a watcher completes another copy', () => counts.copies > copies);
    await runner.end();
    const client = clientOf(this.bed, MetadataClient)();
    if (this.heldLockRevision !== undefined) {
      const { keys } = await client.getRecords({ keys: [HELD_LOCK] });
      assert.equal(keys[0]?.revision, this.heldLockRevision, 'a lock was lost');
    }
    await this.readAccounts(client);
    const verdict = checkRevisions(this.history);
    assert.equal(
      verdict.ok,
      true,
      `the history is not linearizable: ${JSON.stringify(verdict).slice(0, 3_000)}`,
    );
    const counter = await readCounter(client);
    assert.equal(
      counter,
      counts.increments,
      `the counter is ${counter} after ${counts.increments} increments`,
    );
    return counts;
  }

  private async readAccounts(client: MetadataClient): Promise<readonly NamedRecord[]> {
    const invokedAt = performance.now();
    const records = await client.getRecords({ keys: ACCOUNTS });
    this.record(invokedAt, { kind: 'getRecords', ...records });
    return records.keys;
  }

  /** An account that reaches 0 is deleted. A canceled transaction is sent again, which settles its outcome. */
  private async transfer(client: MetadataClient, prng: Prng): Promise<void> {
    const accounts = prng.shuffle(await this.readAccounts(client)).slice(0, 2);
    const steps = accounts.map((account, at): Step => {
      const value = (numberIn(account) + (at === 0 ? -1 : 1)) % 3;
      return {
        key: account.name,
        ifRevision: account.revision,
        ...(value === 0 ? { delete: true } : { value }),
      };
    });
    if (prng.chance(0.005))
      for (let at = 0; at < BULK_KEYS; at += 1) steps.push({ key: `revisions/bulk/${at}`, value: at });
    const request = randomUUID();
    const invokedAt = performance.now();
    const outcome = await mayCancel(prng, (options) => client.transact(steps, { ...options, request })).catch(
      (error: unknown) => {
        if (error instanceof ClientError) return client.transact(steps, { request });
        throw error;
      },
    );
    this.record(invokedAt, { kind: 'transact', steps, outcome });
    this.counts[outcome.applied ? 'transfers' : 'conflicts'] += 1;
  }

  /** Each operation watches for a while, sometimes slowly and in small pages. The next one resumes at its cursor. */
  private watcher(client: () => MetadataClient, prng: Prng): Operation {
    const copy = new Map<string, NamedRecord>();
    let cursor: string | undefined;
    return async () => {
      const isSlow = prng.chance(0.3);
      const invokedAt = performance.now();
      const query = { of: 'keys', prefix: PREFIX } as const;
      const signal = AbortSignal.timeout(prng.between(10, 4_000));
      for await (const batch of client().watch({ ...query, cursor, signal, limit: isSlow ? 2 : 1_000 })) {
        if (batch.isReset) copy.clear();
        for (const record of batch.records)
          if ('removed' in record) copy.delete(record.name);
          else copy.set(record.name, record);
        cursor = batch.cursor;
        if (!batch.isComplete) continue;
        this.record(invokedAt, {
          kind: 'copy',
          ...query,
          revision: batch.revision,
          records: [...copy.values()],
        });
        this.counts.copies += 1;
        if (isSlow) await sleep(300);
      }
    };
  }

  /** The write has no condition on the counter, so only the lock and its fencing token prevent a lost update. */
  private async increment(client: MetadataClient, prng: Prng): Promise<void> {
    const requestedAt = performance.now();
    const lock = await client
      .lock(LOCK, { ttlMs: LOCK_TTL_MS, deadlineMs: 5_000 })
      .catch((error: unknown) => {
        if (isConflict(error) || (error instanceof ClientError && error.code !== 'refused')) return undefined;
        throw error;
      });
    if (lock === undefined) return;
    const value = (await readCounter(client)) + 1;
    // A long turn needs renewals.
    await sleep(prng.chance(0.01) ? 1.5 * LOCK_TTL_MS : 50);
    const { applied } = await client.transact([
      { key: LOCK, ifRevision: lock.revision },
      { key: COUNTER, value },
    ]);
    assert.ok(applied || performance.now() - requestedAt >= LOCK_TTL_MS, 'a lock has expired early');
    this.counts[applied ? 'increments' : 'fenced'] += 1;
    await lock.release();
  }

  private record(invokedAt: number, call: RevisionCall): void {
    this.history.push({ id: this.history.length, invokedAt, returnedAt: performance.now(), ...call });
  }
}

async function readCounter(client: MetadataClient): Promise<number> {
  return numberIn((await client.getRecords({ keys: [COUNTER] })).keys[0]);
}

function numberIn(record: NamedRecord | undefined): number {
  return record !== undefined && 'value' in record ? Number(record.value) : 0;
}
