import { spawn, type ChildProcess } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { type Watchdog } from '../../../src/process/watchdog.js';
import { killAtExit } from './killAtExit.js';

/** The exit code, or the name of the signal that ended the process. */
export type ExitStatus = number | NodeJS.Signals;

/** The destination of an output stream. A log file is appended to. */
type Output = 'pipe' | 'inherit' | 'ignore' | { readonly logFile: string };

/** Holds a command back until it has a watchdog, because this process may be killed between the two starts. */
const AFTER_A_LINE = ['/bin/sh', '-c', 'read -r _ && exec "$@" </dev/null', 'sh'];

interface SpawnOptions {
  readonly stdout: Output;
  readonly stderr: Output;
  readonly cwd?: string;
  /** The complete environment. @default the environment of this process */
  readonly env?: NodeJS.ProcessEnv;
  /** Opens an IPC channel. A SurfStore server reports on it that it is ready, and exits when the channel closes. */
  readonly ipc?: boolean;
  /** Whether the group is killed when this process ends, even by SIGKILL. @default false */
  readonly endsWithParent?: boolean;
}

/**
 * A child process that leads its own process group. Ctrl-C in the terminal therefore reaches only the parent, which
 * decides when its children end, and a kill also reaches the processes that the child has started.
 */
export class ProcessGroup {
  /** Resolves when the process has exited, or has failed to start. Its own children may still be running. */
  readonly ended: Promise<ExitStatus>;
  /** Resolves when the process has exited and every process that shares its output pipes has closed them. */
  readonly closed: Promise<ExitStatus>;
  protected readonly child: ChildProcess;
  private readonly watchdog: Watchdog | undefined;
  private wasKilled = false;
  private isEmpty = false;

  constructor(command: readonly string[], { stdout, stderr, cwd, env, ipc, endsWithParent }: SpawnOptions) {
    const [file = '', ...args] = endsWithParent === true ? [...AFTER_A_LINE, ...command] : command;
    const input = endsWithParent === true ? 'pipe' : 'ignore';
    const outputs = [stdout, stderr].map((to) => (typeof to === 'string' ? to : openSync(to.logFile, 'a')));
    const channel = ipc === true ? (['ipc'] as const) : [];
    this.child = spawn(file, args, { cwd, env, detached: true, stdio: [input, ...outputs, ...channel] });
    for (const output of outputs) if (typeof output === 'number') closeSync(output);
    // A program that cannot be started has no pid, which `pid` and `isRunning` report.
    this.child.on('error', () => undefined);
    if (endsWithParent === true && this.child.pid !== undefined) this.watchdog = killAtExit(-this.child.pid);
    this.child.stdin?.on('error', () => undefined).end('\n');
    // The system may reuse the id of an empty group, so no signal must be sent to it later.
    this.child.once('exit', () => {
      this.isEmpty = !this.signalGroup(0);
      if (this.isEmpty) this.watchdog?.dismiss();
    });
    this.closed = this.statusAt('close');
    this.ended = Promise.race([this.statusAt('exit'), this.closed]);
  }

  /** @throws Error if the program could not be started */
  get pid(): number {
    if (this.child.pid === undefined) throw new Error(`${this.child.spawnfile} did not start`);
    return this.child.pid;
  }

  get isRunning(): boolean {
    return this.child.pid !== undefined && this.child.exitCode === null && this.child.signalCode === null;
  }

  /** How the process ended, unless {@link kill} or {@link killNow} ended it: for example "exit code 1" or "SIGSEGV". */
  get deathCause(): string | undefined {
    if (this.isRunning || this.wasKilled) return undefined;
    return this.child.signalCode ?? `exit code ${this.child.exitCode ?? '?'}`;
  }

  /**
   * Resolves to true at the first IPC message or the first output on a piped stdout, and to false if the process ends
   * before that. Call it directly after the constructor.
   */
  becomesReady(): Promise<boolean> {
    return new Promise((resolve) => {
      this.child.once('message', () => resolve(true));
      this.child.stdout?.once('data', () => resolve(true));
      void this.ended.then(() => resolve(false));
    });
  }

  /** Sends a signal to the process, but not to its children. */
  signal(signal: NodeJS.Signals): void {
    if (this.isRunning) this.child.kill(signal);
  }

  /** Sends a signal to every process of the group, and returns whether any process received it. */
  signalGroup(signal: NodeJS.Signals | 0): boolean {
    if (this.child.pid === undefined || this.isEmpty) return false;
    try {
      return process.kill(-this.child.pid, signal);
    } catch {
      return false;
    }
  }

  /** Sends SIGKILL to the group, which also ends paused processes, and waits until the process has exited. */
  async kill(): Promise<void> {
    this.killNow();
    await this.ended;
  }

  /** Like {@link kill}, but without waiting: for use while our own process exits. */
  killNow(): void {
    this.wasKilled ||= this.isRunning;
    this.signalGroup('SIGKILL');
    this.watchdog?.dismiss();
  }

  private statusAt(event: 'exit' | 'close'): Promise<ExitStatus> {
    return new Promise((resolve) =>
      this.child.once(event, (code: number | null, signal: NodeJS.Signals) => resolve(code ?? signal)),
    );
  }
}
