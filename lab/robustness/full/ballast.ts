import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { MetadataClient } from '../../../src/client/index.js';
import type { TransactionOutcome } from '../../../src/protocol/records.js';
import { LoadRunner } from '../../cluster/loadRunner.js';
import type { Prng } from '../../kit/prng.js';
import { Operator } from '../operator.js';
import type { Testbed } from '../testbed.js';
import { clientOf } from '../workloads/libraryClients.js';
import type { Counts, Load } from '../workloads/workload.js';
import { ABSENT, Batch } from './batch.js';
import type { DataKind } from './dataKinds.js';

/** After a refusal this many batches are deleted, so that the other workloads find room when they retry. */
const ROOM_BATCHES = 12;
/** Then this many are overwritten, before the store is filled again. */
const OVERWRITES_PER_FILL = 100;
/** Overwrites of this share of the store, with the fills between them, almost make the next snapshot due. */
const LONG_LOG_SHARE = 0.75;
const ANSWER_MS = 10_000;
const PAUSE_MS = 25;
/** These statuses blame the request, which is within the documented limits. */
const INVALID = [400, 413];

type Outcome = 'acknowledged' | 'refused' | 'unknown';

/**
 * One client keeps the store at its limit: it adds data until a write is refused, deletes a little, overwrites the rest
 * for a while, and begins again. It uses plain HTTP, because the library would retry a refusal.
 */
export class Ballast implements Load {
  readonly runner: LoadRunner;
  readonly counts = { acknowledged: 0, refused: 0, unknown: 0, overwrites: 0, batchesMax: 0 };
  /** Whether it pauses between writes, to leave processor time to the other workloads. */
  isPaced = false;
  private readonly client: () => MetadataClient;
  private readonly batches: Batch[] = [];
  /** The batches before this one are stored. */
  private size = 0;
  private deletionsDue = 0;
  private overwritesDue = 0;
  private stamps = 0;
  private server = 0;

  constructor(
    private readonly bed: Testbed,
    private readonly prng: Prng,
    private readonly kind: DataKind,
  ) {
    this.client = clientOf(bed, MetadataClient, 1);
    const acknowledged = (): number => this.counts.overwrites;
    this.runner = new LoadRunner({ clients: 1, acknowledged });
    this.runner.start(() => () => this.advance());
  }

  async verify(): Promise<Counts> {
    await this.runner.end();
    for (const batch of this.batches) await this.check(batch);
    return this.counts;
  }

  /** Waits for the worst moment, at which the follower's log is almost as large as its state. */
  async beforeRefill(id: number): Promise<void> {
    const operator = new Operator(this.bed);
    const taken = (): Promise<number> => operator.metric(id, 'raft_snapshots_taken_total');
    const before = await taken();
    this.isPaced = false;
    await this.runner.until(`server ${id} takes a snapshot`, async () => (await taken()) > before);
    await this.runner.progress(LONG_LOG_SHARE * this.size);
    this.isPaced = true;
  }

  private async advance(): Promise<void> {
    const outcome = await this.writeNext();
    this.counts[outcome] += 1;
    if (outcome === 'unknown') this.server = this.prng.pick(this.bed.members);
    if (outcome !== 'acknowledged' || this.isPaced) await sleep(PAUSE_MS);
  }

  private writeNext(): Promise<Outcome> {
    if (this.deletionsDue > 0) return this.shrink();
    this.stamps += 1;
    const stamp = String(this.stamps).padStart(8, '0');
    return this.overwritesDue > 0 && this.size > 0 ? this.overwrite(stamp) : this.grow(stamp);
  }

  private async grow(stamp: string): Promise<Outcome> {
    const outcome = await this.write(this.size, stamp);
    if (outcome === 'acknowledged') this.size += 1;
    if (outcome === 'refused') {
      this.deletionsDue = Math.min(this.size, ROOM_BATCHES);
      this.overwritesDue = OVERWRITES_PER_FILL;
    }
    this.counts.batchesMax = Math.max(this.counts.batchesMax, this.size);
    return outcome;
  }

  private async shrink(): Promise<Outcome> {
    const outcome = await this.write(this.size - 1, ABSENT);
    if (outcome !== 'acknowledged') return outcome;
    this.size -= 1;
    this.deletionsDue -= 1;
    return outcome;
  }

  private async overwrite(stamp: string): Promise<Outcome> {
    this.overwritesDue -= 1;
    const outcome = await this.write(this.prng.between(0, this.size - 1), stamp);
    if (outcome === 'acknowledged') this.counts.overwrites += 1;
    return outcome;
  }

  private async write(at: number, stamp: string): Promise<Outcome> {
    const { server } = this;
    const batch = (this.batches[at] ??= new Batch(this.kind, `ballast/${at}/`));
    const request = { body: { steps: batch.steps(stamp) }, timeoutMs: ANSWER_MS };
    const { status, body } = await this.bed.access.request(server, '/transactions', request);
    const text = body.toString();
    assert.ok(!INVALID.includes(status), `server ${server} rejected a valid write: ${text}`);
    if (status !== 200) {
      // A server may forward a write twice, so even a refusal leaves its outcome open.
      batch.noteUnanswered(stamp);
      return status === 503 && text.startsWith('overloaded') ? 'refused' : 'unknown';
    }
    const outcome = JSON.parse(text) as TransactionOutcome;
    if (outcome.applied) batch.noteAcknowledged(stamp, outcome.revision);
    else await this.check(batch);
    return outcome.applied ? 'acknowledged' : 'unknown';
  }

  private async check(batch: Batch): Promise<void> {
    const { of } = this.kind;
    batch.reconcile((await this.client().getRecords({ [of]: batch.names }))[of]);
  }
}
