import { setTimeout as sleep } from 'node:timers/promises';
import type { RpcHarness } from './rpcHarness.js';
import { checkProcessorUse, processorUse, sampleProcessors } from './processorUse.js';
import { otherLeader } from './starts.js';
import type { Step, StepResults } from './step.js';

/** Long enough for a leader that forgets its followers every few seconds. */
const IDLE_MS = 4_500;
const SECOND_WATCH_MS = 9_000;
const LINES_MAX = 50;

/** Limits that an instructor may change. */
export interface IdleLimits {
  /** The most calls per second that one server may receive from the others. */
  readonly rpcsPerSecond: number;
}

/** No client calls, and nothing may happen. */
export function idle(limits: IdleLimits): Step {
  return {
    title: 'The cluster is idle',
    assertionIds: ['stable', 'few-rpcs', 'little-cpu', 'little-log'],
    async perform(harness, results) {
      const leader = await harness.settle();
      await sleep(300);
      const before = measure(harness);
      const processors = sampleProcessors(harness);
      const first = await otherLeader(harness, leader.id, IDLE_MS);
      const after = measure(harness);
      const use = processorUse(processors, sampleProcessors(harness));
      if (first !== undefined) {
        harness.leadersLost.push(`server ${leader.id} was the leader of the idle cluster, and ${first}`);
        // A stall of the machine happens once; a bug recurs if it is watched for long enough.
        const again = await harness.settle();
        const changed = await otherLeader(harness, again.id, SECOND_WATCH_MS);
        if (changed !== undefined)
          harness.leadersLost.push(`server ${again.id} was the leader of the idle cluster, and ${changed}`);
      }
      checkStableLeader(harness, results);
      const seconds = (after.at - before.at) / 1_000;
      const rates = after.servers.map(({ received, logSize }, id) => {
        const then = before.servers[id];
        return {
          id,
          rpcs: (received - (then?.received ?? 0)) / seconds,
          lines: harness.cluster.log(id).linesBetween(then?.logSize ?? 0, logSize) / seconds,
        };
      });
      const rpcs = most(rates, ({ rpcs: rate }) => rate);
      for (const { id, rpcs: rate } of rates)
        harness.trace.note(`server ${id} received ${rate.toFixed(1)} calls a second`);
      if (!harness.cluster.network.wasUsed)
        results.notReached(
          ['few-rpcs'],
          'No server has called another one at its address in the config file.',
        );
      else
        results.check(
          'few-rpcs',
          rpcs.value > limits.rpcsPerSecond
            ? `Server ${rpcs.id} received ${rpcs.value.toFixed(1)} calls a second from the others; ${limits.rpcsPerSecond} are allowed.`
            : undefined,
          `At most ${rpcs.value.toFixed(1)} calls a second to one server; ${limits.rpcsPerSecond} are allowed.`,
        );
      harness.trace.takeNotes();
      await checkProcessorUse(harness, results, use);
      const lines = most(rates, ({ lines: rate }) => rate);
      if (lines.value > LINES_MAX) harness.trace.note(...harness.cluster.log(lines.id).tail(5));
      results.check(
        'little-log',
        lines.value > LINES_MAX
          ? `Server ${lines.id} wrote ${Math.round(lines.value)} lines a second to its log while the cluster was idle; ${LINES_MAX} are allowed.`
          : undefined,
        `At most ${lines.value.toFixed(1)} log lines a second from one server.`,
      );
    },
  };
}

/** Checks `stable`. Later steps call it again: a second unexplained loss of the leader, in any step, fails it. */
export function checkStableLeader(harness: RpcHarness, results: StepResults): void {
  const [first, second] = harness.leadersLost;
  if (first !== undefined && second === undefined)
    results.remark('stable', `The leader was lost once, although no fault was injected: ${first}.`);
  results.check(
    'stable',
    second === undefined
      ? undefined
      : `The leader was lost twice, although no fault was injected. First, ${first ?? ''}. Later, ${second}.`,
    first === undefined ? 'The leader stayed the leader.' : 'The leader was lost once, and not again.',
  );
}

interface TrafficSample {
  readonly at: number;
  readonly servers: readonly {
    readonly received: number;
    readonly logSize: number;
  }[];
}

function measure(harness: RpcHarness): TrafficSample {
  const counts = harness.cluster.messageCounts();
  const servers = harness.subjects.map(({ id }) => ({
    received: counts.get(id) ?? 0,
    logSize: harness.cluster.log(id).size,
  }));
  return { at: performance.now(), servers };
}

function most<T extends { readonly id: number }>(
  rates: readonly T[],
  valueOf: (rate: T) => number,
): { readonly id: number; readonly value: number } {
  return rates
    .map((rate) => ({ id: rate.id, value: valueOf(rate) }))
    .reduce((best, each) => (each.value > best.value ? each : best), { id: 0, value: 0 });
}
