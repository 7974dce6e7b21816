import { spawn, type ChildProcess } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { isatty } from 'node:tty';
import { commandWatchdogProgram } from '../../../config/builtFiles.js';
import { exitCodeOf } from '../../../process/signals.js';
import { messageOf } from '../../../util/errors.js';
import { CommandError, EXIT, warn, UsageError } from '../../shared/command.js';
import { nowMs } from './clock.js';
import { CommandProcesses, statusOf, type CommandScope } from './commandProcesses.js';
import { inheritedDescriptors } from './inheritedDescriptors.js';
import { JobProbe } from './jobProbe.js';
import type { WatchdogOrder } from './watchdogMain.js';

/** After the lock is lost, the command has at most this long to end on SIGTERM before it is killed. */
const GRACE_MS = 2_000;
/** SIGKILL is sent this long before the key can expire, which allows for a late timer. */
const KILL_MARGIN_MS = 100;
/** The watchdog acts this much later, so that this process knows why the command has ended. */
const WATCHDOG_DELAY_MS = 10;
const POLL_MS = 50;

interface Launch {
  readonly env: NodeJS.ProcessEnv;
  /** The text on the command's stdin. @default the stdin of this process */
  readonly input?: string;
  /** Aborted when the lock under which the command runs is lost. */
  readonly lost?: AbortSignal;
}

/**
 * The command of `lock`, `run` or `watch`, which does not outlive this process. With a terminal it belongs to the same job
 * as this process, as under `flock`, because Node can give it a process group only with a session that has no terminal.
 * Otherwise it is detached. It may be run again once it has ended.
 */
export class ChildCommand {
  /** Whether Ctrl-C has ended the command. */
  wasInterrupted = false;
  private killAtMs = Infinity;
  private scope: CommandScope | undefined;
  private processes: CommandProcesses | undefined;
  private watchdog: ChildProcess | undefined;
  private probe: JobProbe | undefined;
  private lastStop: { readonly signal: NodeJS.Signals; readonly isOfJob: Promise<boolean> } | undefined;
  private killTimer: NodeJS.Timeout | undefined;

  /** @param onStop learns of each request to stop @throws CommandError */
  constructor(
    private readonly words: readonly string[],
    private readonly onStop?: (signal: NodeJS.Signals) => void,
  ) {
    if (words[0] === '') throw new UsageError('the command is empty');
  }

  /** Sets the time within which the command must have ended, unless this is called again. */
  limitTo(leftMs: number): void {
    this.killAtMs = nowMs() + leftMs - KILL_MARGIN_MS;
    this.instructWatchdog();
  }

  /** Forwards a request to stop. */
  stop(signal: NodeJS.Signals): void {
    this.lastStop = { signal, isOfJob: this.forward(signal) };
    this.onStop?.(signal);
  }

  /** Sends SIGTERM to the command and its children, and SIGKILL to those that are left after this time. */
  terminate(graceMs: number): void {
    if (this.killTimer !== undefined) return;
    this.processes?.signal('SIGTERM');
    this.killTimer = setTimeout(() => this.processes?.kill(), graceMs).unref();
  }

  /**
   * @returns the exit code, as a shell would report it
   * @throws CommandError if the command cannot be started, or the lock is lost while it runs
   */
  async run(launch: Launch): Promise<number> {
    const { lost = new AbortController().signal } = launch;
    lost.addEventListener('abort', () =>
      this.terminate(Math.max(0, Math.min(GRACE_MS, this.killAtMs - nowMs()))),
    );
    try {
      const [code, signal] = await this.start(launch).catch((error: unknown) => {
        throw new UsageError(`cannot run ${this.words[0] ?? ''}: ${messageOf(error)}`);
      });
      this.wasInterrupted = (await this.lastStop?.isOfJob) === true && signal === 'SIGINT';
      const request = this.killTimer === undefined ? this.lastStop?.signal : 'SIGTERM';
      if (request !== undefined) await this.awaitChildren(request, lost);
      if (!lost.aborted && nowMs() < this.killAtMs)
        return signal === null ? (code ?? EXIT.failure) : exitCodeOf(signal);
      this.processes?.kill();
      const reason = lost.aborted ? messageOf(lost.reason) : 'the lock is lost: it was not renewed in time';
      throw new CommandError(`${reason}; the command was ended`);
    } finally {
      this.watchdog?.kill('SIGKILL');
      this.probe?.close();
      clearTimeout(this.killTimer);
      this.killTimer = undefined;
      this.lastStop = undefined;
      this.processes = undefined;
      this.watchdog = undefined;
      this.probe = undefined;
    }
  }

  /** Resolves when the command exits. */
  private async start({ env: given, input }: Launch): Promise<[number | null, NodeJS.Signals | null]> {
    const thisProcess = statusOf(process.pid);
    const isDetached = !isatty(0) && thisProcess?.hasTerminal !== true;
    if (this.scope === undefined) this.handleSignals(isDetached);
    if (!isDetached) this.probe = new JobProbe();
    this.watchdog = startWatchdog();

    const [program = '', ...args] = this.words;
    const marker = randomUUID();
    // Under nested locks, a command keeps the markers of all of them.
    const markers = `${process.env['SURFSTORE_LOCKS'] ?? ''} ${marker}`.trim();
    const env = { ...given, SURFSTORE_LOCKS: markers };
    this.scope = { isDetached, marker, session: thisProcess?.session };
    this.instructWatchdog();
    const [stdin, ...others] = inheritedDescriptors();
    const stdio = [input === undefined ? stdin : ('pipe' as const), ...others];
    const child = spawn(program, args, { stdio, env, detached: isDetached });
    // A command need not read its input.
    child.stdin?.on('error', () => undefined).end(input);
    const { pid } = child;
    if (pid !== undefined) {
      const session = thisProcess && (isDetached ? pid : thisProcess.session);
      this.scope = { pid, isDetached, marker, session, identity: statusOf(pid)?.identity };
      this.processes = new CommandProcesses(this.scope);
      this.instructWatchdog();
    }
    return (await once(child, 'exit')) as [number | null, NodeJS.Signals | null];
  }

  private handleSignals(isDetached: boolean): void {
    process.on('SIGQUIT', () => this.stop('SIGQUIT'));
    for (const signal of ['SIGUSR1', 'SIGUSR2'] as const) process.on(signal, () => void this.forward(signal));
    if (isDetached) process.once('SIGTSTP', this.suspend);
  }

  private instructWatchdog(): void {
    if (this.scope === undefined) return;
    const order: WatchdogOrder = { scope: this.scope, killAtMs: this.killAtMs + WATCHDOG_DELAY_MS };
    this.watchdog?.stdin?.write(`${JSON.stringify(order)}\n`);
  }

  /** Resolves to whether the signal went to a job that the command belongs to. */
  private async forward(signal: NodeJS.Signals): Promise<boolean> {
    const isOfJob = (await this.probe?.hasReceived(signal)) ?? false;
    this.processes?.signal(signal, isOfJob);
    return isOfJob;
  }

  /** A shell dies of a signal at once, while its children may still be finishing their work. */
  private async awaitChildren(signal: NodeJS.Signals, lost: AbortSignal): Promise<void> {
    for (let polls = 0; !lost.aborted && this.processes?.areRunning === true; polls += 1) {
      if (polls === GRACE_MS / POLL_MS) {
        warn('the command has ended; waiting until its children have ended too');
        // A shell makes its background processes ignore these two.
        if (signal === 'SIGINT' || signal === 'SIGQUIT') this.processes.signal('SIGTERM');
      }
      await sleep(POLL_MS);
    }
  }

  /** The group of a detached command is orphaned, and so ignores SIGTSTP. */
  private readonly suspend = (): void => {
    this.processes?.signal('SIGSTOP');
    // Without a listener the signal stops this process, and the call returns when it is continued.
    process.kill(process.pid, 'SIGTSTP');
    process.once('SIGTSTP', this.suspend);
    if (nowMs() < this.killAtMs) this.processes?.signal('SIGCONT');
  };
}

/** Ends this process by the signal, once its work is done. A shell leaves a loop only then, not for an exit code. */
export function exitBy(signal: NodeJS.Signals): void {
  process.exitCode = exitCodeOf(signal);
  process.once('exit', () => {
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  });
}

/** The watchdog has its own session, so that no signal to the job reaches it. */
function startWatchdog(): ChildProcess {
  const env = { ...process.env, NODE_OPTIONS: '' };
  const child = spawn(process.execPath, [commandWatchdogProgram], {
    stdio: ['pipe', 'ignore', 'ignore'],
    env,
    detached: true,
  });
  const report = (): void => {
    if (!child.killed) warn('the watchdog has ended; if this process is killed, the command will continue');
  };
  child.stdin.on('error', () => undefined);
  return child.on('error', report).once('exit', report);
}
