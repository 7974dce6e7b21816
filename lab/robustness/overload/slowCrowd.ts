// Many slow clients of all operations at the same time.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Operation } from './operations.js';
import type { Overload } from './overload.js';
import { countOutcomes } from './requests.js';
import { SlowLine } from './slowLine.js';

const MIB = 1024 * 1024;
const BYTES_PER_SECOND = 20_000;
/** Long enough for the uploads of a thousand clients to exceed any budget of the smaller heaps. */
const DURATION_MS = 25_000;

/** Keeps this many clients moving at the leader. They may wait or be refused. Returns a line for the log. */
export async function runSlowCrowd(
  overload: Overload,
  operations: readonly Operation[],
  count: number,
): Promise<string> {
  const line = await SlowLine.start(overload.cluster.port(overload.leader), {
    bytesPerSecond: BYTES_PER_SECOND,
  });
  const requests = operations.map((operation) =>
    operation.request(operation.kind === 'read' ? 4 * MIB : MIB),
  );
  for (const [at, request] of requests.entries())
    line.send(request, Math.ceil((count - at) / requests.length));
  await sleep(DURATION_MS);
  const { outcomes, inProgress } = line;
  await line.close();
  assert.ok(!outcomes.includes('internal error'), 'a slow client had an internal error');
  return `${count} slow clients, ${inProgress} started, ended: ${JSON.stringify(countOutcomes(outcomes))}`;
}
