// Writes the steps of a revert or an import, in one transaction or in batches.
import { blocksOfEntry } from '../protocol/attributeLines.js';
import {
  type Step,
  STEPS_MAX,
  type TransactionOutcome,
  versionOf,
  type UnchangedPrefix,
} from '../protocol/records.js';
import { byteLength } from '../protocol/treeNames.js';
import { messageOf } from '../util/errors.js';
import { type Comparison, growthOf } from './plan.js';
import { CONCURRENT_WRITE, type Report } from './report.js';
import { RevertError, type RevertStore } from './store.js';

/** Fits into the smallest request limit that a server can have. */
export const BATCH_BYTES = 60_000;
export const BATCH_STEPS = 1_000;

/** Well below the number of arguments at which a call overflows the stack. */
const ARGUMENTS_MAX = 8_192;

export function reportSteps(
  steps: Iterable<Step>,
  report: Report,
  previews?: ReadonlyMap<string, string>,
): void {
  for (const step of steps)
    report.add(step.delete === true ? 'delete' : 'restore', nameOf(step), previews?.get(nameOf(step)));
}

/** The refusal of changes that must be one transaction, and exceed one of its limits. */
export function tooLargeError(reason: string): RevertError {
  return new RevertError(
    `the changes do not fit into one transaction: ${reason}. Nothing was changed. ` +
      `To write them in parts, which programs may see one by one, add --transaction-keys ${BATCH_STEPS}`,
  );
}

/** @throws RevertError */
export function requireStepCount({ length }: readonly Step[]): void {
  if (length > STEPS_MAX) throw tooLargeError(`it would have ${length} keys, and may have ${STEPS_MAX}`);
}

export class StepWriter {
  private readonly written = new Set<string>();

  constructor(
    private readonly store: RevertStore,
    private readonly comparison: Comparison,
    private readonly report: Report,
    private readonly stepsMax = BATCH_STEPS,
  ) {}

  /**
   * Like {@link write}. If the store is full, the remaining steps are tried again, beginning with those that make room:
   * an import or a client that has filled the store may also have shortened values, which then have to grow again.
   */
  async writeMakingRoom(steps: readonly Step[], texts: ReadonlyMap<string, string>): Promise<void> {
    try {
      await this.write(steps, texts);
    } catch (error) {
      if (this.store.kindOf(error) !== 'full' || this.comparison.of !== 'keys') throw error;
      const remaining = steps
        .filter((step) => !this.written.has(nameOf(step)) && !this.report.hasFailed(nameOf(step)))
        .map((step) => ({ step, growth: growthOf(this.comparison, nameOf(step)) }));
      for (const makesRoom of [true, false])
        await this.write(
          remaining.filter(({ growth }) => growth <= 0 === makesRoom).map(({ step }) => step),
          texts,
        );
    }
  }

  async write(steps: Iterable<Step>, texts: ReadonlyMap<string, string>): Promise<void> {
    let batch: Step[] = [];
    let bytes = 0;
    for (const step of steps) {
      const text = texts.get(nameOf(step));
      if (text !== undefined) {
        await this.writeText(nameOf(step), text);
        continue;
      }
      const [sent, size] = shorten(step);
      if (batch.length === this.stepsMax || bytes + size > BATCH_BYTES) {
        await this.writeBatch(batch);
        batch = [];
        bytes = 0;
      }
      batch.push(sent);
      bytes += size;
    }
    await this.writeBatch(batch);
  }

  /**
   * Writes steps on keys in one transaction. If a condition fails, it reports that key, and writes nothing.
   *
   * @param checks steps that only have a condition
   * @throws RevertError if the servers refuse the size of the request
   */
  async writeAtomically(
    steps: readonly Step[],
    checks: readonly Step[] = [],
    unchanged?: UnchangedPrefix,
  ): Promise<boolean> {
    const { store, report } = this;
    if (steps.length === 0) return true;
    const sent = [...steps.map((step) => shorten(step)[0]), ...checks];
    const outcome = await store.client
      .transact(sent, { epoch: undefined, unchanged })
      .catch((error: unknown) => {
        throw store.kindOf(error) === 'tooLarge' ? tooLargeError(messageOf(error)) : error;
      });
    if (outcome.applied) reportSteps(steps, report);
    else report.fail(sent.map(nameOf)[outcome.failed] ?? unchanged?.prefix ?? '', CONCURRENT_WRITE);
    return outcome.applied;
  }

  fitsOneBatch(steps: readonly Step[]): boolean {
    return steps.length <= this.stepsMax && byteLength(JSON.stringify(steps)) <= BATCH_BYTES;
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
      for (const step of steps) this.written.add(nameOf(step));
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

/**
 * The step and its size in a request. A long text with many escapes might exceed the limit of a request, so it is sent as
 * base64, which the server stores as the same text.
 */
export function shorten(step: Step): [step: Step, bytes: number] {
  const size = byteLength(JSON.stringify(step));
  if (size <= BATCH_BYTES || !('key' in step) || typeof step.value !== 'string') return [step, size];
  const bytes = new TextEncoder().encode(step.value);
  if (size < (bytes.length * 4) / 3 + BATCH_BYTES || !step.value.isWellFormed()) return [step, size];
  let latin1 = '';
  for (let at = 0; at < bytes.length; at += ARGUMENTS_MAX)
    latin1 += String.fromCharCode(...bytes.subarray(at, at + ARGUMENTS_MAX));
  return [{ ...step, value: btoa(latin1), encoding: 'base64' }, size];
}

export function nameOf(step: Step): string {
  return 'file' in step ? step.file : step.key;
}
