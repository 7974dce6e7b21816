import { readFileSync, readdirSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { ProcessGroup } from '../../../lab/kit/processes/processGroup.js';
import { type Confinement, confinedCommand, confinedEnvironment } from './confinement.js';
import { accepts, CONNECT_MS } from './ports.js';

const POLL_MS = 25;
/** Linux counts the time of a process in hundredths of a second. */
const TICK_MS = 10;
const PAGE_BYTES = 4_096;
const MIB = 1_048_576;

interface ProcessOptions {
  readonly cwd: string;
  /** The process's own folder. */
  readonly home: string;
  readonly confinement: Confinement;
  /** Where its stdout and stderr go, appended. */
  readonly logFile: string;
}

/** The CPU time that a server has used. */
export interface ProcessorTime {
  /** The total over all its threads, including those that have ended. */
  readonly totalMs: number;
  /** The live threads, by id. */
  readonly threads: ReadonlyMap<string, { readonly name: string; readonly ms: number }>;
}

/** A server in its own process group: the shell that runs the start line, the server, and everything that it starts. */
export class SubjectProcess extends ProcessGroup {
  private endedBecause: string | undefined;

  static start(line: string, { cwd, home, confinement, logFile }: ProcessOptions): SubjectProcess {
    const log = { logFile };
    const env = confinedEnvironment(confinement, home);
    return new SubjectProcess(confinedCommand(line, confinement), {
      cwd,
      env,
      stdout: log,
      stderr: log,
      endsWithParent: true,
    });
  }

  /** False if the system could not create the process. */
  get wasSpawned(): boolean {
    return this.child.pid !== undefined;
  }

  override get deathCause(): string | undefined {
    return super.deathCause === undefined ? undefined : (this.endedBecause ?? super.deathCause);
  }

  /**
   * Waits until the port accepts connections.
   *
   * @returns what went wrong instead
   */
  async listens(port: number, withinMs: number, host = '127.0.0.1'): Promise<string | undefined> {
    let waitedMs = 0;
    let lookedAt = performance.now();
    for (;;) {
      if (await accepts(port, host)) return undefined;
      if (this.child.exitCode === 0)
        return 'ended with exit code 0 before it listened on its port: the start line must run one server, and stay in the foreground';
      if (!this.isRunning)
        return `ended with ${this.deathCause ?? 'a signal'} before it listened on its port`;
      if (waitedMs > withinMs)
        return `does not listen on port ${port} of ${host}, ${Math.round(withinMs / 1_000)} s after it was started`;
      await sleep(POLL_MS);
      const now = performance.now();
      // A poll never takes that long unless the machine stalled, and that time does not count.
      waitedMs += Math.min(now - lookedAt, 2 * CONNECT_MS);
      lookedAt = now;
    }
  }

  /** Kills the server for a reason that counts as its own fault. */
  endFor(reason: string): void {
    if (!this.isRunning) return;
    this.endedBecause = reason;
    this.signalGroup('SIGKILL');
  }

  /** The CPU time of the whole group; undefined where the system does not report it. */
  processorTime(): ProcessorTime | undefined {
    const members = this.members();
    if (members === undefined) return undefined;
    const threads = members.flatMap(({ id }) => statsIn(`/proc/${id}/task`));
    return {
      totalMs: members.reduce((sum, { cpuMs }) => sum + cpuMs, 0),
      threads: new Map(threads.map(({ id, name, cpuMs }) => [id, { name, ms: cpuMs }])),
    };
  }

  /** The memory that the group uses; undefined where the system does not report it. */
  memoryMb(): number | undefined {
    return this.members()?.reduce((sum, { pages }) => sum + (pages * PAGE_BYTES) / MIB, 0);
  }

  private members(): ProcessStat[] | undefined {
    const { pid } = this.child;
    if (process.platform !== 'linux' || pid === undefined) return undefined;
    return statsIn('/proc').filter(({ group }) => group === pid);
  }
}

/** The fields of /proc/PID/stat for a process or a thread. */
interface ProcessStat {
  readonly id: string;
  readonly name: string;
  readonly group: number;
  readonly cpuMs: number;
  readonly pages: number;
}

/** Reads the processes in /proc, or the threads in /proc/PID/task. Any of them may end while it is being read. */
function statsIn(folder: string): ProcessStat[] {
  try {
    return readdirSync(folder)
      .filter((id) => /^\d+$/.test(id))
      .flatMap((id) => statOf(folder, id) ?? []);
  } catch {
    return [];
  }
}

function statOf(folder: string, id: string): ProcessStat | undefined {
  try {
    const text = readFileSync(`${folder}/${id}/stat`, 'utf8');
    // The name may have anything in it; what comes after it begins with the state.
    const nameEnd = text.lastIndexOf(')');
    const fields = text.slice(nameEnd + 2).split(' ');
    return {
      id,
      name: text.slice(text.indexOf('(') + 1, nameEnd),
      group: Number(fields[2]),
      cpuMs: (Number(fields[11]) + Number(fields[12])) * TICK_MS,
      pages: Number(fields[21]),
    };
  } catch {
    return undefined;
  }
}

const MEMORY_POLL_MS = 1_000;

/**
 * Kills servers that use more memory than they may. A system limit would count what a process maps, and Java and
 * Node.js map many times what they use.
 */
export class MemoryWatch {
  private readonly timer: NodeJS.Timeout;

  constructor(processes: () => Iterable<SubjectProcess>, memoryMb: number) {
    this.timer = setInterval(() => {
      for (const process of processes()) {
        const used = Math.round(process.memoryMb() ?? 0);
        if (used > memoryMb)
          process.endFor(`ended by the grader: it used ${used} MiB of memory, and ${memoryMb} are allowed`);
      }
    }, MEMORY_POLL_MS);
    this.timer.unref();
  }

  end(): void {
    clearInterval(this.timer);
  }
}
