// The commands that an operator's timers run, whatever happens to the cluster.
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '../../cluster/cluster.js';
import { LoadRunner } from '../../cluster/loadRunner.js';
import type { Prng } from '../../kit/prng.js';
import type { Testbed } from '../testbed.js';
import type { Load } from '../workloads/workload.js';

const PAUSE_MS_MAX = 3_000;
/** Healthy, degraded and down. A fault makes each of them a true answer. */
const HEALTH_STATUSES: readonly unknown[] = [0, 1, 3];
/** During a change of the members, the cluster file lists other servers than the cluster has. */
const OTHER_MEMBERS = /^not judged: the cluster file /m;
const MEMBER_FAULTS = ['add', 'remove', 'move'];

type Verdict = (status: unknown, output: string) => boolean;

/** `health` makes every server run its restart check. */
export function startHealthChecks(bed: Testbed, prng: Prng): Load {
  const changesMembers = bed.plan.faults.some((name) => MEMBER_FAULTS.includes(name));
  const isTrue: Verdict = (status, output) =>
    HEALTH_STATUSES.includes(status) || (changesMembers && OTHER_MEMBERS.test(output));
  return repeat(prng, () => runCommand(bed, ['health', bed.cluster.configFile], isTrue));
}

/** Every backup must succeed, since no fault lasts as long as its timeout, and must pass `backup check`. */
export function startBackups(bed: Testbed, prng: Prng): Load {
  const folder = temporaryFolder();
  return repeat(prng, async () => {
    await runCommand(bed, ['backup', 'save', bed.cluster.configFile, folder, '--timeout', '2m']);
    await runCommand(bed, ['backup', 'prune', folder, '--keep-last', '1']);
    for (const name of readdirSync(folder).filter((entry) => entry.endsWith('.jsonl')))
      await runCommand(bed, ['backup', 'check', join(folder, name)]);
  });
}

function repeat(prng: Prng, routine: () => Promise<void>): Load {
  let runs = 0;
  const acknowledged = (): number => runs;
  const runner = new LoadRunner({ clients: 1, prng, pauseMsMax: PAUSE_MS_MAX, acknowledged });
  runner.start(() => async () => {
    await routine();
    runs += 1;
  });
  return { runner, verify: () => runner.end().then(() => ({ runs })) };
}

/** The command gets the heap of a server, as it does in a server's container. */
async function runCommand(
  bed: Testbed,
  args: readonly string[],
  isAccepted: Verdict = (status) => status === 0,
): Promise<void> {
  const program = bed.access.command(args, 'peer', { NODE_OPTIONS: `--max-old-space-size=${bed.heapMib}` });
  const status = await program.closed;
  const output = `${program.stdout}${program.stderr}`;
  assert.ok(isAccepted(status, output), `${args.join(' ')} ended with ${status}: ${output}`);
}
