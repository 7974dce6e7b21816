import type { GradingRun } from '../gradingRun.js';
import { messagesFailures } from '../keyValue/messagesFailures.js';
import { MessagesHarness } from '../keyValue/messagesHarness.js';
import { messagesMany } from '../keyValue/messagesMany.js';
import { messagesBasics, messagesSafety, messagesStart } from '../keyValue/messagesService.js';

const SERVERS = 5;

/** JSON messages: first one client, then servers are killed; then new servers, and many clients. */
export async function messagesSuite(run: GradingRun): Promise<void> {
  const { consistency, seed, wire } = run.options;
  if (consistency === 'eventual') run.notMeasured(['linearizable'], 'Not asked for: --consistency eventual.');
  let found = wire;
  const harnessOf = (name: string): Promise<MessagesHarness> =>
    MessagesHarness.prepare(run.clusterOptions(SERVERS, name), found);
  await run.withHarness(harnessOf('one-client'), async (harness) => {
    await run.perform(messagesStart, harness);
    if (run.isStoppedBy('starts')) return;
    await harness.findWire();
    found = harness.wire;
    await run.perform(messagesBasics, harness);
    if (run.isStoppedBy('put')) return;
    await run.perform(messagesSafety, harness);
    await run.perform(messagesFailures, harness);
  });
  if (run.isStoppedBy('starts') || run.isStoppedBy('put')) return;
  await run.withHarness(harnessOf('many-clients'), (harness) =>
    run.perform(messagesMany(seed, consistency), harness),
  );
}
