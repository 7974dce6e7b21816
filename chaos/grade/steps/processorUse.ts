import { setTimeout as sleep } from 'node:timers/promises';
import { processorShare } from '../../machine.js';
import type { ProcessorTime } from '../subject/subjectProcess.js';
import type { RpcHarness } from './rpcHarness.js';
import type { StepResults } from './step.js';

/** The largest share of one processor that each server may use. */
const SHARE_MAX = 0.2;
/** When processors are scarce, a thread that never waits gets less than that, but about as much as any busy loop. */
const OF_BUSY_SHARE_MAX = 0.5;
/** If a busy loop gets less than this, threads that wait cannot be told from those that spin. */
const BUSY_SHARE_MIN = 0.1;
/** A runtime that warms up is busy for a few seconds; a spinning loop is busy forever. */
const LATER_SAMPLES = 2;
const SAMPLE_MS = 3_000;
/** The just-in-time compilers of HotSpot, Graal, OpenJ9 and .NET, as Linux names their threads. */
const COMPILER_THREAD = /^(?:C[12] Compiler|JVMCI|JIT Comp|\.NET Tiered)/;

/** The CPU time that each server has used up to some moment. */
interface ProcessorSample {
  readonly at: number;
  readonly servers: readonly (ProcessorTime | undefined)[];
}

/** Shares of one processor, without the runtime's compiler. */
interface Use {
  readonly server: number;
  readonly share: number;
  readonly busiestThread: number;
}

export function sampleProcessors(harness: RpcHarness): ProcessorSample {
  const servers = harness.subjects.map(({ id }) => harness.cluster.process(id)?.processorTime());
  return { at: performance.now(), servers };
}

/** The use of each server between two samples; undefined where the system does not report it. */
export function processorUse(before: ProcessorSample, after: ProcessorSample): Use[] | undefined {
  const elapsedMs = after.at - before.at;
  const uses = after.servers.map((now, server) => {
    const then = before.servers[server];
    if (now === undefined || then === undefined) return undefined;
    let compilerMs = 0;
    let busiestMs = 0;
    for (const [id, { name, ms }] of now.threads) {
      const spentMs = ms - (then.threads.get(id)?.ms ?? 0);
      if (COMPILER_THREAD.test(name)) compilerMs += spentMs;
      else busiestMs = Math.max(busiestMs, spentMs);
    }
    const ownMs = Math.max(0, now.totalMs - then.totalMs - compilerMs);
    return { server, share: ownMs / elapsedMs, busiestThread: busiestMs / elapsedMs };
  });
  return uses.every((use) => use !== undefined) ? uses : undefined;
}

/** @param busyShare the share of a processor that a thread gets here if it never waits */
export function processorProblem(uses: readonly Use[], busyShare: number): string | undefined {
  for (const { server, share, busiestThread } of uses.toSorted((one, other) => other.share - one.share)) {
    const used = `Server ${server} used ${percent(share)} of a processor while the cluster was idle`;
    if (busiestThread > OF_BUSY_SHARE_MAX * busyShare)
      return `${used}, one thread alone ${percent(busiestThread)}: that thread hardly ever waits.`;
    if (share > SHARE_MAX)
      return `${used}, its busiest thread ${percent(busiestThread)}; ${percent(SHARE_MAX)} are allowed. Let loops sleep longer, or wait on a condition.`;
  }
  return undefined;
}

/** Checks `little-cpu` by the use that was observed; if that is too much, by later samples. */
export async function checkProcessorUse(
  harness: RpcHarness,
  results: StepResults,
  first: readonly Use[] | undefined,
): Promise<void> {
  let uses = first;
  for (let sample = 0; uses !== undefined; sample += 1) {
    const busyShare = processorShare();
    // The servers' own loops may be what keeps the machine busy. Their whole use tells, however little a loop gets.
    const isTooBusy = busyShare < BUSY_SHARE_MIN;
    const problem = processorProblem(uses, isTooBusy ? Infinity : busyShare);
    if (isTooBusy && problem === undefined) {
      results.notMeasured('little-cpu', 'This machine is too busy to measure CPU use.');
      return;
    }
    if (problem === undefined || sample === LATER_SAMPLES) {
      const most = Math.max(...uses.map(({ share }) => share));
      results.check('little-cpu', problem, `At most ${percent(most)} of a processor for one server.`);
      return;
    }
    const before = sampleProcessors(harness);
    await sleep(SAMPLE_MS);
    uses = processorUse(before, sampleProcessors(harness));
  }
  results.notMeasured(
    'little-cpu',
    'CPU time is measured only on Linux, and only while all servers are running.',
  );
}

function percent(share: number): string {
  return `${Math.round(100 * share)} %`;
}
