// Writes the steps of a revert in batches.
import { blocksOfEntry } from '../protocol/attributeLines.js';
import { type Step, STEPS_MAX, type TransactionOutcome, versionOf } from '../protocol/records.js';
import { byteLength } from '../protocol/treeNames.js';
import { messageOf } from '../util/errors.js';
import type { Comparison } from './plan.js';
import { CONCURRENT_WRITE, type Report } from './report.js';
import type { RevertStore } from './store.js';

/** Fits into the smallest request limit that a server can have. */
const BATCH_BYTES = 60_000;

export function reportSteps(steps: Iterable<Step>, report: Report): void {
  for (const step of steps) report.add(step.delete === true ? 'delete' : 'restore', nameOf(step));
}

export class StepWriter {
  constructor(
    private readonly store: RevertStore,
    private readonly comparison: Comparison,
    private readonly report: Report,
  ) {}

  async write(steps: Iterable<Step>, texts: ReadonlyMap<string, string>): Promise<void> {
    let batch: Step[] = [];
    let bytes = 0;
    for (const step of steps) {
      const text = texts.get(nameOf(step));
      if (text !== undefined) {
        await this.writeText(nameOf(step), text);
        continue;
      }
      const size = byteLength(JSON.stringify(step));
      if (batch.length === STEPS_MAX || bytes + size > BATCH_BYTES) {
        await this.writeBatch(batch);
        [batch, bytes] = [[], 0];
      }
      batch.push(step);
      bytes += size;
    }
    await this.writeBatch(batch);
  }

  private async writeText(name: string, text: string): Promise<void> {
    const version = versionOf(this.comparison.present.records.get(name)) + 1;
    const blocks = blocksOfEntry(new TextEncoder().encode(text));
    if (await this.store.writeVersion(name, version, blocks)) this.report.add('restore', name);
    else this.report.fail(name, CONCURRENT_WRITE);
  }

  private async writeBatch(steps: Step[]): Promise<void> {
    const { report } = this;
    const outcome = steps.length === 0 ? undefined : await this.transact(steps);
    if (outcome === undefined) return;
    if (outcome.applied) {
      reportSteps(steps, report);
      return;
    }
    for (const step of steps.splice(outcome.failed, 1)) report.fail(nameOf(step), CONCURRENT_WRITE);
    // A transaction names only its first conflict. Halving keeps many conflicts from resending the whole batch each time.
    await this.writeBatch(steps.splice(0, Math.ceil(steps.length / 2)));
    await this.writeBatch(steps);
  }

  /** Undefined if the steps have been reported as failed. */
  private async transact(steps: readonly Step[]): Promise<TransactionOutcome | undefined> {
    const { store, comparison, report } = this;
    try {
      return await store.client.transact(steps, { epoch: await comparison.past.backup?.upload(steps) });
    } catch (error) {
      // A garbage collection has begun, and may remove the uploaded blocks.
      if (store.kindOf(error) === 'epochMoved') return this.transact(steps);
      // Appends can grow a list beyond the size of a request. Such a key must not block the names after it.
      if (store.kindOf(error) !== 'tooLarge') throw error;
      for (const step of steps) report.fail(nameOf(step), messageOf(error));
      return undefined;
    }
  }
}

function nameOf(step: Step): string {
  return 'file' in step ? step.file : step.key;
}
