import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { TcpProxy } from '../../lab/kit/processes/tcpProxy.js';
import {
  clientFaultKinds,
  type ClientFault,
  type ClientFaultKind,
  type RunMs,
} from '../../lab/kit/runRecord.js';
import type { Prng } from '../../lab/kit/prng.js';
import { counted } from '../../src/util/format.js';
import { seconds } from '../format.js';
import { callText, confirmsWrite, isWatch, timesToLiveMs, type Call } from './calls.js';
import type { OpenCall } from './forwarding/connection.js';

/** Before each lost answer, some writes are answered and some time passes, so that a retry succeeds. */
const ANSWERED_WRITES = [2, 8] as const;
const LOSS_INTERVAL_MS = 1_000;
/** The time before each cut, and before each stall. */
const INTERVAL_MS = [2_000, 5_000] as const;
/** A watch loses its events for this long before the cut, so a client that resumes from the present misses them. */
const SILENCE_MS = 500;
/** A longer lease is not waited out, because the stall would take up most of a run. */
const TTL_MS_MAX = 15_000;
/** The time that the leader gets to remove an expired lease. */
const EXPIRY_MS = 1_500;
/** Half of the connections stall this much longer, so that an old holder's write can arrive after its successor's. */
const LATE_MS = 1_000;
const CALL_CHARS_MAX = 120;

export function isClientFault(name: string): name is ClientFaultKind {
  return clientFaultKinds.some((kind) => kind === name);
}

/** Injects faults between an application and the servers, and records those that hit something. */
export class ClientFaults {
  readonly injected: ClientFault[] = [];
  calls = 0;
  writes = 0;
  private readonly watches = new Map<{ isSilenced: boolean }, Socket>();
  private longestTtlMs = 0;
  private writesUntilLoss: number;
  private lostAt = -Infinity;
  private isLosing = false;

  constructor(
    private readonly kinds: readonly ClientFaultKind[],
    private readonly prng: Prng,
    private readonly now: () => RunMs,
  ) {
    this.writesUntilLoss = prng.between(...ANSWERED_WRITES);
  }

  begin(call: Call, caller: Socket): OpenCall {
    this.calls += 1;
    const open = {
      isSilenced: false,
      losesAnswer: (result: unknown): boolean => this.losesAnswer(call, result, caller),
      end: (): void => void this.watches.delete(open),
    };
    if (isWatch(call)) this.watches.set(open, caller);
    return open;
  }

  /** Injects faults until the signal aborts, which also ends those in progress. */
  start(proxies: readonly TcpProxy[], signal: AbortSignal): void {
    this.isLosing = this.kinds.includes('lost-answer');
    signal.addEventListener('abort', () => (this.isLosing = false));
    const repeat = async (prng: Prng, inject: (prng: Prng) => Promise<void>): Promise<void> => {
      while (await waited(prng.between(...INTERVAL_MS), signal)) await inject(prng);
    };
    if (this.kinds.includes('cut-watch')) void repeat(this.prng.fork(1), () => this.cutWatches(signal));
    if (this.kinds.includes('stall'))
      void repeat(this.prng.fork(2), (prng) => this.stall(proxies, prng, signal));
  }

  private losesAnswer(call: Call, result: unknown, caller: Socket): boolean {
    if (caller.destroyed) return true;
    if (!confirmsWrite(call, result)) return false;
    this.writes += 1;
    for (const ttlMs of timesToLiveMs(call, result))
      if (ttlMs <= TTL_MS_MAX) this.longestTtlMs = Math.max(this.longestTtlMs, ttlMs);
    if (!this.isLosing || this.now() < this.lostAt + LOSS_INTERVAL_MS) return false;
    this.writesUntilLoss -= 1;
    if (this.writesUntilLoss >= 0) return false;
    this.writesUntilLoss = this.prng.between(...ANSWERED_WRITES);
    this.lostAt = this.now();
    this.record(
      'lost-answer',
      `lose the answer to ${callText(call).slice(0, CALL_CHARS_MAX)}, which was applied`,
    );
    caller.destroy();
    return true;
  }

  private async cutWatches(signal: AbortSignal): Promise<void> {
    for (const watch of this.watches.keys()) watch.isSilenced = true;
    await waited(SILENCE_MS, signal);
    const callers = new Set(
      [...this.watches].flatMap(([watch, caller]) => (watch.isSilenced ? [caller] : [])),
    );
    for (const caller of callers) caller.destroy();
    if (callers.size > 0)
      this.record('cut-watch', `cut ${counted(callers.size, 'connection')} with an open watch`);
  }

  private async stall(proxies: readonly TcpProxy[], prng: Prng, signal: AbortSignal): Promise<void> {
    if (this.longestTtlMs === 0) return;
    const stallMs = this.longestTtlMs + EXPIRY_MS;
    this.record(
      'stall',
      `stall all connections for ${seconds(stallMs)}, to outlast a lease of ${seconds(this.longestTtlMs)}`,
    );
    for (const proxy of proxies) proxy.hold();
    await waited(stallMs, signal);
    for (const proxy of proxies) proxy.release([...proxy.connections].filter(() => prng.chance(0.5)));
    await waited(LATE_MS, signal);
    for (const proxy of proxies) proxy.release();
    // The application gets at least as much time to work as it was stalled.
    await waited(stallMs, signal);
  }

  private record(kind: ClientFaultKind, text: string): void {
    this.injected.push({ at: this.now(), kind, text });
  }
}

/** False if the signal has ended the wait. */
function waited(ms: number, signal: AbortSignal): Promise<boolean> {
  return sleep(ms, true, { signal }).catch(() => false);
}
