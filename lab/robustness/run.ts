import assert from 'node:assert/strict';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../../src/util/errors.js';
import { stopEverything } from '../cluster/cluster.js';
import { Prng } from '../kit/prng.js';
import { checkServers } from './checks/servers.js';
import type { Fault, FaultContext } from './faults/fault.js';
import { faults } from './faults/index.js';
import { slowDisk } from './faults/slowDisk.js';
import { fillStore, whyNotFull } from './full/condition.js';
import { Measurements } from './measurements.js';
import { Operator } from './operator.js';
import { commandOf, defaultPlan, flagsOf, type Plan } from './plan.js';
import { Testbed } from './testbed.js';
import { workloads } from './workloads/index.js';
import { Loads, type Counts, type Load } from './workloads/workload.js';

const CHECK_EVERY_MS = 100;

interface RunFigures {
  readonly seconds: number;
  readonly memoryMib: number;
  /** How often each fault was injected. */
  readonly faults: Counts;
  readonly workloads: Readonly<Record<string, Counts>>;
}

/** Thrown when a workload or a fault of the plan does not apply to its cluster, or to this machine. */
export class NotApplicable extends Error {}

/**
 * Runs the workloads of a plan under its faults, checks the results, and stops everything.
 *
 * @throws NotApplicable, or an Error that has the violation, the servers' logs and the command that repeats the run
 */
export async function runPlan(
  changes: Partial<Plan>,
  say: (line: string) => void = () => undefined,
  measurements = new Measurements(),
): Promise<RunFigures> {
  const plan = { ...defaultPlan, ...changes };
  const isTimed = plan.faults.length > 0 && plan.faults.every((name) => faultNamed(name).isTimed);
  const bed = await Testbed.prepare(plan, isTimed);
  try {
    return await new Run(bed, say, measurements).supervised();
  } catch (cause) {
    if (cause instanceof NotApplicable) throw cause;
    const logs = join(mkdtempSync(join(tmpdir(), 'surfstore-robustness-')), 'servers.log');
    writeFileSync(logs, bed.cluster.stderr);
    const command = commandOf(flagsOf(plan));
    throw new Error(`${messageOf(cause).trim()}\nthe servers' logs: ${logs}\nto repeat: ${command}`, {
      cause,
    });
  } finally {
    await stopEverything();
  }
}

class Run {
  private readonly operator: Operator;
  private readonly prng: Prng;
  private readonly started = new Map<string, Load>();
  private readonly loads = new Loads(this.started);
  private readonly injected: Record<string, number> = {};
  /** Why each fault was last left out. */
  private readonly reasons = new Map<string, string>();
  private readonly startedAt = performance.now();
  private memoryMib = 0;
  private hasRecovered = false;

  constructor(
    private readonly bed: Testbed,
    private readonly say: (line: string) => void,
    private readonly measurements: Measurements,
  ) {
    this.operator = new Operator(bed);
    this.prng = new Prng(bed.plan.seed);
  }

  /** Ends at the first failure of a server or a client, whatever the run is waiting for. */
  async supervised(): Promise<RunFigures> {
    const playing = this.play();
    for (;;) {
      const counts = await Promise.race([playing, sleep(CHECK_EVERY_MS)]).finally(() => {
        const { cluster, mayExit, plan } = this.bed;
        this.memoryMib = Math.max(this.memoryMib, checkServers(cluster.programs, mayExit, plan.memory));
      });
      await this.loads.each(({ runner }) => runner.check());
      if (counts !== undefined)
        return {
          seconds: Math.round(this.seconds),
          memoryMib: this.memoryMib,
          faults: this.injected,
          workloads: counts,
        };
    }
  }

  private get seconds(): number {
    return (performance.now() - this.startedAt) / 1_000;
  }

  private async play(): Promise<RunFigures['workloads']> {
    const { plan } = this.bed;
    await this.start();
    const script = plan.faults.find((name) => faultNamed(name).isScripted);
    if (script !== undefined) {
      await this.inject(script, this.prng);
      return {};
    }
    const endsAt = this.seconds + plan.seconds;
    const needsMoreTime = (): boolean =>
      this.seconds < endsAt || [...this.started.values()].some((load) => load.needsMoreTime);
    for (let step = 0; step < plan.rounds * plan.faults.length || needsMoreTime(); step += 1) {
      const name = plan.faults[step % plan.faults.length];
      if (name !== undefined) await this.step(name, this.prng.fork(-1 - step));
      await this.loads.progress();
    }
    // The health check also compares the servers' checksums, so it follows the load even if no fault did.
    await this.operator.untilHealthy();
    const counts: Record<string, Counts> = {};
    await this.loads.each(async (load, name) => (counts[name] = await load.verify()));
    // No block may be lost. A copy may still be missing, because servers look for missing copies only once a minute.
    await this.operator.run('blocks verify', '--repair');
    for (const [name, reason] of this.reasons) if (!(name in this.injected)) refuse(name, reason);
    return counts;
  }

  private async start(): Promise<void> {
    const { bed, operator, started } = this;
    const { plan } = bed;
    const chosen = Object.entries(workloads).filter(([name]) => plan.workloads.includes(name));
    if (plan.full !== undefined) refuse('full', whyNotFull(plan));
    if (plan.disksMs.length > 0) refuse('--disks-ms', slowDisk.prepare?.(bed));
    for (const name of new Set([...plan.faults, ...plan.during]))
      refuse(name, faultNamed(name).prepare?.(bed));
    for (const [name, workload] of chosen) refuse(name, workload.prepare?.(bed));
    if (plan.secure) await bed.access.secure();
    await bed.start(...bed.members);
    await this.recover();
    if (plan.full !== undefined) {
      const prng = this.prng.fork(chosen.length);
      await fillStore(plan.full, { bed, operator, prng, started, say: this.narrator('full') });
    }
    for (const [at, [name, workload]] of chosen.entries())
      started.set(name, await workload.start(bed, this.prng.fork(at)));
    await this.loads.progress();
  }

  /** One fault. Unless it is transient or timed, it begins and ends on a healthy cluster. */
  private async step(name: string, prng: Prng): Promise<void> {
    const { operator, bed } = this;
    const { isTransient = false, isTimed = false } = faultNamed(name);
    const needsHealth = !isTransient && !isTimed;
    if (needsHealth) await this.recover();
    this.hasRecovered = false;
    const disturb = async (): Promise<void> => {
      await sleep(prng.between(0, 1_500));
      await this.inject(prng.pick(bed.plan.during), prng);
      operator.disturbance = undefined;
    };
    if (bed.plan.during.length > 0) operator.disturbance = disturb();
    await Promise.all([operator.disturbance, this.inject(name, prng.fork(0))]);
    if (needsHealth) await this.recover();
  }

  private async recover(): Promise<void> {
    if (!this.hasRecovered) await this.operator.untilHealthy();
    this.hasRecovered = true;
  }

  private narrator(name: string): (line: string) => void {
    return (line) => this.say(`${this.seconds.toFixed(1).padStart(7)} s  ${name}: ${line.trim()}`);
  }

  private async inject(name: string, prng: Prng): Promise<void> {
    const { bed, operator, loads, measurements } = this;
    const say = this.narrator(name);
    const turn = this.injected[name] ?? 0;
    const context: FaultContext = { bed, operator, loads, measurements, prng, say, turn };
    const reason = faultNamed(name).whyNot?.(context);
    if (reason !== undefined) {
      this.reasons.set(name, reason);
      return;
    }
    this.injected[name] = turn + 1;
    await faultNamed(name).inject(context);
  }
}

function faultNamed(name: string): Fault {
  return faults[name] ?? assert.fail(`there is no fault "${name}"`);
}

function refuse(name: string, reason: string | undefined): void {
  if (reason !== undefined) throw new NotApplicable(`${name} does not apply: ${reason}`);
}
