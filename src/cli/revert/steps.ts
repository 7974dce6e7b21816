// Writes the steps of a revert in batches.
import { ClientError, type MetadataClient, type Step } from '../../client/index.js';
import { STEPS_MAX } from '../../protocol/records.js';
import { CONCURRENT_WRITE, type Report } from './report.js';

/** Fits into the smallest request limit that a server can have. */
const BATCH_BYTES = 60_000;

export function reportSteps(steps: Iterable<Step>, report: Report): void {
  for (const step of steps) report.add(step.delete === true ? 'delete' : 'restore', nameOf(step));
}

export async function writeSteps(
  client: MetadataClient,
  steps: Iterable<Step>,
  report: Report,
): Promise<void> {
  let batch: Step[] = [];
  let bytes = 0;
  for (const step of steps) {
    const size = Buffer.byteLength(JSON.stringify(step));
    if (batch.length === STEPS_MAX || bytes + size > BATCH_BYTES) {
      await writeBatch(client, batch, report);
      [batch, bytes] = [[], 0];
    }
    batch.push(step);
    bytes += size;
  }
  await writeBatch(client, batch, report);
}

async function writeBatch(client: MetadataClient, steps: Step[], report: Report): Promise<void> {
  if (steps.length === 0) return;
  const outcome = await client.transact(steps).catch((error: unknown) => {
    // Appends can grow a list beyond the size of a request. Such a key must not block the names after it.
    if (!(error instanceof ClientError) || !error.message.startsWith('HTTP status 413')) throw error;
    for (const step of steps) report.fail(nameOf(step), error.message);
  });
  if (outcome === undefined) return;
  if (outcome.applied) {
    reportSteps(steps, report);
    return;
  }
  for (const step of steps.splice(outcome.failed, 1)) report.fail(nameOf(step), CONCURRENT_WRITE);
  // A transaction names only its first conflict. Halving keeps many conflicts from resending the whole batch each time.
  await writeBatch(client, steps.splice(0, Math.ceil(steps.length / 2)), report);
  await writeBatch(client, steps, report);
}

function nameOf(step: Step): string {
  return 'file' in step ? step.file : step.key;
}
