import type { Prng } from '../../kit/prng.js';
import { SimHost, type VirtualTime } from '../simHost.js';
import { Crash } from './memoryFileSystem.js';

/** Steps that change the folder or the store. */
const CHANGES = /^(?:create|write|append|rename|link|remove|mkdir|rmdir|set|sync|syncdir|update|PUT)\b/;

/** A process is killed at the nth step whose name begins like this, or a moment later. */
export interface LastStep {
  readonly kind: string;
  readonly count: number;
}

interface ProcessOptions {
  readonly name: string;
  readonly stepMaxMs: number;
  readonly lastStep: LastStep | undefined;
  readonly isDryRun: boolean;
  readonly onStep: (name: string) => void;
  /** Called for a change during a dry run. */
  readonly onForbidden: (name: string) => void;
  /** Called when it has reached its last step. */
  readonly onLastStep: () => void;
}

/**
 * One process of a sync client. Every file operation and every call takes time, and none completes after the process
 * has been killed. A write that was in flight at that moment may be partly applied.
 */
export class ClientProcess {
  readonly host: SimHost;
  steps = 0;
  /** The file of its most recent update. */
  lastUpdated: string | undefined;
  private ids = 0;
  private stepsOfKind = 0;
  /** Cuts short each write in progress. */
  private readonly writes = new Set<() => void>();

  constructor(
    time: VirtualTime,
    private readonly random: Prng,
    private readonly options: ProcessOptions,
  ) {
    this.host = new SimHost(time, 1);
  }

  /** Returns a globally unique id. */
  newId(): string {
    this.ids += 1;
    return `${this.options.name}.${this.ids}`;
  }

  step(name: string): Promise<void> {
    const { options, random } = this;
    if (!this.host.isAlive) return new Promise(() => undefined);
    this.steps += 1;
    options.onStep(name);
    this.lastUpdated = /^update (.*) \d+$/.exec(name)?.[1] ?? this.lastUpdated;
    if (options.isDryRun && CHANGES.test(name)) options.onForbidden(name);
    if (options.lastStep !== undefined && name.startsWith(options.lastStep.kind)) {
      this.stepsOfKind += 1;
      if (this.stepsOfKind === options.lastStep.count) options.onLastStep();
    }
    return new Promise((resolve, reject) => {
      const tear = (): void => reject(new Crash(name, false));
      if (/^(?:write|append) /.test(name)) this.writes.add(tear);
      this.host.after(options.stepMaxMs * random.next(), () => {
        this.writes.delete(tear);
        resolve();
      });
    });
  }

  kill(): void {
    this.host.kill();
    const [first] = this.writes;
    if (first !== undefined && this.random.chance(0.5)) first();
  }
}
