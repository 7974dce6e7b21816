import { setTimeout as sleep } from 'node:timers/promises';

/** A machine that needs more CPU time than this for the fixed workload is slow: a current laptop needs half of it. */
const SLOW_MS = 200;
const ROUNDS = 4;
/** Once the rounds have taken this long, more would add nothing: the allowance is already at its maximum. */
const ROUNDS_MS = 2_000;
const SLEEP_MS = 10;
const SLEEPS = 12;
/** Even on an idle machine, wall time is a little more than CPU time, and timers are a little late. */
const USUAL_CONTENTION = 1.15;
const USUAL_LATENESS = 1.3;
const ALLOWANCE_MAX = 3;
const SHARE_MS = 250;
const POLL_INTERVAL_MS = 50;
/** Heartbeats that are this late may cost a leader its followers: some servers wait no longer than half a second. */
const STALL_MS = 200;

/** How a machine performed on a few rounds of work and of sleep. */
interface MachineTrial {
  /** The CPU time of one round of work. */
  readonly processorMs: number;
  /** Wall time divided by CPU time: 2 when another process constantly competes for the same processor. */
  readonly contention: number;
  /** The time actually slept, divided by the time requested. */
  readonly lateness: number;
}

/** The factor, from 1 to 3, by which everything may take longer here than on a fast, idle machine. */
export async function measureAllowance(): Promise<number> {
  return allowanceOf(await tryMachine());
}

export function allowanceOf({ processorMs, contention, lateness }: MachineTrial): number {
  const slow = Math.max(1, processorMs / SLOW_MS);
  const busy = contention > USUAL_CONTENTION ? contention : 1;
  const late = Math.max(0, lateness - USUAL_LATENESS);
  return Math.round(Math.min(ALLOWANCE_MAX, slow * busy + late) * 10) / 10;
}

async function tryMachine(): Promise<MachineTrial> {
  let processorMs = 0;
  let clockMs = 0;
  let least = Infinity;
  for (let round = 0; round < ROUNDS && clockMs < ROUNDS_MS; round += 1) {
    const since = performance.now();
    const before = process.cpuUsage();
    work();
    const { user, system } = process.cpuUsage(before);
    const spentMs = Math.max(1, (user + system) / 1_000);
    clockMs += performance.now() - since;
    processorMs += spentMs;
    least = Math.min(least, spentMs);
    // Give other processes a chance to run.
    await sleep(SLEEP_MS);
  }
  const since = performance.now();
  for (let number = 0; number < SLEEPS; number += 1) await sleep(SLEEP_MS);
  const lateness = (performance.now() - since) / (SLEEPS * SLEEP_MS);
  return { processorMs: least, contention: clockMs / processorMs, lateness };
}

/** The share of a processor that a busy loop gets here now, which is also what a server that never waits would get. */
export function processorShare(): number {
  const since = performance.now();
  const before = process.cpuUsage();
  let clockMs = 0;
  while (clockMs < SHARE_MS) clockMs = performance.now() - since;
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1_000 / clockMs;
}

/**
 * Detects stalls, in which the machine runs none of our processes for a while: our own timer is late although this
 * process used little CPU. On a machine that is merely busy, a process that rarely needs a processor gets one quickly.
 */
export class StallWatch {
  private readonly stalls: { readonly endedAt: number; readonly ms: number }[] = [];
  private readonly timer: NodeJS.Timeout;
  private sampledAt = performance.now();
  private usage = process.cpuUsage();

  constructor() {
    this.timer = setInterval(() => this.sample(), POLL_INTERVAL_MS);
    this.timer.unref();
  }

  /** The longest stall, in milliseconds, that ended after this `performance.now()` time; 0: there was none. */
  longestSince(moment: number): number {
    // This call may come before the timer that would notice the latest stall.
    this.sample();
    return Math.max(0, ...this.stalls.filter(({ endedAt }) => endedAt > moment).map(({ ms }) => ms));
  }

  /** The total of the stalls between two `performance.now()` times. */
  totalBetween(from: number, to: number): number {
    this.sample();
    const overlaps = this.stalls.map(
      ({ endedAt, ms }) => Math.min(to, endedAt) - Math.max(from, endedAt - ms),
    );
    return overlaps.reduce((sum, ms) => sum + Math.max(0, ms), 0);
  }

  /** The total of all stalls. */
  get totalMs(): number {
    this.sample();
    return this.stalls.reduce((sum, { ms }) => sum + ms, 0);
  }

  close(): void {
    clearInterval(this.timer);
  }

  private sample(): void {
    const endedAt = performance.now();
    const { user, system } = process.cpuUsage(this.usage);
    const ms = Math.round(endedAt - this.sampledAt - POLL_INTERVAL_MS - (user + system) / 1_000);
    if (ms >= STALL_MS) this.stalls.push({ endedAt, ms });
    this.sampledAt = endedAt;
    this.usage = process.cpuUsage();
  }
}

/** A fixed workload. */
function work(): void {
  let sum = 0;
  for (let place = 0; place < 40_000_000; place += 1) sum = (sum * 31 + place) % 65_521;
  // Keeps the compiler from optimizing the work away.
  if (sum < 0) throw new Error('a remainder is never negative');
}
