// The rule that a slow client costs only itself, tried with fast, steady, stalled and dead clients of one operation.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { planBudgets } from '../../../src/server/admission/plan.js';
import { timed } from '../../cluster/waiting.js';
import type { Operation } from './operations.js';
import type { Overload } from './overload.js';
import { countOutcomes, type Manner, type Request, sendAlone } from './requests.js';
import { type LineOptions, SlowLine } from './slowLine.js';

const KIB = 1024;
const MIB = 1024 * KIB;
/** A fast call is too large to pass others as a small one. */
const FAST_BYTES = { read: 4 * MIB, write: 2 * MIB, refused: 2 * MIB };
const FAST_BYTES_MIN = 128 * KIB;
/** A body stays within the limit of 8 MiB in every encoding. */
const CROWD_BYTES = { body: 5 * MIB, reply: 64 * MIB };
const CROWD_MAX = 12;
const STEADY: LineOptions = { bytesPerSecond: 100_000 };
/** What a steady client sends in a round of ten seconds. */
const STEADY_BODY_BYTES = MIB;
const DEAD_AFTER_BYTES = 128 * KIB;
const START_MS_MAX = 3_000;
const CALL_MS_MAX = 30_000;
/** About ten seconds. */
const EVICTION_MS_MAX = 11_000;
const IMPATIENT_MS = 3_000;
const RETURN_MS = 300;

/** A call as it is answered on an idle server. */
interface FastCall {
  readonly bytes: number;
  readonly request: Request;
  readonly aloneMs: number;
  /** How long it may take beside other clients. */
  readonly boundMs: number;
}

/** How a budget is filled, and who waits for it. */
export interface Shortage {
  readonly silent: 'stalled' | 'dead';
  /** Impatient callers give up after three seconds, and come again. */
  readonly callers: 'patient' | 'impatient';
}

/** Rounds at the leader. They throw at a violation, and return a line for the log. */
export class MixedClients {
  private readonly lines: SlowLine[] = [];

  constructor(
    private readonly overload: Overload,
    private readonly heapBytes: number,
  ) {}

  /** While memory is free, a fast call is not delayed, and no steady client is cut off. */
  async runWithFreeMemory(operation: Operation): Promise<string> {
    const kinds = ['steady', 'stalled', 'dead'] as const;
    // Some operations serve too few clients at a time for all kinds together.
    const passes = operation.callsMax > kinds.length ? [kinds] : kinds.map((kind) => [kind]);
    const results: string[] = [];
    for (const pass of passes)
      results.push(await this.withFastCall(operation, (fast) => this.runBeside(operation, fast, pass)));
    return `${operation.name}: ${results.join('; ')}`;
  }

  /** When silent clients have filled a budget, one of them makes room within about ten seconds. */
  async runWithFullBudget(operation: Operation, shortage: Shortage): Promise<string> {
    const result = await this.withFastCall(operation, (fast) => this.fillAndWait(operation, fast, shortage));
    return `${operation.name}, ${shortage.silent} clients, ${shortage.callers} callers: ${result}`;
  }

  private get port(): number {
    return this.overload.cluster.port(this.overload.leader);
  }

  private async runBeside(operation: Operation, fast: FastCall, kinds: readonly string[]): Promise<string> {
    const [steady, crowd, stalled, dead] = await Promise.all([
      this.openLine(STEADY),
      this.openLine(STEADY),
      this.openLine({}),
      this.openLine({ silentAfterBytes: DEAD_AFTER_BYTES }),
    ]);
    if (kinds.includes('steady')) steady.send(fast.request);
    if (kinds.includes('stalled')) stalled.send(fast.request, 1, stallOf(operation));
    if (kinds.includes('dead')) dead.send(fast.request);
    if (kinds.length > 1) crowd.send(...this.planCrowd(operation, fast));
    await Promise.all([steady, crowd, dead].map((line) => line.waitForCalls(START_MS_MAX)));

    const beside = await timed(() => sendAlone(this.port, fast.request, 2 * fast.boundMs));
    const took = `${beside.value === 'lost' ? 'no answer' : beside.value} after ${Math.round(beside.tookMs)} ms`;
    const alone = `${Math.round(fast.aloneMs)} ms alone`;
    if (beside.value !== 'answered' || beside.tookMs > fast.boundMs)
      assert.fail(`${operation.name} was delayed although memory was free: ${took}, ${alone}`);

    // The rest of the crowd's transfers would not fit into the budget, so only one steady client finishes.
    const { outcomes, inProgress, calls } = crowd;
    await Promise.all([crowd, stalled, dead].map((line) => line.close()));
    const cutOff = [...outcomes, ...(await steady.finish(CALL_MS_MAX))].filter((each) => each !== 'answered');
    if (cutOff.length > 0)
      assert.fail(
        `steady clients of ${operation.name} were cut off although memory was free: ${JSON.stringify(countOutcomes(cutOff))}`,
      );
    return `${alone}, ${took} beside ${kinds.join(', ')} (${inProgress} of a crowd of ${calls.length} in progress)`;
  }

  /** The largest transfers of this operation, and as many of them as leave memory free. */
  private planCrowd(operation: Operation, fast: FastCall): [Request, number] {
    const freeBytes = this.budgetOf(operation, fast.request) - heldBeforeCrowd(operation, fast);
    const countOf = (heldBytes: number): number => Math.min(CROWD_MAX, Math.floor(freeBytes / heldBytes));
    if (operation.kind === 'read')
      return [operation.request(CROWD_BYTES.reply), countOf(operation.replyHeldBytes(CROWD_BYTES.reply))];
    const request = operation.request(Math.min(CROWD_BYTES.body, operation.bytesMax));
    // A short body, such as a compressed one, would arrive at once, and the crowd would be a burst.
    return [request, request.body.length > STEADY_BODY_BYTES ? countOf(STEADY_BODY_BYTES) : 0];
  }

  /** Adds a silent client only after a call of its size has passed, so that none of them waits for memory itself. */
  private async fillAndWait(operation: Operation, fast: FastCall, shortage: Shortage): Promise<string> {
    const { request, boundMs } = fast;
    const isRead = operation.kind === 'read';
    const isDead = shortage.silent === 'dead';
    const heldBytes = isRead ? operation.replyHeldBytes(fast.bytes) : request.body.length;
    const silentAfterBytes = isRead ? DEAD_AFTER_BYTES : heldBytes - 1;
    const line = await this.openLine(isDead ? { silentAfterBytes } : {});
    const countMax = this.budgetOf(operation, request, 0) / heldBytes + 2;
    let count = Math.floor(this.budgetOf(operation, request) / heldBytes) - 1;
    for (; line.calls.length < countMax; count = 1) {
      line.send(request, count, isDead ? 'burst' : stallOf(operation));
      await line.waitForCalls(START_MS_MAX);
      const patienceMs = shortage.callers === 'patient' ? Infinity : Math.max(IMPATIENT_MS, boundMs);
      const { value, tookMs } = await timed(() =>
        this.insist(request, patienceMs, EVICTION_MS_MAX + boundMs),
      );
      if (value && tookMs <= boundMs) continue;
      const result = `${value ? 'answered' : 'no answer'} after ${Math.round(tookMs)} ms beside ${line.calls.length}`;
      if (!value)
        assert.fail(
          `${shortage.silent} clients of ${operation.name} were not evicted for ${shortage.callers} callers: ${result}`,
        );
      return result;
    }
    return `no call had to wait beside ${line.calls.length}`;
  }

  /** Calls until there is an answer. The pauses leave the server without a waiting call. */
  private async insist(request: Request, patienceMs: number, deadlineMs: number): Promise<boolean> {
    const endMs = performance.now() + deadlineMs;
    for (let leftMs = deadlineMs; leftMs > 0; leftMs = endMs - performance.now()) {
      if ((await sendAlone(this.port, request, Math.min(patienceMs, leftMs))) === 'answered') return true;
      await sleep(RETURN_MS);
    }
    return false;
  }

  /** Runs a round with the largest fast call that the server takes, and that leaves half of the budget to the crowd. */
  private async withFastCall(
    operation: Operation,
    round: (fast: FastCall) => Promise<string>,
  ): Promise<string> {
    const largestBytes = Math.min(FAST_BYTES[operation.kind], operation.bytesMax);
    for (let bytes = largestBytes; bytes >= FAST_BYTES_MIN; bytes /= 2) {
      const request = operation.request(bytes);
      if (heldBeforeCrowd(operation, { bytes, request }) > this.budgetOf(operation, request) / 2) continue;
      // The first call is slower, because its code has not been compiled yet.
      await sendAlone(this.port, request, CALL_MS_MAX);
      const { value, tookMs } = await timed(() => sendAlone(this.port, request, CALL_MS_MAX));
      if (value !== 'answered') continue;
      try {
        return await round({ bytes, request, aloneMs: tookMs, boundMs: 3 * tookMs + 1_000 });
      } finally {
        await Promise.all(this.lines.splice(0).map((line) => line.close()));
      }
    }
    if (operation.kind === 'refused') return 'takes no long request';
    return assert.fail(`${operation.name} is not answered even alone`);
  }

  /** @param usedBytes by default the store counts as full, which gives the least that the budget can have */
  private budgetOf({ kind }: Operation, { api }: Request, usedBytes = this.heapBytes): number {
    const { replies, bodies, buffers } = planBudgets(this.heapBytes, usedBytes).outside;
    if (kind === 'read') return replies;
    return api === 'grpc' ? buffers : bodies;
  }

  private async openLine(options: LineOptions): Promise<SlowLine> {
    const line = await SlowLine.start(this.port, options);
    this.lines.push(line);
    return line;
  }
}

function stallOf({ kind }: Operation): Manner {
  return kind === 'read' ? 'stalled readers' : 'stalled before the end';
}

/** What one client of each kind holds together. A fast body counts twice, because its chunks are joined. */
function heldBeforeCrowd(
  operation: Operation,
  { bytes, request }: Pick<FastCall, 'bytes' | 'request'>,
): number {
  if (operation.kind === 'read') return 4 * operation.replyHeldBytes(bytes);
  return 3 * request.body.length + STEADY_BODY_BYTES + DEAD_AFTER_BYTES;
}
